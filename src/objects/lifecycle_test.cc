// Tests tags and lifecycle rules over a primary and two targets, on simulated time.
#include "objects/lifecycle.h"

#include <boost/asio/post.hpp>
#include <boost/asio/use_awaitable.hpp>

#include "objects/tasks/lifecycle_pass.h"
#include "replica/format/bucket_record.h"
#include "replica/format/version_attributes.h"
#include "support/primary_fixture.h"

namespace godwit::objects {
namespace {

using namespace std::chrono_literals;

constexpr const char* kExpireCurrent = "<Expiration><Days>1</Days></Expiration>";
constexpr const char* kExpireNoncurrent =
    "<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>";
constexpr const char* kExpireMarkers =
    "<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>";
constexpr const char* kTagFilter = "<Filter><Tag><Key>t</Key><Value>1</Value></Tag></Filter>";

std::string lifecycle_with(const std::string& elements, const std::string& filter = "") {
  return "<LifecycleConfiguration><Rule><Status>Enabled</Status>" + elements + filter +
         "</Rule></LifecycleConfiguration>";
}

TEST(LifecycleRules, an_error_names_the_element) {
  const std::map<std::string, std::string> invalid{
      {"<Rule>", lifecycle_with("")},
      {"<Transition>", lifecycle_with("<Transition><Days>1</Days></Transition>")},
      {"<Days>", lifecycle_with("<Expiration><Days>0</Days></Expiration>")},
      {"<Date>", lifecycle_with("<Expiration><Date>2030-02-31T00:00:00Z</Date></Expiration>")},
      {"<Prefx>", lifecycle_with(kExpireCurrent, "<Filter><Prefx>a</Prefx></Filter>")},
      {"<Filter>", lifecycle_with(kExpireCurrent, "<Filter>logs/</Filter>")},
      {"<ExpiredObjectDeleteMarker>", lifecycle_with(kExpireMarkers, kTagFilter)}};
  for (const auto& [element, document] : invalid) {
    const S3Result<Lifecycle> parsed = Lifecycle::parse(document);
    ASSERT_FALSE(parsed.has_value()) << element;
    EXPECT_EQ(parsed.error().code.status, 400U);
    EXPECT_TRUE(parsed.error().message.contains(element)) << parsed.error().message;
  }
}

TEST(LifecycleRules, a_period_ends_at_midnight_and_size_limits_are_exclusive) {
  const std::string sizes =
      "<Filter><And><ObjectSizeGreaterThan>1</ObjectSizeGreaterThan>"
      "<ObjectSizeLessThan>3</ObjectSizeLessThan></And></Filter>";
  const Lifecycle rules = Lifecycle::parse(lifecycle_with(kExpireCurrent, sizes)).value();
  EXPECT_EQ(rules.expiration_of({.since = WallTime(1h), .size = 2}).value().time, WallTime(48h));
  EXPECT_FALSE(rules.expiration_of({.size = 1}).has_value());
  EXPECT_FALSE(rules.expiration_of({.size = 3}).has_value());
}

TEST(LifecycleRules, the_coldest_due_transition_wins_and_none_leads_back) {
  const auto transition = [](const std::string& days, const std::string& name) {
    return "<Transition><Days>" + days + "</Days><StorageClass>" + name +
           "</StorageClass></Transition>";
  };
  const std::string both = transition("90", "GLACIER_IR") + transition("30", "STANDARD_IA");
  const Lifecycle rules = Lifecycle::parse(lifecycle_with(both)).value();
  const auto day = [](int number) { return WallTime(number * kLifecycleDay); };
  EXPECT_EQ(rules.class_due({.size = kMiB}, day(29)), "");
  EXPECT_EQ(rules.class_due({.size = kMiB}, day(30)), "STANDARD_IA");
  EXPECT_EQ(rules.class_due({.size = kMiB}, day(90)), "GLACIER_IR");
  EXPECT_EQ(rules.class_due({.size = kMiB, .storage_class = "GLACIER_IR"}, day(30)), "");
  EXPECT_EQ(rules.class_due({.kind = LifecycleSubject::Kind::noncurrent, .size = kMiB}, day(90)),
            "");

  EXPECT_EQ(rules.class_due({.size = 2}, day(30)), "");
  const std::string sizes = "<Filter><ObjectSizeGreaterThan>1</ObjectSizeGreaterThan></Filter>";
  EXPECT_EQ(Lifecycle::parse(lifecycle_with(both, sizes))->class_due({.size = 2}, day(30)),
            "STANDARD_IA");
}

class BucketWithRules : public test::PrimaryGroupTest {
 protected:
  static constexpr Duration kDay = 10s;

  void SetUp() override { open(); }
  Bucket bucket(const std::string& prefix = "b/") {
    return {.group = group_,
            .prefix = prefix,
            .context = context_,
            .timeout = 1min,
            .has_primary = true};
  }
  static Task<void> as_task(S3Task<void> task) { co_return to_result(co_await std::move(task)); }
  void enable_versioning() {
    ASSERT_TRUE(run(as_task(set_versioning(bucket(), Versioning::enabled))));
  }
  std::string add(const std::string& key) { return version_of(put("b/" + key, "1").value()).id; }
  void tag(const std::string& key, const Tags& tags) {
    const Object object{bucket(), "b/" + key};
    ASSERT_TRUE(run(set_tags(object, run(object.head(context_)).value(), tags)));
  }
  Tags tags_at(const std::string& key, const std::string& id = "") {
    const Object object{bucket(), "b/" + key, id};
    return run(tags_of(object, run(object.head(context_)).value())).value();
  }
  std::size_t records_after_sweep(WallTime cutoff) {
    EXPECT_TRUE(run(sweep_tags(bucket(""), "", cutoff)));
    const std::string prefix(replica::kTagRecords);
    return run(group_->local_view().records(context_, prefix)).value().size();
  }
  void set_rules(const std::string& document) {
    pass_.document = document;
    ASSERT_TRUE(put(replica::bucket_key("b"), encode_fields({{kLifecycle.field, document}})));
  }

  Task<void> whole_pass() {
    Uploads uploads(world_, null_log());
    LifecyclePass pass(bucket(), uploads, pass_);
    while (!pass.is_done()) co_await pass.step();
    co_return pass.result();
  }
  /// Returns the keys of all versions, with "x" after a marker.
  std::string remaining() {
    std::string keys;
    const VersionPage page = run(list_versions(bucket(), {})).value();
    for (const VersionEntry& entry : page.entries) {
      keys += entry.object.key + (entry.version.is_marker ? "x " : " ");
    }
    return keys;
  }
  std::string after_pass() {
    EXPECT_TRUE(run(whole_pass()));
    return remaining();
  }
  asio::awaitable<void> expect_pass() {
    const Result<void> passed = co_await whole_pass();
    EXPECT_TRUE(passed);
  }
  /// Runs a pass, and `action` after `turns` turns of the event loop.
  Task<void> race(int turns, Task<void> action) {
    TaskGroup tasks(world_.executor());
    tasks.spawn(expect_pass());
    for (int i = 0; i < turns; ++i) co_await asio::post(world_.executor(), asio::use_awaitable);
    Result<void> acted = co_await std::move(action);
    co_await tasks.join();
    co_return acted;
  }
  Task<void> overwrite() {
    GODWIT_CO_CHECK(co_await write("b/k", "new", {}));
    co_return Result<void>();
  }

  LifecyclePass::Options pass_{
      .name = "b", .observer = [](const auto&...) {}, .day = kDay, .page_size = 2};
};

TEST_F(BucketWithRules, tags_stay_with_their_version) {
  add("k");
  tag("k", {{"t", "1"}});
  enable_versioning();
  add("k");
  EXPECT_EQ(tags_at("k"), Tags());
  EXPECT_EQ(records_after_sweep(WallTime::max()), 1U);
  EXPECT_EQ(tags_at("k", "null"), (Tags{{"t", "1"}}));
}

TEST_F(BucketWithRules, the_sweep_deletes_only_the_old_tag_records_of_deleted_versions) {
  for (const char* const key : {"deleted", "kept", "replaced"}) {
    add(key);
    tag(key, {{"t", "1"}});
  }
  add("replaced");
  ASSERT_TRUE(remove("b/deleted"));
  EXPECT_EQ(tags_at("replaced"), Tags());
  EXPECT_EQ(records_after_sweep(WallTime()), 3U);
  EXPECT_EQ(records_after_sweep(WallTime::max()), 1U);
  EXPECT_EQ(tags_at("kept").size(), 1U);
}

TEST_F(BucketWithRules, the_sweep_keeps_the_tags_of_a_version_that_a_restore_can_bring_back) {
  options_.keep_versions = 1h;
  open();
  add("k");
  tag("k", {{"public", "no"}});
  ASSERT_TRUE(remove("b/k"));
  EXPECT_EQ(records_after_sweep(WallTime::max()), 1U);
}

TEST_F(BucketWithRules, a_pass_deletes_many_objects_per_round_trip) {
  pause("nyc3");
  pause("fra1");
  set_rules(lifecycle_with(kExpireCurrent));
  for (int i = 0; i < 100; ++i) add(std::to_string(i));
  wait(2 * kDay);
  pass_.page_size = kMaxPageSize;
  outages_["sgp1"] = test::Outage::is_slow;
  const MonoTime begun = world_.mono_now();
  EXPECT_TRUE(run(whole_pass()));
  // Three rounds, with windows of 16, 32 and 64. Eight workers needed 13 rounds.
  EXPECT_LE((world_.mono_now() - begun) / 200ms, 16);
  EXPECT_EQ(remaining(), "");
}

TEST_F(BucketWithRules, expires_by_age_and_by_the_latest_tags) {
  set_rules(lifecycle_with(kExpireCurrent, kTagFilter));
  const WriteParams tagged{.metadata = {.tags = {{"t", "1"}}}};
  for (const char* const key : {"b/a", "b/untagged", "c/a"}) {
    ASSERT_TRUE(run(write(key, "1", tagged)));
  }
  add("plain");
  add("retagged");
  wait(kDay);
  tag("untagged", {});
  tag("retagged", {{"t", "1"}, {"u", "2"}});
  ASSERT_TRUE(run(write("b/young", "1", tagged)));
  EXPECT_EQ(after_pass(), "plain untagged young ");
  EXPECT_EQ(get("c/a"), "1");
}

TEST_F(BucketWithRules, a_noncurrent_version_ages_from_its_replacement_and_the_marker_goes_last) {
  enable_versioning();
  set_rules(lifecycle_with(std::string(kExpireNoncurrent) + kExpireMarkers));
  for (const char* const key : {"a", "k", "k"}) add(key);
  wait(kDay);
  ASSERT_TRUE(remove("b/k"));
  EXPECT_EQ(after_pass(), "a kx k ");  // the first page ends with the marker
  wait(kDay);
  EXPECT_EQ(after_pass(), "a kx ");
  EXPECT_EQ(after_pass(), "a ");
}

TEST_F(BucketWithRules, counts_newer_noncurrent_versions_across_pages) {
  enable_versioning();
  set_rules(lifecycle_with(
      "<NoncurrentVersionExpiration><NewerNoncurrentVersions>3</NewerNoncurrentVersions>"
      "</NoncurrentVersionExpiration>"));
  for (const char key : std::string_view("aaaaaaabbbb")) add({key});
  EXPECT_EQ(after_pass(), "a a a a b b b b ");
}

TEST_F(BucketWithRules, keeps_locked_versions) {
  enable_versioning();
  add("k");
  ASSERT_TRUE(run(as_task(enable_object_lock(bucket(), {RetentionMode::governance, 1}))));
  const std::string locked = add("k");
  set_rules(lifecycle_with(std::string(kExpireNoncurrent) + kExpireCurrent));
  for (int day = 0; day < 3; ++day) {
    wait(kDay);
    after_pass();
  }
  EXPECT_EQ(remaining(), "kx k ");
  EXPECT_EQ(tags_at("k", locked), Tags());
}

TEST_F(BucketWithRules, never_deletes_a_concurrent_write) {
  pass_.day = 1s;
  set_rules(lifecycle_with(kExpireCurrent));
  for (int turns = 0; turns < 60; ++turns) {
    add("k");
    wait(pass_.day);
    ASSERT_TRUE(run(race(turns, overwrite())));
    ASSERT_EQ(get("b/k"), "new") << turns;
  }
}

TEST_F(BucketWithRules, does_not_apply_rules_that_were_deleted) {
  set_rules(lifecycle_with(kExpireCurrent));
  add("k");
  wait(kDay);
  ASSERT_TRUE(put(replica::bucket_key("b"), encode_fields({})));
  EXPECT_FALSE(run(whole_pass()));
  EXPECT_EQ(remaining(), "k ");
}

TEST_F(BucketWithRules, pauses_after_a_lossy_failover_but_does_not_wait_for_the_former_primary) {
  options_.stores.policy.pause_after_loss = 1min;
  options_.stores.policy.fails_over = options_.stores.failover.automatic = false;
  open();
  set_rules(lifecycle_with(kExpireCurrent));
  add("k");
  wait(kDay);
  fail_over_without("b/lost");
  EXPECT_EQ(after_pass(), "k ");
  wait(2min);
  EXPECT_EQ(after_pass(), "");
}

}  // namespace
}  // namespace godwit::objects

// Tests S3 versioning and object lock over a primary and two targets, on simulated time.
#include "objects/versions.h"

#include "objects/tags.h"
#include "replica/format/version_key.h"
#include "support/primary_fixture.h"

namespace godwit::objects {
namespace {

using namespace std::chrono_literals;

class VersionedBucket : public test::PrimaryGroupTest {
 protected:
  void start() {
    open();
    ASSERT_EQ(outcome(set_versioning(bucket(), Versioning::enabled)), "ok");
  }
  void start_with_lock(replica::DefaultRetention retention = {RetentionMode::compliance, 1}) {
    start();
    ASSERT_EQ(outcome(enable_object_lock(bucket(), retention)), "ok");
  }
  Bucket bucket() {
    return {
        .group = group_, .prefix = "b/", .context = context_, .timeout = 1min, .has_primary = true};
  }
  Object object(const std::string& id = "") { return {bucket(), key_, id}; }

  template <class T>
  static Task<std::string> code_of(S3Task<T> task) {
    const S3Result<T> result = co_await std::move(task);
    co_return std::string(result ? "ok" : result.error().code.name);
  }
  template <class T>
  std::string outcome(S3Task<T> task) {
    return run(code_of<T>(std::move(task))).value();
  }
  std::string add(const std::string& body) { return version_of(put(key_, body).value()).id; }
  std::string add_marker() { return version_of(remove(key_).value()).id; }
  std::string destroy(const std::string& id, bool bypasses_governance = false) {
    const Object version{bucket(), key_, id, bypasses_governance};
    return outcome(version.remove(context_.with_timeout(1min), {}));
  }
  std::string body_of(const std::string& id) {
    const auto got = run(object(id).open(context_, std::nullopt));
    if (!got) return std::string(to_string(got.error().code()));
    return run(read_all(*got->object.body, kMiB)).value();
  }
  /// Returns the bodies from the newest to the oldest, with "x" for a marker and "*" for the
  /// latest.
  std::string history() {
    const VersionPage page = run(list_versions(bucket(), {})).value();
    std::string text;
    for (const VersionEntry& entry : page.entries) {
      text += entry.version.is_marker ? "x" : body_of(entry.version.id);
      if (entry.is_latest) text += "*";
    }
    return text;
  }
  std::string keys_by_pages(PageQuery query) {
    std::string keys;
    for (std::string after_id;;) {
      const VersionPage page = run(list_versions(bucket(), query, after_id)).value();
      for (const VersionEntry& entry : page.entries) keys += entry.object.key + " ";
      if (!page.is_truncated) return keys;
      query.after = page.entries.back().object.key;
      after_id = page.entries.back().exact_id;
    }
  }
  Retention retention(RetentionMode mode, Duration period) {
    return {mode, std::chrono::floor<std::chrono::milliseconds>(world_.wall_now() + period)};
  }
  asio::awaitable<void> add_concurrently(std::string body,
                                         std::map<std::string, std::string>& acked) {
    const auto written = co_await write(key_, body, {});
    if (!written) co_return;
    acked[version_of(*written).id] = body;
    if (acked.size() == 10) only_fails("sgp1");
  }
  Task<void> write_hot_key(std::map<std::string, std::string>& acked) {
    TaskGroup writers(world_.executor());
    for (int i = 0; i < 20; ++i) writers.spawn(add_concurrently(std::to_string(i), acked));
    co_await writers.join();
    co_return Result<void>();
  }

  bool delete_bucket() {
    const Bucket own = bucket();
    return run(own.apply(context_, own.prefix, replica::DeleteBucket(), {})).has_value();
  }

  const std::string key_ = "b/k";
};

TEST_F(VersionedBucket, an_imported_version_keeps_its_service_id_through_a_failover) {
  start();
  add("2");
  const std::string id = "3fa9c1d2-0b7e-4c55-9e01-7a6b5c4d3e2f";
  const replica::Label label{.id = "0000000100000000-000000000001", .service_id = id};
  const WriteParams options{.imported = ImportedVersion{label.to_text(), world_.wall_now()}};
  for (int attempt = 0; attempt < 2; ++attempt) ASSERT_TRUE(run(write(key_, "1", options)));
  wait(5s);
  fail_over();
  EXPECT_EQ(history() + body_of(id), "2*11");
  EXPECT_EQ(destroy(id), "ok");
  EXPECT_EQ(history() + body_of(id), "2*not_found");
}

TEST_F(VersionedBucket, an_imported_current_version_keeps_its_service_id_when_it_is_replaced) {
  open();
  ASSERT_TRUE(put(key_, "1"));
  ASSERT_EQ(outcome(set_versioning(bucket(), Versioning::enabled)), "ok");
  const std::string id = "3fa9c1d2-0b7e-4c55-9e01-7a6b5c4d3e2f";
  const replica::Label label{.id = "0000000100000000-000000000001", .service_id = id};
  const Bucket own = bucket();
  ASSERT_TRUE(run(own.apply(context_, key_, replica::SetLabel{label.to_text()}, {})));
  EXPECT_EQ(body_of(id), "1");
  add("2");
  EXPECT_EQ(history() + body_of(id), "2*11");
  EXPECT_EQ(destroy(id), "ok");
  EXPECT_EQ(history() + body_of(id), "2*not_found");
}

TEST_F(VersionedBucket, deleting_the_latest_version_promotes_the_previous_one_unchanged) {
  start();
  const std::string first = add("1");
  const ObjectInfo before = run(object().head(context_)).value().object.info;
  wait(5s);
  const std::string second = add("2");
  const std::string marker = add_marker();
  EXPECT_EQ(history() + get(key_), "x*21not_found");
  EXPECT_FALSE(delete_bucket());
  EXPECT_EQ(destroy(marker), "ok");
  EXPECT_EQ(history(), "2*1");
  EXPECT_EQ(destroy(second), "ok");
  const group::ReadResult after = run(object().head(context_)).value();
  EXPECT_EQ(version_of(after).id, first);
  EXPECT_EQ(after.object.info.etag, before.etag);
  EXPECT_EQ(after.object.info.modified, before.modified);
  wait(5s);
  EXPECT_EQ(held(key_), "1|1|1");
  EXPECT_EQ(destroy(first), "ok");
  wait(1min);
  EXPECT_EQ(history() + held(key_), "-|-|-");
  for (const char* const store : {"sgp1", "nyc3", "fra1"})
    EXPECT_EQ(names_in(store, ".godwit/bodies/"), std::vector<std::string>()) << store;
  EXPECT_TRUE(delete_bucket());
}

TEST_F(VersionedBucket, a_suspended_bucket_replaces_only_the_null_version) {
  open();
  EXPECT_EQ(add("0"), "null");
  ASSERT_EQ(outcome(set_versioning(bucket(), Versioning::enabled)), "ok");
  add("1");
  EXPECT_EQ(history() + body_of("null"), "1*00");
  ASSERT_EQ(outcome(set_versioning(bucket(), Versioning::suspended)), "ok");
  EXPECT_EQ(add("2"), "null");
  add("3");
  wait(5s);
  EXPECT_EQ(history(), "3*1");
  EXPECT_EQ(add_marker(), "null");
  wait(5s);
  EXPECT_EQ(history(), "x*1");
  EXPECT_EQ(destroy("null"), "ok");
  EXPECT_EQ(history(), "1*");
}

TEST_F(VersionedBucket, older_versions_count_toward_the_quota) {
  start();
  Bucket limited = bucket();
  const BucketSettings settings{.quota = {.max_bytes = 5}};
  limited.state = std::make_shared<BucketState>();
  limited.state->settings = std::make_shared<const BucketSettings>(settings);
  const std::string first = add("11");
  add("22");
  EXPECT_EQ(outcome(limited.reserve(key_, 2)), "QuotaExceeded");
  EXPECT_EQ(destroy(first), "ok");
  EXPECT_EQ(outcome(limited.reserve(key_, 2)), "ok");
}

TEST_F(VersionedBucket, versions_are_listed_in_key_order_with_any_page_size) {
  start();
  for (const char* const key : {"b/a", "b/a/b", "b/a.b", "b/a", "b/a.b", "b/c", "bb/a"}) {
    ASSERT_TRUE(put(key, "1"));
  }
  ASSERT_TRUE(remove("b/a/b"));
  for (const std::size_t size : {1UL, 2UL, 3UL, 1000UL}) {
    EXPECT_EQ(keys_by_pages({.max_entries = size}), "a a a.b a.b a/b a/b c ");
    EXPECT_EQ(keys_by_pages({.delimiter = "/", .max_entries = size}), "a a a.b a.b a/ c ");
    EXPECT_EQ(keys_by_pages({.delimiter = "a", .max_entries = size}), "a c ");
    EXPECT_EQ(keys_by_pages({.prefix = "a", .after = "a.b", .max_entries = size}), "a/b a/b ");
  }
}

TEST_F(VersionedBucket, every_acknowledged_version_of_a_hot_key_survives_a_failover) {
  options_.stores.policy.mode = Mode::semi_sync;
  start();
  outages_["nyc3"] = outages_["fra1"] = test::Outage::is_slow;
  std::map<std::string, std::string> acked;
  ASSERT_TRUE(run(write_hot_key(acked)));
  wait(10s);
  ASSERT_NE(group_->status().primary, "sgp1");
  for (const auto& [id, body] : acked) EXPECT_EQ(body_of(id), body);
}

TEST_F(VersionedBucket, a_former_primary_adds_no_unreplicated_version_to_the_history) {
  options_.stores.policy.fails_over = options_.stores.failover.automatic = false;
  start_with_lock();
  add("1");
  wait(2s);
  fail_over_without(key_);
  add("3");
  only_fails("");
  wait(1min);
  EXPECT_EQ(history(), "3*1");
  EXPECT_EQ(group_->status().set_aside, 1U);
}

TEST_F(VersionedBucket, versions_can_be_locked_while_the_former_primary_is_unreachable) {
  options_.stores.policy.mode = Mode::semi_sync;
  start_with_lock({});
  const std::vector<std::string> ids{add("1"), add("2")};
  fail_over();
  for (const std::string& id : ids) {
    EXPECT_EQ(outcome(set_lock(object(id), {.legal_hold = true})), "ok");
  }
  only_fails("");
  wait(1min);
  for (const std::string& id : ids) EXPECT_EQ(destroy(id), "AccessDenied");
  EXPECT_EQ(history(), "2*1");
}

TEST_F(VersionedBucket, only_governance_can_be_bypassed_and_retention_expires) {
  start_with_lock({RetentionMode::governance, 1});
  const bool bypass = true;
  EXPECT_EQ(destroy(add("0"), bypass), "ok");
  const std::string id = add("1");
  EXPECT_EQ(destroy(id), "AccessDenied");
  replica::SetLock change{.retention = retention(RetentionMode::compliance, 1min)};
  EXPECT_EQ(outcome(set_lock(object(id), change)), "AccessDenied");
  change.bypasses_governance = true;
  EXPECT_EQ(outcome(set_lock(object(id), change)), "ok");
  change.retention = Retention();
  EXPECT_EQ(outcome(set_lock(object(id), change)), "AccessDenied");
  EXPECT_EQ(destroy(id, bypass), "AccessDenied");
  EXPECT_EQ(outcome(set_versioning(bucket(), Versioning::suspended)), "InvalidBucketState");
  EXPECT_EQ(outcome(set_lock(object(id), {.legal_hold = true})), "ok");
  wait(1min);
  EXPECT_EQ(destroy(id, bypass), "AccessDenied");
  EXPECT_EQ(outcome(set_lock(object(id), {.legal_hold = false})), "ok");
  EXPECT_EQ(destroy(id), "ok");
}

TEST_F(VersionedBucket, history_and_locks_survive_the_loss_of_data_dir) {
  start_with_lock({});
  const std::string first = add("1");
  ASSERT_EQ(outcome(set_lock(object(first), {.legal_hold = true})), "ok");
  add_marker();
  add("2");
  wait(5s);
  settling_ = {};
  open("/empty");
  add("3");
  wait(30s);
  EXPECT_EQ(history(), "3*2x1");
  EXPECT_EQ(destroy(first), "AccessDenied");
}

TEST_F(VersionedBucket, direct_changes_destroy_no_locked_version) {
  options_.detection = {.others_write = true, .propagate_deletes = true};
  start_with_lock();
  add("1");
  add("2");
  wait(5s);
  const std::vector<std::string> older = names_in("sgp1", ".godwit/bodies/");
  ASSERT_EQ(older.size(), 1U);
  erase("sgp1", older[0]);
  scribble("sgp1", key_, "ransom");
  scan();
  wait(5s);
  EXPECT_EQ(history(), "ransom*21") << "as after a client's put";
  erase("sgp1", key_);
  scan();
  wait(5s);
  EXPECT_EQ(history(), "x*ransom21") << "as after a client's delete";
}

TEST_F(VersionedBucket, the_targets_keep_a_version_that_another_program_overwrote) {
  options_.detection = {.others_write = true};
  start();
  add("1");
  wait(5s);
  scribble("sgp1", key_, "22");
  EXPECT_EQ(get(key_), "22");
  wait(10s);
  EXPECT_EQ(history(), "22*1");
}

TEST_F(VersionedBucket, does_not_reuse_an_id_after_a_version_from_a_fast_clock) {
  start();
  world_.set_wall_clock(24h);
  add("");
  world_.set_wall_clock({});
  const std::string deleted = add("1");
  ASSERT_EQ(destroy(deleted), "ok");
  EXPECT_NE(add("2"), deleted);
  EXPECT_EQ(history(), "2*");
}

TEST_F(VersionedBucket, restore_of_the_group_finds_its_versions_and_deletes_nothing_for_good) {
  start();
  add("1");
  wait(1s);
  const RestoreOptions options{
      .key = "", .is_prefix = true, .at = world_.wall_now(), .remove_newer = true};
  wait(1s);
  add("2");
  ASSERT_TRUE(put("unversioned/new", "only copy"));
  const Result<RestoreReport> report = restore(options);
  ASSERT_TRUE(report) << report.error().to_string();
  const auto kept = std::ranges::find(report->steps, "unversioned/new", &RestoreStep::key);
  ASSERT_NE(kept, report->steps.end());
  EXPECT_TRUE(kept->error);
  EXPECT_EQ(get(key_), "1");
  EXPECT_EQ(get("unversioned/new"), "only copy");
}

TEST_F(VersionedBucket, restore_uses_versions_that_keep_versions_and_purge_leave_alone) {
  options_.keep_versions = 10s;
  start();
  add("1");
  wait(1s);
  RestoreOptions options;
  options.key = "b/";
  options.is_prefix = true;
  options.at = world_.wall_now();
  wait(1s);
  add_marker();
  wait(1min);
  const PurgeOptions all{.prefix = {}, .before = world_.wall_now()};
  EXPECT_EQ(purge(all).value().versions, 0U);
  ASSERT_TRUE(restore(options));
  EXPECT_EQ(history(), "1*x1");
}

TEST_F(VersionedBucket, the_search_for_a_version_skips_the_others) {
  open();
  ASSERT_TRUE(put(key_, "0"));
  ASSERT_EQ(outcome(set_versioning(bucket(), Versioning::enabled)), "ok");
  const std::string marker = add_marker();
  for (int i = 0; i < 8; ++i) add("1");
  for (const std::string& id : {marker, std::string(kNullVersion)}) {
    const VersionEntry found = run(find_version(object(id))).value().value();
    EXPECT_EQ(found.version.id, id);
    EXPECT_FALSE(found.is_latest);
    const auto listing = group_->list({.prefix = replica::history_search(key_, id)}, {});
    EXPECT_EQ(run(listing->next(context_))->size(), 2U) << "the latest version and this one";
    EXPECT_EQ(destroy(id), "ok");
    EXPECT_FALSE(run(find_version(object(id))).value());
  }
}

}  // namespace
}  // namespace godwit::objects

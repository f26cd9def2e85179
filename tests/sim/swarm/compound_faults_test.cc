// Several faults at once: a failover, a lost `data_dir`, a restored store, or a refused request.

#include <fmt/format.h>
#include <gmock/gmock.h>

#include <iostream>

#include "base/checksum.h"
#include "sim/disk_image.h"
#include "sim/region.h"
#include "sim/swarm/programs.h"
#include "sim/swarm/script_fixture.h"
#include "sim/swarm/subscriber.h"
#include "store/layers/forwarding.h"
#include "store/memory/memory_store.h"
#include "store/objects.h"
#include "store/s3/s3_errors.h"
#include "support/store_calls.h"

namespace godwit::swarm {
namespace {

using namespace std::chrono_literals;
using testing::ElementsAre;
using testing::Field;
using testing::IsEmpty;
using testing::PrintToStringParamName;
using testing::Values;

constexpr bool kOneDaemon = false;
constexpr const char* kSpares = ".godwit/bodies/";

struct BodyFaults {
  unsigned read_status = 0;  ///< if set, the HTTP status of every read of a plain object or a spare
  std::size_t refused_reads = 0;
  bool loses_responses = false;  ///< to the first put of each plain object
  std::set<std::string> unanswered;
};

class StoreWithBodyFaults final : public ForwardingStore {
 public:
  StoreWithBodyFaults(std::unique_ptr<Store> store, BodyFaults& faults)
      : ForwardingStore(std::move(store)), faults_(faults) {}

  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    GODWIT_CO_CHECK(check_read(key));
    co_return co_await inner().get(context, key, options);
  }
  Task<PutResult> copy(const Context& context, const std::string& key, const CopySource& source,
                       const PutOptions& options) override {
    GODWIT_CO_CHECK(check_read(source.key));
    co_return co_await inner().copy(context, key, source, options);
  }
  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    Result<PutResult> stored = co_await inner().put(context, key, upload, options);
    if (faults_.loses_responses && key.starts_with("docs/") &&
        faults_.unanswered.insert(key).second)
      co_return fail(Error(Code::timed_out, "the response was lost").with(Outcome::unknown));
    co_return stored;
  }

 private:
  Result<void> check_read(const std::string& key) {
    if (faults_.read_status == 0 || !(key.starts_with("docs/") || key.starts_with(kSpares)))
      return {};
    ++faults_.refused_reads;
    const s3::ErrorResponse response{faults_.read_status, "Refused", ""};
    return fail(s3::to_error(response, {}).with(Outcome::not_applied));
  }

  BodyFaults& faults_;
};

/// Kills `node`, and deletes its `data_dir` with the catalogs.
asio::awaitable<void> lose_data_dir(World& world, sim::Cluster& cluster, sim::Cluster::Node& node) {
  co_await cluster.kill(node, Crash::power);
  node.engine = kv::SimEngine([&world] { return world.random(); });
  sim::write_image(sim::disk_of(node), sim::data_dir_of(node), {});
}

asio::awaitable<void> replace_contents(Context context, Store& store, Store& source) {
  co_await sim::remove_all(context, store);
  co_await sim::copy_all(context, source, store, sim::Copied::all);
}

/// Contents of up to eight bytes travel in their entries, and longer contents are staged.
class CompoundFaults : public ScriptedTest {
 protected:
  CompoundFaults() {
    cluster_.options().tuning.max_inline_size = 8;
    cluster_.options().wrap = [this](const std::string& name, std::unique_ptr<Store> store) {
      return std::make_unique<StoreWithBodyFaults>(std::move(store), faults_[name]);
    };
  }

  void kill(const std::string& store) { run(cluster_.kill(node(store), Crash::power)); }
  void wipe(const std::string& store) { run(lose_data_dir(world_, cluster_, node(store))); }
  void restart(const std::string& store) { run(cluster_.start(node(store))); }
  /// Writes an object as another program does.
  void scribble(const std::string& store, const std::string& path, const std::string& content) {
    EXPECT_TRUE(result_of(test::put_object(context_, cluster_.store(store), path, content)));
  }
  void put_eventually(const std::string& key, const std::string& content) {
    const Request request{Verb::put, "docs", key, "", content};
    EXPECT_TRUE(until([&] { return send(request).status == Status::ok; }, 1min));
  }
  [[nodiscard]] bool rejoins(const std::string& store) {
    set_reachable(store, true);
    return until([&] { return standing(store) == Standing::in_sync; });
  }
  void switch_over(const std::string& to) {
    const MoveOptions options{.to = to};
    EXPECT_TRUE(until([&] { return move_primary(cluster_.primary(), options).has_value(); }, 20s));
  }

  std::map<std::string, BodyFaults> faults_;
};

class FaultyResponses : public CompoundFaults {};
INSTANTIATE_TEST_SUITE_P(, FaultyResponses, Values(Variant{Mode::async, 2, kOneDaemon}),
                         PrintToStringParamName());

TEST_P(FaultyResponses, a_lost_response_delays_no_write_in_a_store_without_room_for_a_spare) {
  cluster_.rejected("a")[kSpares] = Code::no_space;
  faults_["a"].loses_responses = true;
  put("first");
  ASSERT_TRUE(until([this] { return faults_["a"].unanswered.contains("docs/k"); }));
  const MonoTime begun = world_.mono_now();
  put("second");
  EXPECT_EQ(read(), "second");
  must({Verb::remove, "docs", "k"});
  EXPECT_LT(world_.mono_now() - begun, 1s);
}

TEST_P(FaultyResponses, over_a_thousand_lost_responses_delay_no_write) {
  constexpr std::size_t kKeys = 1010;
  faults_["a"].loses_responses = true;
  for (std::size_t i = 0; i < kKeys; ++i)
    ASSERT_EQ(send_unjudged({"PUT", fmt::format("/docs/{}", i), "first"}).summary(), "200");
  ASSERT_TRUE(until([this] { return faults_["a"].unanswered.size() >= kKeys; }, 10s));
  const MonoTime begun = world_.mono_now();
  EXPECT_EQ(send_unjudged({"PUT", fmt::format("/docs/{}", kKeys - 1), "second"}).summary(), "200");
  EXPECT_LT(world_.mono_now() - begun, 1s);
}

TEST_P(FaultyResponses, refused_reads_hide_neither_an_absent_key_nor_an_invalid_range) {
  put("a staged body");
  settle();
  for (const unsigned status : {400U, 501U}) {
    for (const char* const store : {"a", "b"}) faults_[store].read_status = status;
    ASSERT_NE(send_unjudged({"GET", "/docs/k"}).status, 200U);
    EXPECT_EQ(read("absent"), "NoSuchKey");
    const test::S3Request beyond{"GET", "/docs/k", "", {{"range", "bytes=100-200"}}};
    EXPECT_EQ(send_unjudged(beyond).summary(), "416 InvalidRange");
  }
}

/// Only the former primary "a" holds the last put of "docs/k".
class UnreplicatedPut : public CompoundFaults {
 protected:
  static constexpr const char* kOld = "replicated+100000";
  static constexpr const char* kLost = "unreplicated";

  void SetUp() override {
    CompoundFaults::SetUp();
    put(kOld);
    settle();
    isolate_targets();
    put(kLost);
    ASSERT_TRUE(installs("a", "docs/k", kLost));
    wait(2s);
    fail_over();
    put_eventually("other", "at b");
  }
  void expect_to_follow() {
    EXPECT_TRUE(rejoins("a"));
    must({Verb::put, "docs", "next", "", "later"});
    EXPECT_TRUE(installs("a", "docs/next", "later"));
  }
};
INSTANTIATE_TEST_SUITE_P(, UnreplicatedPut,
                         Values(Variant{Mode::async, 2}, Variant{Mode::async, 2, true, "Enabled"}),
                         PrintToStringParamName());

TEST_P(UnreplicatedPut, is_listed_for_review_while_its_store_refuses_to_give_the_body) {
  faults_["a"].read_status = 403;
  expect_to_follow();
  EXPECT_GT(faults_["a"].refused_reads, 0U);
  EXPECT_THAT(review(), testing::Contains(Field(&ReviewItem::kind, ReviewKind::set_aside)));
  faults_["a"].read_status = 0;
  EXPECT_TRUE(is_set_aside(kLost));
}

TEST_P(UnreplicatedPut, survives_an_overwrite_at_a_primary_that_refuses_to_give_the_body) {
  faults_["a"].read_status = 400;
  expect_to_follow();
  switch_over("a");
  put("newest");
  EXPECT_EQ(read(), "newest");
  wait(2min);
  EXPECT_GT(faults_["a"].refused_reads, 0U);
  faults_["a"].read_status = 0;
  EXPECT_TRUE(installs("a", "docs/k", "newest", 2min));
  EXPECT_TRUE(is_set_aside(kLost));
}

TEST_P(UnreplicatedPut, keeps_no_store_behind_although_no_store_takes_the_set_aside_body) {
  for (const char* const store : {"a", "b"})
    cluster_.rejected(store)[kSpares] = Code::permission_denied;
  expect_to_follow();
  EXPECT_TRUE(holds("a", "docs/k", kLost)) << "the body has no other place";
  for (const char* const store : {"a", "b"}) cluster_.rejected(store).clear();
  EXPECT_TRUE(until([this] { return !holds("a", "docs/k", kLost); }));
  EXPECT_TRUE(is_set_aside(kLost));
}

TEST_P(UnreplicatedPut, keeps_no_store_behind_although_reading_the_earlier_body_gives_http_500) {
  faults_["b"].read_status = 500;
  expect_to_follow();
  EXPECT_GT(faults_["b"].refused_reads, 0U);
}

TEST_P(UnreplicatedPut, is_set_aside_by_a_primary_that_has_just_lost_its_catalog) {
  wipe("b");
  reconnect_all();
  restart("b");
  bring_back();
  EXPECT_EQ(read(), kOld);
  EXPECT_TRUE(is_set_aside(kLost));
}

TEST_P(UnreplicatedPut, does_not_replace_an_object_that_another_program_has_deleted) {
  const std::string path = "docs/k";
  ASSERT_TRUE(result_of(remove_one(context_, cluster_.store("b"), path)));
  ASSERT_NE(send_unjudged({"GET", "/docs/k"}).status, 200U);
  expect_to_follow();
  wait(2min);
  EXPECT_NE(send_unjudged({"GET", "/docs/k"}).body, kLost);
  EXPECT_TRUE(is_set_aside(kLost));
}

class AsyncSuccessor : public CompoundFaults {
 protected:
  /// Makes "b" receive a put of "docs/k", but not the body of the put before it.
  void leave_gap_at_b() {
    put("old");
    settle();
    refuse_bodies("b", "docs/pack", Code::throttled);
    must({Verb::put, "docs", "pack", "", "a staged body"});
    put("new");
    ASSERT_TRUE(installs("c", "docs/k", "new"));
    wait(1s);
    ASSERT_TRUE(holds("b", "docs/k", "old"));
  }
};
INSTANTIATE_TEST_SUITE_P(, AsyncSuccessor, Values(Variant{Mode::async}), PrintToStringParamName());

TEST_P(AsyncSuccessor, lists_a_damaged_object_that_has_a_write_after_the_recovery_point) {
  leave_gap_at_b();
  for (const char* const store : {"a", "c"}) kill(store);
  const std::string path = "docs/k";
  PutOptions same_id;
  same_id.metadata = result_of(cluster_.store("b").head(context_, path)).value().metadata;
  ASSERT_TRUE(result_of(test::put_object(context_, cluster_.store("b"), path, "olD", same_id)));
  force_failover("b");
  EXPECT_THAT(send_unjudged({"GET", "/docs?list-type=2"}).elements("Key"), ElementsAre("k"));
}

TEST_P(AsyncSuccessor, keeps_no_write_without_the_earlier_ones_if_the_best_target_is_lost) {
  leave_gap_at_b();
  kill("a");
  request_failover("b");
  ASSERT_TRUE(until([this] { return cluster_.primary() == "c" && node("c").group->is_serving(); }));
  wait(1s);
  kill("c");
  cluster_.rejected("b").clear();
  force_failover("b");
  EXPECT_EQ(read("pack"), "NoSuchKey");
  EXPECT_EQ(read(), "old");
}

TEST_P(AsyncSuccessor, measures_the_lag_correctly_after_a_primary_with_a_fast_clock) {
  node("a").world->set_clock_error(10min);
  put("at a");
  settle();
  kill("a");
  force_failover("b");
  put("at b");
  ASSERT_TRUE(installs("c", "docs/k", "at b"));
  kill("c");
  put("missed");
  wait(FailoverConfig().max_lag + 1s);
  ASSERT_TRUE(state().member("c").is_in_sync());
  put("too late");
  wait(2s);
  kill("b");
  restart("c");
  EXPECT_FALSE(until([this] { return cluster_.primary() == "c"; }, 30s));
}

class LaggingTarget : public CompoundFaults {};
INSTANTIATE_TEST_SUITE_P(, LaggingTarget, Values(Variant{Mode::async, 3, kOneDaemon}),
                         PrintToStringParamName());

TEST_P(LaggingTarget, does_not_take_over_although_the_other_target_lacks_the_last_write) {
  settle();
  set_reachable("c", false);
  put("only at a and b");
  ASSERT_TRUE(installs("b", "docs/k", "only at a and b"));
  wait(FailoverConfig().max_lag + 1s);
  set_reachable("b", false);
  put("the last write");
  set_reachable("a", false);
  set_reachable("c", true);
  EXPECT_FALSE(until([this] { return cluster_.primary() != "a"; }, 1min));
  set_reachable("b", true);
  EXPECT_TRUE(until([this] { return cluster_.primary() == "b"; }));
}

class FullCatalogWithEvents : public CompoundFaults {
 protected:
  FullCatalogWithEvents() {
    cluster_.options().s3->webhooks = {{Subscriber::kWebhook, {.url = "http://subscriber/"}}};
    cluster_.options().reach_webhooks = std::bind_front(&Subscriber::connect, &subscriber_);
  }

  Subscriber subscriber_{story_};
};
INSTANTIATE_TEST_SUITE_P(, FullCatalogWithEvents, Values(Variant{Mode::async}),
                         PrintToStringParamName());

TEST_P(FullCatalogWithEvents, a_failed_put_that_takes_effect_after_a_failover_is_announced) {
  bool is_subscribed = false;
  run(store_result(Subscriber::subscribe(primary_node()), is_subscribed));
  ASSERT_TRUE(is_subscribed);
  settle();
  const std::string content = "failed";
  start({Verb::put, "docs", "k", "", content});
  ASSERT_TRUE(until_changed("a"));
  node("a").engine.faults().no_space = 1;
  ASSERT_NE(finish().status, Status::ok);
  wait(1s);
  kill("a");
  ASSERT_TRUE(until([&] { return cluster_.primary() != "a" && read() == content; }, 1min));
  const auto is_announced = [&] {
    return std::ranges::contains(subscriber_.events_of("k"), to_hex(md5(as_bytes(content))),
                                 &Subscriber::Event::etag);
  };
  EXPECT_TRUE(until(is_announced));
}

class QuorumSuccessor : public CompoundFaults {
 protected:
  void SetUp() override {
    CompoundFaults::SetUp();
    put("good");
    settle();
  }
  void fail_put_and_promote_b() {
    interrupt({Verb::put, "docs", "k", "", "the failed put"});
    ASSERT_EQ(cluster_.primary(), "b");
  }
};
INSTANTIATE_TEST_SUITE_P(, QuorumSuccessor, Values(Variant{}, Variant{.versioning = "Enabled"}),
                         PrintToStringParamName());

TEST_P(QuorumSuccessor, takes_no_failed_put_from_the_former_primary_after_losing_its_target) {
  fail_put_and_promote_b();
  kill("c");
  ASSERT_TRUE(rejoins("a"));
  put_eventually("other", "later");
  EXPECT_EQ(read(), "good");
  EXPECT_THAT(review(), IsEmpty());
}

TEST_P(QuorumSuccessor, takes_no_failed_put_after_a_restart_without_its_target) {
  fail_put_and_promote_b();
  put_eventually("other", "later");
  for (const char* const store : {"b", "c"}) kill(store);
  for (const char* const store : {"a", "b"})
    ASSERT_TRUE(result_of(cluster_.reconfigure(node(store), {"a", "b"})));
  restart("b");
  wait(10s);
  ASSERT_TRUE(rejoins("a"));
  put_eventually("other", "latest");
  EXPECT_EQ(read(), "good");
  EXPECT_THAT(review(), IsEmpty());
}

TEST_P(QuorumSuccessor, hands_back_no_failed_put_to_a_store_that_refuses_the_key) {
  fail_put_and_promote_b();
  refuse_bodies("a", "docs/k", Code::permission_denied);
  for (const char* const store : {"b", "c"}) faults_[store].read_status = 403;
  ASSERT_TRUE(rejoins("a"));
  switch_over("a");
  ASSERT_EQ(cluster_.primary(), "a");
  EXPECT_EQ(read(), "good");
  EXPECT_EQ(must({Verb::list_versions, "docs", "k"}).versions.size(), 1U);
}

TEST_P(QuorumSuccessor, keeps_a_failed_put_that_was_read_when_another_failed_put_returns) {
  fail_put_and_promote_b();
  wait(5s);
  start({Verb::put, "docs", "k", "", "in doubt"});
  ASSERT_TRUE(until_changed("c"));
  set_reachable("b", false);
  ASSERT_NE(finish().status, Status::ok);
  set_reachable("a", true);
  force_failover("c");
  ASSERT_EQ(read(), "in doubt");
  bring_back();
  switch_over("a");
  EXPECT_EQ(read(), "in doubt");
}

TEST_P(QuorumSuccessor, misses_no_commit_whose_holder_fails_during_the_takeover) {
  set_reachable("b", false);
  put("only at a and c");
  kill("a");
  refuse_bodies("b", "docs/k", Code::throttled);
  set_reachable("b", true);
  ASSERT_TRUE(until([this] { return cluster_.primary() != "a"; }));
  kill("c");
  ASSERT_TRUE(holds("b", "docs/k", "good"));
  for (int attempt = 0; attempt < 3; ++attempt) {
    EXPECT_EQ(send({Verb::get, "docs", "k"}, "b").error, "ServiceUnavailable");
    wait(10s);
  }
  cluster_.rejected("b").clear();
  restart("c");
  put_eventually("other", "later");
  EXPECT_EQ(read(), "only at a and c");
}

class VersionAtLostTarget : public CompoundFaults {};
INSTANTIATE_TEST_SUITE_P(, VersionAtLostTarget, Values(Variant{.versioning = "Enabled"}),
                         PrintToStringParamName());

TEST_P(VersionAtLostTarget, returns_from_the_former_primary_although_the_key_has_changed) {
  settle();
  refuse_bodies("b", "docs/k", Code::permission_denied);
  const std::string committed = put("only at a and c");
  ASSERT_TRUE(until([this] { return target("b").holes > 0; }));
  isolate_only_a();
  force_failover("b");
  put("later");
  kill("c");
  ASSERT_EQ(send_unjudged({"GET", "/docs/k?versionId=" + committed}).status, 503U);
  cluster_.rejected("b").clear();
  ASSERT_TRUE(rejoins("a"));
  must({Verb::get_version, "docs", "k", committed});
  EXPECT_EQ(must({Verb::list_versions, "docs", "k"}).versions.size(), 2U);
  EXPECT_FALSE(is_set_aside("only at a and c"));
}

class AfterForcedFailover : public CompoundFaults {};
INSTANTIATE_TEST_SUITE_P(, AfterForcedFailover, Values(Variant{.degrades = true}),
                         PrintToStringParamName());

TEST_P(AfterForcedFailover, a_failed_access_key_of_the_second_primary_never_takes_effect) {
  const std::string secret = "the-secret-of-the-failed-key";
  isolate_targets();
  put("only at a");
  isolate_only_a();
  force_failover("b");
  ASSERT_TRUE(state().is_forced);
  ASSERT_TRUE(until([this] { return state().member("c").is_in_sync(); }));
  wait(5s);
  set_reachable("b", false);
  start({Verb::create_key, "", "failed", "", secret});
  ASSERT_TRUE(until_changed("b"));
  ASSERT_NE(finish().status, Status::ok);
  force_failover("c");
  ASSERT_TRUE(rejoins("b"));
  bring_back();
  EXPECT_EQ(send({Verb::use_key, "", "failed", "", secret}).error, "InvalidAccessKeyId");
}

class RefusingTarget : public CompoundFaults {
 protected:
  void SetUp() override {
    CompoundFaults::SetUp();
    first_ = put("the first body");
    settle();
    refuse_bodies("b", "docs/k", Code::permission_denied);
  }
  void expect_only_first_at(const std::string& store) {
    EXPECT_FALSE(until([&] { return holds(store, "docs/k", refused_.value); }, 20s));
    EXPECT_TRUE(holds(store, "docs/k", "the first body"));
  }

  const Request refused_{Verb::put, "docs", "k", "", "the refused body"};
  std::string first_;
};
INSTANTIATE_TEST_SUITE_P(
    , RefusingTarget,
    Values(Variant{
        .stores = 2, .has_node_per_store = false, .versioning = "Enabled", .has_spare = true}),
    PrintToStringParamName());

TEST_P(RefusingTarget, a_refused_put_destroys_no_unnoticed_write_of_another_program) {
  scribble("a", "docs/k", "external");
  ASSERT_NE(send(refused_).status, Status::ok);
  EXPECT_FALSE(until([this] { return !holds("a", "docs/k", "external"); }, 20s));
}

TEST_P(RefusingTarget, a_refused_put_never_shows_at_a_new_target) {
  start(refused_);
  ASSERT_TRUE(until_changed("a"));
  ASSERT_TRUE(result_of(cluster_.reconfigure(node("a"), {"a", "b", "d"})));
  expect_only_first_at("d");
  EXPECT_NE(finish().status, Status::ok);
}

TEST_P(RefusingTarget, a_refused_put_never_shows_at_a_target_that_has_lost_its_catalog) {
  ASSERT_NE(send(refused_).status, Status::ok);
  wipe("b");
  cluster_.rejected("b").clear();
  restart("b");
  expect_only_first_at("b");
}

TEST_P(RefusingTarget, keeps_an_older_version_although_it_refuses_all_spares) {
  cluster_.rejected("b").erase("docs/k");
  put("second");
  wait(2min);
  EXPECT_EQ(target("b").holes, 0U);
  isolate_only_a();
  force_failover("b");
  must({Verb::get_version, "docs", "k", first_});
  EXPECT_EQ(read(), "second");
}

class DeletedHole : public CompoundFaults {};
INSTANTIATE_TEST_SUITE_P(, DeletedHole,
                         Values(Variant{
                             .stores = 2, .has_node_per_store = false, .degrades = true}),
                         PrintToStringParamName());

TEST_P(DeletedHole, stays_deleted_if_all_catalogs_are_lost_at_once) {
  refuse_bodies("b", "docs/k", Code::permission_denied);
  put("a staged body");
  ASSERT_TRUE(
      until([this] { return target("b").holes > 0 && standing("b") == Standing::in_sync; }));
  wait(5s);
  fail_over();
  ASSERT_EQ(send_unjudged({"GET", "/docs/k"}).status, 503U);
  must({Verb::remove, "docs", "k"});
  wipe("a");
  restart("a");
  bring_back();
  EXPECT_EQ(read(), "NoSuchKey");
  EXPECT_EQ(status().primary_holes + status().targets.at(0).holes, 0U);
}

class LostMachine : public CompoundFaults {
 protected:
  /// Restarts the daemon without its `data_dir` and without the contents of the primary's store.
  void replace_machine() {
    const std::string primary = cluster_.primary();
    wipe(primary);
    run(sim::remove_all(context_, cluster_.store(primary)));
    restart(primary);
  }
};
INSTANTIATE_TEST_SUITE_P(, LostMachine, Values(Variant{Mode::async, 3, kOneDaemon}),
                         PrintToStringParamName());

TEST_P(LostMachine, revives_no_bucket_setting_or_null_version_from_a_store_that_is_behind) {
  must({Verb::create_bucket, "deleted"});
  must({Verb::set_policy, "docs", "", "", "hidden"});
  put("replaced");
  must({Verb::set_versioning, "docs", "", "", "Enabled"});
  const std::string kept = put("kept");
  must({Verb::set_versioning, "docs", "", "", "Suspended"});
  settle();
  set_reachable("c", false);
  must({Verb::delete_bucket, "deleted"});
  must({Verb::set_policy, "docs"});
  put("new null");
  ASSERT_TRUE(installs("b", "docs/k", "new null") && holds("c", "docs/k", "kept"));
  replace_machine();
  put_eventually("other", "later");
  set_reachable("b", false);
  force_failover("c");
  bring_back();
  EXPECT_THAT(send_unjudged({"GET", "/"}).elements("Name"), ElementsAre("docs"));
  EXPECT_EQ(send_unjudged({"GET", "/docs?policy"}).status, 404U);
  EXPECT_THAT(
      must({Verb::list_versions, "docs", "k"}).versions,
      ElementsAre(Field(&ShownVersion::content, "new null"), Field(&ShownVersion::id, kept)));
}

TEST_P(LostMachine, twice_during_a_pause_leaves_no_version_for_review) {
  must({Verb::set_versioning, "docs", "", "", "Enabled"});
  std::string older = put("first");
  settle();
  ASSERT_TRUE(result_of(node("a").group->targets().pause(context_, "c")));
  for (const char* const successor : {"b", "a"}) {
    must({Verb::remove_version, "docs", "k", std::exchange(older, put(successor))});
    wait(10s);
    replace_machine();
    const MoveOptions forced{.kind = MoveKind::failover, .to = successor};
    ASSERT_TRUE(until([&] { return move_primary(successor, forced).has_value(); }, 20s));
  }
  ASSERT_TRUE(holds("c", "docs/k", "first"));
  ASSERT_TRUE(result_of(node("a").group->targets().resume(context_, "c")));
  bring_back();
  EXPECT_THAT(must({Verb::list_versions, "docs", "k"}).versions,
              ElementsAre(Field(&ShownVersion::id, older)));
  EXPECT_THAT(review(), IsEmpty());
}

/// The primary's store gets a copy of itself, with an object that no scan has seen.
class CopiedStore : public CompoundFaults {
 protected:
  void expect_import_after(const std::function<void()>& later_writes) {
    put("ours");
    settle();
    scribble("a", "docs/theirs", "external");
    const std::unique_ptr<Store> copy = make_memory_store(world_, "copy");
    run(replace_contents(context_, *copy, cluster_.store("a")));
    later_writes();
    run(cluster_.stop(node("a")));
    run(replace_contents(context_, cluster_.store("a"), *copy));
    restart("a");
    settle();
    ScanReport report;
    run(store_result(node("a").group->upkeep().scan(context_), report));
    EXPECT_TRUE(installs("b", "docs/theirs", "external", 1min));
    EXPECT_EQ(send_unjudged({"GET", "/docs/theirs"}).body, "external");
    EXPECT_THAT(review(), IsEmpty());
  }
};
INSTANTIATE_TEST_SUITE_P(, CopiedStore, Values(Variant{Mode::async, 2, kOneDaemon}),
                         PrintToStringParamName());

TEST_P(CopiedStore, keeps_the_object_of_another_program_after_a_move) {
  expect_import_after([] {});
}

TEST_P(CopiedStore, keeps_the_object_of_another_program_after_a_restore) {
  expect_import_after([this] {
    must({Verb::put, "docs", "other", "", "later"});
    settle();
  });
}

TEST(ReplacedMerge, does_not_return_after_a_kill_and_the_loss_of_all_catalogs) {
  SimWorld world{1};
  const Context context{world};
  sim::Cluster cluster(world, {.topology = Topology::multi_primary,
                               .stores = {"a", "b"},
                               .mode = Mode::async,
                               .conflict_resolution = ConflictPolicy::merge});
  const std::string key = "k";
  const auto wait = [&] { EXPECT_TRUE(test::run_task(world, context.sleep(20s))); };
  const auto put = [&](const char* store, const std::string& content) {
    ViewBody body(as_bytes(content));
    const transfer::Incoming upload{.body = &body, .size = content.size()};
    const WriteParams plain;
    auto& group = cluster.node_of(store).replicas();
    EXPECT_TRUE(test::run_task(world, group.put(context, key, upload, plain)));
  };
  const auto read = [&](const char* store) -> std::string {
    const ReadOptions plain;
    auto got = test::run_task(world, cluster.node_of(store).replicas().get(context, key, plain));
    if (!got) return got.error().to_string();
    return test::run_task(world, read_all(*got->object.body, kMiB)).value();
  };
  ASSERT_TRUE(world.run(cluster.open()));
  wait();
  cluster.network().cut("b", true);
  put("a", R"({"a":1})");
  put("b", R"({"b":2})");
  cluster.network().cut("b", false);
  wait();
  EXPECT_EQ(read("a"), R"({"a":1,"b":2})");
  cluster.network().cut("b", true);
  put("a", R"({"c":3})");
  for (auto& node : cluster.nodes()) EXPECT_TRUE(world.run(lose_data_dir(world, cluster, node)));
  cluster.network().cut("b", false);
  for (auto& node : cluster.nodes()) EXPECT_TRUE(world.run(cluster.start(node)));
  wait();
  for (const char* const store : {"a", "b"}) EXPECT_EQ(read(store), R"({"c":3})") << store;
  EXPECT_TRUE(world.run(cluster.close()));
}

/// Jobs that use the library, each of which starts with an empty `data_dir`.
class InterruptedJobs : public testing::Test {
 protected:
  void TearDown() override {
    if (HasFailure()) std::cout << "events:" << story_.text() << "\n";
    EXPECT_TRUE(world_.run(jobs_.finish()));
  }

  template <class T>
  Result<T> run(Task<T> task) {
    return test::run_task(world_, std::move(task));
  }
  void begin(const std::set<std::string>& down = {}) {
    jobs_.set_down(down);
    const Result<void> started = run(jobs_.start());
    if (!started) throw std::runtime_error(started.error().to_string());
  }
  void kill() {
    jobs_.kill();
    EXPECT_TRUE(run(jobs_.close()));
  }
  void job(const std::map<std::string, std::string>& writes,
           const std::set<std::string>& down = {}) {
    begin(down);
    for (const auto& [key, value] : writes) EXPECT_TRUE(run(jobs_.write(key, value)));
    EXPECT_TRUE(run(jobs_.close()));
  }
  /// Kills a job once "a" and "b" have its write of "x", and reads "x" in jobs that miss a store.
  void expect_stable_reads(const std::string& value, const std::vector<std::string>& missed) {
    job({{"x", "old"}});
    begin({"c"});
    EXPECT_TRUE(run(context_.sleep(5s)));
    const auto log_of_b = [this] { return run(jobs_.contents("b", ".godwit/log/")).value(); };
    const auto before = log_of_b();
    Result<void> written;
    TaskGroup writing(world_.executor());
    writing.spawn(store_result(jobs_.write("x", value), written));
    for (int i = 0; i < 100 && log_of_b() == before; ++i) EXPECT_TRUE(run(context_.sleep(10ms)));
    jobs_.kill();
    EXPECT_TRUE(world_.run(writing.join()));
    EXPECT_FALSE(written);
    kill();
    for (const std::string& store : missed) {
      begin({store});
      EXPECT_EQ(run(jobs_.read("x")).value_or("an error"), value) << "without " << store;
      kill();
    }
    job({});
    EXPECT_EQ(run(jobs_.contents("c")).value()["x"], value);
  }

  SimWorld world_{1};
  const Context context_{world_};
  Story story_{world_, Detail::everything};
  Programs jobs_{world_,
                 {.stores = {"a", "b", "c"},
                  .mode = Mode::semi_sync,
                  .round_trip = 100ms,
                  .log = &story_.log_of("job")}};
};

TEST_F(InterruptedJobs, a_failed_delete_that_was_read_stays_in_effect) {
  expect_stable_reads("", {"c", "a", "b"});
}

TEST_F(InterruptedJobs, a_failed_put_that_was_read_just_after_a_failover_stays_in_effect) {
  expect_stable_reads("in doubt", {"a", "b", "c"});
}

TEST_F(InterruptedJobs, writes_to_restored_stores_are_not_mistaken_for_those_of_another_store) {
  jobs_.options().mode = Mode::async;
  job({{"x", "first"}});
  std::map<std::string, std::unique_ptr<Store>> backups;
  for (const char* const name : {"a", "b"}) backups[name] = make_memory_store(world_, name);
  for (const auto& [name, backup] : backups)
    EXPECT_TRUE(world_.run(replace_contents(context_, *backup, jobs_.store(name))));
  job({{"x", "at c"}, {"y", "at c"}});
  for (const auto& [name, backup] : backups)
    EXPECT_TRUE(world_.run(replace_contents(context_, jobs_.store(name), *backup)));
  job({{"x", "last"}, {"z", "last"}}, {"c"});
  EXPECT_FALSE(run(jobs_.contents("a"))->contains("y"));
  job({});
  const std::map<std::string, std::string> all{{"x", "last"}, {"y", "at c"}, {"z", "last"}};
  for (const char* const name : {"a", "b", "c"}) EXPECT_EQ(run(jobs_.contents(name)).value(), all);
}

TEST_F(InterruptedJobs, the_late_writes_of_a_killed_start_stop_no_later_job) {
  job({{"x", "first"}});
  jobs_.options().late = 1;
  jobs_.kill_at(60);
  EXPECT_FALSE(run(jobs_.start()).and_then([this] { return run(jobs_.write("x", "late")); }));
  kill();
  jobs_.options().late = 0;
  bool have_landed = false;
  const auto await_landings = [&]() -> asio::awaitable<void> {
    co_await jobs_.finish();
    have_landed = true;
  };
  TaskGroup landings(world_.executor());
  landings.spawn(await_landings());
  int count = 0;
  while (!have_landed) job({{"x", std::to_string(++count)}});
  EXPECT_TRUE(world_.run(landings.join()));
  EXPECT_GT(count, 1);
}

}  // namespace
}  // namespace godwit::swarm

// What becomes of a former primary's writes: failed requests stay failed, protections survive a
// failover, and acknowledged `async` writes are set aside.

#include <fmt/format.h>
#include <gmock/gmock.h>

#include <utility>

#include "replica/format/version_key.h"
#include "sim/swarm/script_fixture.h"

namespace godwit::swarm {
namespace {

using namespace std::chrono_literals;
using testing::Contains;
using testing::ElementsAre;
using testing::Field;
using testing::PrintToStringParamName;
using testing::Values;

constexpr bool kOneNode = false;
constexpr const char* kSecret = "the-secret-of-the-leaked-key";

const Request kListVersions{Verb::list_versions, "docs", "k"};
const Request kRevoke{Verb::revoke_key, "", "leaked"};
const Request kUseKey{Verb::use_key, "", "leaked", "", kSecret};

Request remove_version(const std::string& id) { return {Verb::remove_version, "docs", "k", id}; }
Request get_version(const std::string& id) { return {Verb::get_version, "docs", "k", id}; }

std::vector<std::string> ids_of(const Response& listing) {
  std::vector<std::string> ids;
  for (const ShownVersion& version : listing.versions) ids.push_back(version.id);
  return ids;
}

// Changes of versions and of bucket settings, which need a second store in every mode.

class FailedChange : public ScriptedTest {};
INSTANTIATE_TEST_SUITE_P(
    , FailedChange,
    Values(Variant{.mode = Mode::semi_sync, .versioning = "Enabled"},
           Variant{.mode = Mode::sync, .stores = 2, .versioning = "Enabled", .degrades = true},
           Variant{.mode = Mode::async, .versioning = "Enabled"}),
    PrintToStringParamName());

TEST_P(FailedChange, a_version_that_was_deleted_after_the_failover_stays_deleted) {
  const std::string leaked = put("leaked");
  const std::string clean = put("clean");
  settle();
  interrupt(remove_version(clean));
  must(remove_version(leaked));
  const std::string before = read();
  bring_back();
  EXPECT_EQ(send(get_version(leaked)).error, "NoSuchVersion");
  EXPECT_EQ(read(), before);
}

TEST_P(FailedChange, a_failed_suspension_does_not_override_a_later_enabling) {
  settle();
  interrupt({Verb::set_versioning, "docs", "", "", "Suspended"});
  must({Verb::set_versioning, "docs", "", "", "Enabled"});
  bring_back();
  EXPECT_EQ(must({Verb::get_versioning, "docs"}).value, "Enabled");
  put("first");
  put("second");
  EXPECT_EQ(must(kListVersions).versions.size(), 2U);
}

// Buckets with object lock.

class LockedBucket : public ScriptedTest {
 protected:
  /// Creates a bucket with object lock and a default retention.
  void create_vault(const std::string& bucket) {
    must({Verb::create_bucket, bucket, "", "", kWithLock});
    const std::string retention =
        "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule>"
        "<DefaultRetention><Mode>GOVERNANCE</Mode><Days>30</Days></DefaultRetention>"
        "</Rule></ObjectLockConfiguration>";
    EXPECT_EQ(send_unjudged({"PUT", "/" + bucket + "?object-lock", retention}).summary(), "200");
  }
  std::string lock_mode_of(const std::string& path) {
    return send_unjudged({"HEAD", path}).header("x-amz-object-lock-mode");
  }
};
INSTANTIATE_TEST_SUITE_P(, LockedBucket,
                         Values(Variant{Mode::semi_sync}, Variant{Mode::sync},
                                Variant{Mode::async}),
                         PrintToStringParamName());

TEST_P(LockedBucket, a_failed_deletion_of_the_bucket_leaves_object_lock_on) {
  create_vault("vault");
  settle();
  interrupt({Verb::delete_bucket, "vault"});
  must({Verb::put, "vault", "monday", "", "backup"});
  bring_back();
  EXPECT_EQ(send({Verb::get_lock, "vault"}).error, "");
  must({Verb::put, "vault", "tuesday", "", "backup"});
  EXPECT_EQ(lock_mode_of("/vault/tuesday"), "GOVERNANCE");
}

class ForcedFailover : public ScriptedTest {};
INSTANTIATE_TEST_SUITE_P(, ForcedFailover, Values(Variant{Mode::async, 2}),
                         PrintToStringParamName());

TEST_P(ForcedFailover, a_new_bucket_does_not_inherit_the_object_lock_of_a_hidden_bucket) {
  settle();
  isolate_targets();
  wait(10s);
  const test::S3Request create{"PUT", "/vault"};
  test::S3Request with_lock = create;
  with_lock.headers.push_back({"x-amz-bucket-object-lock-enabled", "true"});
  ASSERT_EQ(send_unjudged(with_lock).summary(), "200");
  isolate_only_a();
  force_failover("b");
  ASSERT_EQ(send_unjudged(create).summary(), "200");
  bring_back();
  EXPECT_EQ(send_unjudged({"GET", "/vault?object-lock"}).status, 404);
}

TEST_P(ForcedFailover, a_hidden_setting_does_not_override_a_later_change) {
  const auto set_versioning = [this](const std::string& status) {
    const std::string body =
        "<VersioningConfiguration><Status>" + status + "</Status></VersioningConfiguration>";
    return send_unjudged({"PUT", "/vault?versioning", body}).summary();
  };
  ASSERT_EQ(send_unjudged({"PUT", "/vault"}).summary(), "200");
  settle();
  isolate_targets();
  wait(10s);
  ASSERT_EQ(set_versioning("Enabled"), "200");
  isolate_only_a();
  force_failover("b");
  ASSERT_EQ(set_versioning("Suspended"), "200");
  bring_back();
  EXPECT_EQ(send_unjudged({"GET", "/vault?versioning"}).element("Status"), "Suspended");
}

TEST_P(ForcedFailover, enabling_versioning_does_not_bring_back_a_hidden_object_that_was_deleted) {
  settle();
  isolate_targets();
  put("hidden");
  fail_over();
  must({Verb::remove, "docs", "k"});
  must({Verb::set_versioning, "docs", "", "", "Enabled"});
  bring_back();
  EXPECT_EQ(read(), "NoSuchKey");
}

TEST_P(ForcedFailover, a_lost_put_can_be_restored_from_the_review_list) {
  put("good");
  settle();
  interrupt({Verb::put, "docs", "k", "", "lost"});
  bring_back();
  EXPECT_EQ(read(), "good");
  const std::vector<ReviewItem> items = review();
  ASSERT_THAT(items, ElementsAre(Field(&ReviewItem::key, "docs/k")));
  const objects::FindBucket no_bucket;
  ASSERT_TRUE(result_of(primary_node().group->archive().resolve(context_, items[0].id,
                                                                ReviewAction::restore, no_bucket)));
  EXPECT_EQ(send_unjudged({"GET", "/docs/k"}).body, "lost");
}

class LateCopy : public ScriptedTest {};
INSTANTIATE_TEST_SUITE_P(, LateCopy, Values(Variant{.mode = Mode::async, .versioning = "Enabled"}),
                         PrintToStringParamName());

TEST_P(LateCopy, does_not_bring_back_a_version_that_the_new_primary_has_deleted) {
  put("good");
  settle();
  set_reachable("b", false);
  const std::string leaked = put("leaked");
  ASSERT_TRUE(until([this] { return holds("c", "docs/k", "leaked"); }));
  wait(1s);
  set_reachable("a", false);
  set_reachable("c", false);
  set_reachable("b", true);
  force_failover("b");
  ASSERT_TRUE(until([&] { return send(remove_version(leaked)).status == Status::ok; }));
  set_reachable("c", true);
  wait(10s);
  EXPECT_EQ(read(), "good");
  bring_back();
  EXPECT_EQ(send(get_version(leaked)).error, "NoSuchVersion");
}

class ThirdEpoch : public ScriptedTest {
 protected:
  /// Interrupts the deletion of a noncurrent version, and replaces the successor of "a" as well.
  /// Returns the ID of the version.
  std::string interrupt_delete_and_fail_over_twice() {
    must({Verb::create_bucket, "vault", "", "", kWithLock});
    std::string id = must({Verb::put, "vault", "k", "", "evidence"}).versions.at(0).id;
    must({Verb::put, "vault", "k", "", "later"});
    settle();
    interrupt({Verb::remove_version, "vault", "k", id});
    must({Verb::put, "vault", "other", "", "in the second epoch"});
    wait(5s);

    sim::Cluster::Node& second = primary_node();
    sim::Cluster::Node& third = node(second.name == "b" ? "c" : "b");
    run(cluster_.kill(second, Crash::process));
    force_failover(third.name);
    run(cluster_.start(second));
    wait(5s);
    must({Verb::put, "vault", "other", "", "in the third epoch"});
    wait(5s);
    return id;
  }
};
INSTANTIATE_TEST_SUITE_P(, ThirdEpoch, Values(Variant{Mode::semi_sync}, Variant{Mode::async}),
                         PrintToStringParamName());

TEST_P(ThirdEpoch, a_retention_protects_a_version_from_a_failed_delete_of_the_first_epoch) {
  const std::string id = interrupt_delete_and_fail_over_twice();
  must({Verb::set_retention, "vault", "k", id});
  bring_back();
  EXPECT_EQ(send({Verb::get_version, "vault", "k", id}).error, "");
}

TEST_P(ThirdEpoch, a_legal_hold_protects_a_version_from_a_failed_delete_of_the_first_epoch) {
  const std::string id = interrupt_delete_and_fail_over_twice();
  must({Verb::set_hold, "vault", "k", id, "ON"});
  bring_back();
  EXPECT_EQ(send({Verb::get_version, "vault", "k", id}).error, "");
}

class BucketRace : public LockedBucket {};
INSTANTIATE_TEST_SUITE_P(, BucketRace,
                         Values(Variant{Mode::semi_sync, 3, kOneNode}, Variant{Mode::sync, 2},
                                Variant{Mode::async}),
                         PrintToStringParamName());

TEST_P(BucketRace, either_the_deletion_of_a_bucket_or_a_put_succeeds) {
  for (const auto delay : {0ms, 2ms, 50ms, 150ms, 300ms}) {
    for (const char* const store : {"a", "b"}) {
      const std::string bucket = fmt::format("vault-{}-{}", store, delay.count());
      SCOPED_TRACE(bucket);
      create_vault(bucket);
      wait(2s);
      start({Verb::delete_bucket, bucket});
      wait(delay);
      const Response written = send({Verb::put, bucket, "monday", "", "backup"}, store);
      const Response deleted = finish();
      if (written.status != Status::ok) {
        EXPECT_EQ(written.error, "NoSuchBucket");
        EXPECT_EQ(deleted.error, "");
        continue;
      }
      EXPECT_EQ(deleted.error, "BucketNotEmpty");
      EXPECT_EQ(send({Verb::get_lock, bucket}).error, "");
      EXPECT_EQ(lock_mode_of("/" + bucket + "/monday"), "GOVERNANCE");
    }
  }
}

// Requests to a node whose copy of the settings is not current.

class StaleSettings : public ScriptedTest {
 protected:
  /// Sends a request to the node "b", which is not the primary.
  std::string send_to_b(test::S3Request request) {
    const auto send = [&]() -> Task<test::S3Response> {
      co_return co_await node("b").s3->send(std::move(request));
    };
    return result_of(send()).value().summary();
  }
  /// Creates a bucket that "b" knows, and returns just after a refresh of the settings at "b".
  void create_known(const std::string& bucket) {
    must({Verb::create_bucket, bucket, "", "", kWithLock});
    const auto is_known = [&] { return send_to_b({"HEAD", "/" + bucket}) == "200"; };
    EXPECT_TRUE(until(is_known));
  }
  Result<Receipt> apply_at(const std::string& store, const std::string& key,
                           replica::Operation operation) {
    const WriteParams options;
    return result_of(node(store).replicas().apply(context_, key, std::move(operation), options));
  }
};
INSTANTIATE_TEST_SUITE_P(, StaleSettings, Values(Variant{Mode::semi_sync}, Variant{Mode::async, 2}),
                         PrintToStringParamName());

TEST_P(StaleSettings, a_bucket_that_was_just_deleted_is_absent) {
  for (const std::string query : {"list-type=2", "versions", "versioning", "object-lock"}) {
    const std::string bucket = "vault-" + query.substr(0, 8);
    create_known(bucket);
    ASSERT_TRUE(apply_at("a", bucket + "/", replica::DeleteBucket()));
    EXPECT_EQ(send_to_b({"GET", "/" + bucket + "?" + query}), "404 NoSuchBucket") << query;
  }
}

TEST_P(StaleSettings, the_primary_refuses_to_delete_a_bucket_with_settings_for_a_non_owner) {
  const replica::DeleteBucket as_writer{.must_lack_settings = true};
  for (const Request& setting : {Request{Verb::set_policy, "hidden", "", "", "k"},
                                 Request{Verb::set_versioning, "kept", "", "", "Enabled"}}) {
    must({Verb::create_bucket, setting.bucket});
    must(setting);
    const Result<Receipt> deleted = apply_at("b", setting.bucket + "/", as_writer);
    ASSERT_FALSE(deleted) << setting.bucket;
    EXPECT_EQ(deleted.error().reason(), Reason::bucket_has_settings) << deleted.error().to_string();
  }
  must({Verb::set_policy, "hidden"});
  EXPECT_TRUE(apply_at("b", "hidden/", as_writer));
}

class BusyBucket : public ScriptedTest {};
INSTANTIATE_TEST_SUITE_P(, BusyBucket, Values(Variant{Mode::semi_sync}), PrintToStringParamName());

TEST_P(BusyBucket, creating_the_bucket_again_does_not_wait_for_an_upload) {
  settle();
  body_delays_["a"] = 10s;
  start({Verb::put, "docs", "k", "", "upload+100000"});
  wait(1s);
  const MonoTime begun = world_.mono_now();
  must({Verb::create_bucket, "docs"});
  EXPECT_LT(world_.mono_now() - begun, 1s) << "simulated time";
  EXPECT_EQ(finish().status, Status::ok);
}

class HotKey : public ScriptedTest {};
INSTANTIATE_TEST_SUITE_P(, HotKey, Values(Variant{Mode::async, 2}), PrintToStringParamName());

TEST_P(HotKey, reaches_a_target_although_it_is_rewritten_within_each_round_trip) {
  settle();
  const std::string key = "docs/k";
  const auto has_arrived = [&] { return result_of(cluster_.store("b").head(context_, key)); };
  const MonoTime deadline = world_.mono_now() + 5s;
  for (int version = 0; !has_arrived(); ++version) {
    ASSERT_LT(world_.mono_now(), deadline) << "simulated time";
    const std::string body = std::to_string(version) + std::string(256 * kKiB, 'x');
    ASSERT_EQ(send_unjudged({"PUT", "/" + key, body}).summary(), "200");
    wait(40ms);
  }
}

class RacedCondition : public ScriptedTest {};
INSTANTIATE_TEST_SUITE_P(, RacedCondition, Values(Variant{Mode::async, 2, kOneNode}),
                         PrintToStringParamName());

TEST_P(RacedCondition, is_not_reported_as_false_if_the_etag_still_matches) {
  put("same");
  settle();
  // A distant store leaves time between the reading of the ETag and the write.
  ASSERT_TRUE(move_primary(cluster_.primary(), {.to = "b"}));
  for (const std::string content : {"whole", "in parts*"}) {
    // The conditional put succeeds if it wins the race, so repeat the race until the put loses.
    std::string error;
    for (int race = 0; race < 10 && error.empty(); ++race) {
      put("same");
      start({Verb::put, "docs", "k", "", content, "same"});
      for (int i = 0; i < 30; ++i) put("same");
      error = finish().error;
    }
    EXPECT_EQ(error, "ConditionalRequestConflict") << content;
  }
}

// Puts that only the former primary holds.

class FailedPut : public ScriptedTest {};
INSTANTIATE_TEST_SUITE_P(, FailedPut,
                         Values(Variant{Mode::semi_sync},
                                Variant{.mode = Mode::sync, .versioning = "Suspended"},
                                Variant{Mode::semi_sync, 3, kOneNode, "Enabled"}),
                         PrintToStringParamName());

TEST_P(FailedPut, never_appears) {
  put("good");
  settle();
  interrupt({Verb::put, "docs", "k", "", "failed"});
  ASSERT_EQ(read(), "good");
  bring_back();
  EXPECT_EQ(read(), "good");
  EXPECT_EQ(must(kListVersions).versions.size(), 1U);
  EXPECT_TRUE(holds("a", "docs/k", "good"));
}

class SecondFailover : public ScriptedTest {
 protected:
  /// Lets "a" return with a store that cannot record the rollback of its writes.
  void return_without_rollback() {
    cluster_.set_stalled("a", true);
    reconnect_all();
    wait(10s);
  }
  /// Replaces the second primary before "a" has rolled its writes back.
  void interrupt_rollback() {
    const std::string third = cluster_.primary() == "b" ? "c" : "b";
    wait(5s);
    return_without_rollback();
    force_failover(third);
    wait(20s);
    cluster_.set_stalled("a", false);
  }
  void expect_switchover_only_after_rollback() {
    return_without_rollback();
    const MoveOptions back{.to = "a"};
    EXPECT_FALSE(move_primary(cluster_.primary(), back));
    cluster_.set_stalled("a", false);
    EXPECT_TRUE(until([&] { return move_primary(cluster_.primary(), back).has_value(); }, 20s));
    bring_back();
    EXPECT_EQ(read(), "good");
  }
};
INSTANTIATE_TEST_SUITE_P(, SecondFailover,
                         Values(Variant{Mode::semi_sync},
                                Variant{.mode = Mode::semi_sync, .versioning = "Enabled"}),
                         PrintToStringParamName());

TEST_P(SecondFailover, does_not_undo_the_rollback_of_a_put) {
  put("good");
  settle();
  interrupt({Verb::put, "docs", "k", "", "failed"});
  ASSERT_EQ(read(), "good");
  interrupt_rollback();
  bring_back();
  EXPECT_EQ(read(), "good");
}

TEST_P(SecondFailover, does_not_undo_the_rollback_of_a_delete) {
  const std::string id = put("good");
  settle();
  interrupt(id.empty() ? Request{Verb::remove, "docs", "k"} : remove_version(id));
  ASSERT_EQ(read(), "good");
  interrupt_rollback();
  bring_back();
  EXPECT_EQ(read(), "good");
}

TEST_P(SecondFailover, a_switchover_waits_for_the_rollback) {
  put("good");
  settle();
  interrupt({Verb::put, "docs", "k", "", "failed"});
  ASSERT_EQ(read(), "good");
  expect_switchover_only_after_rollback();
}

TEST_P(SecondFailover, a_switchover_waits_for_the_rollback_of_an_earlier_primary) {
  put("good");
  settle();
  interrupt({Verb::put, "docs", "k", "", "failed"});
  wait(5s);
  const std::string third = cluster_.primary() == "b" ? "c" : "b";
  force_failover(third);
  wait(10s);
  expect_switchover_only_after_rollback();
}

TEST_P(SecondFailover, does_not_finish_a_delete_that_a_crash_left_in_doubt) {
  const std::string id = put("good");
  settle();
  isolate_only_a();
  start(id.empty() ? Request{Verb::remove, "docs", "k"} : remove_version(id));
  ASSERT_TRUE(until_changed("a"));
  run(cluster_.kill(node("a"), Crash::process));
  finish();
  ASSERT_TRUE(until([this] { return cluster_.primary() != "a"; }));
  ASSERT_EQ(read(), "good");
  run(cluster_.start(node("a")));
  reconnect_all();
  ASSERT_TRUE(until([&] { return standing("a") == Standing::in_sync; }, 20s));
  force_failover("a");
  wait(2min);
  bring_back();
  EXPECT_EQ(read(), "good");
}

class DeletedBucket : public ScriptedTest {};
INSTANTIATE_TEST_SUITE_P(
    , DeletedBucket,
    Values(Variant{Mode::semi_sync},
           Variant{.mode = Mode::sync, .stores = 2, .versioning = "Enabled", .degrades = true},
           Variant{Mode::async}),
    PrintToStringParamName());

TEST_P(DeletedBucket, stays_deleted_when_the_former_primary_returns_with_a_put) {
  settle();
  interrupt({Verb::put, "docs", "k", "", "secret"});
  must({Verb::delete_bucket, "docs"});
  bring_back();
  EXPECT_THAT(send_unjudged({"GET", "/"}).elements("Name"), testing::IsEmpty());
  EXPECT_EQ(read(), "NoSuchBucket");
  if (GetParam().mode == Mode::async) EXPECT_TRUE(is_set_aside("secret"));
  must({Verb::create_bucket, "docs"});
  EXPECT_EQ(read(), "NoSuchKey");
}

class ReturningTarget : public ScriptedTest {};
INSTANTIATE_TEST_SUITE_P(, ReturningTarget,
                         Values(Variant{Mode::semi_sync, 2, kOneNode, "Enabled"}),
                         PrintToStringParamName());

TEST_P(ReturningTarget, acknowledges_a_version_only_with_its_history) {
  const std::string first = put("first");
  settle();
  interrupt({Verb::put, "docs", "other", "", "failed"});
  reconnect_all();
  ASSERT_TRUE(
      until([this] { return send({Verb::put, "docs", "k", "", "second"}).status == Status::ok; }));
  const std::string older = replica::version_key("docs/k", first);
  ReadOptions only_a;
  only_a.from = "a";
  cluster_.set_away("b", true);
  EXPECT_TRUE(result_of(primary_node().replicas().get(context_, older, only_a)));
  cluster_.set_away("b", false);
}

class VersionedKey : public ScriptedTest {};
INSTANTIATE_TEST_SUITE_P(
    , VersionedKey,
    Values(Variant{.mode = Mode::semi_sync, .versioning = "Enabled"},
           Variant{.mode = Mode::sync, .stores = 2, .versioning = "Enabled", .degrades = true},
           Variant{Mode::semi_sync, 3, kOneNode, "Enabled"}),
    PrintToStringParamName());

TEST_P(VersionedKey, a_failed_version_does_not_overtake_a_later_delete_by_id) {
  const std::string good = put("good");
  const std::string draft = put("draft");
  settle();
  interrupt({Verb::put, "docs", "k", "", "failed"});
  must(remove_version(draft));
  ASSERT_EQ(read(), "good");
  bring_back();
  EXPECT_THAT(ids_of(must(kListVersions)), ElementsAre(good));
  must(remove_version(put("mistake")));
  EXPECT_EQ(read(), "good");
}

TEST_P(VersionedKey, a_delete_is_finished_or_undone_after_a_crash_at_any_step) {
  for (int steps = 1; steps <= 3; ++steps) {
    SCOPED_TRACE(fmt::format("a crash after {} changes of the store", steps));
    put(fmt::format("good {}", steps));
    settle();
    const std::string primary = cluster_.primary();
    start({Verb::remove, "docs", "k"});
    for (int step = 0; step < steps && until_changed(primary);) ++step;
    run(cluster_.kill(node(primary), Crash::process));
    run(cluster_.start(node(primary)));
    finish();
    settle();
    const std::string before = read();
    EXPECT_TRUE(must(kListVersions).versions.at(0).is_latest);
    must(remove_version(put(fmt::format("mistake {}", steps))));
    EXPECT_EQ(read(), before);
  }
}

class FullCatalog : public ScriptedTest {};
INSTANTIATE_TEST_SUITE_P(, FullCatalog, Values(Variant{Mode::async, 2, kOneNode, "Enabled"}),
                         PrintToStringParamName());

TEST_P(FullCatalog, a_put_keeps_the_marker_of_a_delete_whose_result_failed_to_commit) {
  double& no_space = primary_node().engine.faults().no_space;
  for (int round = 0; round < 20; ++round) {
    const std::string key = fmt::format("k{}", round);
    must({Verb::put, "docs", key, "", "old"});
    wait(1s);
    start({Verb::remove, "docs", key});
    ASSERT_TRUE(until_changed("a"));
    no_space = 0.5;
    send({Verb::put, "docs", key, "", "new"});
    no_space = 0;
    const Response removed = finish();
    wait(10s);
    const auto ids = ids_of(must({Verb::list_versions, "docs", key}));
    if (removed.status == Status::ok) EXPECT_THAT(ids, Contains(removed.versions.at(0).id));
  }
}

// The cost of a versioned write. A round trip takes 100 to 120 ms of simulated time.

class VersionedCommit : public ScriptedTest {
 protected:
  /// Keeps the network's latency, but opens the stores without their own latency of up to 20 ms.
  void SetUp() override {
    const Duration round_trip = std::exchange(cluster_.options().round_trip, 0s);
    ScriptedTest::SetUp();
    cluster_.options().round_trip = round_trip;
  }
  double milliseconds_for(const Request& request) {
    put("first");
    settle();
    const MonoTime sent = world_.mono_now();
    must(request);
    return std::chrono::duration<double, std::milli>(world_.mono_now() - sent).count();
  }
};
INSTANTIATE_TEST_SUITE_P(, VersionedCommit,
                         Values(Variant{.mode = Mode::semi_sync, .versioning = "Enabled"},
                                Variant{
                                    .mode = Mode::semi_sync, .stores = 2, .versioning = "Enabled"},
                                Variant{.mode = Mode::sync, .versioning = "Enabled"}),
                         PrintToStringParamName());

TEST_P(VersionedCommit, an_overwrite_takes_one_round_trip) {
  EXPECT_LT(milliseconds_for({Verb::put, "docs", "k", "", "second"}), 200);
}

TEST_P(VersionedCommit, a_delete_takes_one_round_trip) {
  EXPECT_LT(milliseconds_for({Verb::remove, "docs", "k"}), 200);
}

// Acknowledged `async` writes that only the former primary holds.

class AsyncHistory : public ScriptedTest {
 protected:
  /// Writes one replicated version, and then a version, a marker, a version and a marker that only
  /// "a" holds. Fails over, and returns the IDs, newest first.
  std::vector<std::string> write_history_and_fail_over() {
    std::vector<std::string> ids{put("replicated")};
    settle();
    isolate_targets();
    for (const char* const content : {"second", "third"}) {
      ids.insert(ids.begin(), put(content));
      ids.insert(ids.begin(), must({Verb::remove, "docs", "k"}).versions.at(0).id);
    }
    fail_over();
    return ids;
  }
};
INSTANTIATE_TEST_SUITE_P(, AsyncHistory,
                         Values(Variant{.mode = Mode::async, .versioning = "Enabled"},
                                Variant{.mode = Mode::async, .stores = 2, .versioning = "Enabled"},
                                Variant{Mode::async, 2, kOneNode, "Enabled"}),
                         PrintToStringParamName());

TEST_P(AsyncHistory, every_older_version_is_set_aside) {
  const std::vector<std::string> ids = write_history_and_fail_over();
  bring_back();
  EXPECT_THAT(ids_of(must(kListVersions)), ElementsAre(ids.back()));
  EXPECT_EQ(read(), "replicated");
  EXPECT_TRUE(is_set_aside("second"));
  EXPECT_TRUE(is_set_aside("third"));
  EXPECT_FALSE(is_set_aside("replicated"));
}

TEST_P(AsyncHistory, nothing_returns_below_a_version_of_the_new_primary) {
  const std::vector<std::string> ids = write_history_and_fail_over();
  const std::string meanwhile = put("meanwhile");
  bring_back();
  EXPECT_THAT(ids_of(must(kListVersions)), ElementsAre(meanwhile, ids.back()));
  must(remove_version(meanwhile));
  EXPECT_EQ(read(), "replicated");
  EXPECT_TRUE(is_set_aside("second"));
  EXPECT_TRUE(is_set_aside("third"));
}

class HiddenNullVersion : public ScriptedTest {};
INSTANTIATE_TEST_SUITE_P(, HiddenNullVersion,
                         Values(Variant{.mode = Mode::async, .versioning = "Suspended"},
                                Variant{Mode::async, 2, kOneNode, "Suspended"}),
                         PrintToStringParamName());

TEST_P(HiddenNullVersion, does_not_return_after_the_new_primary_has_deleted_the_null_version) {
  settle();
  isolate_targets();
  put("hidden");
  fail_over();
  must({Verb::set_versioning, "docs", "", "", "Enabled"});
  const std::string id = put("later");
  must(remove_version(kNullId));
  bring_back();
  EXPECT_THAT(ids_of(must(kListVersions)), ElementsAre(id));
}

// Access keys in `async` groups.

class Revocation : public ScriptedTest {
 protected:
  void SetUp() override {
    ScriptedTest::SetUp();
    must({Verb::create_key, "", "leaked", "", kSecret});
    must({Verb::set_right, "", "leaked", "", kAllow});
    settle();
  }
};
INSTANTIATE_TEST_SUITE_P(, Revocation,
                         Values(Variant{Mode::async, 3}, Variant{Mode::async, 2},
                                Variant{Mode::async, 2, kOneNode}),
                         PrintToStringParamName());

TEST_P(Revocation, survives_a_failover_and_a_later_change_of_the_rights) {
  must(kRevoke);
  fail_over();
  EXPECT_EQ(send({Verb::set_right, "", "leaked"}).error, "InvalidAccessKeyId");
  bring_back();
  EXPECT_EQ(send(kUseKey).error, "InvalidAccessKeyId");
}

TEST_P(Revocation, succeeds_without_targets_which_are_then_promoted_only_after_catching_up) {
  isolate_targets();
  wait(10s);
  must(kRevoke);
  EXPECT_EQ(send(kUseKey).error, "InvalidAccessKeyId");
  isolate_only_a();
  const bool has_moved = until([this] { return cluster_.primary() != "a"; }, 1min);
  // A single node still has the entry in memory, so its target can catch up without "a".
  if (GetParam().has_node_per_store)
    ASSERT_FALSE(has_moved) << "a target without the revocation was promoted";
  if (!has_moved) {
    bring_back();
    ASSERT_EQ(cluster_.primary(), "a");
    fail_over();
  }
  wait(5s);
  EXPECT_EQ(send(kUseKey).error, "InvalidAccessKeyId");
}

}  // namespace
}  // namespace godwit::swarm

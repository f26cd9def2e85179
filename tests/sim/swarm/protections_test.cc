// Revocations, locks and data keys that only a returning store holds take effect.

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "objects/records/data_keys.h"
#include "sim/swarm/script_fixture.h"

namespace godwit::swarm {
namespace {

using namespace std::chrono_literals;
using objects::Right;

/// A forced failover hides acknowledged requests for a while, so the judge sees none of them.
class HiddenProtection : public ScriptedTest {
 protected:
  objects::AccessKeys& keys_at(const std::string& store) {
    return node(store).gateway->registry().keys();
  }
  void create_key(const std::string& store, const std::string& id) {
    ASSERT_TRUE(result_of(keys_at(store).create(id, "")));
    ASSERT_TRUE(result_of(keys_at(store).allow(id, {"docs", {Right::read, Right::write}})));
  }
  std::set<std::string> keys_with(Right right, const std::string& store) {
    std::set<std::string> ids;
    for (const objects::AccessKey& key : keys_at(store).usable()) {
      if (!keys_at(store).is_configured(key.id) && key.may(right, "docs", "")) ids.insert(key.id);
    }
    return ids;
  }

  void create_vault() {
    test::S3Request create{"PUT", "/vault"};
    create.headers.push_back({"x-amz-bucket-object-lock-enabled", "true"});
    ASSERT_EQ(send_unjudged(create).summary(), "200");
  }
  /// Writes an object, and returns the path of the new version.
  std::string add_version(const std::string& key) {
    const test::S3Response response = send_unjudged({"PUT", "/vault/" + key, "evidence"});
    EXPECT_EQ(response.summary(), "200");
    return fmt::format("/vault/{}?versionId={}", key, response.header("x-amz-version-id"));
  }
  test::S3Response send_hold(const std::string& version, const std::string& status) {
    const std::string body = fmt::format("<LegalHold><Status>{}</Status></LegalHold>", status);
    return send_unjudged({"PUT", version + "&legal-hold", body});
  }
  void hold(const std::string& version, const std::string& status = "ON") {
    ASSERT_EQ(send_hold(version, status).summary(), "200");
  }
  void retain(const std::string& version, int year) {
    const std::string body = fmt::format(
        "<Retention><Mode>COMPLIANCE</Mode>"
        "<RetainUntilDate>{}-01-01T00:00:00Z</RetainUntilDate></Retention>",
        year);
    ASSERT_EQ(send_unjudged({"PUT", version + "&retention", body}).summary(), "200");
  }
  /// Returns "HOLD/YEAR".
  std::string lock_of(const std::string& version) {
    const test::S3Response head = send_unjudged({"HEAD", version});
    return fmt::format("{}/{:.4}", head.header("x-amz-object-lock-legal-hold"),
                       head.header("x-amz-object-lock-retain-until-date"));
  }
  std::vector<std::string> keys_for_review() {
    std::vector<std::string> keys;
    for (const ReviewItem& item : review()) keys.push_back(item.key);
    return keys;
  }

  void lose_targets() {
    settle();
    isolate_targets();
    wait(10s);
  }
  void promote_b() {
    isolate_only_a();
    force_failover("b");
  }
};
INSTANTIATE_TEST_SUITE_P(
    , HiddenProtection,
    testing::Values(Variant{.mode = Mode::async},
                    Variant{.stores = 2, .degrades = true, .coordination = Coordination::none}),
    testing::PrintToStringParamName());

TEST_P(HiddenProtection, a_revocation_beats_the_edits_that_had_not_seen_it) {
  for (const char* id : {"denied", "edited", "reissued", "rotated", "untouched"})
    create_key("a", id);
  lose_targets();
  for (const char* id : {"edited", "reissued", "rotated", "untouched"})
    ASSERT_TRUE(result_of(keys_at("a").revoke(id)));
  create_key("a", "rotated");
  ASSERT_TRUE(result_of(keys_at("a").deny("denied", {"docs", {Right::write}})));

  promote_b();
  ASSERT_TRUE(result_of(keys_at("b").deny("edited", {"docs", {Right::write}})));
  ASSERT_TRUE(result_of(keys_at("b").allow("denied", {"docs", {Right::write, Right::list}})));
  ASSERT_TRUE(result_of(keys_at("b").revoke("reissued")));
  create_key("b", "reissued");

  bring_back();
  for (const std::string& store : cluster_.options().stores) {
    EXPECT_THAT(keys_with(Right::read, store), testing::ElementsAre("denied", "reissued")) << store;
    EXPECT_THAT(keys_with(Right::write, store), testing::ElementsAre("reissued")) << store;
    EXPECT_THAT(keys_with(Right::list, store), testing::ElementsAre("denied")) << store;
  }
}

TEST_P(HiddenProtection, locks_are_replayed_but_not_their_release) {
  create_vault();
  const std::string replaced = add_version("replaced");
  const std::string combined = add_version("combined");
  const std::string longer = add_version("longer");
  const std::string shorter = add_version("shorter");
  const std::string released = add_version("released");
  hold(released);
  lose_targets();
  hold(replaced);
  hold(combined);
  retain(longer, 2090);
  retain(shorter, 2070);
  hold(released, "OFF");

  promote_b();
  add_version("replaced");
  for (const std::string& version : {combined, longer, shorter}) retain(version, 2080);

  bring_back();
  EXPECT_EQ(lock_of(replaced), "ON/");
  EXPECT_EQ(lock_of(combined), "ON/2080");
  EXPECT_EQ(lock_of(longer), "/2090");
  EXPECT_EQ(lock_of(shorter), "/2080");
  EXPECT_EQ(lock_of(released), "ON/");
  EXPECT_EQ(send_unjudged({"DELETE", replaced}).status, 403U);

  // A lock is replayed only once.
  hold(replaced, "OFF");
  settle();
  EXPECT_EQ(send_unjudged({"DELETE", replaced}).status, 204U);
}

TEST_P(HiddenProtection, a_locked_version_that_the_new_primary_has_deleted_is_set_aside) {
  create_vault();
  const std::string version = add_version("deleted");
  lose_targets();
  hold(version);
  promote_b();
  ASSERT_TRUE(until([&] { return send_unjudged({"DELETE", version}).status == 204; }));
  bring_back();
  EXPECT_EQ(send_unjudged({"HEAD", version}).status, 404U);
  EXPECT_THAT(keys_for_review(), testing::Contains("vault/deleted"));
}

TEST_P(HiddenProtection, the_data_key_of_a_set_aside_object_survives) {
  const auto data_keys = [this] {
    const std::string folder = fmt::format("{}{}/", replica::kSystemKeys, objects::kDataKeyFolder);
    return result_of(primary_node().replicas().local_view().records(context_, folder))
        .value()
        .size();
  };
  lose_targets();
  test::S3Request encrypted{"PUT", "/docs/encrypted", "secret"};
  encrypted.headers.push_back({"x-amz-server-side-encryption", "AES256"});
  ASSERT_EQ(send_unjudged(encrypted).summary(), "200");
  promote_b();
  ASSERT_EQ(data_keys(), 0U);
  bring_back();
  EXPECT_EQ(data_keys(), 1U);
  EXPECT_THAT(keys_for_review(), testing::Each("docs/encrypted"));
}

class ProtectionAtTarget : public HiddenProtection {};
INSTANTIATE_TEST_SUITE_P(, ProtectionAtTarget,
                         testing::Values(Variant{.degrades = true}, Variant{.mode = Mode::async}),
                         testing::PrintToStringParamName());

TEST_P(ProtectionAtTarget, takes_effect_although_the_former_primary_never_returns) {
  create_vault();
  const std::string version = add_version("k");
  const std::string edited = add_version("edited");
  create_key("a", "leaked");
  settle();
  set_reachable("b", false);
  hold(version);
  hold(edited);
  ASSERT_TRUE(result_of(keys_at("a").revoke("leaked")));
  for (const std::string& store : cluster_.options().stores) set_reachable(store, store == "b");
  force_failover("b");
  wait(30s);
  retain(edited, 2080);
  set_reachable("c", true);
  EXPECT_TRUE(until([&] { return keys_with(Right::read, "b").empty(); }));
  EXPECT_TRUE(until([&] { return lock_of(version) == "ON/"; }));
  EXPECT_TRUE(until([&] { return lock_of(edited) == "ON/2080"; }));
}

class FailedProtection : public HiddenProtection {};
INSTANTIATE_TEST_SUITE_P(, FailedProtection,
                         testing::Values(Variant{.mode = Mode::semi_sync},
                                         Variant{.mode = Mode::sync}),
                         testing::PrintToStringParamName());

TEST_P(FailedProtection, a_lock_that_was_never_committed_is_not_replayed) {
  create_vault();
  const std::string version = add_version("k");
  settle();
  isolate_only_a();
  ASSERT_EQ(send_hold(version, "ON").status, 503U);
  fail_over();
  wait(10s);
  bring_back();
  EXPECT_EQ(lock_of(version), "/");
}

/// Only "a" holds a failed change of an access key. The new primary has changed that key too.
class FailedKeyChange : public HiddenProtection {
 protected:
  void SetUp() override {
    HiddenProtection::SetUp();
    create_key("a", "edited");
    settle();
    isolate_only_a();
    ASSERT_FALSE(result_of(keys_at("a").allow("edited", {"docs", {Right::list}})));
    fail_over();
    ASSERT_EQ(cluster_.primary(), "b");
    wait(5s);
    ASSERT_TRUE(result_of(keys_at("b").deny("edited", {"docs", {Right::write}})));
  }
  void expect_quiet_return() {
    set_reachable("a", true);
    wait(30s);
    bring_back();
    EXPECT_THAT(keys_with(Right::list, "a"), testing::IsEmpty());
    EXPECT_THAT(keys_for_review(), testing::IsEmpty());
  }
};
INSTANTIATE_TEST_SUITE_P(, FailedKeyChange, testing::Values(Variant{.mode = Mode::semi_sync}),
                         testing::PrintToStringParamName());

TEST_P(FailedKeyChange, a_change_that_the_other_target_lacks_needs_no_review) {
  expect_quiet_return();
}

TEST_P(FailedKeyChange, a_change_needs_no_review_although_the_other_target_is_unreachable) {
  set_reachable("c", false);
  expect_quiet_return();
}

/// A store that is behind has received a protection that the next primary lacks, and returns before
/// the former primary.
class CopiedProtection : public HiddenProtection {
 protected:
  /// Reconnects the isolated `store`, which stays behind because one copy keeps failing.
  void reconnect_behind(const std::string& store) {
    refuse_bodies(store, "docs/stuck", Code::throttled);
    must({Verb::put, "docs", "stuck", "", "committed"});
    ASSERT_TRUE(until([&] { return !state().member(store).is_in_sync(); }));
    set_reachable(store, true);
  }
  void reach_only(const std::string& survivor) {
    for (const std::string& store : cluster_.options().stores) {
      set_reachable(store, store == survivor);
      cluster_.rejected(store).clear();
    }
  }
  void rejoin(const std::string& store) {
    set_reachable(store, true);
    ASSERT_TRUE(until([&] { return standing(store) == Standing::in_sync; }));
  }
  /// Adds a right that reaches "c", which is behind, but not "b". Returns true if acknowledged.
  bool allow_without_b() {
    set_reachable("b", false);
    const auto allowed = result_of(keys_at("a").allow("edited", {"docs", {Right::list}}));
    wait(1s);
    return allowed.has_value();
  }
  void leave_c_behind() {
    create_key("a", "edited");
    settle();
    set_reachable("c", false);
    reconnect_behind("c");
    wait(10s);
  }
};
INSTANTIATE_TEST_SUITE_P(, CopiedProtection,
                         testing::Values(Variant{.degrades = true, .stages_bodies = true}),
                         testing::PrintToStringParamName());

TEST_P(CopiedProtection, needs_no_review_if_it_has_failed) {
  leave_c_behind();
  node("a").reaches_etcd = false;  // "b" stays in sync
  ASSERT_FALSE(allow_without_b());
  reach_only("b");
  ASSERT_TRUE(until([this] { return cluster_.primary() == "b"; }));
  rejoin("c");
  bring_back();
  EXPECT_THAT(keys_with(Right::list, "c"), testing::IsEmpty());
  EXPECT_THAT(keys_for_review(), testing::IsEmpty());
}

TEST_P(CopiedProtection, a_right_that_a_forced_failover_has_lost_stays_lost) {
  leave_c_behind();
  ASSERT_TRUE(allow_without_b());
  reach_only("b");
  force_failover("b");
  rejoin("c");
  bring_back();
  for (const std::string& store : cluster_.options().stores)
    EXPECT_THAT(keys_with(Right::list, store), testing::IsEmpty()) << store;
}

TEST_P(CopiedProtection, a_replayed_lock_is_not_lost_silently_in_the_next_failover) {
  create_vault();
  const std::string version = add_version("k");
  lose_targets();
  hold(version);
  promote_b();
  rejoin("c");
  set_reachable("c", false);
  rejoin("a");
  ASSERT_TRUE(until([&] { return lock_of(version) == "ON/"; }));
  reach_only("c");
  force_failover("c");
  rejoin("a");
  bring_back();
  EXPECT_TRUE(lock_of(version) == "ON/" || !keys_for_review().empty());
}

class RepeatedProtection : public ScriptedTest {
 protected:
  /// Restarts the primary during `request`, whose entry "b" cannot store.
  void restart_during(Request request) {
    ASSERT_TRUE(result_of(node("a").group->failover().pause_failover(context_)));
    settle();
    cluster_.set_stalled("b", true);
    start(std::move(request));
    wait(500ms);
    run(cluster_.kill(node("a"), Crash::process));
    finish();
    run(cluster_.start(node("a")));
    ASSERT_TRUE(until([this] { return node("a").group->is_serving(); }));
  }
  void expect_that_b_cannot_take_over() {
    EXPECT_FALSE(state().member("b").is_in_sync()) << "b lacks the protection";
    cluster_.set_stalled("b", false);
    bring_back();
  }
};
INSTANTIATE_TEST_SUITE_P(, RepeatedProtection,
                         testing::Values(Variant{.mode = Mode::async, .stores = 2}),
                         testing::PrintToStringParamName());

TEST_P(RepeatedProtection, is_acknowledged_only_once_no_failover_can_undo_the_first_attempt) {
  settle();
  cluster_.set_stalled("b", true);
  start({Verb::create_bucket, "fresh"});
  wait(500ms);
  must({Verb::create_bucket, "fresh"});
  EXPECT_FALSE(state().member("b").is_in_sync()) << "b lacks the bucket, and could take over";
  finish();
  cluster_.set_stalled("b", false);
  bring_back();
}

TEST_P(RepeatedProtection, waits_after_a_restart_if_the_bucket_exists) {
  restart_during({Verb::create_bucket, "fresh"});
  must({Verb::create_bucket, "fresh"});
  expect_that_b_cannot_take_over();
}

TEST_P(RepeatedProtection, waits_after_a_restart_if_the_bucket_is_gone) {
  restart_during({Verb::delete_bucket, "docs"});
  EXPECT_EQ(send({Verb::delete_bucket, "docs"}).error, "NoSuchBucket");
  expect_that_b_cannot_take_over();
}

TEST_P(RepeatedProtection, waits_after_a_restart_if_the_access_key_exists) {
  const Request creation{.verb = Verb::create_key, .key = "app", .value = "a-long-secret"};
  restart_during(creation);
  EXPECT_EQ(send(creation).status, Status::refused);
  expect_that_b_cannot_take_over();
}

TEST_P(RepeatedProtection, waits_after_a_restart_if_a_conditional_delete_finds_no_version) {
  must({.verb = Verb::set_versioning, .bucket = "docs", .value = "Enabled"});
  const std::string version = put("secret");
  restart_during({Verb::remove_version, "docs", "k", version});
  const test::S3Request removal{"DELETE", "/docs/k?versionId=" + version, "", {{"if-match", "*"}}};
  EXPECT_EQ(send_unjudged(removal).status, 204);
  expect_that_b_cannot_take_over();
}

TEST_P(RepeatedProtection, waits_for_a_concurrent_delete_if_a_conditional_one_finds_no_version) {
  must({.verb = Verb::set_versioning, .bucket = "docs", .value = "Enabled"});
  const std::string version = put("secret");
  settle();
  cluster_.set_stalled("b", true);
  start({Verb::remove_version, "docs", "k", version});
  wait(500ms);
  const test::S3Request removal{"DELETE", "/docs/k?versionId=" + version, "", {{"if-match", "*"}}};
  EXPECT_EQ(send_unjudged(removal).status, 204);
  EXPECT_FALSE(state().member("b").is_in_sync()) << "b has the version, and could take over";
  finish();
  cluster_.set_stalled("b", false);
  bring_back();
}

TEST_P(RepeatedProtection, does_not_cost_a_healthy_target_its_standing_after_a_restart) {
  ASSERT_TRUE(result_of(node("a").group->failover().pause_failover(context_)));
  settle();
  run(cluster_.kill(node("a"), Crash::process));
  run(cluster_.start(node("a")));
  start({Verb::create_bucket, "docs"});
  EXPECT_FALSE(
      until([this] { return state().epoch > 0 && !state().member("b").is_in_sync(); }, 10s));
  EXPECT_EQ(finish().status, Status::ok);
}

class RepeatedCreation : public ScriptedTest {};
INSTANTIATE_TEST_SUITE_P(, RepeatedCreation,
                         testing::Values(Variant{
                             .mode = Mode::async, .stores = 2, .is_location = true}),
                         testing::PrintToStringParamName());

// "b" is the primary of the home group, which has the names.
TEST_P(RepeatedCreation, waits_after_a_restart_although_a_read_finds_the_bucket) {
  const sim::Cluster::GroupRunner& home = node("b").home;
  ASSERT_TRUE(result_of(home.group->failover().pause_failover(context_)));
  settle();
  cluster_.set_stalled("a", true);
  start({Verb::create_bucket, "roaming-1"});
  wait(700ms);
  run(cluster_.kill(node("b"), Crash::process));
  finish();
  run(cluster_.start(node("b")));
  ASSERT_TRUE(until([&] { return home.group->is_serving(); }));
  EXPECT_EQ(send({Verb::create_bucket, "roaming-1"}, "b").status, Status::ok);
  EXPECT_FALSE(home.state()->member("a").is_in_sync()) << "a lacks the bucket";
  cluster_.set_stalled("a", false);
  bring_back();
}

class SharedProtection : public ScriptedTest {};
INSTANTIATE_TEST_SUITE_P(, SharedProtection, testing::Values(Variant{.mode = Mode::async}),
                         testing::PrintToStringParamName());

TEST_P(SharedProtection, survives_a_failover_just_after_its_holder_becomes_reachable) {
  settle();
  cluster_.network().block("a", "b", true);
  must({Verb::create_bucket, "fresh"});
  cluster_.network().block("b", "c", true);
  set_reachable("a", false);
  wait(3s);
  cluster_.network().block("b", "c", false);
  fail_over();
  cluster_.network().block("a", "b", false);
  must({Verb::put, "fresh", "k", "", "kept"});
  bring_back();
}

}  // namespace
}  // namespace godwit::swarm

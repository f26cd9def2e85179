// Two sites, of which the second refuses one key and its older versions.
#include "replica/copy/hole_bodies.h"
#include "replica/format/hole_record.h"
#include "sim/swarm/script_fixture.h"

namespace godwit::swarm {
namespace {

using namespace std::chrono_literals;

class RefusedKey : public ScriptedTest {
 protected:
  void SetUp() override {
    ScriptedTest::SetUp();
    first_ = put("first");
    settle();
    cluster_.rejected("b")["docs/k"] = Code::permission_denied;
    cluster_.rejected("b")[".godwit/versions/docs/k"] = Code::permission_denied;
  }
  [[nodiscard]] static bool is_versioned() { return GetParam().versioning == "Enabled"; }
  /// Returns true if a version can be read. The judge checks its content.
  bool can_read(const std::string& id) {
    return send({Verb::get_version, "docs", "k", id}).status == Status::ok;
  }
  void rejoin() {
    reconnect_all();
    EXPECT_TRUE(until([this] {
      return primary_node().replicas().status().targets.at(0).standing == Standing::in_sync;
    }));
  }
  /// Ends the refusals, and waits until all holes are filled.
  void heal() {
    cluster_.rejected("b").clear();
    if (GetParam().stores > 2) cluster_.rejected("c").clear();
    bring_back();
    EXPECT_TRUE(until([this] { return primary_node().replicas().status().primary_holes == 0; }));
    if (is_versioned()) must({Verb::list_versions, "docs", "k"});
  }

  std::string first_;
};

class HoleAtTarget : public RefusedKey {};
INSTANTIATE_TEST_SUITE_P(
    , HoleAtTarget,
    testing::Values(Variant{.stores = 2, .degrades = true},
                    Variant{.stores = 2, .versioning = "Enabled", .degrades = true},
                    Variant{.mode = Mode::async, .stores = 2, .versioning = "Enabled"}),
    testing::PrintToStringParamName());

TEST_P(HoleAtTarget, allows_a_failover_and_is_filled_from_the_former_primary) {
  put("second");
  wait(3s);
  fail_over();
  must({Verb::put, "docs", "other", "", "other"});
  EXPECT_EQ(send_unjudged({"GET", "/docs/k"}).status, 503U);
  EXPECT_EQ(send_unjudged({"GET", "/docs?list-type=2&prefix=k"}).element("Size"), "6");
  if (is_versioned()) EXPECT_TRUE(can_read(first_));
  rejoin();
  EXPECT_EQ(read(), "second");
  heal();
  EXPECT_TRUE(holds("b", "docs/k", "second"));
}

TEST_P(HoleAtTarget, is_overwritten_without_the_loss_of_a_version) {
  const std::string second = put("second");
  wait(3s);
  fail_over();
  cluster_.rejected("b").clear();
  put("third");
  heal();
  EXPECT_EQ(read(), "third");
  if (is_versioned()) EXPECT_TRUE(can_read(first_) && can_read(second));
}

TEST_P(HoleAtTarget, does_not_keep_a_former_primary_with_a_leftover_behind) {
  interrupt({Verb::put, "docs", "k", "", "leftover"}, "leftover");
  rejoin();
  EXPECT_EQ(read(), "first");
  heal();
}

class OnlyBody : public RefusedKey {
 protected:
  /// Puts "second", which only "a" accepts. Returns the name under which "a" would keep the body.
  std::string put_only_body() {
    put("second");
    return name_of_kept_body();
  }
  std::string name_of_kept_body() {
    const std::string key = "docs/k";
    const auto row =
        result_of(stores_of(primary_node()).replicas().peer("a")->read_key(context_, key));
    const std::string body = replica::body_id(key, row.value().record.versions.at(0));
    return replica::hole_body_key(key, body);
  }
  void fail_copies(Code code) { cluster_.rejected("a")[std::string(replica::kHoleKeys)] = code; }
  /// Starts to put "second", and returns when "b" has the hole but "a" does not know that yet.
  void start_first_hole() {
    start({Verb::put, "docs", "k", "", "second"});
    const replica::Peer& target = *stores_of(cluster_.node_of("b")).replicas().peer("b");
    EXPECT_TRUE(until([&] { return target.self().holes > 0; }));
  }
  asio::awaitable<void> isolate_a_after(Duration delay) {
    EXPECT_TRUE(co_await context_.sleep(delay));
    isolate_only_a();
  }
  void expect_to_survive(const Request& failed) {
    const std::string kept = put_only_body();
    isolate_only_a();
    EXPECT_NE(send(failed, "a").status, Status::ok);
    EXPECT_FALSE(holds("a", "docs/k", "second"));
    fail_over();
    wait(1min);
    rejoin();
    EXPECT_EQ(read(), "second");
    heal();
    EXPECT_TRUE(holds("b", "docs/k", "second"));
    wait(30s);
    EXPECT_FALSE(holds("a", kept, "second"));
  }
};
INSTANTIATE_TEST_SUITE_P(, OnlyBody, testing::Values(Variant{.stores = 2, .degrades = true}),
                         testing::PrintToStringParamName());

TEST_P(OnlyBody, survives_a_failed_put) {
  expect_to_survive({Verb::put, "docs", "k", "", "third"});
}

TEST_P(OnlyBody, survives_a_failed_delete) { expect_to_survive({Verb::remove, "docs", "k"}); }

TEST_P(OnlyBody, is_dropped_after_a_committed_put) {
  const std::string kept = put_only_body();
  put("third");
  EXPECT_TRUE(holds("a", kept, "second"));
  wait(30s);
  EXPECT_FALSE(holds("a", kept, "second"));
  heal();
}

TEST_P(OnlyBody, is_not_replaced_while_its_copy_fails) {
  must({Verb::put, "docs", "other", "", "old"});
  put_only_body();
  fail_copies(Code::unavailable);
  EXPECT_NE(send({Verb::put, "docs", "k", "", "third"}).status, Status::ok);
  EXPECT_NE(send({Verb::remove, "docs", "k"}).status, Status::ok);
  EXPECT_TRUE(holds("a", "docs/k", "second"));
  must({Verb::put, "docs", "other", "", "new"});
}

TEST_P(OnlyBody, can_only_be_deleted_in_a_full_store) {
  put_only_body();
  fail_copies(Code::no_space);
  EXPECT_NE(send({Verb::put, "docs", "k", "", "third"}).status, Status::ok);
  must({Verb::remove, "docs", "k"});
}

TEST_P(OnlyBody, stays_replaceable_if_its_copy_is_refused) {
  put_only_body();
  fail_copies(Code::permission_denied);
  put("third");
}

TEST_P(OnlyBody, is_kept_by_a_restarted_primary_without_a_report) {
  put_only_body();
  set_reachable("b", false);
  run(cluster_.kill(cluster_.node_of("a"), Crash::process));
  run(cluster_.start(cluster_.node_of("a")));
  const replica::ReplicaCore& core =
      stores_of(cluster_.node_of("a")).replicas().home().replica->cuts().core();
  EXPECT_TRUE(replica::may_fail_over_to_hole(core, "docs/k"));
}

TEST_P(OnlyBody, is_acknowledged_with_a_concurrent_put) {
  start_first_hole();
  put("third");
  EXPECT_EQ(finish().status, Status::ok);
  EXPECT_EQ(read(), "third");
}

TEST_P(OnlyBody, is_not_acknowledged_after_a_failed_put_has_destroyed_it) {
  start_first_hole();
  cluster_.set_stalled("b", true);
  TaskGroup partition(world_.executor());
  partition.spawn(isolate_a_after(200ms));
  EXPECT_NE(send({Verb::put, "docs", "k", "", "third"}).status, Status::ok);
  run(partition.join());
  EXPECT_TRUE(holds("a", "docs/k", "third"));
  EXPECT_NE(finish().status, Status::ok);
  cluster_.set_stalled("b", false);
}

/// A refused put takes effect, because "c" accepts it at the primary's node.
class StandingPut : public OnlyBody {
 protected:
  void SetUp() override {
    OnlyBody::SetUp();
    EXPECT_NE(send({Verb::put, "docs", "k", "", "second"}).status, Status::ok);
    EXPECT_EQ(read(), "second");
  }
};
INSTANTIATE_TEST_SUITE_P(, StandingPut,
                         testing::Values(Variant{.host = "a"},
                                         Variant{.versioning = "Suspended", .host = "a"}),
                         testing::PrintToStringParamName());

TEST_P(StandingPut, survives_a_put_that_a_failover_undoes) {
  const std::string kept = name_of_kept_body();
  set_reachable("a", false);
  EXPECT_NE(send({Verb::put, "docs", "k", "", "third"}, "a").status, Status::ok);
  EXPECT_TRUE(holds("a", "docs/k", "third"));
  EXPECT_TRUE(until([this] { return holds("c", "docs/k", "third"); }, 2s));
  ASSERT_TRUE(until([this] { return cluster_.primary() == "b"; }));
  wait(1min);
  rejoin();
  ASSERT_EQ(read(), "second");
  heal();
  wait(30s);
  EXPECT_FALSE(holds("a", kept, "second"));
}

TEST_P(StandingPut, stays_replaceable_while_its_copy_fails) {
  fail_copies(Code::unavailable);
  must({Verb::remove, "docs", "k"});
}

class SilentSource : public RefusedKey {};
INSTANTIATE_TEST_SUITE_P(, SilentSource, testing::Values(Variant{.degrades = true}),
                         testing::PrintToStringParamName());

TEST_P(SilentSource, is_not_awaited_again_after_a_refusal) {
  set_reachable("b", false);
  put("second");
  const std::string key = "docs/k";
  const auto row =
      result_of(stores_of(primary_node()).replicas().peer("c")->read_key(context_, key));
  auto& replicas = stores_of(cluster_.node_of("b")).replicas();
  replica::Replica& target = *replicas.find("b").value()->replica;
  replica::Peer& source = *replicas.peer("c");
  ASSERT_TRUE(until([&] { return !source.last_error().empty(); }));
  set_reachable("c", false);
  set_reachable("b", true);
  const MonoTime begun = world_.mono_now();
  EXPECT_FALSE(result_of(target.applier().apply(context_, source, row.value())));
  EXPECT_LT(world_.mono_now() - begun, 12s);  // one get and one lookup time out
  EXPECT_TRUE(until([&] { return target.self().holes > 0; }));
  heal();
}

class VersionedHoles : public RefusedKey {};
INSTANTIATE_TEST_SUITE_P(, VersionedHoles,
                         testing::Values(Variant{
                             .stores = 2, .versioning = "Enabled", .degrades = true}),
                         testing::PrintToStringParamName());

TEST_P(VersionedHoles, keep_a_delete_marker_and_the_version_below_it) {
  must({Verb::remove, "docs", "k"});
  fail_over();
  EXPECT_EQ(read(), "NoSuchKey");
  must({Verb::list_versions, "docs", "k"});
  EXPECT_TRUE(can_read(first_));
}

TEST_P(VersionedHoles, do_not_hide_that_another_version_is_deleted) {
  const std::string second = put("second");
  must({Verb::remove_version, "docs", "k", first_});
  wait(3s);
  fail_over();
  must({Verb::put, "docs", "other", "", "other"});
  EXPECT_EQ(send_unjudged({"GET", "/docs/k?versionId=" + first_}).element("Code"), "NoSuchVersion");
  EXPECT_EQ(send_unjudged({"HEAD", "/docs/k?versionId=" + first_}).status, 404U);
  EXPECT_EQ(send_unjudged({"GET", "/docs/k?versionId=" + second}).status, 503U);
}

TEST_P(VersionedHoles, leave_local_reads_working) {
  must({Verb::put, "docs", "other", "", "other"});
  put("second");
  wait(10s);
  const MonoTime sent = world_.mono_now();
  EXPECT_EQ(send({Verb::get, "docs", "other"}, "b").status, Status::ok);
  EXPECT_LT(world_.mono_now() - sent, 100ms);
  EXPECT_EQ(send({Verb::get, "docs", "k"}, "b").status, Status::ok);
}

TEST_P(VersionedHoles, let_an_upload_with_refused_parts_succeed) {
  cluster_.rejected("b")[".godwit/parts/"] = Code::invalid_argument;
  const std::string content = std::string("parts") + kInParts;
  must({Verb::put, "docs", "other", "", content});
  fail_over();
  EXPECT_EQ(send({Verb::get, "docs", "other"}).status, Status::ok);
}

class RefusedVersionDelete : public ScriptedTest {};
INSTANTIATE_TEST_SUITE_P(, RefusedVersionDelete,
                         testing::Values(Variant{
                             .mode = Mode::async, .stores = 2, .versioning = "Enabled"}),
                         testing::PrintToStringParamName());

TEST_P(RefusedVersionDelete, is_not_completed_by_a_former_primary_with_a_newer_version) {
  must({Verb::create_bucket, "vault", "", "", kWithLock});
  must({Verb::put, "vault", "k", "", "first"});
  const std::string second = must({Verb::put, "vault", "k", "", "second"}).versions.at(0).id;
  settle();
  isolate_targets();
  must({Verb::put, "vault", "k", "", "third"});
  fail_over();
  cluster_.rejected("b")["vault/k"] = Code::invalid_argument;
  EXPECT_GE(send_unjudged({"DELETE", "/vault/k?versionId=" + second}).status, 400U);
  cluster_.rejected("b").clear();
  must({Verb::set_hold, "vault", "k", second, "ON"});
  bring_back();
  must({Verb::get_version, "vault", "k", second});
  EXPECT_EQ(must({Verb::list_versions, "vault", "k"}).versions.size(), 2U);
  EXPECT_TRUE(is_set_aside("third"));
}

class RefusedPut : public RefusedKey {};
INSTANTIATE_TEST_SUITE_P(, RefusedPut,
                         testing::Values(Variant{.stores = 2},
                                         Variant{.stores = 2, .versioning = "Enabled"},
                                         Variant{.mode = Mode::sync, .versioning = "Suspended"}),
                         testing::PrintToStringParamName());

TEST_P(RefusedPut, fails_and_leaves_its_key_usable) {
  if (GetParam().stores > 2) cluster_.rejected("c") = cluster_.rejected("b");
  for (const char* const content : {"second", "third"}) {
    EXPECT_NE(send({Verb::put, "docs", "k", "", content}).status, Status::ok);
    EXPECT_EQ(read(), "first");
  }
  EXPECT_TRUE(holds("b", "docs/k", "first"));
  must({Verb::list_versions, "docs", "k"});
  must({Verb::remove, "docs", "k"});
  EXPECT_EQ(read(), "NoSuchKey");
  heal();
}

}  // namespace
}  // namespace godwit::swarm

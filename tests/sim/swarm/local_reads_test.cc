// Reads under a read lease and with `max_staleness`. These reads bypass the judge.
#include "sim/swarm/script_fixture.h"

namespace godwit::swarm {
namespace {

using namespace std::chrono_literals;
using testing::PrintToStringParamName;
using testing::Values;

constexpr Duration kBound = 5s;
constexpr Duration kRoundTrip = 100ms;
constexpr const char* kTagging =
    "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>";

class StaleReads : public ScriptedTest {
 protected:
  StaleReads() { cluster_.options().max_staleness = kBound; }
  void SetUp() override {
    ScriptedTest::SetUp();
    put("old");
    settle();
  }

  /// Sends a request. A client that waits for the primary gives up after a second.
  test::S3Response ask(const std::string& store, test::S3Request request) {
    request.connection.close_after = 1s;
    const auto send = [&]() -> Task<test::S3Response> {
      co_return co_await node(store).s3->send(std::move(request));
    };
    return result_of(send()).value();
  }
  /// Returns the content of "docs/k" at a node, or "" if the node does not serve it.
  std::string read_at(const std::string& store) {
    const test::S3Response response = ask(store, {"GET", "/docs/k"});
    return response.status == 200 ? response.body : "";
  }
  Duration time_for(const std::string& store, const test::S3Request& request) {
    const MonoTime sent = world_.mono_now();
    EXPECT_EQ(ask(store, request).status, 200U) << request.target;
    return world_.mono_now() - sent;
  }
  /// Checks that `store` stops serving "old" within the bound of the write of "new".
  void expect_bound(const std::string& store, MonoTime acknowledged) {
    while (world_.mono_now() < acknowledged + kBound + 1s) {
      const bool is_old = read_at(store) == "old";
      EXPECT_FALSE(is_old && world_.mono_now() > acknowledged + kBound);
      wait(200ms);
    }
  }
};
INSTANTIATE_TEST_SUITE_P(, StaleReads,
                         Values(Variant{.mode = Mode::semi_sync, .versioning = "Enabled"}),
                         PrintToStringParamName());

TEST_P(StaleReads, cost_no_round_trip_and_end_during_a_partition) {
  EXPECT_LT(time_for("b", {"GET", "/docs/k"}), kRoundTrip);
  EXPECT_LT(time_for("b", {"HEAD", "/docs/k"}), kRoundTrip);
  EXPECT_LT(time_for("b", {"GET", "/docs?list-type=2"}), kRoundTrip);
  EXPECT_GE(time_for("b", {"GET", "/docs?versions"}), kRoundTrip);
  set_reachable("b", false);
  put("new");
  EXPECT_EQ(read_at("b"), "old");
  expect_bound("b", world_.mono_now());
  EXPECT_NE(ask("b", {"GET", "/docs?list-type=2"}).status, 200U);
  bring_back();
  EXPECT_EQ(read_at("b"), "new");
}

TEST_P(StaleReads, every_node_reports_the_round_trip_and_the_local_reads_of_each_target) {
  for (const sim::Cluster::Node& each : cluster_.nodes()) {
    for (const TargetStatus& target : each.replicas().status().targets) {
      EXPECT_GE(target.round_trip, kRoundTrip) << each.name << " on " << target.name;
      EXPECT_LT(target.round_trip, 2 * kRoundTrip);
      EXPECT_TRUE(target.reads_locally);
    }
  }
}

TEST_P(StaleReads, a_freeze_does_not_extend_the_bound) {
  cluster_.freeze(node("b"), kBound + 1s);
  put("new");
  set_reachable("b", false);
  wait(kBound);
  EXPECT_NE(read_at("b"), "old");
  EXPECT_NE(read_at("b"), "old");
}

TEST_P(StaleReads, a_failover_neither_extends_the_bound_nor_shows_a_failed_write) {
  interrupt({Verb::put, "docs", "k", "", "failed"});
  const std::string target = cluster_.primary() == "b" ? "c" : "b";
  reconnect_all();
  for (int i = 0; i < 20; ++i, wait(200ms)) EXPECT_NE(read_at("a"), "failed");
  set_reachable(target, false);
  ASSERT_TRUE(
      until([this] { return send({Verb::put, "docs", "k", "", "new"}).status == Status::ok; }));
  expect_bound(target, world_.mono_now());
  bring_back();
  EXPECT_LT(time_for(target, {"GET", "/docs/k"}), kRoundTrip);
  EXPECT_EQ(read_at("a"), "new");
}

class SyncStaleReads : public StaleReads {};
INSTANTIATE_TEST_SUITE_P(, SyncStaleReads, Values(Variant{.mode = Mode::sync}),
                         PrintToStringParamName());

TEST_P(SyncStaleReads, never_show_an_uncommitted_write) {
  cluster_.set_stalled("c", true);
  start({Verb::put, "docs", "k", "", "new"});
  ASSERT_TRUE(until_changed("b"));
  wait(500ms);
  EXPECT_NE(read_at("b"), "new");
  cluster_.set_stalled("c", false);
}

class JoiningReads : public StaleReads {};
INSTANTIATE_TEST_SUITE_P(, JoiningReads,
                         Values(Variant{.mode = Mode::async, .stores = 2, .has_spare = true}),
                         PrintToStringParamName());

TEST_P(JoiningReads, return_no_object_that_was_deleted_before_the_primary_knew_the_store) {
  const sim::Cluster::Names all{"a", "b", "d"};
  for (const char* const store : {"d", "b"})
    ASSERT_TRUE(result_of(cluster_.reconfigure(node(store), all)));
  run(cluster_.start(node("d")));
  wait(10s);
  must({Verb::remove, "docs", "k"});
  wait(1min);  // "a" collects the tombstone
  ASSERT_TRUE(result_of(cluster_.reconfigure(node("a"), all)));
  EXPECT_FALSE(until([this] { return read_at("d") == "old"; }, 20s));
  bring_back();
}

class UnboundedReads : public StaleReads {
 protected:
  UnboundedReads() { cluster_.options().max_staleness = kUnboundedStaleness; }
};
INSTANTIATE_TEST_SUITE_P(, UnboundedReads,
                         Values(Variant{
                             .mode = Mode::async, .stores = 2, .coordination = Coordination::none}),
                         PrintToStringParamName());

TEST_P(UnboundedReads, continue_while_cut_off_but_not_for_a_key_that_may_be_revoked) {
  objects::AccessKeys& keys = primary_node().gateway->registry().keys();
  const http::Credentials guest{.access_key = "guest", .secret_key = std::string(16, 's')};
  ASSERT_TRUE(result_of(keys.create(guest.access_key, guest.secret_key)));
  ASSERT_TRUE(result_of(keys.allow("guest", {"docs", {objects::Right::read}})));
  wait(1s);
  set_reachable("b", false);
  const test::S3Request as_guest{.method = "GET", .target = "/docs/k", .credentials = guest};
  EXPECT_EQ(ask("b", as_guest).status, 200U);
  wait(10s);
  EXPECT_NE(ask("b", as_guest).status, 200U);
  EXPECT_EQ(read_at("b"), "old");
  EXPECT_EQ(ask("b", {"GET", "/docs?list-type=2"}).element("Key"), "k");
}

class LeasedReads : public StaleReads {
 protected:
  LeasedReads() { cluster_.options().max_staleness = {}; }

  /// Repeats a write until it succeeds, and checks that "b" never returns the old content again.
  void expect_no_stale_read() {
    const Request write{Verb::put, "docs", "k", "", "new"};
    ASSERT_TRUE(until([&] { return send(write).status == Status::ok; }));
    EXPECT_NE(read_at("b"), "old");
  }
};
INSTANTIATE_TEST_SUITE_P(
    , LeasedReads,
    Values(Variant{.stores = 2, .degrades = true, .coordination = Coordination::witness},
           Variant{.mode = Mode::sync, .versioning = "Enabled", .degrades = true}),
    PrintToStringParamName());

TEST_P(LeasedReads, cost_no_round_trip_and_show_each_acknowledged_write) {
  EXPECT_LT(time_for("b", {"GET", "/docs/k"}), kRoundTrip);
  EXPECT_LT(time_for("b", {"HEAD", "/docs/k"}), kRoundTrip);
  EXPECT_GE(time_for("b", {"GET", "/docs?list-type=2"}), kRoundTrip);
  for (const TargetStatus& target : status().targets) EXPECT_TRUE(target.reads_locally);
  for (const char* const content : {"second", "third"}) {
    put(content);
    EXPECT_EQ(read_at("b"), content);
  }
}

TEST_P(LeasedReads, end_before_a_pause_lets_writes_commit_without_the_holder) {
  set_reachable("b", false);
  ASSERT_TRUE(result_of(primary_node().group->targets().pause(context_, "b")));
  expect_no_stale_read();
  EXPECT_GT(world_.marks().count("a leader waits for the end of a read lease"), 0U);
}

TEST_P(LeasedReads, end_during_a_partition_and_resume_afterwards) {
  set_reachable("b", false);
  expect_no_stale_read();
  bring_back();
  EXPECT_LT(time_for("b", {"GET", "/docs/k"}), kRoundTrip);
  EXPECT_EQ(read_at("b"), "new");
}

TEST_P(LeasedReads, are_not_extended_by_a_freeze) {
  cluster_.freeze(node("b"), 5s);
  set_reachable("b", false);
  expect_no_stale_read();
  EXPECT_NE(read_at("b"), "old");
}

TEST_P(LeasedReads, go_to_the_primary_if_the_store_hangs) {
  cluster_.set_stalled("b", true);
  const MonoTime sent = world_.mono_now();
  EXPECT_EQ(send({Verb::get, "docs", "k"}, "b").status, Status::ok);
  EXPECT_LT(world_.mono_now() - sent, 1500ms);
  cluster_.set_stalled("b", false);
}

TEST_P(LeasedReads, take_changed_tags_from_the_primary) {
  ASSERT_EQ(send_unjudged({.method = "PUT", .target = "/docs/k?tagging", .body = kTagging}).status,
            200U);
  settle();
  EXPECT_GE(time_for("b", {"GET", "/docs/k"}), kRoundTrip);
}

class SpareTargets : public LeasedReads {};
INSTANTIATE_TEST_SUITE_P(, SpareTargets,
                         Values(Variant{.mode = Mode::semi_sync},
                                Variant{.mode = Mode::async, .stores = 2}),
                         PrintToStringParamName());

TEST_P(SpareTargets, hold_no_lease) { EXPECT_GE(time_for("b", {"GET", "/docs/k"}), kRoundTrip); }

}  // namespace
}  // namespace godwit::swarm

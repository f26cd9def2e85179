// Forwarded writes, epochs and leases in a group with one node per store. "a" is the first primary.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <iostream>
#include <tuple>

#include "http/envelope.h"
#include "sim/cluster.h"
#include "sim/swarm/story.h"
#include "support/run_task.h"

namespace godwit::sim {
namespace {

using namespace std::chrono_literals;

class FencingTest : public testing::Test {
 protected:
  explicit FencingTest(Cluster::Options options = {}, std::uint64_t seed = 1)
      : world_(seed), cluster_(world_, std::move(options)) {
    cluster_.options().is_daemon = true;
    cluster_.options().tuning.pause_after_loss = 0s;
    cluster_.options().log = std::bind_front(&swarm::Story::log_of, &story_);
    run(cluster_.open());
    wait(3s);
  }
  ~FencingTest() override {
    if (HasFailure()) std::cout << "events:" << story_.text() << "\n";
    run(background_.join());
    run(cluster_.close());
  }

  void run(asio::awaitable<void> work) { std::ignore = result_of(as_task(std::move(work))); }
  template <class T>
  Result<T> result_of(Task<T> task) {
    return test::run_task(world_, std::move(task));
  }
  static Task<void> as_task(asio::awaitable<void> work) {
    co_await std::move(work);
    co_return Result<void>();
  }
  void wait(Duration duration) { ASSERT_TRUE(result_of(context_.sleep(duration))); }
  group::GroupInterface& node(const std::string& name) { return cluster_.node_of(name).replicas(); }
  const GroupState& state_at(const std::string& name) { return *cluster_.node_of(name).state(); }
  bool is_serving(const std::string& name) { return cluster_.node_of(name).group->is_serving(); }
  Result<MoveReport> move_primary(const std::string& at, const MoveOptions& options) {
    return result_of(cluster_.node_of(at).group->failover().move_primary(context_, options));
  }
  /// Makes `store` refuse every body of the key, if the bodies are staged.
  void refuse_bodies(const std::string& store, Code code) {
    cluster_.rejected(store) = {{key_, code}, {".godwit/bodies/", code}};
  }
  void restart(const std::string& name) {
    run(cluster_.kill(cluster_.node_of(name), Crash::process));
    run(cluster_.start(cluster_.node_of(name)));
  }
  void switch_over(const std::string& to) {
    const MoveOptions options{.to = to};
    ASSERT_TRUE(move_primary(cluster_.primary(), options));
    wait(2s);
  }

  Task<Receipt> put(std::string at, std::string text) {
    MemoryBody body(text);
    const transfer::Incoming incoming{.body = &body, .size = text.size()};
    const Context limited = context_.with_timeout(1min);
    Result<Receipt> written = co_await node(at).put(limited, key_, incoming, options_);
    story_.add("a put at " + at + ": " + (written ? "ok" : written.error().to_string()));
    co_return written;
  }
  Task<std::string> read(std::string at) {
    const ReadOptions options;
    GODWIT_CO_TRY(const auto got, co_await node(at).get(context_, key_, options));
    co_return co_await read_all(*got.object.body, kMiB);
  }
  std::string get(const std::string& at) { return result_of(read(at)).value_or("failed"); }
  bool has_review_items() {
    const ReviewQuery everything;
    node::Archive& archive = cluster_.node_of(cluster_.primary()).group->archive();
    return !result_of(archive.review(context_, everything)).value().items.empty();
  }

  SimWorld world_;
  Context context_{world_};
  swarm::Story story_{world_, swarm::Detail::everything};
  Cluster cluster_;
  TaskGroup background_{world_.executor()};
  const std::string key_ = "k";
  const WriteParams options_{};
};

/// Begins a response and never ends it, which breaks the connection.
asio::awaitable<void> break_response(http::Exchange& link) {
  EXPECT_TRUE(co_await link.begin({}, {}));
}

/// Holds back a delete that "b" forwards to "a", and delivers that delete later.
class LateWriteTest : public FencingTest {
 protected:
  /// Returns while "b" still waits for the end of the delete's deadline.
  void hold_back_delete() {
    http::Handler& port = cluster_.node_of("a").port;
    server_ = std::exchange(port, std::bind_front(&LateWriteTest::intercept, this));
    background_.spawn(store_result(node("b").remove(context_, key_, options_), removed_));
    while (body_.empty()) wait(1ms);
    port = server_;
  }
  void deliver_delete() {
    MemoryBody body(body_);
    request_.endpoint.host = "a";
    request_.body = &body;
    request_.body_size = body_.size();
    ASSERT_TRUE(result_of(cluster_.network().of("b").send(context_, request_)));
  }
  void expect_no_effect() {
    ASSERT_TRUE(result_of(put("c", "new")));
    deliver_delete();
    EXPECT_EQ(get("b"), "new");
    run(background_.join());
    EXPECT_FALSE(removed_);
  }

 private:
  asio::awaitable<void> intercept(http::Exchange& call) {
    if (!call.head().target.ends_with("/write")) co_return co_await server_(call);
    request_.method = call.head().method;
    request_.target = call.head().target;
    request_.headers = call.head().headers;
    body_ = (co_await call.read_body(kMiB)).value();
    co_await break_response(call);
  }

  http::Handler server_;
  http::Request request_;
  std::string body_;
  Result<Receipt> removed_;
};

// The control for the next three tests.
TEST_F(LateWriteTest, a_write_that_arrives_before_its_deadline_takes_effect) {
  ASSERT_TRUE(result_of(put("c", "old")));
  hold_back_delete();
  deliver_delete();
  EXPECT_EQ(get("b"), "failed");
  run(background_.join());
}

TEST_F(LateWriteTest, a_write_that_arrives_after_its_deadline_is_rejected) {
  hold_back_delete();
  run(background_.join());
  expect_no_effect();
}

TEST_F(LateWriteTest, a_write_for_an_earlier_process_is_rejected) {
  // Killing a simulated process takes long enough for a failover.
  ASSERT_TRUE(result_of(cluster_.node_of("a").group->failover().pause_failover(context_)));
  hold_back_delete();
  restart("a");
  wait(1s);
  expect_no_effect();
  EXPECT_EQ(node("a").status().epoch, 1U);
}

TEST_F(LateWriteTest, a_write_of_an_earlier_epoch_is_neither_forwarded_again_nor_executed) {
  hold_back_delete();
  for (const char* const primary : {"c", "a"}) {
    const MoveOptions options{.to = primary};
    ASSERT_TRUE(move_primary(cluster_.primary(), options));
    expect_no_effect();
  }
}

class NarrowLinkTest : public FencingTest {
 protected:
  NarrowLinkTest() : FencingTest({.round_trip = 100ms, .link_rate = 256 * kKiB}) {}
};

TEST_F(NarrowLinkTest, the_deadline_does_not_limit_an_upload) {
  const MonoTime sent = world_.mono_now();
  EXPECT_TRUE(result_of(put("b", std::string(2 * kMiB, 'x'))));
  EXPECT_GT(world_.mono_now() - sent, 6s) << "simulated time";
}

TEST_F(FencingTest, a_write_without_a_response_fails_only_after_its_deadline) {
  cluster_.network().refuse("b", true);  // requests leave "b", but their responses fail at once
  const MonoTime sent = world_.mono_now();
  const Result<Receipt> written = result_of(put("b", "unanswered"));
  ASSERT_FALSE(written);
  EXPECT_EQ(written.error().outcome(), godwit::Outcome::unknown);
  EXPECT_GE(world_.mono_now() - sent, 3s) << "simulated time";
}

TEST_F(FencingTest, a_request_without_a_response_fails_only_after_its_permit_has_expired) {
  std::shared_ptr<WritePermit> permit;
  node("a").requests()->set_handler([&](http::Exchange& link, const auto& /*head*/, auto granted) {
    permit = std::move(granted);
    return break_response(link);
  });
  MemoryBody body("");
  const group::WholeRequest request{
      .kind = group::RequestKind::write, .head = "", .body = body, .size = 0, .receive = {}};
  const Result<void> forwarded = result_of(node("b").requests()->forward(context_, request));
  ASSERT_FALSE(forwarded);
  EXPECT_EQ(forwarded.error().outcome(), godwit::Outcome::unknown);
  ASSERT_NE(permit, nullptr);
  EXPECT_GE(cluster_.node_of("a").world->mono_now(), permit->deadline());
}

TEST_F(FencingTest, a_target_acknowledges_no_earlier_epoch_even_after_a_restart_in_isolation) {
  cluster_.network().cut("a", true);
  cluster_.node_of("a").reaches_etcd = false;
  wait(10s);
  if (cluster_.primary() != "c") switch_over("c");
  ASSERT_TRUE(result_of(put("c", "new")));
  cluster_.network().cut("c", true);
  restart("b");
  cluster_.node_of("b").reaches_etcd = false;
  cluster_.network().cut("a", false);
  EXPECT_FALSE(result_of(put("a", "deposed")));
  cluster_.network().cut("c", false);
  for (Cluster::Node& each : cluster_.nodes()) each.reaches_etcd = true;
  wait(20s);
  EXPECT_EQ(get("b"), "new");
}

TEST_F(FencingTest, a_primary_behind_a_rejecting_firewall_serves_no_stale_read) {
  ASSERT_TRUE(result_of(put("b", "old")));
  cluster_.network().cut("a", true);
  cluster_.network().refuse("a", true);
  cluster_.node_of("a").reaches_etcd = false;
  wait(100ms);
  ASSERT_TRUE(result_of(put("b", "new")));
  ASSERT_TRUE(is_serving("a")) << "the failover does not wait for the lease";
  EXPECT_EQ(get("a"), "failed");
}

TEST_F(FencingTest, a_primary_that_has_lost_both_targets_serves_while_etcd_confirms_its_lease) {
  ASSERT_TRUE(result_of(put("a", "1")));
  wait(1s);
  for (const char* const target : {"b", "c"}) {
    run(cluster_.kill(cluster_.node_of(target), Crash::process));
  }
  wait(5s);
  EXPECT_EQ(get("a"), "1");
}

TEST_F(FencingTest, no_two_nodes_serve_at_once) {
  for (const bool reaches_etcd : {false, true}) {
    Cluster::Node& former = cluster_.node_of(cluster_.primary());
    cluster_.network().cut(former.name, true);
    former.reaches_etcd = reaches_etcd;
    for (Duration passed{}; passed < 10s; passed += 20ms) {
      ASSERT_LE(cluster_.serving(), 1U);
      wait(20ms);
    }
    EXPECT_NE(cluster_.primary(), former.name);
    EXPECT_EQ(cluster_.serving(), 1U);
    cluster_.network().cut(former.name, false);
    former.reaches_etcd = true;
    wait(20s);
  }
}

TEST_F(FencingTest, a_primary_that_reaches_only_etcd_steps_down) {
  ASSERT_TRUE(result_of(put("b", "old")));
  cluster_.network().cut("a", true);
  const MonoTime cut = world_.mono_now();
  while (state_at("b").primary == "a" && world_.mono_now() < cut + 1min) {
    ASSERT_LE(cluster_.serving(), 1U);
    wait(10ms);
  }
  EXPECT_FALSE(is_serving("a"));
  EXPECT_EQ(get("c"), "old");
  ASSERT_TRUE(result_of(put("b", "new")));
  EXPECT_LT(world_.mono_now() - cut, 8s) << "simulated time";
  EXPECT_EQ(get("a"), "failed");
}

TEST_F(FencingTest, a_target_that_reaches_only_etcd_does_not_replace_the_primary) {
  cluster_.network().cut("b", true);
  wait(1min);
  EXPECT_EQ(node("a").status().epoch, 1U);
  EXPECT_TRUE(result_of(put("c", "1")));
}

TEST_F(FencingTest, a_primary_that_can_commit_declines_a_successor) {
  // "b" reaches "c", and so offers to take over.
  cluster_.network().block("a", "b", true);
  cluster_.network().block("b", "a", true);
  wait(30s);
  EXPECT_EQ(node("a").status().epoch, 1U);
  EXPECT_TRUE(result_of(put("c", "1")));
}

TEST_F(FencingTest, a_primary_whose_writes_hang_is_replaced_and_is_no_candidate) {
  cluster_.set_stalled("a", true);
  const MonoTime stalled = world_.mono_now();
  // The hung store may still complete the first write, which therefore cannot be repeated.
  const Result<Receipt> first = result_of(put("b", "1"));
  EXPECT_TRUE(first || first.error().outcome() == godwit::Outcome::unknown);
  ASSERT_TRUE(result_of(put("b", "1")));
  EXPECT_LT(world_.mono_now() - stalled, 10s) << "simulated time";
  EXPECT_NE(cluster_.primary(), "a");
  wait(5s);
  const MoveOptions back{.to = "a", .dry_run = true};
  EXPECT_FALSE(move_primary("b", back));
  cluster_.set_stalled("a", false);
  wait(10s);
  switch_over("a");
}

TEST_F(FencingTest, a_primary_whose_catalog_fails_is_replaced) {
  cluster_.node_of("a").engine.faults().write_error = 1;
  std::ignore = result_of(put("b", "1"));
  wait(5s);
  EXPECT_NE(cluster_.primary(), "a");
  EXPECT_TRUE(result_of(put("b", "2")));
  cluster_.node_of("a").engine.faults().write_error = 0;
}

TEST_F(FencingTest, a_switchover_that_cannot_reach_etcd_leaves_the_primary_serving) {
  for (Cluster::Node& each : cluster_.nodes()) each.reaches_etcd = false;
  const MoveOptions options{.to = "b"};
  ASSERT_FALSE(move_primary("a", options));
  wait(10s);
  EXPECT_TRUE(result_of(put("b", "1")));
}

/// The clients of "b" and "c" write throughout each test, and no write may fail.
class UninterruptedTest : public FencingTest {
 protected:
  UninterruptedTest() {
    for (const char* const name : {"b", "c"}) background_.spawn(keep_writing(name));
    wait(1s);
  }
  void TearDown() override {
    is_over_ = true;
    run(background_.join());
  }
  asio::awaitable<void> keep_writing(std::string at) {
    while (!is_over_) {
      const MonoTime sent = world_.mono_now();
      const Result<Receipt> written = co_await put(at, "1");
      EXPECT_TRUE(written) << written.error().to_string();
      EXPECT_LT((world_.mono_now() - sent) / 1ms, 3000) << "simulated time";
      (co_await context_.sleep(100ms)).value();
    }
  }

  bool is_over_ = false;
};

TEST_F(UninterruptedTest, no_write_fails_during_a_switchover_or_a_stop) {
  switch_over("b");
  switch_over("a");
  run(cluster_.stop(cluster_.node_of("a")));
  EXPECT_NE(cluster_.primary(), "a") << "a stopping node hands the role over";
  wait(5s);
  EXPECT_TRUE(cluster_.promotions().empty());
}

TEST_F(UninterruptedTest, no_write_fails_while_etcd_is_away_or_emptied) {
  for (Cluster::Node& each : cluster_.nodes()) each.reaches_etcd = false;
  wait(10s);
  for (Cluster::Node& each : cluster_.nodes()) each.reaches_etcd = true;
  wait(3s);
  run(cluster_.empty_etcd());
  wait(5s);
  EXPECT_EQ(cluster_.primary(), "a");
}

class ManualFailoverTest : public FencingTest {
 protected:
  ManualFailoverTest()
      : FencingTest({.failover = {.automatic = false}, .tuning = {.max_inline_size = 0}}) {}
};

TEST_F(ManualFailoverTest, a_new_primary_does_not_hide_a_commit_that_only_another_target_holds) {
  refuse_bodies("b", Code::throttled);
  ASSERT_TRUE(result_of(put("a", "committed")));
  run(cluster_.kill(cluster_.node_of("a"), Crash::process));
  const MoveOptions options{.kind = MoveKind::failover, .to = "b"};
  ASSERT_TRUE(move_primary("b", options));
  ASSERT_FALSE(state_at("b").is_forced);
  const Result<std::string> early = result_of(read("b"));
  EXPECT_TRUE(early || early.error().code() != Code::not_found);
  cluster_.rejected("b").clear();
  wait(10s);
  EXPECT_EQ(get("b"), "committed");
}

class SyncFencingTest : public FencingTest {
 protected:
  SyncFencingTest() : FencingTest({.mode = Mode::sync}) {}
};

TEST_F(SyncFencingTest, a_dead_target_is_paused_and_resumed_through_any_node) {
  const std::string dead = "c";
  run(cluster_.kill(cluster_.node_of(dead), Crash::power));
  wait(10s);
  ASSERT_FALSE(result_of(put("b", "refused")));
  ASSERT_TRUE(node("a").status().refusal);
  EXPECT_EQ(node("a").status().refusal->store, dead);
  ASSERT_TRUE(result_of(cluster_.node_of("b").group->targets().pause(context_, dead)));
  ASSERT_TRUE(result_of(put("b", "1")));
  EXPECT_EQ(get("b"), "1");

  run(cluster_.start(cluster_.node_of(dead)));
  wait(10s);
  EXPECT_FALSE(node("a").status().refusal);
  const MoveOptions to_paused{.kind = MoveKind::failover, .to = dead};
  EXPECT_FALSE(move_primary(dead, to_paused));
  ASSERT_TRUE(result_of(cluster_.node_of("a").group->targets().resume(context_, dead)));
  wait(5s);
  const auto receipt = result_of(put("b", "2"));
  ASSERT_TRUE(receipt);
  for (const TargetAck& target : receipt->targets) EXPECT_EQ(target.ack, Ack::acknowledged);
}

/// Each node grants its own lease, and no read lease delays the start of an `async` primary.
class FencingWithoutEtcdTest : public FencingTest {
 protected:
  FencingWithoutEtcdTest()
      : FencingTest({.etcd = false, .mode = Mode::async, .round_trip = 100ms}) {}
};

TEST_F(FencingWithoutEtcdTest, a_primary_that_was_replaced_while_it_was_down_does_not_serve) {
  ASSERT_TRUE(result_of(put("a", "old")));
  wait(2s);
  run(cluster_.kill(cluster_.node_of("a"), Crash::process));
  wait(2s);
  const MoveOptions options{.kind = MoveKind::failover, .to = "b"};
  ASSERT_TRUE(move_primary("b", options));
  ASSERT_TRUE(result_of(put("b", "new")));

  run(cluster_.start(cluster_.node_of("a")));
  ASSERT_EQ(state_at("a").primary, "a");
  for (int step = 0; step < 100; ++step) {
    ASSERT_FALSE(is_serving("a"));
    wait(10ms);
  }
  EXPECT_EQ(get("a"), "new");
}

TEST_F(FencingWithoutEtcdTest, both_primaries_accept_writes_and_the_deposed_one_is_set_aside) {
  cluster_.network().cut("a", true);
  wait(5s);
  const MoveOptions options{.kind = MoveKind::failover, .to = "b"};
  ASSERT_TRUE(move_primary("b", options));
  ASSERT_TRUE(result_of(put("b", "new")));
  ASSERT_TRUE(result_of(put("a", "deposed")));
  cluster_.network().cut("a", false);
  wait(30s);
  for (const std::string& name : Cluster::kStores) EXPECT_EQ(get(name), "new");
  EXPECT_TRUE(has_review_items());
}

/// Three regions that are 100 ms from each other and from etcd.
Cluster::Options distant_regions(Mode mode) {
  return {.mode = mode, .round_trip = 100ms, .timeouts = Cluster::default_timeouts()};
}

class OneWayPartitionTest : public FencingTest, public testing::WithParamInterface<Mode> {
 protected:
  OneWayPartitionTest() : FencingTest(distant_regions(GetParam())) {
    EXPECT_TRUE(result_of(put("b", "old")));
    wait(3s);
  }
};

TEST_P(OneWayPartitionTest, a_primary_that_most_nodes_cannot_call_steps_down) {
  for (const char* const from : {"b", "c"}) cluster_.network().block(from, "a", true);
  const MonoTime blocked = world_.mono_now();
  ASSERT_TRUE(result_of(put("a", "acknowledged")));
  while (state_at("b").primary == "a" && world_.mono_now() < blocked + 30s) {
    ASSERT_LE(cluster_.serving(), 1U);
    wait(10ms);
  }
  EXPECT_FALSE(is_serving("a"));
  EXPECT_THAT(get("c"), testing::AnyOf("acknowledged", GetParam() == Mode::async ? "old" : ""));
  ASSERT_TRUE(result_of(put("b", "new")));
  EXPECT_LT(world_.mono_now() - blocked, 8s) << "simulated time";
  wait(1min);
  EXPECT_EQ(get("a"), "new");
  EXPECT_TRUE(result_of(put("a", "newer")));
  EXPECT_EQ(node("a").status().epoch, 2U);
}

TEST_P(OneWayPartitionTest, a_primary_that_one_node_cannot_call_stays) {
  cluster_.network().block("b", "a", true);
  wait(1min);
  EXPECT_EQ(node("a").status().epoch, 1U);
  EXPECT_TRUE(result_of(put("c", "1")));
}

INSTANTIATE_TEST_SUITE_P(Modes, OneWayPartitionTest,
                         testing::Values(Mode::async, Mode::semi_sync, Mode::sync));

/// A firewall drops the calls to "a", whose own calls work.
class FirewallTest : public FencingTest {
 protected:
  explicit FirewallTest(Cluster::Options options) : FencingTest(std::move(options)) {
    EXPECT_TRUE(result_of(put("b", "old")));
    wait(3s);
    block(true);
  }
  void block(bool is_blocked) {
    for (const char* const from : {"b", "c"}) cluster_.network().block(from, "a", is_blocked);
  }
};

class AsyncFirewallTest : public FirewallTest {
 protected:
  AsyncFirewallTest() : FirewallTest({.mode = Mode::async}) {}
};

TEST_F(AsyncFirewallTest,
       the_last_writes_of_a_primary_that_has_stepped_down_are_kept_or_set_aside) {
  ASSERT_TRUE(result_of(put("a", "acknowledged")));
  wait(10s);
  ASSERT_NE(cluster_.primary(), "a");
  const bool has_arrived = get("b") == "acknowledged";
  ASSERT_TRUE(result_of(put("b", "new")));
  wait(10s);
  block(false);
  wait(30s);
  EXPECT_EQ(get("a"), "new");
  EXPECT_TRUE(has_arrived || has_review_items());
}

TEST_F(AsyncFirewallTest, a_primary_does_not_step_down_for_a_target_beyond_max_failover_lag) {
  for (const char* const name : {"b", "c"}) cluster_.node_of(name).reaches_etcd = false;
  for (Duration passed{}; passed < 2 * FailoverConfig().max_lag; passed += 5s) {
    ASSERT_TRUE(result_of(put("a", std::string(100 * kKiB, 'x'))));  // A target must fetch this.
    wait(5s);
  }
  for (const char* const name : {"b", "c"}) cluster_.node_of(name).reaches_etcd = true;
  wait(40s);
  EXPECT_EQ(cluster_.primary(), "a");
}

TEST_F(AsyncFirewallTest, a_primary_stays_if_a_partition_heals_in_one_direction_first) {
  for (int round = 0; round < 5; ++round) {
    block(true);
    cluster_.network().cut("a", true);
    wait(6s);
    cluster_.network().cut("a", false);
    wait(300ms);
    block(false);
    wait(4s);
  }
  EXPECT_EQ(node("a").status().epoch, 1U);
}

class DegradingFirewallTest : public FirewallTest {
 protected:
  DegradingFirewallTest() : FirewallTest({.on_insufficient_acks = OnInsufficientAcks::degrade}) {}
};

TEST_F(DegradingFirewallTest, a_primary_steps_down_with_all_its_writes) {
  ASSERT_TRUE(result_of(put("a", "acknowledged")));
  wait(8s);
  EXPECT_NE(cluster_.primary(), "a");
  EXPECT_EQ(get("c"), "acknowledged");
}

class UncoordinatedFirewallTest : public FirewallTest {
 protected:
  UncoordinatedFirewallTest() : FirewallTest({.etcd = false}) {}
};

TEST_F(UncoordinatedFirewallTest, a_restarted_former_primary_serves_no_stale_read) {
  run(cluster_.kill(cluster_.node_of("a"), Crash::process));
  wait(5s);
  const MoveOptions failover{.kind = MoveKind::failover, .to = "b"};
  ASSERT_TRUE(move_primary("b", failover));
  ASSERT_TRUE(result_of(put("b", "new")));
  run(cluster_.start(cluster_.node_of("a")));
  for (int second = 0; second < 5; ++second) {
    EXPECT_NE(get("a"), "old");
    wait(1s);
  }
  EXPECT_EQ(state_at("a").primary, "b");
}

/// "a" sends an operator's commands to "b".
class CommandTest : public FencingTest {
 protected:
  CommandTest() {
    cluster_.node_of("b").group->other_nodes().set_handler(
        std::bind_front(&CommandTest::execute, this));
  }
  Task<std::string> execute(http::EnvelopeExchange& request) {
    ++started_;
    GODWIT_CO_CHECK(co_await context_.sleep(duration_));
    GODWIT_CO_CHECK(co_await request.permit()->ensure(kTimeToLock));
    ++written_;
    co_return co_await request.read_body(kKiB);
  }
  Result<std::string> command(Duration timeout) {
    const Context limited = context_.with_timeout(timeout);
    return result_of(
        cluster_.node_of("a").group->other_nodes().send(limited, "b", {{"POST", "/"}}, "body"));
  }

  Duration duration_ = 1ms;
  int started_ = 0;
  int written_ = 0;
};

TEST_F(CommandTest, a_short_command_needs_no_call_back) {
  cluster_.network().block("b", "a", true);
  EXPECT_EQ(command(1min).value_or("failed"), "body");
}

TEST_F(CommandTest, a_slow_command_writes_only_while_its_sender_waits) {
  duration_ = 10s;
  EXPECT_TRUE(command(1min));
  EXPECT_FALSE(command(5s));
  wait(10s);
  EXPECT_EQ(started_, 2);
  EXPECT_EQ(written_, 1);
}

class RejectedKeyTest : public FencingTest {
 protected:
  RejectedKeyTest() : FencingTest({.mode = Mode::async, .tuning = {.max_inline_size = 0}}) {}
  Task<Receipt> put_other() {
    MemoryBody body("1");
    const transfer::Incoming incoming{.body = &body, .size = 1};
    const std::string key = "other";
    co_return co_await node("a").put(context_, key, incoming, options_);
  }
};

TEST_F(RejectedKeyTest, a_key_that_the_other_nodes_have_rejected_does_not_prevent_a_failover) {
  for (const char* const store : {"b", "c"}) refuse_bodies(store, Code::invalid_argument);
  ASSERT_TRUE(result_of(put("a", "1")));
  wait(70s);
  ASSERT_TRUE(result_of(put_other()));
  wait(2s);
  cluster_.set_away("a", true);
  wait(15s);
  EXPECT_NE(cluster_.primary(), "a");
  EXPECT_EQ(get("b"), "failed");
}

/// The second parameter is the seed, and also shifts the crash relative to the heartbeats.
class DistantCrashTest : public FencingTest,
                         public testing::WithParamInterface<std::tuple<Mode, unsigned>> {
 protected:
  DistantCrashTest()
      : FencingTest(distant_regions(std::get<Mode>(GetParam())), std::get<unsigned>(GetParam())) {}
};

TEST_P(DistantCrashTest, writes_resume_in_both_other_regions_within_about_two_seconds) {
  ASSERT_TRUE(result_of(put("b", "old")));
  wait(5s + std::get<unsigned>(GetParam()) * 65ms);
  const MonoTime crashed = world_.mono_now();
  run(cluster_.kill(cluster_.node_of("a"), Crash::process));
  Result<Receipt> at_c;
  background_.spawn(store_result(put("c", "new"), at_c));
  EXPECT_TRUE(result_of(put("b", "new")));
  run(background_.join());
  EXPECT_TRUE(at_c);
  EXPECT_LT((world_.mono_now() - crashed) / 1ms, 2200) << "simulated time";
}

INSTANTIATE_TEST_SUITE_P(ModesAndSeeds, DistantCrashTest,
                         testing::Combine(testing::Values(Mode::async, Mode::semi_sync, Mode::sync),
                                          testing::Range(0U, 8U)));

}  // namespace
}  // namespace godwit::sim

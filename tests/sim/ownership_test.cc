// Runs the real Ownership of three nodes against a simulated etcd.

#include "coordination/ownership.h"

#include <gtest/gtest.h>

#include <deque>

#include "sim/node_world.h"
#include "sim/sim_etcd.h"
#include "support/sim/sim_world.h"
#include "world/condition.h"

namespace godwit::sim {
namespace {

using namespace std::chrono_literals;

constexpr std::uint32_t kShards = 7;

class OwnershipTest : public testing::TestWithParam<std::uint64_t> {
 protected:
  struct Node {
    Node(World& shared, EtcdState& state) : world(shared), etcd(state) {}
    NodeWorld world;
    SimEtcd etcd;
    OwnerDirectory directory;
    std::optional<Ownership> ownership;
    std::size_t shards = 0;
    std::uint64_t pings = 0;
    bool has_port = true;
    bool can_call = true;
    bool can_open = true;
    bool can_serve = true;
    bool passes_self_test = true;
  };

  void SetUp() override {
    for (const std::string name : {"a", "b", "c"}) {
      Node& node = nodes_.emplace_back(world_, state_);
      node.world.reboot();
      Ownership::Options options{"/g",
                                 "fra",
                                 name,
                                 "http://" + name,
                                 kShards,
                                 std::bind_front(&OwnershipTest::serve, this, std::ref(node)),
                                 std::bind_front(probe, std::cref(node)),
                                 std::bind_front(self_test, std::cref(node)),
                                 std::bind_front(&OwnershipTest::ping, this, std::cref(node)),
                                 [&node] { return node.pings; }};
      node.ownership.emplace(node.world, node.etcd, node.directory, null_log(), options).start();
    }
    wait(15s);
  }
  void TearDown() override {
    for (Node& node : nodes_) EXPECT_TRUE(world_.run(node.ownership->stop()));
  }

  static Task<void> probe(const Node& node) {
    co_return node.can_open ? Result<void>() : fail(Code::unavailable, "no database");
  }
  static Task<void> self_test(const Node& node, const Context& context) {
    GODWIT_CO_CHECK(co_await context.sleep(node.passes_self_test ? 50ms : 5s));
    co_return node.passes_self_test ? Result<void>() : fail(Code::timed_out, "no store");
  }
  Task<void> ping(const Node& from, Context context, std::string name,
                  http::Endpoint /*endpoint*/) {
    Node& to = nodes_[static_cast<std::size_t>(name.front() - 'a')];
    const Duration delay = from.can_call && to.has_port && !to.world.is_frozen() ? 10ms : 1min;
    GODWIT_CO_CHECK(co_await context.sleep(delay));
    ++to.pings;
    co_return Result<void>();
  }
  Task<void> serve(Node& node, std::uint32_t shard, std::shared_ptr<Tenure> tenure,
                   CancelToken stop) {
    for (const auto& earlier : tenures_[shard]) EXPECT_FALSE(earlier->is_valid()) << "two owners";
    tenures_[shard].push_back(tenure);
    ++claims_;
    GODWIT_CO_CHECK(co_await probe(node));
    ++node.shards;
    const Context serving = Context(node.world).with_cancel(stop);
    while (co_await serving.sleep(250ms)) {
      if (node.can_serve) tenure->report_success("g");
      if (!node.can_serve) tenure->report_failure("g");
      tenure->report_success("another group");
    }
    (co_await Context(node.world).sleep(up_to(world_, 1s))).value();
    --node.shards;
    co_return Result<void>();
  }
  void wait(Duration duration) {
    Result<void> slept;
    EXPECT_TRUE(world_.run(store_result(Context(world_).sleep(duration), slept)));
  }
  std::multiset<std::size_t> loads() {
    return {nodes_[0].shards, nodes_[1].shards, nodes_[2].shards};
  }

  SimWorld world_{GetParam()};
  EtcdState state_{world_};
  std::deque<Node> nodes_;
  std::map<std::uint32_t, std::vector<std::shared_ptr<Tenure>>> tenures_;
  std::size_t claims_ = 0;
};
INSTANTIATE_TEST_SUITE_P(, OwnershipTest, testing::Range<std::uint64_t>(1, 9));

TEST_P(OwnershipTest, a_shard_never_has_two_owners_and_the_load_evens_out) {
  for (int fault = 0; fault < 30; ++fault) {
    Node& node = nodes_[world_.random() % nodes_.size()];
    node.etcd.loss = std::array{0.0, 0.0, 0.3, 1.0}[world_.random() % 4];
    node.etcd.latency = happens(world_, 0.3) ? 1500ms : 50ms;
    if (happens(world_, 0.4) && !node.world.is_frozen()) node.world.freeze_for(up_to(world_, 6s));
    node.can_serve = node.passes_self_test = fault % 10 != 0;
    wait(up_to(world_, 4s));
  }
  for (Node& node : nodes_) node.can_serve = node.passes_self_test = true;
  for (Node& node : nodes_) std::tie(node.etcd.loss, node.etcd.latency) = std::pair(0, 50ms);
  wait(40s);
  EXPECT_EQ(loads(), (std::multiset<std::size_t>{2, 2, 3}));
  const std::size_t settled = claims_;
  wait(10s);
  EXPECT_EQ(claims_, settled);
}

TEST_P(OwnershipTest, a_node_that_cannot_open_shards_does_not_keep_them_from_other_nodes) {
  nodes_[0].can_open = false;
  const std::size_t kept = nodes_[0].shards;
  ASSERT_TRUE(world_.run(nodes_[1].ownership->leave()));
  wait(5s);
  const std::size_t settled = claims_;
  wait(20s);
  EXPECT_EQ(nodes_[2].shards, kShards - kept);
  EXPECT_EQ(claims_, settled);
}

TEST_P(OwnershipTest, an_owner_without_the_store_leaves_its_shards_to_a_node_that_has_it) {
  for (Node* const node : {&nodes_[0], &nodes_[1]})
    node->can_serve = node->passes_self_test = false;
  wait(3s);
  EXPECT_EQ(nodes_[2].shards, kShards);
  const std::size_t settled = claims_;
  wait(20s);
  EXPECT_EQ(claims_, settled);
  for (Node& node : nodes_) node.can_serve = node.passes_self_test = true;
  wait(25s);
  EXPECT_EQ(loads(), (std::multiset<std::size_t>{2, 2, 3}));
}

TEST_P(OwnershipTest, an_owner_that_no_node_can_call_leaves_its_shards_until_its_port_works) {
  for (const bool can_call : {true, false}) {
    nodes_[0].has_port = false;
    nodes_[0].can_call = can_call;
    wait(can_call ? 5s : 8s);
    EXPECT_EQ(nodes_[1].shards + nodes_[2].shards, kShards);
    wait(20s);
    EXPECT_EQ(nodes_[0].shards, 0U);
    EXPECT_TRUE(nodes_[0].directory.is_cut_off());
    nodes_[0].has_port = nodes_[0].can_call = true;
    wait(20s);
    EXPECT_EQ(loads(), (std::multiset<std::size_t>{2, 2, 3}));
    EXPECT_FALSE(nodes_[0].directory.is_cut_off());
  }
}

TEST_P(OwnershipTest, two_nodes_that_cannot_reach_each_other_keep_their_shards) {
  nodes_[2].world.freeze_for(30s);
  wait(15s);
  const std::size_t settled = claims_;
  nodes_[1].has_port = nodes_[1].can_call = false;
  wait(12s);
  EXPECT_EQ(claims_, settled);
  EXPECT_EQ(nodes_[0].directory.candidates_in("fra").size(), 2U);
}

TEST_P(OwnershipTest, the_silence_of_the_other_nodes_does_not_withdraw_the_survivor) {
  nodes_[1].world.freeze_for(10s);
  nodes_[2].world.freeze_for(10s);
  for (int step = 0; step < 80; ++step) {
    wait(100ms);
    EXPECT_TRUE(nodes_[0].directory.candidates_in("fra").contains("a"));
  }
  EXPECT_EQ(nodes_[0].shards, kShards);
}

TEST_P(OwnershipTest, an_outage_of_the_store_moves_no_shard_and_leaves_none_without_an_owner) {
  const std::size_t settled = claims_;
  for (Node& node : nodes_) node.passes_self_test = false;
  for (Node& node : nodes_) {  // Idle owners notice the outage later.
    node.can_serve = false;
    wait(10s);
  }
  EXPECT_EQ(claims_, settled);
  ASSERT_TRUE(world_.run(nodes_[0].ownership->leave()));
  wait(5s);
  EXPECT_EQ(nodes_[1].shards + nodes_[2].shards, kShards);
}

TEST_P(OwnershipTest, a_fault_that_the_self_test_misses_moves_shards_ever_more_rarely) {
  nodes_[0].can_serve = false;
  wait(150s);
  const std::size_t settled = claims_;
  wait(60s);
  EXPECT_LE(claims_, settled + 4);  // at most one more attempt, with two shards
}

}  // namespace
}  // namespace godwit::sim

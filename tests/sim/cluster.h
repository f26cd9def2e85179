#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "coordination/local_coordinator.h"
#include "gateway/gateway.h"
#include "kv/sim_engine.h"
#include "peers/links.h"
#include "sim/network.h"
#include "store/registry.h"
#include "support/gateway_client.h"
#include "world/sim/sim_world.h"

namespace godwit::sim {

/// A group with a primary: the stores "a", "b" and "c", one node for all or one for each, and etcd.
/// Await `close` before destroying it.
class Cluster {
 public:
  static inline const std::vector<std::string> kStores = {"a", "b", "c"};
  static constexpr Duration kLateWrites = std::chrono::seconds(10);
  static constexpr Duration kCallTimeout = std::chrono::seconds(8);

  struct Options {
    bool nodes = true;
    bool etcd = true;  ///< of those
    Mode mode = Mode::semi_sync;
    double late = 0;  ///< share of writes to stores that get no answer, and land later
    Duration keep_versions{};
    Detection detection = {};
    bool gateway = false;  ///< each node serves the group as the S3 bucket S3Workload::kBucket
  };

  /// A machine, and the process that runs there.
  struct Node {
    std::string name;
    kv::SimEngine engine;
    bool is_up = false;  ///< clients get its answers
    bool reaches_etcd = true;
    std::size_t calls = 0;    ///< of clients, under way: the process ends after them
    CancelSource ended = {};  ///< ends these
    std::unique_ptr<Coordinator> coordinator = {};
    std::unique_ptr<peers::Links> links = {};
    std::unique_ptr<topology::PrimaryReplica> group = {};
    std::unique_ptr<peers::PeerServer> server = {};
    std::unique_ptr<gateway::Gateway> gateway = {};  ///< null without Options::gateway
    std::unique_ptr<test::GatewayClient> s3 = {};    ///< sends requests to `gateway`
  };

  Cluster(SimWorld& world, Options options);
  Cluster(Cluster&&) = delete;

  [[nodiscard]] asio::awaitable<void> open();
  [[nodiscard]] asio::awaitable<void> close();
  [[nodiscard]] asio::awaitable<void> start(Node& node);
  /// As planned: it hands over first.
  [[nodiscard]] asio::awaitable<void> stop(Node& node);
  /// Without power its machine is silent; else that refuses connections.
  [[nodiscard]] asio::awaitable<void> kill(Node& node, Crash how);
  /// etcd begins anew without its data.
  [[nodiscard]] asio::awaitable<void> empty_etcd();
  void set_away(const std::string& store, bool is_away) { away_[store] = is_away; }
  /// The share of requests and answers that get lost, between nodes and on the way to etcd.
  void lose(double share);

  [[nodiscard]] Options& options() { return options_; }
  [[nodiscard]] Network& network() { return network_; }
  [[nodiscard]] std::vector<Node>& nodes() { return nodes_; }
  [[nodiscard]] Node& node_of(const std::string& store);
  /// Behind the back of its node.
  [[nodiscard]] Store& store(const std::string& name) { return *stores_.at(name); }
  [[nodiscard]] std::vector<Store*> stores();
  /// Of the latest epoch that a node knows.
  [[nodiscard]] std::string primary() const;
  /// Nodes that would take a write at this moment, each as the primary.
  [[nodiscard]] std::size_t serving();
  /// What the nodes have said of moves of the primary, and when.
  [[nodiscard]] const std::multimap<MonoTime, std::string>& moves() const { return moves_; }

 private:
  class WayToEtcd;
  [[nodiscard]] std::unique_ptr<Store> reach(const std::string& store);
  void start_gateway(Node& node);
  [[nodiscard]] asio::awaitable<void> end(Node& node);

  SimWorld& world_;
  Context context_;
  Options options_;
  Network network_;
  StoreRegistry registry_;
  TaskGroup landings_;
  double lost_ = 0;
  std::vector<std::unique_ptr<LocalCoordinator>> etcd_;  ///< the last one answers
  std::map<std::string, std::unique_ptr<Store>> stores_;
  std::map<std::string, bool> away_;
  std::vector<Node> nodes_;
  std::multimap<MonoTime, std::string> moves_;
};

/// True in that share of all cases.
[[nodiscard]] inline bool happens(World& world, double share) {
  return static_cast<double>(world.random() >> 11U) * 0x1p-53 < share;
}
/// Any time below `longest`.
[[nodiscard]] inline Duration up_to(World& world, Duration longest) {
  return Duration(world.random() % static_cast<std::uint64_t>(longest.count()));
}

}  // namespace godwit::sim

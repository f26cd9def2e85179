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
#include "sim/node_world.h"
#include "store/registry.h"
#include "support/gateway_client.h"
#include "world/sim/sim_world.h"

namespace godwit::sim {

/// A simulated primary-replica group: the stores "a", "b" and "c", served by one node or by one
/// node each, and etcd. Await `close` before destroying the cluster.
class Cluster {
 public:
  static inline const std::vector<std::string> kStores = {"a", "b", "c"};
  struct Timeouts {
    Duration call;  ///< for each client request
    Duration late_write_window;
    Duration health_check_interval;
  };

  /// Returns the timeouts of a daemon without any such setting.
  [[nodiscard]] static Timeouts default_timeouts();
  /// Returns timeouts that expire within a fault, so that a short run reaches the code after them.
  [[nodiscard]] static Timeouts short_timeouts();

  struct Options {
    bool nodes = true;
    bool etcd = true;  ///< the nodes coordinate through etcd
    Mode mode = Mode::semi_sync;
    double late = 0;  ///< fraction of store writes that get no response but take effect later
    Duration keep_versions{};
    Detection detection = {};
    bool gateway = false;  ///< each node serves the group as the S3 bucket S3Workload::kBucket
    /// Between two nodes, and from a node to etcd. A single node is this far from "b" and "c".
    Duration round_trip{};
    Duration clock_skew{};  ///< maximum difference between two wall clocks; drawn at each start
    Timeouts timeouts = short_timeouts();
  };

  /// A machine and its godwit process.
  struct Node {
    std::string name;
    kv::SimEngine engine;
    std::unique_ptr<NodeWorld> world;  ///< use this world for the context of every call to the node
    bool is_up = false;                ///< the node serves clients
    bool reaches_etcd = true;
    std::size_t calls = 0;    ///< client calls in flight, awaited before the process ends
    CancelSource ended = {};  ///< cancels those calls
    std::unique_ptr<Coordinator> coordinator = {};
    std::unique_ptr<peers::Links> links = {};
    std::unique_ptr<primary::PrimaryReplica> group = {};
    std::unique_ptr<peers::PeerServer> server = {};
    std::unique_ptr<gateway::Gateway> gateway = {};  ///< null without Options::gateway
    std::unique_ptr<test::GatewayClient> s3 = {};    ///< sends requests to `gateway`
  };

  Cluster(SimWorld& world, Options options);
  Cluster(Cluster&&) = delete;

  [[nodiscard]] asio::awaitable<void> open();
  [[nodiscard]] asio::awaitable<void> close();
  [[nodiscard]] asio::awaitable<void> start(Node& node);
  /// Stops a node gracefully, handing over the primary role first.
  [[nodiscard]] asio::awaitable<void> stop(Node& node);
  /// Crashes a node. After a power loss the machine is silent; otherwise it refuses connections.
  [[nodiscard]] asio::awaitable<void> kill(Node& node, Crash how);
  /// Freezes the process of a node for `duration`. Requests to the node wait in its sockets.
  void freeze(Node& node, Duration duration);
  /// Restarts etcd with no data.
  [[nodiscard]] asio::awaitable<void> empty_etcd();
  void set_away(const std::string& store, bool is_away) { away_[store] = is_away; }
  /// Makes the writes of `store` hang, while its reads work.
  void set_stalled(const std::string& store, bool is_stalled) { stalled_[store] = is_stalled; }
  /// Sets the fraction of lost requests and responses, between nodes and to etcd.
  void lose(double share);

  [[nodiscard]] Options& options() { return options_; }
  [[nodiscard]] Network& network() { return network_; }
  [[nodiscard]] std::vector<Node>& nodes() { return nodes_; }
  [[nodiscard]] Node& node_of(const std::string& store);
  /// Returns a store for direct access that bypasses its node.
  [[nodiscard]] Store& store(const std::string& name) { return *stores_.at(name); }
  [[nodiscard]] std::vector<Store*> stores();
  /// Returns the primary of the latest epoch that any node knows.
  [[nodiscard]] std::string primary() const;
  /// Returns the number of nodes that would currently accept a write as the primary.
  [[nodiscard]] std::size_t serving();
  /// Returns the messages in which nodes reported a failover or switchover, by time.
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
  std::vector<std::unique_ptr<LocalCoordinator>> etcd_;  ///< one per restart; the last is live
  std::map<std::string, std::unique_ptr<Store>> stores_;
  std::map<std::string, bool> away_;
  std::map<std::string, bool> stalled_;
  std::vector<Node> nodes_;
  std::multimap<MonoTime, std::string> moves_;
};

}  // namespace godwit::sim

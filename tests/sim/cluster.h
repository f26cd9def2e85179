#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "coordination/local_coordinator.h"
#include "coordination/owner_directory.h"
#include "gateway/gateway.h"
#include "sim/core.h"
#include "sim/network.h"
#include "sim/node_world.h"
#include "store/registry.h"
#include "support/gateway_client.h"
#include "support/sim/sim_engine.h"
#include "support/sim/sim_world.h"

namespace godwit::sim {

/// A simulated group and its etcd. One node serves all stores, or there are several nodes. The
/// first store is the first primary. Await `close` before destroying the cluster.
///
/// If `Options::s3` lists that group as a location, the nodes also run the home group, which holds
/// the names of the buckets. The home group has the same settings, and its first primary is "b".
/// Its stores have the names and the faults of the first group's stores, but their own objects.
class Cluster {
 public:
  static inline const std::vector<std::string> kStores = {"a", "b", "c"};
  static constexpr const char* kGroup = "g";
  static constexpr const char* kHomeGroup = "home";
  using Names = std::set<std::string>;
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
    Topology topology = Topology::primary_replica;
    std::vector<std::string> stores = kStores;
    std::vector<std::string> spares = {};  ///< stores that can join later
    bool nodes = true;
    /// With `nodes`: the node of each store that has no node of its own name.
    std::map<std::string, std::string> hosts = {};
    Names read_replicas = {};  ///< hosted vaults, which are a round trip from their node
    /// Each machine has its own disk, which loses unsynced data in a power loss. The disk holds
    /// `data_dir`, and each store other than a vault as a directory. Otherwise stores are in
    /// memory.
    bool directories = false;
    bool etcd = true;        ///< the nodes coordinate through etcd
    bool witness = false;    ///< with `etcd`: a witness takes the place of etcd
    bool is_shared = false;  ///< each start of a node is a takeover by another machine
    bool is_daemon = false;  ///< Otherwise, a write waits for its install, as in a library.
    Shard shard = {};
    Mode mode = Mode::semi_sync;
    OnInsufficientAcks on_insufficient_acks = OnInsufficientAcks::fail;
    FailoverConfig failover = {.cooldown = {}, .max_per_day = 1000};
    double late = 0;  ///< fraction of store writes that get no response but take effect later
    std::optional<ConflictPolicy> conflict_resolution = {};
    Duration max_staleness{};
    Bytes read_cache_size = 0;
    Tiers tiers = {};  ///< of each store that is no directory
    Duration keep_versions{};
    Duration scrub_interval{};
    Detection detection = {};
    /// If present, each node runs the S3 gateway. The cluster adds a key with all rights.
    std::optional<objects::Config> s3 = {};
    std::function<std::unique_ptr<http::Transport>(World&)> reach_webhooks = {};
    NodeWorld::Environment environment = {};
    /// Returns the log of a node, which must outlive the cluster.
    std::function<LogSink&(const std::string& node)> log = [](auto&) -> LogSink& {
      return null_log();
    };
    /// Between two nodes, and from a node to etcd. A single node is this far from "b" and "c".
    Duration round_trip{};
    bool is_first_store_distant = false;  ///< a single node is that far from "a" too
    /// The bytes per second from a node to each other node and to each distant store. 0: no limit.
    Bytes link_rate = 0;
    Duration coordinator_delay{};  ///< added to each request to etcd or the witness
    Duration clock_skew{};  ///< maximum difference between two wall clocks; drawn at each start
    Timeouts timeouts = short_timeouts();
    LogTuning tuning = {};
    /// If set, wraps each store as the nodes see it.
    std::function<std::unique_ptr<Store>(const std::string& name, std::unique_ptr<Store>)> wrap =
        {};
  };

  struct WitnessRequests {
    std::size_t reads = 0;
    std::size_t writes = 0;
  };

  /// A failover, as the first node has learned of it.
  struct Promotion {
    MonoTime time;
    std::uint32_t epoch = 0;
    bool is_forced = false;  ///< see `GroupState::is_forced`
  };

  /// The part of a process that runs one group.
  struct GroupRunner {
    std::string group_name = kGroup;
    std::string last_primary = {};  ///< when the last process ended
    std::unique_ptr<Coordinator> coordinator = {};
    CancelSource background = {};
    std::unique_ptr<SimGroup> group = {};  ///< null while no process runs
    http::Handler port = {};               ///< serves the other nodes

    [[nodiscard]] bool is_home() const { return group_name == kHomeGroup; }
    /// Returns the group's state, or null if the group has no primary or no process runs.
    [[nodiscard]] const GroupState* state() const { return group ? group->state() : nullptr; }
    /// Returns the part of the group that clients use. REQUIRES: the process runs.
    [[nodiscard]] group::GroupInterface& replicas() const { return group->objects(); }
  };

  /// A machine and its godwit process. The base class runs `kGroup`.
  struct Node : GroupRunner {
    std::string name;
    kv::SimEngine engine;
    std::unique_ptr<NodeWorld> world;  ///< use this world for the context of every call to the node
    Names config = {};   ///< the stores that the node's config file lists; empty on a spare node
    bool is_up = false;  ///< the node serves clients
    bool takes_clients = true;  ///< false: the operator sends the clients to other nodes
    bool reaches_etcd = true;
    Duration first_open_timeout{};  ///< if set, the next opening of a log is interrupted then
    std::size_t calls = 0;          ///< client calls in flight, awaited before the process ends
    CancelSource ended = {};        ///< cancels those calls
    GroupRunner home = {kHomeGroup};
    std::unique_ptr<SimDisk> disk = {};              ///< null without Options::directories
    std::unique_ptr<NodeWorld> observer = {};        ///< for direct access to `disk`
    std::vector<std::string> folders = {};           ///< of the stores on `disk`
    std::unique_ptr<gateway::Gateway> gateway = {};  ///< null without Options::s3
    std::unique_ptr<test::GatewayClient> s3 = {};    ///< sends requests to `gateway`

    [[nodiscard]] GroupRunner& runner(const std::string& of_group) {
      return of_group == kHomeGroup ? home : *this;
    }
    [[nodiscard]] const GroupRunner& runner(const std::string& of_group) const {
      return of_group == kHomeGroup ? home : *this;
    }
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
  /// Writes a node's config file, and reloads the config if the node is up. After an error, the
  /// node keeps its previous config. Errors: those of `node::Targets`.
  [[nodiscard]] Task<void> reconfigure(Node& node, Names stores);
  /// Restarts etcd with no data, or empties the witness.
  [[nodiscard]] asio::awaitable<void> empty_etcd();
  void set_away(const std::string& store, bool is_away) { away_[store] = is_away; }
  /// Makes the writes of `store` hang, while its reads work.
  void set_stalled(const std::string& store, bool is_stalled) { stalled_[store] = is_stalled; }
  /// Returns the prefixes below which `store` fails all writes, each with its error.
  std::map<std::string, Code>& rejected(const std::string& store) { return rejected_keys_[store]; }
  /// Sets the fraction of lost requests and responses, between nodes and to etcd.
  void lose(double share);
  /// Sets a hook that runs whenever a node has changed an object in `store`.
  void on_change(std::function<void(const std::string& store)> hook) {
    on_change_ = std::move(hook);
  }

  [[nodiscard]] Options& options() { return options_; }
  /// Returns `kGroup`, and `kHomeGroup` if the nodes run that group.
  [[nodiscard]] const std::vector<std::string>& groups() const { return groups_; }
  /// Returns the stores that a node's config lists for `group`.
  [[nodiscard]] Names members(const Node& node, const std::string& group) const;
  /// Returns every key that was ever written to a store of the home group.
  [[nodiscard]] const Names& keys_written_at_home() const { return keys_written_at_home_; }
  [[nodiscard]] Network& network() { return network_; }
  [[nodiscard]] std::vector<Node>& nodes() { return nodes_; }
  [[nodiscard]] Node& node_of(const std::string& store);
  /// Returns a store for direct access that bypasses its node.
  [[nodiscard]] Store& store(const std::string& name) { return *stores_.at(name); }
  /// Like `store`, but returns only the shard's part, and includes metadata that has overflowed.
  [[nodiscard]] std::unique_ptr<Store> view_of(const std::string& name,
                                               const std::string& group = kGroup);
  [[nodiscard]] std::vector<Store*> stores();
  /// Returns the primary of the latest epoch that any node knows, or else the first store.
  [[nodiscard]] std::string primary(const std::string& group = kGroup) const;
  /// Returns the number of nodes that would currently accept a write as the primary.
  [[nodiscard]] std::size_t serving();
  /// Returns the messages in which nodes reported a failover or switchover, by time.
  [[nodiscard]] const std::multimap<MonoTime, std::string>& moves() const { return moves_; }
  /// Returns the number of requests that have reached the witness.
  [[nodiscard]] const WitnessRequests& witness_requests() const { return witness_requests_; }
  /// Returns the failovers of a group that any node has known of, without the switchovers. A
  /// failover is dated by the first call or event that finds it.
  const std::vector<Promotion>& promotions(const std::string& group = kGroup);

 private:
  class Route;
  class WayToEtcd;
  class WayToWitness;
  [[nodiscard]] std::unique_ptr<Store> open_store(const std::string& name, const std::string& group,
                                                  NodeWorld::User user);
  [[nodiscard]] std::unique_ptr<Store> reach(const std::string& store, const std::string& group);
  [[nodiscard]] asio::awaitable<void> start_group(Node& node, GroupRunner& runner);
  [[nodiscard]] asio::awaitable<void> open_coordinator(Node& node, GroupRunner& runner);
  void start_gateway(Node& node);
  [[nodiscard]] Task<void> change_targets(Node& node, GroupRunner& runner, const Names& stores);
  [[nodiscard]] asio::awaitable<void> end(Node& node);

  SimWorld& world_;
  Context context_;
  Options options_;
  Network network_;
  StoreRegistry registry_;
  TaskGroup landings_;
  OwnerDirectory owners_;  ///< with `Options::is_shared`, each region has a node that may take over
  double lost_ = 0;
  std::vector<std::unique_ptr<LocalCoordinator>> etcd_;  ///< one per restart; the last is live
  std::vector<Node> nodes_;
  std::map<std::string, std::unique_ptr<Store>> stores_;
  std::map<std::string, std::unique_ptr<Store>> home_stores_;
  std::vector<std::string> groups_ = {kGroup};
  Names keys_written_at_home_;
  std::map<std::string, bool> away_;
  std::map<std::string, bool> stalled_;
  std::map<std::string, std::map<std::string, Code>> rejected_keys_;
  std::multimap<MonoTime, std::string> moves_;
  std::map<std::string, std::vector<Promotion>> promotions_;  ///< by group
  std::map<std::string, GroupState> watched_states_;          ///< of the latest epoch, by group
  std::unique_ptr<Store> witness_;
  WitnessRequests witness_requests_;
  std::function<void(const std::string&)> on_change_ = [](const std::string&) {};
};

[[nodiscard]] std::string data_dir_of(const Cluster::Node& node,
                                      const std::string& group = Cluster::kGroup);
/// Returns the disk of a node's `data_dir`: its own, or else the one that all nodes share.
[[nodiscard]] SimDisk& disk_of(const Cluster::Node& node);
/// Returns the path of a store on the disk of its node, or nullopt if the store is in memory.
[[nodiscard]] std::optional<std::string> folder_of(const Cluster::Options& cluster,
                                                   const std::string& store,
                                                   const std::string& group = Cluster::kGroup);
/// Returns the inode numbers of the plain files of all stores on a node's own disk, by path.
[[nodiscard]] std::map<std::string, std::uint64_t> plain_files_of(const Cluster::Node& node);

}  // namespace godwit::sim

#pragma once

#include <deque>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "coordination/owner_directory.h"
#include "godwit/types.h"
#include "sim/core.h"
#include "sim/network.h"
#include "sim/node_world.h"
#include "sim/sim_etcd.h"
#include "sim/swarm/story.h"
#include "store/registry.h"
#include "store/shard.h"
#include "support/gateway_client.h"
#include "support/sim/sim_engine.h"

namespace godwit::swarm {

/// A simulated group with shards, whose regions have several nodes. Each node runs the product's
/// Ownership and tunnels, and a replica with its gateway for each shard that it owns. A region and
/// its store have one name, and the first region is the first primary.
/// End every process and await `close` before destruction.
class Fleet {
 public:
  struct Options {
    std::map<std::string, std::size_t> regions;  ///< with their numbers of nodes
    std::uint32_t shards = 2;
    Mode mode = Mode::semi_sync;
    OnInsufficientAcks on_insufficient_acks = OnInsufficientAcks::fail;
    sim::LogTuning tuning = {};
  };

  class Process;
  /// The faults of one machine.
  struct Faults {
    bool is_dead = false;  ///< nothing leaves the process
    bool lacks_store = false;
    bool store_stalls = false;
    bool lacks_etcd = false;
    bool port_refuses = false;
    bool port_drops = false;
  };
  struct Machine {
    std::string name;
    std::string region;
    std::unique_ptr<sim::NodeWorld> world;
    Faults faults = {};
    std::shared_ptr<Process> process = {};  ///< null while the node is down
  };

  /// The references must outlive this object.
  Fleet(World& world, Story& story, Options options);

  void start(Machine& machine);
  /// Ends a process: gracefully, unless `Faults::is_dead` is set.
  [[nodiscard]] asio::awaitable<void> end(Machine& machine);
  void freeze(Machine& machine, Duration duration);
  /// Breaks this share of the tunnels that write keys containing `kFragile`. The sender's
  /// connection is reset, and the request reaches the owner up to ten seconds later.
  void break_tunnels(double share) { broken_share_ = share; }
  static constexpr const char* kFragile = "hot";
  [[nodiscard]] asio::awaitable<void> close();

  /// Sends a request to the S3 port of a machine. A process that dies gives no response.
  [[nodiscard]] static asio::awaitable<test::S3Response> send(Machine& machine,
                                                              test::S3Request request);
  /// Returns true if all nodes take shards, the shards are balanced, and all stores are in sync.
  [[nodiscard]] bool is_settled() const;
  /// Returns true if the primary of any shard has ever changed.
  [[nodiscard]] bool has_failed_over() const { return has_failed_over_; }
  /// Returns a region's store, for direct access.
  [[nodiscard]] std::unique_ptr<Store> open_store(const std::string& region);
  [[nodiscard]] const Options& options() const { return options_; }
  [[nodiscard]] std::deque<Machine>& machines() { return machines_; }
  [[nodiscard]] sim::Network& network() { return network_; }

 private:
  class Wire;
  class OwnedShard;

  World& world_;
  Story& story_;
  const Options options_;
  sim::Network network_{world_};
  sim::EtcdState etcd_{world_};
  StoreRegistry registry_;
  std::map<std::string, std::unique_ptr<Store>> stores_;
  std::map<std::string, kv::SimEngine> catalogs_;  ///< by OwnerDirectory::host_of
  std::deque<Machine> machines_;
  double broken_share_ = 0;
  bool has_failed_over_ = false;
  TaskGroup late_tunnels_{world_.executor()};
};

}  // namespace godwit::swarm

#pragma once

#include <set>
#include <string>

#include "sim/swarm/client.h"
#include "sim/swarm/dice.h"

namespace godwit::swarm {

/// A client whose objects depend on each other. Each backup writes a large pack, overwrites an
/// index, and deletes the previous pack, so a target that copies small changes first breaks G3.
class BackupTool {
 public:
  static constexpr Bytes kPackSize = 32 * kKiB;

  /// All references must outlive this object.
  BackupTool(World& world, std::uint64_t seed, sim::Cluster& cluster, Client& client)
      : world_(world), cluster_(cluster), client_(client), dice_(seed, "backups") {}

  /// Makes backups from `start` to `end`. Reads the latest backups whenever the primary has moved.
  [[nodiscard]] asio::awaitable<void> run(Duration start, Duration end);
  /// Lists the versions of every key that the tool has written.
  [[nodiscard]] asio::awaitable<void> read_everything();

 private:
  [[nodiscard]] asio::awaitable<void> back_up();
  [[nodiscard]] asio::awaitable<void> read_latest();
  [[nodiscard]] asio::awaitable<bool> send(Verb verb, std::string key, std::string content = {});

  World& world_;
  sim::Cluster& cluster_;
  Client& client_;
  Dice dice_;
  std::size_t backups_ = 0;  ///< that have begun
  std::string live_pack_;    ///< the key that the last acknowledged index names
  std::set<std::string> keys_;
};

}  // namespace godwit::swarm

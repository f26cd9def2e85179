#pragma once

#include <set>
#include <string>

#include "sim/swarm/client.h"
#include "sim/swarm/dice.h"
#include "sim/swarm/plan.h"

namespace godwit::swarm {

/// Another program, which writes to the bucket `kExisting` directly in the first primary's store.
/// Its writes enter the client's history, so the model judges them like acknowledged puts.
class Outsider {
 public:
  /// All arguments must outlive this object.
  Outsider(World& world, const Plan& plan, sim::Cluster& cluster, Client& client)
      : context_(world), plan_(plan), cluster_(cluster), client_(client) {}

  /// Writes the objects that exist before the group does. The workload later uses some of them.
  [[nodiscard]] asio::awaitable<void> prefill();
  /// Writes keys that no client writes, and has the store scanned now and then, until `Plan::end`.
  [[nodiscard]] asio::awaitable<void> run();
  /// Scans the store as `detect_changes` would, unless its node is down or frozen.
  [[nodiscard]] asio::awaitable<void> scan();
  /// Lists and reads all keys that this program has written, through godwit.
  [[nodiscard]] asio::awaitable<void> read_everything();

 private:
  [[nodiscard]] asio::awaitable<void> write(std::string key, std::string content);
  [[nodiscard]] asio::awaitable<void> take_turn(std::size_t& number, Dice dice);
  [[nodiscard]] bool may_have_late_requests() const;

  const Context context_;
  const Plan& plan_;
  sim::Cluster& cluster_;
  Client& client_;
  std::set<std::string> keys_;
};

}  // namespace godwit::swarm

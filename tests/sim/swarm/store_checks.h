#pragma once

#include <optional>

#include "sim/swarm/client.h"
#include "sim/swarm/judge.h"
#include "sim/swarm/plan.h"

namespace godwit::swarm {

/// Returns true if `node` reports a key whose plain object a late request can still change.
[[nodiscard]] bool has_doubts(const sim::Cluster::Node& node);

/// Most runs inline only tiny bodies, and write a checkpoint every few segments.
[[nodiscard]] sim::LogTuning draw_tuning(const Plan& plan);

/// The final checks of what the stores hold.
/// REQUIRES, for all functions: the primary's node runs, and the clients and the faults have ended.
class StoreChecks {
 public:
  /// All arguments must outlive this object.
  StoreChecks(World& world, const Plan& plan, sim::Cluster& cluster, const Client& client)
      : context_(world), plan_(plan), cluster_(cluster), client_(client) {}

  /// Waits until all late requests have arrived, and the installer has had time to undo them.
  [[nodiscard]] asio::awaitable<void> until_settled();
  /// Like `until_settled`, but ends as soon as no store has a doubt or a needless spare. Idle time
  /// is expensive, so only a quarter of the seeds always wait to the end.
  [[nodiscard]] asio::awaitable<void> until_tidy();
  /// Checks that rows explain the spare bodies, except for a few per crash.
  [[nodiscard]] asio::awaitable<std::optional<Violation>> check_spares(std::size_t crashes);
  /// Checks that each review item has the key of a client's write that did not succeed.
  [[nodiscard]] asio::awaitable<std::optional<Violation>> check_reviews();
  /// Checks that the plain objects of each store but the `lost` ones are exactly those that the
  /// final gets have returned.
  [[nodiscard]] asio::awaitable<std::optional<Violation>> check_plain_objects(
      sim::Cluster::Names lost, bool can_commit);

 private:
  [[nodiscard]] sim::Cluster::Node& node() { return cluster_.node_of(cluster_.primary()); }

  /// The contents that clients have read, and those of a store, by path.
  using Contents = std::map<std::string, std::pair<std::string, std::string>>;
  [[nodiscard]] asio::awaitable<std::optional<Violation>> compare(std::string name,
                                                                  Contents contents,
                                                                  bool can_commit);

  const Context context_;
  const Plan& plan_;
  sim::Cluster& cluster_;
  const Client& client_;
};

}  // namespace godwit::swarm

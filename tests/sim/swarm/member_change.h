#pragma once

#include <map>
#include <string>
#include <vector>

#include "sim/cluster.h"
#include "sim/swarm/plan.h"
#include "sim/swarm/story.h"

namespace godwit::swarm {

/// An operator who adds a store, removes a store, or replaces one by the other, as the guides say:
/// the operator starts the new node, edits and reloads the configs one by one, and stops the old
/// node after the other nodes have dropped its store.
class MemberChange {
 public:
  static constexpr const char* kJoiningStore = "d";

  /// All arguments must outlive this object.
  MemberChange(World& world, const Plan& plan, sim::Cluster& cluster, Story& story);

  /// Takes the steps that are due. A step that is refused is repeated by a later call.
  [[nodiscard]] asio::awaitable<void> advance();
  /// Returns the time of the first step, or `Duration::max()` if the members never change.
  [[nodiscard]] Duration start() const { return start_; }
  [[nodiscard]] bool is_complete() const { return is_complete_; }
  /// Returns the stores that the config of their own node lists.
  [[nodiscard]] std::vector<std::string> running_stores() const;

 private:
  using Node = sim::Cluster::Node;

  [[nodiscard]] bool move_clients();
  [[nodiscard]] asio::awaitable<void> move_primary_away(const std::string& group);
  [[nodiscard]] asio::awaitable<void> reload(Node& node);
  [[nodiscard]] bool holds_writes_at_risk(const std::string& group) const;
  [[nodiscard]] bool is_dropped_everywhere(const std::string& group) const;

  World& world_;
  const Plan& plan_;
  sim::Cluster& cluster_;
  Story& story_;
  sim::Cluster::Names wanted_;
  std::string leaving_;  ///< empty if no store leaves
  Duration start_ = Duration::max();
  std::map<std::string, Duration> reloads_;  ///< when each remaining node is reloaded
  std::string last_error_;
  bool is_drained_ = false;  ///< see `move_clients`
  bool is_complete_ = true;
};

}  // namespace godwit::swarm

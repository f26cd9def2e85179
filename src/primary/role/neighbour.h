#pragma once

#include <algorithm>
#include <list>
#include <optional>
#include <string>

#include "group/metrics.h"
#include "primary/role/other_node.h"

namespace godwit::primary {

/// The state of a remote store and of its node, according to the heartbeats.
struct Neighbour {
  OtherNode* node = nullptr;
  Heartbeat response = {};  ///< the last response that arrived
  /// The error of the last exchange, if it failed.
  std::optional<Error> failure = Error(Code::unavailable, "the node has not responded yet");
  MonoTime responded{};  ///< when `response` arrived
  MonoTime called{};     ///< when the node's last heartbeat request arrived
  MonoTime returned{};   ///< when the node last responded after a pause
  MovingAverage round_trip = {};
  MonoTime reachable_until{};
  MonoTime vouches_until{};  ///< until when the node cannot find this node dead
  MonoTime follows_until{};  ///< until when the node has promised not to start a failover
  int refusals = 0;          ///< consecutive refused connections
  bool is_removed = false;
  ClockReading newest = {};       ///< of the node's newest heartbeat, whether request or response
  bool is_reconfiguring = false;  ///< according to that heartbeat
  std::uint64_t restarts = 0;     ///< see NodeView

  void observe(const Heartbeat& heartbeat) {
    if (heartbeat.clock.process == newest.process && heartbeat.clock.time < newest.time) return;
    if (heartbeat.clock.process != newest.process) ++restarts;
    newest = heartbeat.clock;
    is_reconfiguring = heartbeat.is_reconfiguring;
  }
  /// Extrapolates the node's hybrid clock.
  [[nodiscard]] HybridTime time_at(MonoTime now) const {
    return response.time == HybridTime() ? response.time
                                         : HybridTime::at(response.time.wall() + (now - responded));
  }
  [[nodiscard]] const std::string& store() const { return node->replica().name(); }
  [[nodiscard]] bool reports_store() const {
    return !failure && response.working.contains(store());
  }
};

/// Returns the number of nodes with at least one entry in `stores` that satisfies `condition`.
template <class Condition>
[[nodiscard]] int count_nodes(const std::list<Neighbour>& stores, const Condition& condition) {
  int nodes = 0;
  for (const Neighbour& store : stores) {
    const auto first = std::ranges::find_if(stores, [&](const Neighbour& other) {
      return other.node->replica().node_url() == store.node->replica().node_url() &&
             condition(other);
    });
    if (first != stores.end() && &*first == &store) ++nodes;
  }
  return nodes;
}

/// Returns the number of nodes that serve `stores`.
[[nodiscard]] inline int count_nodes(const std::list<Neighbour>& stores) {
  return count_nodes(stores, [](const Neighbour&) { return true; });
}

}  // namespace godwit::primary

#include "sim/swarm/lineage.h"

#include <algorithm>

namespace godwit::swarm {

Placement Placement::of(const Operation& operation, Duration earliest, const Failovers& failovers,
                        Exemptions& exemptions) {
  Placement placed{&operation};
  for (const Failover& failover : failovers) {
    // A deposed primary serves its own node until that node learns of the new epoch.
    if (failover.time <= earliest &&
        (failover.epoch <= operation.epoch || !exemptions.excuse(Exemption::deposed_primary)))
      ++placed.first;
    if (failover.time <= operation.end) ++placed.last;
  }
  return placed;
}

Lineage::Lineage(const Failovers& failovers, std::span<const Duration> points)
    : failovers_(failovers), reign_(points.size()) {
  for (std::size_t reign = reign_; reign > 0;) {
    const std::size_t failover = --reign;
    while (reign > 0 && points[failover] <= failovers[reign - 1].time) --reign;
    forks_.push_back({failover, points[failover], reign});
  }
}

Fate Lineage::fate_of(const Placement& placed) const {
  const Fate fate = fate_in(placed.first, *placed.operation);
  for (std::size_t reign = placed.first + 1; reign <= placed.last; ++reign) {
    if (fate_in(reign, *placed.operation) != fate) return Fate::uncertain;
  }
  return fate;
}

/// Returns the fate of `operation` if the primary of `reign` has executed it.
Fate Lineage::fate_in(std::size_t reign, const Operation& operation) const {
  if (reign == reign_) return Fate::kept;
  const auto fork = std::ranges::find(forks_, reign, &Fork::reign);
  if (fork == forks_.end() || start_in(reign, operation) > fork->point) return Fate::lost;
  return operation.end <= fork->point ? Fate::kept : Fate::uncertain;
}

/// Moves the operations of a deposed primary to the end of its reign. REQUIRES: `reign` has ended.
Duration Lineage::start_in(std::size_t reign, const Operation& operation) const {
  return std::min(operation.start, failovers_[reign].time);
}

void Lineage::bound(const Placement& placed, std::vector<Duration>& bounds) const {
  for (const Fork& fork : forks_) {
    if (placed.first > fork.reign) break;
    Duration& bound = bounds[fork.failover];
    if (fork.reign > 0) bound = std::max(bound, failovers_[fork.reign - 1].time + Duration(1));
    for (const Duration time : {start_in(fork.reign, *placed.operation), placed.operation->end}) {
      if (time <= fork.point) bound = std::max(bound, time);
    }
  }
}

}  // namespace godwit::swarm

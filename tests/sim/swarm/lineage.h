#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "sim/swarm/exemptions.h"
#include "sim/swarm/operation.h"

/// The model of G3. The failovers that may lose writes divide a run into *reigns*, numbered from 0.
/// Failover n ends reign n. The next reign begins with the state that the group had at an earlier
/// time, the failover's *recovery point*. That point can lie in any earlier reign, even among
/// writes that another failover has lost, so the reigns form a tree:
///
///   reign 0   put A --+-- put B
///   reign 1           +-------------- put C --+-- put D
///   reign 2                                   +-------------- reads see A and C
namespace godwit::swarm {

/// A failover that may lose acknowledged writes.
struct Failover {
  Duration time{};          ///< of the promotion; no earlier response comes from the new primary
  std::uint32_t epoch = 0;  ///< of the new primary; 0 if `Operation::epoch` does not apply
  bool is_forced = false;   ///< the new primary was behind, so it may lack protections too
  Duration oldest_point{};  ///< the earliest recovery point that the faults explain
  Duration timely_point{};  ///< an earlier recovery point needs a stalled cut
};
using Failovers = std::vector<Failover>;  ///< sorted by time

/// An operation, and the reigns in which it may have been executed.
struct Placement {
  const Operation* operation = nullptr;
  std::size_t first = 0;
  std::size_t last = 0;

  /// Places an operation that may take effect from `earliest` on.
  [[nodiscard]] static Placement of(const Operation& operation, Duration earliest,
                                    const Failovers& failovers, Exemptions& exemptions);
};

/// Whether an operation belongs to the past of a reign.
enum class Fate : std::uint8_t { kept, uncertain, lost };

/// The path from the start of the run to the end of one reign.
class Lineage {
 public:
  /// Precedes all operations and recovery points.
  static constexpr Duration kBeforeRun{-1};

  /// Creates the lineage of the reign that follows the last of `points`, the recovery points of the
  /// first failovers. `failovers` must outlive this object.
  Lineage(const Failovers& failovers, std::span<const Duration> points);

  [[nodiscard]] std::size_t reign() const { return reign_; }
  [[nodiscard]] Fate fate_of(const Placement& placed) const;
  /// Raises `bounds`, which has a time for each failover, so that the fate of `placed` is the same
  /// for all recovery points from these bounds to the points of this lineage.
  void bound(const Placement& placed, std::vector<Duration>& bounds) const;

 private:
  /// A failover on the path, with its recovery point and the reign of that point.
  struct Fork {
    std::size_t failover;
    Duration point;
    std::size_t reign;
  };

  [[nodiscard]] Fate fate_in(std::size_t reign, const Operation& operation) const;
  [[nodiscard]] Duration start_in(std::size_t reign, const Operation& operation) const;

  const Failovers& failovers_;
  const std::size_t reign_;
  std::vector<Fork> forks_;
};

}  // namespace godwit::swarm

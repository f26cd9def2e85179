#pragma once

#include <map>
#include <string>
#include <vector>

#include "coordination/incident_log.h"
#include "godwit/status.h"

// Decides, without I/O, when an incident begins and ends, and what a move of the primary has lost.
namespace godwit {

/// Returns an outage without a time for each store that is unreachable or accepts no writes.
[[nodiscard]] std::vector<Incident> outages_in(const GroupStatus& status);

/// Turns one node's samples of the group's status into incidents. Not thread-safe.
class IncidentWatch {
 public:
  /// A shorter outage, such as the restart of a daemon, is not recorded.
  static constexpr Duration kMinOutage = std::chrono::seconds(10);

  /// What a node knows besides the status.
  struct Facts {
    /// This node holds the primary's lease. Only such a node records outages and their ends,
    /// because each side of a partition would otherwise blame the other.
    bool is_leading = false;
    /// The primary is known to hold every write that was acknowledged in the group's mode.
    bool has_commits = false;
    /// Changes whenever another process serves the primary.
    std::uint64_t primary_restarts = 0;
    /// The number of writes that this node's stores have set aside, by the epoch of the write.
    std::map<std::uint32_t, std::uint64_t> set_aside = {};
  };

  /// Adds a sample, and returns the records to merge into `log`.
  [[nodiscard]] std::vector<Incident> observe(const IncidentLog& log, const GroupStatus& status,
                                              const Facts& facts);
  /// Returns `log` and the current outages that `log` lacks.
  [[nodiscard]] IncidentLog with_unrecorded(IncidentLog log) const;

  /// What the node that moves the primary knows about the move.
  struct Move {
    MoveOptions options;
    MoveReport report;
    bool has_commits = false;        ///< see Facts; applies to the new primary
    bool is_former_removed = false;  ///< The config no longer has the former primary.
  };
  /// Returns the record of `move`. `status` is the group's status immediately before the move.
  [[nodiscard]] Incident describe(const IncidentLog& log, const GroupStatus& status,
                                  const Move& move) const;

 private:
  struct Outage {
    Incident incident;
    std::uint64_t primary_restarts = 0;  ///< when the outage began
  };

  std::map<std::string, Outage> outages_;  ///< by store
};

}  // namespace godwit

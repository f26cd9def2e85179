#pragma once

#include "group/replica_set.h"
#include "group/status_watch.h"

namespace godwit::group {

/// Returns TargetStatus::last_cut for a store in the state `cut`.
[[nodiscard]] std::optional<WallTime> time_of_cut(const catalog::CutState& cut);

/// Computes a group's status and metrics from the state in memory, without any I/O.
/// Thread safety: engine executor only.
class StatusReporter {
 public:
  /// All arguments must outlive this object.
  StatusReporter(World& world, const ReplicaSet& replicas, Events& events,
                 const GroupCounts& counts)
      : world_(world), replicas_(replicas), counts_(counts), watch_(events) {}

  [[nodiscard]] GroupStatus status() const;
  [[nodiscard]] ReplicationMetrics metrics() const;
  /// Returns the status of a member for other nodes, or an empty report if there is no such member.
  [[nodiscard]] replica::SelfReport report_of(const std::string& store) const;
  /// Emits events for the changes of the status since the last call.
  void emit_changes();
  void set_alerts(const AlertLimits& alerts) { alerts_ = alerts; }

 private:
  [[nodiscard]] TargetStatus status_of(const Member& member, WallTime now) const;
  [[nodiscard]] TargetStatus status_of(const replica::RemoteReplica& remote, WallTime now) const;
  void add_backlog(const Member& member, WallTime now, TargetStatus& status) const;

  World& world_;
  const ReplicaSet& replicas_;
  const GroupCounts& counts_;
  const GroupOptions& options_ = replicas_.options();
  AlertLimits alerts_ = options_.alerts;
  StatusWatch watch_;
};

}  // namespace godwit::group

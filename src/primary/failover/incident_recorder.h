#pragma once

#include <functional>

#include "coordination/incident_watch.h"
#include "primary/role/primary_lease.h"

namespace godwit::primary {

/// Gathers the facts for an IncidentWatch, and writes its records to the group's state.
/// Thread safety: engine executor only.
class IncidentRecorder {
 public:
  /// `node` and `lease` must outlive this object.
  IncidentRecorder(const LocalNode& node, const PrimaryLease& lease,
                   std::function<GroupStatus()> status)
      : node_(node), lease_(lease), status_(std::move(status)) {}

  /// Samples the status every second, until `context` ends.
  [[nodiscard]] asio::awaitable<void> run(Context context);
  /// Supplies the findings about the move that this node is about to make, or withdraws them.
  void expect_move(const MoveReport& report) { expected_ = report; }
  /// Adds the record of a move to `next`, the state that will begin the new primary's epoch. The
  /// move and its record therefore take effect together.
  void record_move(GroupState& next, const MoveOptions& options) const;
  /// Returns GroupStatus::incidents.
  [[nodiscard]] IncidentLog incidents() const {
    return watch_.with_unrecorded(node_.role.state().incidents);
  }

 private:
  [[nodiscard]] bool has_commits(const GroupState& state) const;
  [[nodiscard]] IncidentWatch::Facts gather_facts() const;

  const LocalNode& node_;
  const PrimaryLease& lease_;
  const std::function<GroupStatus()> status_;
  IncidentWatch watch_;
  MoveReport expected_;
};

}  // namespace godwit::primary

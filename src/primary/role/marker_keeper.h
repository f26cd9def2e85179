#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "primary/role/epoch_claim.h"
#include "primary/role/primary_lease.h"

namespace godwit::primary {

/// Keeps the group's state in the stores' markers, so that a process with an empty or outdated
/// `data_dir` can continue the group. Does nothing without GroupOptions::remembers_state.
///
/// The state changes in `data_dir` first, and each marker follows on its own. A write waits only
/// for the markers of the stores that commit it, so a hung store delays neither failovers nor
/// commits.
///
///   run 1  A is the primary of epoch 1. B and C are in sync, and all three markers say so.
///   run 2  The disk is empty, and A is down. The process promotes B in a new epoch
///   (epoch_claim.h). run 3  Only A is up. B and C may have continued, so writes are held
///   (PrimaryRole::hold) until
///          these stores return or an operator fails over. Reads use A.
///
/// See decision 0077. Thread safety: engine executor only.
class MarkerKeeper {
 public:
  /// `node` must outlive this object.
  explicit MarkerKeeper(const LocalNode& node) : node_(node) {}
  MarkerKeeper(MarkerKeeper&&) = delete;

  /// Starts the role from `data_dir` or the markers, whichever is newer. Errors: those of the role.
  [[nodiscard]] Task<void> open(const Context& context, Coordinator& coordinator);
  /// Updates the markers, and adopts the newer state of a returning store, until `context` ends.
  [[nodiscard]] asio::awaitable<void> run(Context context);
  /// Waits briefly until the working stores have the current state, and stops writing markers.
  [[nodiscard]] asio::awaitable<void> close();

  /// Returns true if the primary's marker, and those of enough targets for a commit in `mode`, have
  /// the current epoch and standings.
  [[nodiscard]] bool is_recorded(Mode mode) const;
  /// Waits for `is_recorded`. Errors: the role's hold; store errors; cancelled, timed_out.
  [[nodiscard]] Task<void> until_recorded(const Context& context, Mode mode);

  /// Returns the stores that serve reads during a hold, the most recent first.
  [[nodiscard]] std::vector<Member*> readable_stores() const;
  /// Ends a hold by a failover, which may keep the recorded primary.
  /// Errors: the hold, for a switchover; not_found or precondition_failed for an unsuitable store.
  [[nodiscard]] Task<MoveReport> fail_over(const Context& context, const MoveOptions& options);

 private:
  /// The latest write of one store's note.
  struct Attempt {
    replica::MarkerNote note;
    bool is_running = false;
    std::optional<Error> error = {};
    MonoTime ended{};
  };

  [[nodiscard]] MarkerSurvey survey() const;
  [[nodiscard]] Task<void> recall(const Context& context, const MarkerSurvey& found);
  [[nodiscard]] Task<void> claim(const Context& context, const EpochClaim& claim);
  void set_hold(std::optional<Error> hold);

  [[nodiscard]] replica::MarkerNote note_for(const Member& member) const;
  [[nodiscard]] const replica::MarkerNote* note_at(const Member& member) const;
  [[nodiscard]] bool has_standings(const Member& member) const;
  void update_exclusions();
  void update(Member& member, Duration retry_delay);
  [[nodiscard]] asio::awaitable<void> publish(Member& member, Attempt& attempt);

  const LocalNode& node_;
  PrimaryRole& role_ = node_.role;
  ReplicaSet& replicas_ = node_.group.replicas();
  const group::GroupOptions& options_ = replicas_.options();
  std::map<std::string, Attempt> attempts_;  ///< by store
  StoreNames unclaimed_;  ///< the reachable stores whose markers a claim has yet to try
  CancelSource closed_;
  TaskGroup writes_{node_.world.executor()};
};

}  // namespace godwit::primary

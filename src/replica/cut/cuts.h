#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "replica/cut/held_changes.h"

namespace godwit::replica {

/// Moves a target from one state of the primary to the next. README.md explains the steps, which
/// group::CutFollower drives at a target, and primary::Landing after a promotion.
/// Errors of all calls: those of the stores and the catalog. Thread safety: engine executor only.
class Cuts {
 public:
  /// All arguments must outlive this object. `self` is this replica.
  Cuts(ReplicaCore& core, Peer& self, StoreTrust& trust, IntentLog& intents, Fetcher& fetcher,
       Holes& holes, Applier& applier)
      : core_(core),
        self_(self),
        trust_(trust),
        intents_(intents),
        fetcher_(fetcher),
        holes_(holes),
        applier_(applier),
        held_(core, self, log_, fetcher, holes, applier) {}

  [[nodiscard]] const ReplicaCore& core() const { return core_; }
  [[nodiscard]] const catalog::CutState& state() const { return core_.catalog.self().cut; }
  /// Returns true if the open cut replaces, deletes or writes an object, and so needs a record.
  [[nodiscard]] bool needs_record() const { return held_.changes_store(); }

  // Each of the next three calls first cancels the calls of `admit` and `finish`.

  /// Prepares to follow the cuts of `primary`. A store without a timeline records its current
  /// state.
  [[nodiscard]] Task<void> begin(const Context& context, Peer& primary);
  /// Finishes a sealed cut, drops an open one, and removes the timeline, so that every row counts.
  /// Sets aside the held bodies that `primary` has not seen.
  [[nodiscard]] Task<void> end(const Context& context, Peer& primary);
  /// Records that the store is inconsistent, and drops its cut. Deletes can then free space.
  [[nodiscard]] Task<void> tear(const Context& context);

  /// See HeldChanges::admit. Errors: also cancelled if `primary` is no longer followed.
  [[nodiscard]] Task<std::optional<Applied>> admit(const Context& context, Peer& primary,
                                                   const catalog::FeedEntry& offer,
                                                   Admission admission,
                                                   const Error* failure = nullptr);

  /// Commits the cut `timeline`. `ahead_after` is as in CutState. Errors: also cancelled unless
  /// `is_complete` confirms that every change of the cut has been admitted in this epoch.
  [[nodiscard]] Task<void> seal(const Context& context, catalog::Timeline timeline,
                                catalog::FeedPosition ahead_after,
                                std::function<bool()> is_complete);
  /// Applies the sealed cut, if there is one. Needs no other store.
  [[nodiscard]] Task<void> finish(const Context& context, OnApplied on_applied = {});
  /// Returns once the store's record has the last complete cut.
  [[nodiscard]] Task<void> record(const Context& context);
  /// Writes that record if it is due. Call this periodically.
  [[nodiscard]] Task<void> maintain(const Context& context);
  /// See CutLog.
  [[nodiscard]] Task<void> import_record(const Context& context);

  // The steps of a promoted store. REQUIRES: the store has a timeline.

  /// Stops following, finishes the system records of a sealed cut, and adds this replica's future
  /// writes to the timeline.
  [[nodiscard]] Task<void> begin_landing(const Context& context);
  /// Applies the sealed changes of `key` and of its history.
  [[nodiscard]] Task<void> finish_key(const Context& context, const std::string& key);
  /// If the version of `key` is ahead of `timeline`, archives it, and deletes the key. If `earlier`
  /// is not null, it is another store's row, whose version takes the key's place instead.
  [[nodiscard]] Task<void> set_aside(const Context& context, const std::string& key,
                                     const catalog::Timeline& timeline,
                                     const catalog::FeedEntry* earlier);

 private:
  class Activity;

  [[nodiscard]] Task<KeyLocks::Held> lock(const Context& context);
  [[nodiscard]] Task<KeyLocks::Held> interrupt(const Context& context);
  [[nodiscard]] Task<void> apply_sealed(const Context& context, OnApplied on_applied = {});
  [[nodiscard]] Task<void> drop_cut(const Context& context, catalog::CutState next);

  ReplicaCore& core_;
  Peer& self_;
  StoreTrust& trust_;
  IntentLog& intents_;
  Fetcher& fetcher_;
  Holes& holes_;
  Applier& applier_;
  CutLog log_{core_};
  HeldChanges held_;
  KeyLocks state_lock_{core_.world};
  CancelSource interrupted_;
  std::size_t activities_ = 0;
  ConditionVariable activity_ended_;
};

}  // namespace godwit::replica

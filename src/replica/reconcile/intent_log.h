#pragma once

#include <functional>
#include <map>
#include <set>

#include "replica/copy/cut_keeper.h"
#include "replica/reconcile/safety_copies.h"

namespace godwit::replica {

/// A write that originates at this replica.
struct LocalWrite {
  std::optional<HybridTime> time = {};   ///< absent for a delete
  catalog::VersionVector replaced = {};  ///< also replace these versions, even if not seen here
  /// If set, replace exactly these versions instead of all known versions.
  std::optional<catalog::VersionVector> merged = {};
  catalog::StoredObject expected_object = {};  ///< the part sizes
  WriteGuard guard = {};                       ///< consulted at WriteStage::starting
  catalog::SharedContent content = {};         ///< the attributes that are known in advance
  catalog::Firmness firmness = catalog::Firmness::internal;
  std::optional<std::uint32_t> epoch = {};  ///< default: ReplicaCore::write_epoch
  bool may_leave_hole = false;  ///< the write copies a version, and must succeed even if refused
  /// Set for a delete that is no new change by a client. See catalog::repeated_delete.
  std::optional<std::uint32_t> origin_epoch = {};
};

/// A write-ahead log for store writes. A `begin_` function logs an intent in the catalog before the
/// request, and `end` records the response. A write without a response is in doubt. If its key is
/// needed before the outcome is known, the write is abandoned; see ExposedKeys.
class IntentLog {
 public:
  using Reconcile = std::function<Task<ExternalChange>(const Context&, const Held&)>;
  /// Sends a logged write to the store.
  using Send = std::function<Task<catalog::StoredObject>(const catalog::Intent&)>;
  enum class Resend : std::uint8_t { never, if_in_doubt };
  struct Executed {
    catalog::Intent intent;  ///< of the attempt that took effect
    catalog::StoredObject stored;
  };

  /// Marks writes that a previous process logged but never finished as in doubt (outcome unknown).
  IntentLog(ReplicaCore& core, SafetyCopies& safety_copies, CutKeeper& keeper, Reconcile reconcile);
  /// Loads the keys that were exposed when the previous process ended. Call before any other call.
  [[nodiscard]] Task<void> load();

  /// Logs a local write, sends it, and records the response. With Resend::if_in_doubt, a write that
  /// gets no definite response and has not taken effect is abandoned and sent again under a new ID.
  /// Errors: those of `begin_write`, `send` and `end`.
  [[nodiscard]] Task<Executed> execute(const Context& context, const Held& held,
                                       const LocalWrite& write, const Send& send, Resend resend);
  /// Executes a local delete.
  [[nodiscard]] Task<catalog::Intent> remove(const Context& context, const Held& held,
                                             const LocalWrite& write);

  /// Durably logs a write before it is sent. First resolves the key's last write.
  /// Errors: also those of `write.guard`, with the outcome not_applied.
  [[nodiscard]] Task<catalog::Intent> begin_write(const Context& context, const Held& held,
                                                  const LocalWrite& write);
  /// Durably logs that `version` of the peer's change `offer` is about to be copied, or that the
  /// object is about to be deleted if `version` is absent.
  [[nodiscard]] Task<void> begin_copy(const Held& held, const catalog::Record& offer,
                                      const std::optional<catalog::Version>& version);
  /// Returns true if the catalog has committed the intent to store `version` (kNoObject: a delete).
  [[nodiscard]] bool is_logged(const Held& held, const catalog::Dot& version) const;

  /// Records the store's response to the key's logged write, or marks the write as in doubt if the
  /// outcome is unknown. Usually returns `response` without waiting for the commit: after a crash,
  /// a HEAD reveals the outcome. A write of an exposed key succeeds only with a safety copy and a
  /// durable commit, and is otherwise in doubt.
  [[nodiscard]] Task<catalog::StoredObject> end(const Context& context, const Held& held,
                                                Result<catalog::StoredObject> response);
  /// Like `end`, for a delete.
  [[nodiscard]] Task<void> end_removal(const Context& context, const Held& held,
                                       Result<void> response);
  /// Ends a logged write that `error` kept from being sent. Returns `error` as not applied.
  [[nodiscard]] std::unexpected<Error> end_unsent(const Held& held, Error error);
  /// Logs a change already present in the store as a write of this replica in `epoch`. `time` is
  /// absent for a delete. The write replaces the versions in `replaced`; by default, all versions.
  [[nodiscard]] Task<void> record_applied(const Held& held, std::optional<HybridTime> time,
                                          std::uint32_t epoch, catalog::StoredObject stored,
                                          std::optional<catalog::VersionVector> replaced = {});
  /// Returns the write ID and version to put in object metadata. A delete is dated `removal_time`.
  [[nodiscard]] Stamp stamp(const catalog::Intent& intent, HybridTime removal_time = {}) const;

  /// Ends the key's in-doubt write, if there is one: finds that it took effect, or abandons it.
  /// Errors: also unavailable if the write cannot be abandoned and is still in doubt.
  [[nodiscard]] Task<void> resolve(const Context& context, const Held& held);
  /// Like `resolve`, but polls the store until `context` ends.
  [[nodiscard]] Task<void> until_resolved(const Context& context, const Held& held);
  /// Abandons the key's in-doubt copy, if any, without a request to the store, which refuses the
  /// key. Errors: also unavailable if the write originates here, or too many writes are abandoned.
  [[nodiscard]] Task<void> give_up(const Context& context, const Held& held);
  /// Checks each in-doubt write, undoes late writes of exposed keys, and ends expired exposures.
  /// Abandons only the writes of earlier epochs. Returns the first error. Call this periodically.
  [[nodiscard]] Task<void> resolve_all(const Context& context);
  /// If the key is exposed, makes a safety copy of its current version. Call this after recording a
  /// version that was not written through this log, such as an external write.
  [[nodiscard]] Task<void> protect_current(const Context& context, const Held& held);
  /// Records each in-doubt write that the store shows. An outdated catalog needs this call, because
  /// its pending writes may have been acknowledged since, and must then not be abandoned.
  [[nodiscard]] Task<void> confirm_pending(const Context& context);
  /// Tries once to resolve each write that may have been acknowledged although the catalog has lost
  /// its result. A cut could otherwise include later writes without that write.
  [[nodiscard]] Task<void> resolve_unrecorded(const Context& context);
  /// Exposes a key for a whole window, under the `token` of a safety copy that the catalog has no
  /// record of. The key's abandoned writes are unknown, so they are presumed to include a delete.
  [[nodiscard]] Task<void> expose_again(const Held& held, std::uint64_t token);
  /// Makes the store and the catalog agree on the key, using the constructor's callback.
  [[nodiscard]] Task<ExternalChange> reconcile(const Context& context, const Held& held) const {
    return reconcile_(context, held);
  }

  /// Returns the keys whose pending write has an unknown outcome. After a crash, such a write may
  /// already have been acknowledged.
  [[nodiscard]] std::set<std::string> in_doubt_keys() const;
  [[nodiscard]] bool is_in_doubt(const std::string& key) const { return in_doubt_.contains(key); }
  [[nodiscard]] std::size_t in_doubt_count() const { return in_doubt_.size(); }
  /// Returns the number of keys that have an in-doubt write or are exposed.
  [[nodiscard]] std::size_t unsettled_count() const;
  /// Returns true if a write of `key` got no response and was recently presumed not applied. An
  /// object with an old write ID may then be that write arriving late, not an external change.
  [[nodiscard]] bool was_abandoned(const std::string& key) const {
    return abandoned_.contains(key) || core_.exposed.contains(key);
  }
  /// Returns the number of finished writes that are not yet committed to the change feed.
  [[nodiscard]] std::size_t uncommitted() const { return committing_ + uncommitted_.size(); }
  /// Counts the finished writes whose result failed to commit after their caller had returned. The
  /// count changes only between catalog commits, so a catalog step may read it.
  [[nodiscard]] std::uint64_t lost_results() const { return lost_results_; }

 private:
  enum class IfUnknown : std::uint8_t { wait, abandon };

  /// Marks the key's write as in doubt. The store may still apply the write during `window`.
  void mark_in_doubt(const std::string& key, Duration window);
  [[nodiscard]] Task<std::optional<catalog::Intent>> log_intent(const Context& context,
                                                                const Held& held,
                                                                const LocalWrite& write,
                                                                std::uint32_t epoch);
  void record(const Held& held, const Result<catalog::StoredObject>& response);
  [[nodiscard]] Task<void> commit_exposed(const Context& context, const Held& held,
                                          const catalog::StoredObject& stored);
  [[nodiscard]] Task<bool> try_resolve(const Context& context, const Held& held, IfUnknown action);
  [[nodiscard]] Task<bool> finish_if_known(const Context& context, const Held& held,
                                           const catalog::KeyState& state);
  [[nodiscard]] Task<bool> abandon(const Context& context, const Held& held,
                                   const catalog::KeyState& state);
  [[nodiscard]] Task<bool> abandon_first(const Context& context, const Held& held,
                                         const catalog::KeyState& state);
  [[nodiscard]] Task<bool> log_abandoned(const Held& held, const catalog::KeyState& state,
                                         std::optional<catalog::StoredObject> stored);
  [[nodiscard]] Task<void> check_late_writes(const Context& context, const Held& held);

  ReplicaCore& core_;
  SafetyCopies& safety_copies_;
  CutKeeper& keeper_;
  Reconcile reconcile_;
  std::map<std::string, MonoTime> in_doubt_;   ///< until when the store may apply each key's write
  std::map<std::string, MonoTime> abandoned_;  ///< when each key's in-doubt write was abandoned
  std::size_t committing_ = 0;                 ///< finished writes whose result is being committed
  std::set<std::string> uncommitted_;          ///< keys whose write result could not be committed
  std::uint64_t lost_results_ = 0;
  std::optional<std::uint64_t> resolved_results_;  ///< its value at the last `resolve_unrecorded`
};

}  // namespace godwit::replica

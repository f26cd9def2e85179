#pragma once

#include "replica/reconcile/reconciler.h"
#include "replica/write/history.h"
#include "replica/write/set_aside.h"
#include "replica/write/withdrawals.h"

namespace godwit::replica {

/// Whether the caller has already applied the history that belongs to a key's change.
enum class KeyHistory : std::uint8_t {
  to_fetch,
  applied,
  judged  ///< applied by the primary, which has decided about the key and its history together
};

/// Applies peers' changes (offers) to this replica, and records the progress in each change feed.
class Applier {
 public:
  Applier(ReplicaCore& core, StoreTrust& trust, IntentLog& intents, Fetcher& fetcher,
          Installer& installer, Reconciler& reconciler, History& history)
      : core_(core),
        trust_(trust),
        intents_(intents),
        fetcher_(fetcher),
        installer_(installer),
        reconciler_(reconciler),
        history_(history) {}

  /// Records the peer's changes that affect only the catalog, and returns the rest, for `apply`.
  /// REQUIRES: each `record.context` covers all write IDs that the peer has seen (catalog::seen).
  [[nodiscard]] Task<std::vector<catalog::FeedEntry>> apply_metadata_only(
      const Context& context, std::vector<catalog::FeedEntry> offers);
  /// Applies a change from `peer` to the store and then to the catalog. A version that loses a
  /// conflict is archived first. A key with versions follows the peer's changes of its history.
  /// A refused change leaves a hole (holes.h). Errors: also unavailable if the change is a leftover
  /// (`is_leftover`), or with Reason::key_rejected if the primary may still undo a refused write.
  [[nodiscard]] Task<Applied> apply(const Context& context, Peer& peer,
                                    const catalog::FeedEntry& offer,
                                    KeyHistory history = KeyHistory::to_fetch);

  /// Records `offer` as a hole, because `cause` has kept its body from arriving.
  [[nodiscard]] Task<Applied> leave_hole(const Context& context, Peer& peer,
                                         const catalog::FeedEntry& offer, const Error& cause);
  /// Returns the peer's changes of the history of `key` that this replica may lack. Begins with
  /// `page` if that is set, and otherwise after the saved position in the peer's change feed.
  [[nodiscard]] Task<std::vector<catalog::FeedEntry>> missing_history(
      const Context& context, Peer& peer, const std::string& key,
      std::optional<catalog::FeedPage> page = {});

  /// Returns true if `offer` is a write of a former primary that this replica has not seen. Only
  /// the primary decides about such a write (primary/commit/rollback.h), and applies it as
  /// KeyHistory::judged.
  [[nodiscard]] Task<bool> is_leftover(const Context& context, const Peer& peer,
                                       const catalog::FeedEntry& offer) const;

  /// Returns true if this replica is the primary, and `offer` is a change of another epoch.
  [[nodiscard]] bool needs_verdict(const catalog::FeedEntry& offer) const {
    const std::uint32_t epoch = core_.roles.epoch;
    return !core_.is_target() && (predates(offer.record, epoch) || epoch_of(offer.record) > epoch);
  }

  /// Keeps the write in `row`, which this primary is about to void, for review and replay. Does
  /// nothing if the write is kept already, or if clients lose nothing. Looks for the body at
  /// `first`, and then in all stores. The caller may hold the key's lock.
  [[nodiscard]] Task<void> set_aside(const Context& context, const catalog::FeedEntry& row,
                                     Acknowledged acknowledged,
                                     const Fetcher::Source& first = kAnySource) {
    return set_aside_.add(context, row, acknowledged, first);
  }
  [[nodiscard]] SetAsideWrites& set_aside_writes() { return set_aside_; }

  /// Returns true if the feed only records the state of uploads, without copying it (Gap::skipped).
  /// No write waits for such a copy, and the finished object costs fewer requests than its parts.
  /// `apply` still copies a skipped object.
  [[nodiscard]] bool skips_uploads() const {
    return core_.roles.has_primary && core_.options.mode == Mode::async;
  }

  /// Returns false until this node knows which store is the primary, if the group has a primary.
  [[nodiscard]] bool knows_roles() const {
    return !core_.roles.has_primary || core_.roles.is_known;
  }
  /// Returns what the replica durably holds of the write in `push`. Call this after `apply`.
  /// Errors: unavailable if the store lacks the object and has no hole for it, or a repair may have
  /// replaced the write.
  [[nodiscard]] Task<Holding> holding_of(const Context& context, const Push& push);
  [[nodiscard]] Withdrawals& withdrawals() { return withdrawals_; }
  [[nodiscard]] PushInbox& pushes() { return core_.pushes; }
  [[nodiscard]] const Fetcher& fetcher() const { return fetcher_; }
  [[nodiscard]] KeptBodies& kept_bodies() { return fetcher_.kept_bodies(); }
  [[nodiscard]] RecentBodies& recent_bodies() { return fetcher_.recent_bodies(); }
  [[nodiscard]] const Assembler& assembler() { return fetcher_.assembler(); }
  /// Fetches each reachable peer's versions of `key` and updates this replica now. Best effort.
  [[nodiscard]] asio::awaitable<void> catch_up(const Context& context, const std::string& key);
  /// Copies `key` from `peer`, unless this store has an object for the key.
  /// Errors: also not_found if the store still has no such object.
  [[nodiscard]] Task<void> fetch_if_absent(const Context& context, Peer& peer, std::string key);
  /// Durably records how far a peer's change feed has been applied.
  [[nodiscard]] Task<void> save_progress(const FeedProgress& progress);
  /// Changes when the catalog may lack a change for which `apply` succeeded. All feeds must then be
  /// read again from their saved positions, as after a crash.
  [[nodiscard]] std::uint64_t lost_results() const { return intents_.lost_results(); }
  /// Forgets peers that left the group. If such a peer returns, its feed is read from the start.
  /// REQUIRES: all current peers have reported their IDs.
  [[nodiscard]] Task<void> forget_former_peers();

  /// Returns the limit on the bytes per second that are copied to this replica as a target.
  [[nodiscard]] transfer::BandwidthLimiter& bandwidth() { return fetcher_.bandwidth(); }

 private:
  struct Effect;

  [[nodiscard]] Effect effect_of(const catalog::Record& offer, const catalog::Entry& old,
                                 const catalog::VersionVector& clock) const;
  [[nodiscard]] Task<void> check_admitted(const Context& context, const Peer& peer,
                                          const catalog::FeedEntry& offer);
  [[nodiscard]] Task<void> fetch_history(const Context& context, Peer& peer,
                                         const catalog::FeedEntry& offer);
  [[nodiscard]] Task<bool> archive_loser(const Context& context, const Effect& effect, Peer& peer,
                                         const catalog::FeedEntry& offer);
  [[nodiscard]] Task<Applied> apply_latest(const Context& context, const Held& held, Peer& peer,
                                           const catalog::FeedEntry& offer,
                                           std::optional<catalog::FeedEntry>& successor);
  [[nodiscard]] Task<Applied> apply_refused(const Context& context, const Held& held, Peer& peer,
                                            const catalog::FeedEntry& offer, const Error& cause);
  [[nodiscard]] Task<Applied> apply_once(const Context& context, const Held& held, Peer& peer,
                                         const catalog::FeedEntry& offer, GetResult& opened);
  [[nodiscard]] Task<Effect> begin_apply(const Held& held, const catalog::FeedEntry& change,
                                         const std::optional<catalog::Version>& archived);
  [[nodiscard]] Task<bool> adopt_if_equal(const Context& context, const Effect& effect, Peer& peer,
                                          const catalog::FeedEntry& offer);
  [[nodiscard]] Task<catalog::StoredObject> update_store(const Context& context, const Held& held,
                                                         const Effect& effect, Peer& peer,
                                                         const catalog::FeedEntry& offer,
                                                         GetResult& opened);
  [[nodiscard]] Task<Fetcher::Assembly> gather_parts(const Context& context, Peer& peer,
                                                     const std::string& key, catalog::Dot write);
  [[nodiscard]] Task<void> save_replaced(const Context& context, const Held& held,
                                         const Effect& effect, Peer& peer,
                                         const catalog::FeedEntry& offer);
  [[nodiscard]] Task<void> retain_replaced(const Context& context, const Held& held,
                                           const Effect& effect, Peer& peer,
                                           const catalog::FeedEntry& offer);

  ReplicaCore& core_;
  StoreTrust& trust_;
  IntentLog& intents_;
  Fetcher& fetcher_;
  Installer& installer_;
  Reconciler& reconciler_;
  History& history_;
  Withdrawals withdrawals_{core_, intents_};
  SetAsideWrites set_aside_{core_, trust_, fetcher_};
};

}  // namespace godwit::replica

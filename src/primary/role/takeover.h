#pragma once

#include <deque>
#include <limits>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "primary/role/landing.h"
#include "primary/role/primary_lease.h"

namespace godwit::primary {

/// Keeps a newly promoted primary from serving stale data. The new primary may lack acknowledged
/// writes that other stores hold. Until it has copied all of those writes, the primary asks the
/// other stores for newer versions of each key that a client reads or writes. For example:
///
///   t=0  Target A has an acknowledged write of key k. The primary fails, and target B is promoted.
///   t=1  A client reads k. B lacks the write, so B queries A, copies the object, and responds.
///   t=2  B has applied all changes that A had at t=1, and stops querying A.
///
/// A restarted primary does the same, because its machine may have been restored from a snapshot.
/// For an unreachable node, only the changes already received are used. A former primary that has
/// not rejoined (MemberState::is_former) is never asked. Of the changes of earlier epochs, the
/// takeover takes only those that commits can depend on, and Rollback voids all others.
/// The `ensure` calls precede those of group::CatchUp, which covers the initial sync.
/// Errors of all calls: those of the queried stores. Thread safety: engine executor only.
class Takeover {
 public:
  /// All arguments must outlive this object.
  Takeover(World& world, ReplicaSet& replicas, PrimaryRole& role, PrimaryLease& lease)
      : world_(world), replicas_(replicas), role_(role), lease_(lease) {}

  /// Tracks which stores the primary has caught up with, until `context` ends.
  [[nodiscard]] asio::awaitable<void> run(Context context);
  /// Returns true if no other store can have a write that the primary lacks.
  [[nodiscard]] bool is_done();
  /// Returns the stores that may hold writes that the primary lacks, but are not asked.
  [[nodiscard]] std::vector<const replica::Peer*> unqueried();
  /// Returns the stores that the primary has not caught up with in this epoch.
  [[nodiscard]] std::vector<replica::Peer*> unmerged();

  /// Returns true if the primary has caught up with the working stores since the last failover.
  [[nodiscard]] bool has_commits();
  /// Returns true if the primary and the stores that it can ask may all lack a committed write: see
  /// GroupState::is_forced.
  [[nodiscard]] bool is_forced();

  /// Returns true if `primary` has no state to defend against `peer`, and so takes all its writes.
  /// That is so while the primary is being filled or has lost its catalog, unless the markers have
  /// shown `peer` as behind. With replay, an `async` group also merges the runs of a program that
  /// have reached different stores.
  [[nodiscard]] bool merges(const Member& primary, const replica::Peer& peer) const;
  /// Makes the catalogs that are being rebuilt know `key`. Call before a leftover is judged.
  [[nodiscard]] Task<void> rebuild_key(const Context& context, const std::string& key) const;
  /// Returns the stores from which the primary may yet take a change of `key`.
  [[nodiscard]] std::vector<replica::Peer*> sources_of(const std::string& key);
  /// Returns true if `row`, which `peer` holds from an earlier epoch, belongs to the group's state.
  /// `seen` covers the writes of the row that the primary has seen.
  [[nodiscard]] bool takes(const replica::Peer& peer, const catalog::FeedEntry& row,
                           const catalog::VersionVector& seen);
  /// Returns false if the mode or a forced failover has given up the writes of the epoch of `row`.
  [[nodiscard]] bool may_be_committed(const catalog::FeedEntry& row) const;

  /// Before a listing of `range`, waits a few seconds for a new primary to copy its missing writes.
  /// Additional errors: unavailable if the primary is still copying objects then, or has not caught
  /// up with a local store whose catalog was lost.
  [[nodiscard]] Task<void> ensure_range(const Context& context, const Member& primary,
                                        const ListOptions& range);
  /// Copies newer versions of `key` from the other stores to the primary. Call before a read.
  /// A primary in initial sync that has no version of `key` skips objects larger than `max_size`.
  /// Returns the skipped versions.
  [[nodiscard]] Task<std::vector<catalog::Version>> ensure_key(
      const Context& context, const Member& primary, const std::string& key,
      Bytes max_size = std::numeric_limits<Bytes>::max());
  /// Fetches the keys that `write` depends on, and makes `write` replace the versions of its key
  /// that only other stores hold. Call before the key is locked.
  [[nodiscard]] Task<void> ensure_write(const Context& context, const Member& primary,
                                        group::ClientWrite& write);

 private:
  /// Another store, whose change feed the primary must apply up to `goal`.
  struct Source {
    replica::Peer* peer = nullptr;
    const Member* member = nullptr;  ///< null for a store on another node
    replica::FeedGoal goal = {};
    /// How many of its own writes a former primary must have finished in `goal`, because in-doubt
    /// writes can still become leftovers. Absent until that store works.
    std::optional<std::uint64_t> begun = {};
    bool is_caught_up = false;
    bool is_required = false;  ///< the store could hold commits when the epoch began

    [[nodiscard]] bool has_finished() const {
      return goal.clock.of(goal.feed) >= begun.value_or(0);
    }
  };
  [[nodiscard]] std::deque<Source>& sources();
  void add_source(replica::Peer* peer);
  [[nodiscard]] Task<void> fetch_from(const Context& context, const Member& primary,
                                      const Source& source, const catalog::FeedEntry& entry,
                                      Bytes max_size, std::vector<catalog::Version>& skipped);
  [[nodiscard]] Task<void> until_copied(const Context& context, const Member& primary,
                                        const std::string& prefix);
  [[nodiscard]] bool was_behind(const replica::Peer& peer) const;
  [[nodiscard]] bool acknowledges_alone() const;
  [[nodiscard]] bool supplies(const replica::Peer& peer, const std::string& key) const;
  [[nodiscard]] bool is_leftover(const Member& primary, const Source& source,
                                 const catalog::FeedEntry& entry) const;
  [[nodiscard]] Task<void> fetch_history(const Context& context, const Member& primary,
                                         const group::ClientWrite& write);
  [[nodiscard]] Task<void> reconcile_if_renewed(const Context& context, const Member& primary,
                                                const Source& source, const std::string& key) const;
  [[nodiscard]] bool is_removed(const Source& source) const;
  [[nodiscard]] bool is_pending(const Source& source) const;
  [[nodiscard]] bool is_queried(const Source& source) const;
  [[nodiscard]] Task<std::optional<catalog::FeedEntry>> query(const Context& context,
                                                              const Member& primary,
                                                              const Source& source,
                                                              const std::string& key) const;
  [[nodiscard]] Task<void> advance(const Context& context, Source& source);
  [[nodiscard]] bool has_store_behind() const;
  [[nodiscard]] asio::awaitable<bool> is_working(const Context& context, const replica::Peer& peer);

  World& world_;
  ReplicaSet& replicas_;
  PrimaryRole& role_;
  PrimaryLease& lease_;
  Landing landing_{replicas_, role_, lease_};
  std::optional<std::uint32_t> epoch_;  ///< the epoch that `sources_` describes
  std::deque<Source> sources_;          ///< one per store ever seen; addresses are stable
  bool lacks_source_ = false;   ///< the epoch began with an in-sync store that the config omits
  ConditionVariable advanced_;  ///< notified after each step of `run`
  std::set<std::string> fetched_settings_;  ///< in this epoch
};

}  // namespace godwit::primary

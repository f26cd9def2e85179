#pragma once

#include <map>
#include <optional>
#include <string>

#include "primary/role/takeover.h"
#include "world/key_locks.h"

namespace godwit::primary {

/// Keeps the members in the group's state, and the roster that commits use, so that each committed
/// write is held by as many in-sync targets as the mode asks for, or by all of them. An automatic
/// failover relies on that. For example, with two sites and OnInsufficientAcks::degrade:
///
///   t=0   The link to the target B fails. Writes at the primary wait.
///   t=3   The primary records B as behind, and then acknowledges the writes alone.
///   t=60  The link returns, and B catches up. New commits then require B.
///   t=61  B holds the writes that had begun before, and the primary records B as in sync.
///
/// A set with more targets than the mode asks for has *spares*, and the order is reversed: a store
/// is counted only after it was recorded, and is recorded as behind only after other stores hold
/// the writes that it has acknowledged. In an `async` group, only protections commit, on one
/// target. There, a target also falls behind while it lacks more than `max_failover_lag` of writes.
///
/// These rules count only the targets that can acknowledge (group::may_acknowledge). Any other
/// target is in sync from the moment at which it has caught up.
///
/// A target that every commit requires may hold a read lease (LocalReads). A change that ends the
/// requirement is recorded only after that lease has expired.
///
/// Every node keeps its roster, but only the primary's node changes the state.
/// Source: the in-sync replicas of Kafka; decision 0063. Thread safety: engine executor only.
class Members final : public group::Roster::Keeper {
 public:
  /// All stores that the node knows are desired at first. All arguments must outlive this object.
  Members(const LocalNode& node, const PrimaryLease& lease, Takeover& takeover);
  Members(Members&&) = delete;

  /// Sets whether the config lists `store`. Any other member leaves the state once that member is
  /// unavailable, or is not needed for the mode.
  void set_desired(const std::string& store, bool is_desired);
  /// Updates the roster. Call whenever the group's state has changed.
  void publish();

  /// Calls `advance` until `context` ends.
  [[nodiscard]] asio::awaitable<void> run(Context context);
  /// Takes the steps that are due, if the primary is local. Errors: coordinator errors.
  [[nodiscard]] Task<void> advance(const Context& context);

  [[nodiscard]] bool is_lost(const replica::Peer& target) const override;
  [[nodiscard]] Task<void> drop(const Context& context, const StoreNames& targets) override;
  /// Drops all targets, after which the primary commits alone.
  [[nodiscard]] Task<void> drop_all(const Context& context);

  /// Returns true if every automatic failover would consult a target that satisfies `has_writes`.
  [[nodiscard]] bool would_failover_find(
      const std::function<bool(const replica::Peer&)>& has_writes) const;
  /// Returns true if every commit requires the acknowledgement of `store` in `state`.
  [[nodiscard]] bool is_required(const GroupState& state, const std::string& store) const;
  /// Promises to require `store` for kReadLeasePeriod, or returns false.
  [[nodiscard]] bool grant_read_lease(const std::string& store);

 private:
  /// The writes that had begun at one moment.
  struct Goal {
    catalog::VersionVector writes;
    MonoTime since{};
    Duration previous_round = Duration::max();  ///< of a store that is catching up
  };

  struct ReadLease {
    MonoTime until{};
    bool is_revoked = false;  ///< a change has waited for the lease
  };

  /// The changes that the primary has begun in its epoch. Each goal includes the commits of earlier
  /// epochs.
  struct Progress {
    std::uint32_t epoch = 0;
    std::map<std::string, MonoTime> lost = {};  ///< since when
    std::map<std::string, Goal> catching_up = {};
    /// Not in sync, but required for commits.
    std::map<std::string, std::optional<Goal>> admitted = {};
    /// In sync, but no longer counted.
    std::map<std::string, std::optional<Goal>> retiring = {};
    std::optional<Goal> inherited = {};  ///< see GroupState::inherits_commits
    bool is_in_doubt = false;            ///< a change that has failed can still take effect
    bool is_recording = false;           ///< a change is on its way to the coordinator
    std::map<std::string, ReadLease> read_leases = {};
  };

  [[nodiscard]] const Member* local_primary() const;
  [[nodiscard]] std::size_t wanted() const;
  [[nodiscard]] bool votes(const std::string& store) const;
  [[nodiscard]] StoreNames in_sync(const GroupState& state) const;
  [[nodiscard]] bool is_lost(const std::string& store) const;
  [[nodiscard]] bool lags(const std::string& store) const;
  [[nodiscard]] bool holds(const std::string& store, const std::optional<Goal>& goal) const;
  [[nodiscard]] bool do_enough_hold(const StoreNames& stores,
                                    const std::optional<Goal>& goal) const;

  void observe(const Member& primary);
  void admit(const Member& primary);
  [[nodiscard]] std::vector<std::string> candidates() const;
  [[nodiscard]] bool has_caught_up(const std::string& store) const;
  [[nodiscard]] bool is_merged(const std::string& store) const;
  [[nodiscard]] bool may_lack_commits() const;
  [[nodiscard]] StoreNames unwanted() const;

  [[nodiscard]] GroupState next_state() const;
  void add_entries(GroupState& state) const;
  void remove(GroupState& state, const StoreNames& stores) const;
  [[nodiscard]] Duration revoke_read_leases(const GroupState& next);
  [[nodiscard]] Task<void> record(const Context& context, const std::function<GroupState()>& next);
  void assert_legal_step(const GroupState& next) const;

  const LocalNode& node_;
  const PrimaryLease& lease_;
  Takeover& takeover_;
  ReplicaSet& replicas_ = node_.group.replicas();
  const GroupState& state_ = node_.role.state();
  StoreNames desired_;
  Progress progress_;
  KeyLocks changing_{node_.world};  ///< serializes `advance` and `drop`
};

/// Returns true if `target` is paused, unreachable or unhealthy.
[[nodiscard]] bool is_lost(const ReplicaSet& replicas, const PrimaryLease& lease,
                           const replica::Peer& target);
/// Returns the number of `voters` that are not lost.
[[nodiscard]] std::size_t available_voters(const ReplicaSet& replicas, const PrimaryLease& lease,
                                           const group::Voters& voters);

}  // namespace godwit::primary

#pragma once

#include <deque>
#include <map>
#include <set>

#include "group/follower.h"
#include "group/group_options.h"
#include "group/record_journal.h"
#include "group/roster.h"

namespace godwit::group {

/// The membership of a group: this node's replicas (the members), the replicas of other nodes, and
/// one Follower from each replica to each member.
///
/// Members and followers stay valid until `close`, even if their store is removed. Copy the vectors
/// that `members` and `followers` return before suspending, because they can change.
/// Thread safety: engine executor only.
class ReplicaSet {
 public:
  /// A target and the store to compare it with.
  struct Pair {
    replica::Peer& source;
    Member& target;
  };

  /// All references must outlive this object. Followers report to `events` and `copy_time`.
  ReplicaSet(World& world, kv::Engine& engine, GroupOptions options, Events& events,
             BusyTime& copy_time, RecordJournal& journal);
  ReplicaSet(ReplicaSet&&) = delete;

  /// Opens a replica for each store, without contacting the stores. Call `close` even on failure.
  /// Errors: catalog errors; invalid_argument if stores overlap or do not support metadata.
  [[nodiscard]] Task<void> open(std::vector<ReplicaStore> stores);
  /// Closes all replicas. REQUIRES: the followers have stopped.
  [[nodiscard]] Task<void> close();
  /// Adds a store as a local replica. Call `start_followers` afterwards.
  /// Errors: as for `open`; invalid_argument if the name is in use; precondition_failed if the
  /// store belongs to another group, or if a removed store had the same name and a different URL.
  [[nodiscard]] Task<Member*> add(const Context& context, ReplicaStore store, TargetRole role);
  /// Removes a local replica and stops replication to and from it. Errors: not_found.
  [[nodiscard]] Task<void> remove(const std::string& store);
  /// Forgets which disk holds the directory of `member`, so that a new disk at its path is
  /// accepted. Errors: disk errors of `data_dir`.
  [[nodiscard]] Task<void> forget_disk(Member& member);
  /// Sets the role of a local or remote store.
  void set_role(const std::string& store, const TargetRole& role);
  /// Adds another node's replica. Call `start_followers` afterwards. `remote` must
  /// outlive this object, even if it is removed.
  void add_remote(replica::RemoteReplica& remote, TargetRole role);
  /// Removes another node's replica, and stops replicating from it.
  void remove_remote(replica::RemoteReplica& remote);
  [[nodiscard]] Roster& roster() { return roster_; }
  [[nodiscard]] const Roster& roster() const { return roster_; }
  /// Runs the followers that are not running yet in `tasks`, until `context` is cancelled.
  void start_followers(TaskGroup& tasks, const Context& context);
  /// Makes all followers check again whether they are paused or cancelled.
  void wake_followers();
  /// Drops the change feed positions of peers that left the group. A returning store may hold
  /// objects deleted meanwhile, so its feed must be read from the start. Does nothing until
  /// all remote replicas have reported their IDs, so call this periodically.
  [[nodiscard]] Task<void> forget_former_peers();
  /// Sets the primary. Other programs' writes to the other stores are then not replicated.
  /// REQUIRES: `roles.is_known`.
  void set_roles(const replica::Roles& roles);

  void set_arbiter(Arbiter arbiter) { arbiter_ = std::move(arbiter); }

  [[nodiscard]] const GroupOptions& options() const { return options_; }
  [[nodiscard]] const replica::Roles& roles() const { return roles_; }

  /// Records that no node has served as the primary before, according to the shared coordinator.
  void set_new_group() { is_new_group_ = true; }
  [[nodiscard]] bool is_new_group() const { return is_new_group_; }
  [[nodiscard]] TargetRole role_of(const std::string& store) const;
  /// Returns the clock that timestamps this node's writes.
  [[nodiscard]] HybridClock& clock() { return clock_; }
  /// Returns the log for the results of the group's background work.
  [[nodiscard]] FailureLog& failures() const { return failures_; }

  /// Returns the number of replicas on all nodes.
  [[nodiscard]] std::size_t size() const { return members_.size() + options_.remote.size(); }
  /// Returns this node's replicas in config order.
  [[nodiscard]] const std::vector<Member*>& members() const { return members_; }
  /// Returns the members in order of preference: those in `region` (default: this node's) first,
  /// then in config order. Read replicas follow the others, and unhealthy members come last.
  [[nodiscard]] std::vector<Member*> nearest(const std::string& region) const;
  /// Returns the "home" member: the primary if it is local, and otherwise the nearest member.
  [[nodiscard]] Member& home() const;
  /// Returns the member with the given name. Errors: not_found, with a suggestion.
  [[nodiscard]] Result<Member*> find(const std::string& store) const;
  /// Returns all replicas of the group, starting with this node's replicas.
  [[nodiscard]] std::vector<replica::Peer*> peers() const;
  /// Returns the local or remote replica with the given name, or null.
  [[nodiscard]] replica::Peer* peer(const std::string& store) const;
  /// Returns the remote replicas. Those that are unreachable or do not count for quorums come last.
  [[nodiscard]] std::vector<replica::Peer*> remote_peers() const;
  /// Returns `target` and the store to compare it with: the primary or, without a primary, another
  /// store, preferably local. Errors: not_found if `target` is unknown or is the primary;
  /// precondition_failed if another node serves the target.
  [[nodiscard]] Result<Pair> pair_of(const std::string& target) const;

  [[nodiscard]] const std::vector<Follower*>& followers() const { return followers_; }
  /// Returns the followers that replicate to `member`.
  [[nodiscard]] std::vector<Follower*> followers_of(const Member& member) const;
  /// Returns the follower that replicates from `peer` to `member`, which may be retired.
  [[nodiscard]] Follower& follower(const Member& member, const replica::Peer& peer);

  /// Returns true if `peer` is paused, unreachable, or failed its last health check.
  [[nodiscard]] bool is_unavailable(const replica::Peer& peer) const;
  /// Checks that the other nodes accept this node; if not, its writes would never be replicated.
  /// Errors: unavailable if they know another process under this node's name, or if at least half
  /// of the group has different settings.
  [[nodiscard]] Result<void> check_membership() const;

 private:
  [[nodiscard]] Task<Member*> open_member(ReplicaStore store);
  void connect_members();

  World& world_;
  kv::Engine& engine_;
  GroupOptions options_;
  Events& events_;
  BusyTime& copy_time_;
  RecordJournal& journal_;
  HybridClock clock_;
  mutable FailureLog failures_{world_, *options_.log};
  std::unique_ptr<LastMarkers> markers_;
  replica::BodySpace body_space_{
      world_, options_.data_dir, {options_.max_kept_bytes, options_.max_spooled_bytes}};
  replica::Roles roles_;
  Arbiter arbiter_;
  Roster roster_;
  std::vector<replica::RemoteReplica*> removed_remote_;  ///< retired followers still wait on these
  bool is_new_group_ = false;
  std::deque<Member> all_members_;  ///< includes removed members
  std::vector<Member*> members_;
  std::deque<Follower> all_followers_;  ///< includes retired followers
  std::vector<Follower*> followers_;
  std::size_t started_followers_ = 0;  ///< how many of `all_followers_` are running
  bool has_forgotten_ = false;         ///< `forget_former_peers` has completed
};

/// Gives each local replica but `except` a new ID, so a restored catalog cannot reuse write IDs.
[[nodiscard]] asio::awaitable<void> renew_ids(const ReplicaSet& replicas,
                                              replica::Outdated outdated,
                                              const Member* except = nullptr);
/// Returns true if the group has several nodes, and one of them serves both of two different
/// stores. Such *siblings* can fail together. A store that this node's config omits has no sibling.
[[nodiscard]] bool are_siblings(const ReplicaSet& replicas, const std::string& store,
                                const std::string& other);
/// Returns true if a write that `writer` accepts in `mode` can count on `store`. `sync` counts on
/// every other store. The other modes omit read replicas and the writer's siblings.
[[nodiscard]] bool may_acknowledge(const ReplicaSet& replicas, const std::string& store,
                                   const std::string& writer, Mode mode);
/// Returns true if `peer` is joining and has never responded. It has then acknowledged no write.
[[nodiscard]] bool is_awaited(const ReplicaSet& replicas, const replica::Peer& peer);

}  // namespace godwit::group

#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "godwit/review.h"
#include "group/follower.h"
#include "group/metrics.h"
#include "group/quorum.h"
#include "group/replica_group.h"
#include "group/status_watch.h"
#include "group/write_turns.h"

namespace godwit::group {

/// A store of a group, with its name and region.
struct ReplicaStore {
  std::string name;
  std::string region;
  std::unique_ptr<Store> store;
};

/// The settings that apply to a store while it is a target in a primary-replica group.
struct TargetRole {
  int priority = 1;              ///< failover order: the lowest value is preferred
  bool is_read_replica = false;  ///< never promoted; does not count for Mode::semi_sync
  Duration sync_timeout{};       ///< maximum wait for its ack; 0: the call's timeout
  CopyLimits limits = {};
};

struct GroupOptions {
  std::string group;
  std::string region;    ///< this node's region; empty: the first store's
  std::string data_dir;  ///< the directory of the catalogs
  Topology topology = Topology::multi_primary;
  std::string primary = {};  ///< primary_replica: the initial primary; empty if unknown
  Mode mode = Mode::async;   ///< default for writes that specify no mode
  OnInsufficientAcks on_insufficient_acks = OnInsufficientAcks::fail;
  std::size_t min_sync_replicas = 1;  ///< acks that semi_sync needs in addition to the first store
  std::size_t read_quorum = 1;        ///< stores that must respond to a read
  ConflictPolicy policy = ConflictPolicy::last_write_wins;
  AnnotatedMerger joiner = {};  ///< the merger for ConflictPolicy::merge
  Duration late_write_window = std::chrono::minutes(1);
  Duration max_clock_drift = std::chrono::minutes(1);
  Duration health_check_interval = std::chrono::seconds(30);
  Duration health_check_timeout = std::chrono::seconds(5);
  Bytes part_size = 16 * kMiB;  ///< see replica::ReplicaOptions
  AlertLimits alerts = {};
  Duration max_replication_lag = std::chrono::seconds(5);  ///< default for `alerts.lag`
  Duration archive_retention = std::chrono::days(30);      ///< for conflict losers; 0: forever
  Duration keep_versions{};                                ///< 0: keep no older versions
  Detection detection = {};
  std::vector<replica::RemoteReplica*> remote = {};  ///< must outlive the group
  std::map<std::string, TargetRole> roles = {};      ///< by store name
  /// For a group whose stores are all served and pinged by one process (store_check.h): if another
  /// process has marked the stores, how long `open` waits for its response. 0: do not wait.
  Duration other_process_timeout{};
  std::function<void(Duration)> on_wait = {};  ///< called when `open` starts that wait
};

/// A set of writable stores. Each store has a replica (replica/replica.h) and follows the feeds of
/// all other stores. This class implements the multi_primary and leaderless topologies, and is the
/// base on which PrimaryReplica builds.
///
/// A write goes to the store of its region, and is acknowledged when that store and as many others
/// as the mode requires hold it. A read is served by the nearest store that has the requested
/// version, or the newest version among `read_quorum` stores.
///
/// In a `leaderless` group, any store may accept any write, and overlapping read and write quorums
/// make each read see all previously acknowledged writes.
///
/// A conditional write is checked against the newest version in any store, and excludes other
/// writes of its key, so exactly one of several concurrent attempts wins. The exclusion covers only
/// this node, so conditional writes are rejected if other nodes accept writes too.
class Group final : public ReplicaGroup {
 public:
  /// Opens the group. `engine` must outlive it.
  /// Errors: catalog errors; precondition_failed if another running process serves the stores.
  [[nodiscard]] static Task<std::unique_ptr<Group>> open(const Context& context, kv::Engine& engine,
                                                         GroupOptions options,
                                                         std::vector<ReplicaStore> stores);
  Group(Group&&) = delete;
  ~Group() override;

  [[nodiscard]] Task<Receipt> put(const Context& context, const std::string& key,
                                  const transfer::Incoming& body,
                                  const WriteOptions& options) override;
  [[nodiscard]] Task<Receipt> remove(const Context& context, const std::string& key,
                                     const WriteOptions& options) override;
  [[nodiscard]] Task<Answer> get(const Context& context, const std::string& key,
                                 const ReadOptions& options) override;
  [[nodiscard]] Task<Head> head(const Context& context, const std::string& key,
                                const ReadOptions& options) override;
  [[nodiscard]] std::unique_ptr<Listing> list(const ListOptions& range,
                                              const ReadOptions& options) override;
  [[nodiscard]] Task<Uploads> uploads(const Context& context, const std::string& store) override;
  [[nodiscard]] GroupStatus status() const override;
  [[nodiscard]] ReplicationMetrics metrics() const override;
  [[nodiscard]] Events& events() override { return events_; }
  [[nodiscard]] asio::awaitable<std::vector<StoreProbe>> probe(const Context& context) override;
  [[nodiscard]] Task<void> close() override;

  // Operations for a topology that chooses the stores itself. The stores in `order` are tried in
  // turn, moving to the next store only after a failure.

  /// After a failure, `write.replaced` covers any version that this attempt may have stored.
  [[nodiscard]] Task<Receipt> write_to(const Context& context, const std::vector<Member*>& order,
                                       ClientWrite& write);
  [[nodiscard]] Task<Answer> get_from(const Context& context, std::vector<Member*> order,
                                      const std::string& key, const ReadOptions& options);
  [[nodiscard]] Task<Head> head_from(const Context& context, std::vector<Member*> order,
                                     const std::string& key, const ReadOptions& options);
  /// Lists the first store in `order` that responds, or fails with the error in `order`.
  [[nodiscard]] static std::unique_ptr<Listing> list_of(Result<std::vector<Member*>> order,
                                                        const ListOptions& range);
  /// Returns this node's member with the given name. Errors: not_found, with a suggestion.
  [[nodiscard]] Result<Member*> find(const std::string& store) const;
  /// Returns the follower that replicates from `peer` to `member`.
  [[nodiscard]] Follower& follower(const Member& member, const replica::Peer& peer);
  /// Returns all replicas of the group, starting with this node's.
  [[nodiscard]] std::vector<replica::Peer*> peers() const;
  /// Returns true if `peer` is paused, unreachable, or failed its last health check.
  [[nodiscard]] bool is_away(const replica::Peer& peer) const;
  [[nodiscard]] TargetRole role_of(const std::string& store) const;
  [[nodiscard]] const GroupOptions& options() const { return options_; }
  /// Sets the primary. From now on, external writes to the other stores replace no versions.
  void set_primary(const std::string& store, std::uint32_t epoch);
  /// `pair_of` returns a target and the store to compare it with: the primary, or in a group
  /// without a primary the first other store, preferring this node's. Errors: not_found for an
  /// unknown target; precondition_failed if another node serves the target.
  struct Pair {
    replica::Peer& source;
    Member& target;
  };
  [[nodiscard]] Result<Pair> pair_of(const std::string& target) const;
  /// Returns the primary if it is local, and otherwise the nearest local member.
  [[nodiscard]] Member& home() const;
  /// Returns the clock that timestamps this node's writes.
  [[nodiscard]] HybridClock& clock() { return clock_; }
  /// Checks that the other nodes accept this node, without which its reads and writes are useless.
  /// Errors: unavailable if they know another process under this node's name, or if at least half
  /// of the group has different settings.
  [[nodiscard]] Result<void> check_membership() const;

  /// Durably pauses or resumes replication to and from `store`. A paused store still accepts
  /// writes. Errors: not_found.
  [[nodiscard]] Task<void> set_paused(const std::string& store, bool is_paused);

  /// Stops starting copies, and waits briefly for the copies in flight. Call before `close`,
  /// because an interrupted copy leaves its key in doubt after the restart.
  [[nodiscard]] asio::awaitable<void> finish_copies(const Context& context);

  /// Adds a store on this node. The feeds then fill it.
  /// Errors: as for `open`; invalid_argument if the name is in use; precondition_failed if the
  /// store belongs to another group, or if a removed store had the same name and a different URL.
  [[nodiscard]] Task<void> add(const Context& context, ReplicaStore store, TargetRole role);
  /// Removes a store, keeping its objects. It stays open until `close`. Errors: not_found.
  [[nodiscard]] Task<void> remove(const std::string& store);
  /// Sets CopyLimits::workers for `store`. Errors: not_found.
  [[nodiscard]] Result<void> set_workers(const std::string& store, std::size_t workers);

  /// See ReplicatedStore::import_change.
  [[nodiscard]] Task<ExternalChange> import_change(const Context& context, const std::string& key,
                                                   const ChangeHint& hint);
  /// Compares each store with its catalog and imports external changes. Stores that cannot be
  /// compared are listed in the report's `skipped`.
  [[nodiscard]] asio::awaitable<ScanReport> scan(const Context& context);

  /// Makes the local `store` apply `known`, an offer from the remote store `from`, ahead of the
  /// feed. Additional errors: not_found for an unknown store.
  [[nodiscard]] Task<void> take(const Context& context, const std::string& store,
                                const std::string& from, const catalog::FeedEntry& known);

  /// See ReplicatedStore::review and `resolve`.
  [[nodiscard]] Task<ReviewPage> review(const Context& context, const ReviewQuery& query);
  [[nodiscard]] Task<void> resolve(const Context& context, const std::string& id,
                                   ReviewAction action);

  /// Returns the status of a local store, for reporting to other nodes.
  [[nodiscard]] replica::SelfReport report_of(const std::string& store) const;
  void set_alerts(const AlertLimits& alerts) { options_.alerts = alerts; }

  /// Returns this node's members in config order. Copy the vector before suspending, because stores
  /// can be added and removed. Each Member stays valid for the lifetime of the group.
  [[nodiscard]] const std::vector<Member*>& members() const { return members_; }

 private:
  class Walk;

  Group(World& world, kv::Engine& engine, GroupOptions options);
  [[nodiscard]] Task<Member*> open_member(ReplicaStore store);
  void connect_members();
  [[nodiscard]] Context background() const;
  [[nodiscard]] Task<void> forget_others();
  [[nodiscard]] bool was_unreachable(const Member& member) const;
  [[nodiscard]] Task<void> start(const Context& opening);
  [[nodiscard]] asio::awaitable<std::vector<Member*>> marked_by_others(const Context& context);
  [[nodiscard]] Task<void> take_over(const Context& context,
                                     const std::vector<Member*>& stores) const;
  [[nodiscard]] asio::awaitable<void> verify_catalogs(Context context,
                                                      std::optional<std::vector<Member*>> marked);
  [[nodiscard]] asio::awaitable<void> renew_all(const Member* renewed, replica::Outdated outdated);
  [[nodiscard]] std::vector<ReviewItem> dead_letters(const Member& member) const;
  [[nodiscard]] Task<void> resolve_conflict(const Context& context, const std::string& name,
                                            ReviewAction action);
  [[nodiscard]] Task<void> restore_conflict(const Context& context, Member& keeper,
                                            const std::string& name);
  [[nodiscard]] Task<void> retry(const Context& context, Member& member, const std::string& key);
  [[nodiscard]] asio::awaitable<void> count_conflicts(const Context& context, Member& member) const;
  [[nodiscard]] std::vector<Member*> nearest(const std::string& region) const;
  [[nodiscard]] Result<std::vector<Member*>> writers(const WriteOptions& options) const;
  [[nodiscard]] Result<std::vector<Member*>> readers(const ReadOptions& options) const;
  [[nodiscard]] Receipt receipt_of(const Member& member, replica::Written written) const;
  [[nodiscard]] Task<KeyRwLocks::Turn> take_turn(const Context& context, const std::string& key,
                                                 const std::optional<Expected>& expected);
  [[nodiscard]] Task<replica::Written> write_at(const Context& context, const Member& to,
                                                const ClientWrite& write);
  [[nodiscard]] Task<void> prepare(const Context& context, const Member& to, const std::string& key,
                                   const std::optional<Expected>& expected);
  [[nodiscard]] Task<void> replicate_from(const Context& context, const Member& from,
                                          const Member& to, const std::string& key);
  [[nodiscard]] Task<catalog::Clock> known_of(const Context& context, const std::string& key) const;
  [[nodiscard]] std::size_t write_quorum_for(Mode mode) const;
  [[nodiscard]] bool quorums_overlap() const;
  [[nodiscard]] Task<Receipt> acknowledge(const Context& context, const Member& writer,
                                          const std::string& key, replica::Written written,
                                          const WriteOptions& options);
  [[nodiscard]] Task<std::vector<Acks::Ask>> others_of(const Context& context, const Member& writer,
                                                       const std::string& key, Mode mode);
  [[nodiscard]] std::vector<replica::Peer*> remote_peers() const;
  [[nodiscard]] Task<void> replicate_newest(const Context& context, const std::string& key,
                                            const Newest& newest, const Member& to) const;
  [[nodiscard]] Task<std::vector<Member*>> holders(const Context& context, const std::string& key,
                                                   const ReadOptions& options) const;
  [[nodiscard]] asio::awaitable<void> maintenance_loop(Context context, Member& member);
  [[nodiscard]] asio::awaitable<void> check_store(const Context& context, Member& member);
  [[nodiscard]] static asio::awaitable<void> scan(const Context& context, Member& member,
                                                  ScanReport& report);
  [[nodiscard]] asio::awaitable<void> drop_old_conflicts(Context context);
  [[nodiscard]] asio::awaitable<void> watch_conflicts(Context context);
  [[nodiscard]] asio::awaitable<void> expire_versions(Context context);
  [[nodiscard]] asio::awaitable<void> watch(Context context);
  void report_changes();
  [[nodiscard]] TargetStatus status_of(const Member& member, WallTime now) const;
  [[nodiscard]] TargetStatus status_of(const replica::RemoteReplica& remote, WallTime now) const;

  World& world_;
  kv::Engine& engine_;
  GroupOptions options_;
  HybridClock clock_;
  Events events_;
  StatusWatch watch_;
  std::unique_ptr<LastMarkers> markers_;
  replica::Roles roles_;
  std::deque<Member> all_members_;  ///< includes removed members
  std::vector<Member*> members_;
  std::deque<Follower> all_followers_;  ///< includes retired followers
  std::vector<Follower*> followers_;
  KeyRwLocks turns_;
  GroupCounts counts_;
  bool has_forgotten_ = false;  ///< the catalogs have forgotten the peers that left the group
  CancelSource stopped_;
  TaskGroup tasks_;
};

}  // namespace godwit::group

#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "godwit/review.h"
#include "quorum/quorum.h"
#include "topology/follower.h"
#include "topology/metrics.h"
#include "topology/replica_group.h"
#include "topology/status_watch.h"
#include "topology/write_turns.h"

namespace godwit::topology {

/// One store of a group whose stores all take writes.
struct ReplicaStore {
  std::string name;
  std::string region;
  std::unique_ptr<Store> store;
};

/// What a store is to a group with a primary while it is a target.
struct TargetRole {
  int priority = 1;              ///< in a failover: lower first
  bool is_read_replica = false;  ///< never primary, and does not count for Mode::semi_sync
  Duration sync_timeout{};       ///< that a write waits for its ack; 0: as long as the call may
  CopyLimits limits = {};
};

struct MultiPrimaryOptions {
  std::string group;
  std::string region;    ///< of this node; "": that of the first store
  std::string data_dir;  ///< catalogs are kept there
  Topology topology = Topology::multi_primary;
  std::string primary = {};  ///< of primary_replica, until `set_primary`; "": not known yet
  Mode mode = Mode::async;   ///< of writes that name none
  OnInsufficientAcks on_insufficient_acks = OnInsufficientAcks::fail;
  std::size_t min_sync_replicas = 1;  ///< stores beside the first one that semi_sync waits for
  std::size_t read_quorum = 1;        ///< stores that must answer a read
  ConflictPolicy policy = ConflictPolicy::last_write_wins;
  Joiner joiner = {};  ///< of ConflictPolicy::merge
  Duration late_write_window = std::chrono::minutes(1);
  Duration max_clock_drift = std::chrono::minutes(1);
  Duration health_check_interval = std::chrono::seconds(30);
  Duration health_check_timeout = std::chrono::seconds(5);
  Bytes part_size = 16 * kMiB;  ///< see replica::ReplicaOptions
  AlertLimits alerts = {};
  Duration max_replication_lag = std::chrono::seconds(5);  ///< where `alerts` has no other limit
  Duration archive_retention = std::chrono::days(30);      ///< of lost conflicts; 0: for ever
  Duration keep_versions{};                                ///< 0: none are
  Detection detection = {};
  std::vector<replica::RemoteReplica*> remote = {};  ///< they outlive the group
  std::map<std::string, TargetRole> roles = {};      ///< by store
  /// Where one process serves all stores, and pings them (store_check.h): so long `open`
  /// waits for such a process to answer, if one has marked the stores. 0: this one takes over.
  Duration other_process_patience{};
  std::function<void(Duration)> on_wait = {};  ///< is told when `open` begins to wait for that
};

/// Stores that all take writes, served by one process: each has a replica (replica/replica.h), and
/// follows the feeds of all others.
///
/// A write goes to the store of its region, and is acknowledged when that has it, and as many
/// others as the mode says. A read is answered by the nearest store that has the version it was
/// asked for, or the newest of `read_quorum` stores.
///
/// `leaderless` is the same with two numbers that make each read see all that was acknowledged
/// before. There any store may take any write.
///
/// A write that has a condition is checked against the newest that all stores know, and no other
/// write of its key begins meanwhile: so one of several wins. Other nodes would not wait: where
/// there are some it is refused.
class MultiPrimary final : public ReplicaGroup {
 public:
  /// `engine` outlives the group. Failure: the catalogs'; precondition_failed where another process
  /// answers.
  [[nodiscard]] static Task<std::unique_ptr<MultiPrimary>> open(const Context& context,
                                                                kv::Engine& engine,
                                                                MultiPrimaryOptions options,
                                                                std::vector<ReplicaStore> stores);
  MultiPrimary(MultiPrimary&&) = delete;
  ~MultiPrimary() override;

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

  // For a topology that says itself which stores take a write, or answer a read: those of `order`,
  // the best first; the others only where these do not answer.

  /// After a failure `write.replaced` has what this try may have left.
  [[nodiscard]] Task<Receipt> write_to(const Context& context, const std::vector<Member*>& order,
                                       ClientWrite& write);
  [[nodiscard]] Task<Answer> get_from(const Context& context, std::vector<Member*> order,
                                      const std::string& key, const ReadOptions& options);
  [[nodiscard]] Task<Head> head_from(const Context& context, std::vector<Member*> order,
                                     const std::string& key, const ReadOptions& options);
  /// Of the first that answers. Fails as `order` does.
  [[nodiscard]] static std::unique_ptr<Listing> list_of(Result<std::vector<Member*>> order,
                                                        const ListOptions& range);
  /// Failure: not_found, with the nearest name.
  [[nodiscard]] Result<Member*> find(const std::string& store) const;
  /// Who brings `member` what `peer` has.
  [[nodiscard]] Follower& follower(const Member& member, const replica::Peer& peer);
  /// All replicas of the group, this node's first.
  [[nodiscard]] std::vector<replica::Peer*> peers() const;
  /// It is paused, or has failed its last check.
  [[nodiscard]] bool is_away(const replica::Peer& peer) const;
  [[nodiscard]] TargetRole role_of(const std::string& store) const;
  [[nodiscard]] const MultiPrimaryOptions& options() const { return options_; }
  /// From now on what others put into the other stores replaces no version of the group.
  void set_primary(const std::string& store, std::uint32_t epoch);
  /// With whom a store is compared: the primary; without one the first other store, of this node if
  /// it has one. Failure: not_found for a name that is no target's; precondition_failed for one
  /// that another node serves.
  struct Pair {
    replica::Peer& source;
    Member& target;
  };
  [[nodiscard]] Result<Pair> pair_of(const std::string& target) const;
  /// The store of this node whose catalog is best asked: the primary, else the nearest.
  [[nodiscard]] Member& home() const;
  /// That gives the writes of this node their times.
  [[nodiscard]] HybridClock& clock() { return clock_; }
  /// Failure: unavailable where the others take another process for this node, or where half of the
  /// group has other settings: what it takes or shows is of no use then.
  [[nodiscard]] Result<void> check_membership() const;

  /// From now on, also after the next opening, the store takes writes and exchanges nothing with
  /// the others; or it does again. Failure: not_found.
  [[nodiscard]] Task<void> set_paused(const std::string& store, bool is_paused);

  /// Before `close`: begins no further copy, and waits a moment for those under way. One that is
  /// cut off would leave its key in doubt after the restart.
  [[nodiscard]] asio::awaitable<void> finish_copies(const Context& context);

  /// A store more, of this node; it is filled by the feeds. Failure: as `open`; invalid_argument
  /// for a name that is taken; precondition_failed for a store of another group, and for a name
  /// that was removed with another URL.
  [[nodiscard]] Task<void> add(const Context& context, ReplicaStore store, TargetRole role);
  /// Its objects stay. It is closed with the group. Failure: not_found.
  [[nodiscard]] Task<void> remove(const std::string& store);
  /// See CopyLimits. Failure: not_found.
  [[nodiscard]] Result<void> set_workers(const std::string& store, std::size_t workers);

  /// See ReplicatedStore::import_change.
  [[nodiscard]] Task<ExternalChange> import_change(const Context& context, const std::string& key,
                                                   const ChangeHint& hint);
  /// Compares each store with its catalog: what others have written there is imported. A store that
  /// cannot be compared is in `skipped`.
  [[nodiscard]] asio::awaitable<ScanReport> scan(const Context& context);

  /// Has a store of this node take at once what `from`, one of another node, knows of a key.
  /// Failure also: not_found for a store that is none.
  [[nodiscard]] Task<void> take(const Context& context, const std::string& store,
                                const std::string& from, const catalog::Offer& known);

  /// See ReplicatedStore::review and `resolve`.
  [[nodiscard]] Task<ReviewPage> review(const Context& context, const ReviewQuery& query);
  [[nodiscard]] Task<void> resolve(const Context& context, const std::string& id,
                                   ReviewAction action);

  /// How a store of this node is doing, for those of others.
  [[nodiscard]] replica::SelfReport report_of(const std::string& store) const;
  void set_alerts(const AlertLimits& alerts) { options_.alerts = alerts; }

  /// In the order of the stores. Copy it before you wait: stores come and go. Each lives as long as
  /// the group.
  [[nodiscard]] const std::vector<Member*>& members() const { return members_; }

 private:
  class Walk;

  MultiPrimary(World& world, kv::Engine& engine, MultiPrimaryOptions options);
  [[nodiscard]] Task<Member*> open_member(ReplicaStore store);
  void connect_members();
  [[nodiscard]] Context background() const;
  [[nodiscard]] Task<void> forget_others();
  [[nodiscard]] bool was_away(const Member& member) const;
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
  [[nodiscard]] Task<WriteTurns::Turn> take_turn(const Context& context, const std::string& key,
                                                 const std::optional<Expected>& expected);
  [[nodiscard]] Task<replica::Written> write_at(const Context& context, const Member& to,
                                                const ClientWrite& write);
  [[nodiscard]] Task<void> prepare(const Context& context, const Member& to, const std::string& key,
                                   const std::optional<Expected>& expected);
  [[nodiscard]] Task<void> replicate_from(const Context& context, const Member& from,
                                          const Member& to, const std::string& key);
  [[nodiscard]] Task<catalog::Clock> known_of(const Context& context, const std::string& key) const;
  [[nodiscard]] std::size_t stores_of(Mode mode) const;
  [[nodiscard]] bool reads_see_all() const;
  [[nodiscard]] Task<Receipt> acknowledge(const Context& context, const Member& writer,
                                          const std::string& key, replica::Written written,
                                          const WriteOptions& options);
  [[nodiscard]] Task<std::vector<quorum::Acks::Ask>> others_of(const Context& context,
                                                               const Member& writer,
                                                               const std::string& key, Mode mode);
  [[nodiscard]] std::vector<replica::Peer*> remote_peers() const;
  [[nodiscard]] Task<void> replicate_newest(const Context& context, const std::string& key,
                                            const quorum::Newest& newest, const Member& to) const;
  [[nodiscard]] Task<std::vector<Member*>> holders(const Context& context, const std::string& key,
                                                   const ReadOptions& options) const;
  [[nodiscard]] asio::awaitable<void> look_after(Context context, Member& member);
  [[nodiscard]] asio::awaitable<void> check_store(const Context& context, Member& member);
  [[nodiscard]] static asio::awaitable<void> scan(const Context& context, Member& member,
                                                  ScanReport& report);
  [[nodiscard]] asio::awaitable<void> drop_old_conflicts(Context context);
  [[nodiscard]] asio::awaitable<void> watch_conflicts(Context context);
  [[nodiscard]] asio::awaitable<void> expire_versions(Context context);
  [[nodiscard]] asio::awaitable<void> watch(Context context);
  void tell_changes();
  [[nodiscard]] TargetStatus status_of(const Member& member, WallTime now) const;
  [[nodiscard]] TargetStatus status_of(const replica::RemoteReplica& remote, WallTime now) const;

  World& world_;
  kv::Engine& engine_;
  MultiPrimaryOptions options_;
  HybridClock clock_;
  Events events_;
  StatusWatch watch_;
  std::unique_ptr<LastMarkers> markers_;
  replica::Roles roles_;
  std::deque<Member> all_members_;  ///< also those that were removed
  std::vector<Member*> members_;
  std::deque<Follower> all_followers_;  ///< the same
  std::vector<Follower*> followers_;
  WriteTurns turns_;
  GroupCounts counts_;
  bool has_forgotten_ = false;  ///< those who have left the group
  CancelSource stopped_;
  TaskGroup tasks_;
};

}  // namespace godwit::topology

#pragma once

#include "group/catalog_dumps.h"
#include "group/catalog_view.h"
#include "group/maintenance.h"
#include "group/read_path.h"
#include "group/record_journal.h"
#include "group/write_path.h"

namespace godwit::group {

/// A group of any topology, as the core sees it.
class RoutedGroup : public GroupInterface {
 public:
  /// Executes `write` at the primary, on any node. Without a primary, uses the local `store`.
  [[nodiscard]] virtual Task<Receipt> write_at(const Context& context, const std::string& store,
                                               ClientWrite& write) = 0;
};

/// A group whose stores all accept writes. Each store has a replica (replica/replica.h) and follows
/// all other stores' change feeds. Group implements the multi_primary and leaderless topologies and
/// is the base on which src/primary builds. It owns the parts that do the work; see README.md.
class Group final : public RoutedGroup {
 public:
  /// Opens the group. `engine` must outlive it.
  /// Errors: catalog errors; precondition_failed if another running process serves the stores.
  [[nodiscard]] static Task<std::unique_ptr<Group>> open(const Context& context, kv::Engine& engine,
                                                         GroupOptions options,
                                                         std::vector<ReplicaStore> stores);

  [[nodiscard]] Task<Receipt> apply(const Context& context, const std::string& key,
                                    replica::Operation operation,
                                    const WriteParams& options) override {
    return writes_.apply(context, key, std::move(operation), options);
  }
  [[nodiscard]] Task<Receipt> write_at(const Context& context, const std::string& store,
                                       ClientWrite& write) override;
  [[nodiscard]] Task<ReadResult> get(const Context& context, const std::string& key,
                                     const ReadOptions& options) override {
    return reads_.get(context, key, options);
  }
  [[nodiscard]] Task<Head> head(const Context& context, const std::string& key,
                                const ReadOptions& options) override {
    return reads_.head(context, key, options);
  }
  [[nodiscard]] std::unique_ptr<Listing> list(const ListOptions& range,
                                              const ReadOptions& options) override {
    return list_from(reads_.candidates(options), range);
  }
  [[nodiscard]] Task<RecordChanges> record_changes(const Context& context,
                                                   const RecordQuery& query) override {
    return journal_.read(context, *this, query);
  }
  [[nodiscard]] LocalView& local_view() override { return local_view_; }
  [[nodiscard]] GroupStatus status() const override { return reporter_.status(); }
  [[nodiscard]] ReplicationMetrics metrics() const override { return reporter_.metrics(); }
  [[nodiscard]] Events& events() override { return events_; }
  [[nodiscard]] asio::awaitable<std::vector<StoreProbe>> probe(const Context& context) override;
  [[nodiscard]] Task<void> close() override;

  [[nodiscard]] const GroupOptions& options() const { return replicas_.options(); }
  [[nodiscard]] ReplicaSet& replicas() { return replicas_; }
  [[nodiscard]] const ReplicaSet& replicas() const { return replicas_; }
  [[nodiscard]] WritePath& writes() { return writes_; }
  [[nodiscard]] ReadPath& reads() { return reads_; }
  [[nodiscard]] RecordJournal& journal() { return journal_; }
  [[nodiscard]] CatalogDumps& dumps() { return dumps_; }

  /// Adds a local store and starts copying the group's objects to it. Errors: see ReplicaSet::add.
  [[nodiscard]] Task<void> add_store(const Context& context, ReplicaStore store, TargetRole role);
  /// Accepts whatever is at the location of `member` as a new store, and restarts its initial sync.
  /// The catalog stays, so the store is refilled like an emptied one. Errors: catalog errors.
  [[nodiscard]] Task<void> replace_store(Member& member);
  /// Starts replicating from another node's replica. See ReplicaSet::add_remote.
  void add_remote(replica::RemoteReplica& remote, TargetRole role);
  /// Removes a store, keeping its objects. It stays open until `close`. Errors: not_found.
  [[nodiscard]] Task<void> remove_store(const std::string& name) { return replicas_.remove(name); }
  /// Durably pauses or resumes replication to and from `store`. A paused store still accepts
  /// writes. Errors: not_found.
  [[nodiscard]] Task<void> pause(const std::string& store) { return set_paused(store, true); }
  [[nodiscard]] Task<void> resume(const std::string& store) { return set_paused(store, false); }
  /// Sets the number of concurrent copies to `store`. Errors: not_found.
  [[nodiscard]] Result<void> set_workers(const std::string& store, std::size_t workers);
  void set_alerts(const AlertLimits& alerts) { reporter_.set_alerts(alerts); }
  /// Counts a conflict that an operator has resolved, for `metrics`.
  void count_resolved_conflict() { ++counts_.conflicts_resolved; }
  /// Starts no new object copies, and waits briefly for those in flight. Call before `close`: an
  /// interrupted copy has an unknown outcome, which delays writes of its key after the restart.
  [[nodiscard]] asio::awaitable<void> finish_copies(const Context& context);

  /// Replicates another program's write or delete of `key`. See ReplicatedStore::import_change.
  [[nodiscard]] Task<ExternalChange> import_change(const Context& context, const std::string& key,
                                                   const ChangeHint& hint);
  /// Compares each store with its catalog and imports external changes. Stores that cannot be
  /// compared are listed in the report's `skipped`.
  [[nodiscard]] asio::awaitable<ScanReport> scan(const Context& context);

  /// Makes the local `store` apply a push from another node, and returns what the store then holds.
  /// Errors: see Follower::accept; not_found for an unknown store.
  [[nodiscard]] Task<replica::Holding> apply_pushed(const Context& context,
                                                    const std::string& store,
                                                    const replica::Push& push);
  /// Returns the status of a local store, for reporting to other nodes.
  [[nodiscard]] replica::SelfReport report_of(const std::string& store) const {
    return reporter_.report_of(store);
  }

 private:
  Group(World& world, kv::Engine& engine, GroupOptions options);
  [[nodiscard]] Task<void> start(const Context& context, std::vector<ReplicaStore> stores);
  [[nodiscard]] Task<void> set_paused(const std::string& store, bool is_paused);

  CancelSource stopped_;
  const Context background_;  ///< for `tasks_`; cancelled by `stopped_`
  TaskGroup tasks_;
  Events events_;
  GroupCounts counts_;
  RecordJournal journal_;
  ReplicaSet replicas_;
  WritePath writes_{replicas_, events_, counts_, tasks_, background_};
  ReadPath reads_{replicas_, counts_};
  CatalogView local_view_{replicas_};
  StatusReporter reporter_{background_.world(), replicas_, events_, counts_};
  CatalogDumps dumps_;
  StartupCheck startup_{replicas_};
  ConditionVariable sync_restarted_;
  Maintenance maintenance_{replicas_, reporter_, events_, tasks_, background_};
};

}  // namespace godwit::group

#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <unordered_map>
#include <utility>
#include <vector>

#include "catalog/tables.h"
#include "kv/database.h"
#include "world/condition.h"
#include "world/signal.h"
#include "world/world.h"

namespace godwit {
class Bulkhead;
}  // namespace godwit

namespace godwit::catalog {

class Prefetcher;

/// Returns a random, nonzero replica ID. IDs have only 48 bits because every row stores several.
[[nodiscard]] ReplicaId random_id(World& world);

/// The catalog's state for one key, including any write in flight.
struct KeyState {
  Record record;
  StoredObject stored;
  std::optional<Dot> pending;         ///< the version that an unfinished write is storing, if any
  Record change = {};                 ///< the new key state if that write succeeds
  StoredObject expected_object = {};  ///< the part sizes of that write's object
  FeedPosition position = 0;          ///< of `record` in the change feed; 0: the key has no row
};
/// A key and its catalog entry.
struct CatalogRow {
  std::string key;
  Entry entry;
  HybridTime gap_since = {};  ///< since when the object is missing; set only by Catalog::gaps
};

/// A key that is a hole, or was one until recently.
struct HoleRow {
  std::string key;
  Entry entry;
  Hole hole;
};

/// The durable, asynchronous interface to CatalogTables. Concurrent calls are batched so that they
/// share one fsync (group commit).
///
/// Errors: all calls can fail with a database error. The call then has no effect; in particular, a
/// write stays logged as pending if `finish` fails.
///
/// No caller waits for a hung database: a call fails with cancelled or timed_out about a second
/// after its `context` has ended. Only a `write` without a context waits to the end, for callers
/// that must know whether their step was committed.
///
/// Thread safety: engine executor only.
class Catalog {
 public:
  /// Opens or creates a catalog. Fails with precondition_failed if another process has it open.
  [[nodiscard]] static Task<std::unique_ptr<Catalog>> open(World& world, kv::Engine& engine,
                                                           const std::string& directory);
  Catalog(Catalog&&) = delete;
  ~Catalog();

  /// `write` runs `step` on the blocking pool after all earlier steps, and returns its result once
  /// the changes are committed. `step` has the signature Result<T>(CatalogTables&, RowBatch&).
  using Step = std::move_only_function<Result<void>(CatalogTables&, RowBatch&)>;
  template <class F, class R = std::invoke_result_t<F&, CatalogTables&, RowBatch&>>
  [[nodiscard]] asio::awaitable<R> write(F step, kv::Durability durability) {
    return write(endless_, std::move(step), durability);
  }
  /// Like `write`, but stops waiting for a hung disk: fails with cancelled or timed_out if
  /// `context` has ended and the call has waited for a second. `step` still runs later, in its
  /// place in the queue. REQUIRES: `step` owns all data that it uses.
  template <class F, class R = std::invoke_result_t<F&, CatalogTables&, RowBatch&>>
  [[nodiscard]] asio::awaitable<R> write(const Context& context, F step,
                                         kv::Durability durability) {
    const auto result = std::make_shared<std::optional<R>>();
    Step run = [result, step = std::move(step)](CatalogTables& tables,
                                                RowBatch& changes) mutable -> Result<void> {
      const R& returned = result->emplace(step(tables, changes));
      if (!returned) return std::unexpected(returned.error());
      return {};
    };
    auto committed = co_await commit(context, std::move(run), durability);
    if (!committed) co_return std::unexpected(std::move(committed).error());
    co_return *std::move(*result);
  }
  /// Announces that the next step reads the entry of `key`, so that a remote database can fetch the
  /// rows of the whole batch in one round trip.
  void will_read(std::string_view key);
  /// Returns true if the catalog had the row `kReplacedKey` when it was opened.
  [[nodiscard]] bool was_replaced() const { return was_replaced_; }
  /// Returns the URL of the catalog's database, or "" if the catalog is in `data_dir`.
  [[nodiscard]] std::string_view database_url() const { return database_->url(); }
  /// Sets a boolean field of ReplicaState, such as `is_paused`.
  [[nodiscard]] Task<void> set(CatalogTables::Flag flag, bool value, kv::Durability durability);
  /// `write_behind` does not wait: it calls `on_commit` on the executor with the commit's result.
  using OnCommit = std::move_only_function<void(const Result<void>&)>;
  void write_behind(Step step, OnCommit on_commit);
  /// Returns up to `limit` changes after position `after`. Fsyncs first: peers see durable state.
  [[nodiscard]] Task<FeedPage> read_feed(const Context& context, FeedPosition after,
                                         std::size_t limit);
  /// Like `read_feed`, for the older versions of `key`. See CatalogTables::history_page.
  [[nodiscard]] Task<FeedPage> read_history(const Context& context, const std::string& key,
                                            FeedPosition after, std::size_t limit);

  /// Returns the current versions of one key, for a peer. Fsyncs first, so the result is durable.
  [[nodiscard]] Task<FeedEntry> read_key(const Context& context, const std::string& key);
  /// Returns the committed state of `key` without waiting for queued writes.
  [[nodiscard]] Task<KeyState> find(const Context& context, const std::string& key) const;

  /// Returns the entry of `key` after all queued writes, including those from `write_behind`.
  [[nodiscard]] Task<Entry> find_latest(const Context& context, const std::string& key);

  /// Returns the next batch of rows whose keys start with `prefix` and sort after `after`, in key
  /// order. An empty result marks the end.
  [[nodiscard]] Task<std::vector<CatalogRow>> rows(const Context& context,
                                                   const std::string& prefix,
                                                   const std::string& after) const;
  /// Calls `visit` on the blocking pool for the committed rows whose keys start with `prefix`,
  /// from the key `first` on. All keys are object keys, including kv::WalkStep::skip_to.
  using EntryVisitor = std::function<kv::WalkStep(std::string_view key, Entry& entry)>;
  [[nodiscard]] Task<void> walk(const Context& context, const std::string& prefix,
                                const std::string& first, const EntryVisitor& visit) const {
    return walk_table(context, 'r', prefix, first, visit);
  }
  /// Like `walk`, for the older versions that have a label. All keys come from `history_name`
  /// or `alias_prefix`.
  [[nodiscard]] Task<void> walk_history(const Context& context, const std::string& prefix,
                                        const std::string& first, const EntryVisitor& visit) const {
    return walk_table(context, 'v', prefix, first, visit);
  }
  /// Counts the committed user objects below `prefix`. Cost: constant for "" and for a first
  /// segment such as "photos/". Other prefixes need a scan, which fails when `context` ends.
  /// For one of the `overhead_prefixes`, returns the overhead instead.
  [[nodiscard]] Task<Usage> usage(const Context& context, const std::string& prefix) const;
  /// Calls `watcher` after each commit of a system record, with the record's key. Passes nullopt if
  /// unknown records may have changed.
  using RecordWatcher = std::function<void(const std::optional<std::string>& key)>;
  void watch_records(RecordWatcher watcher) { record_watcher_ = std::move(watcher); }
  /// Returns a counter of the changes of the system records in `folder`, such as "keys".
  [[nodiscard]] std::uint64_t generation(std::string_view folder) const;
  /// Waits until all queued writes are committed.
  [[nodiscard]] Task<void> drain(const Context& context);
  /// Returns up to `limit` keys after `after` whose external delete awaits review.
  [[nodiscard]] Task<std::vector<CatalogRow>> held_deletes(const Context& context,
                                                           const std::string& after,
                                                           std::size_t limit) const;
  /// Returns the next batch of holes after the key `after`, including closed ones that still have
  /// their details. An empty result marks the end.
  [[nodiscard]] Task<std::vector<HoleRow>> holes(const Context& context,
                                                 const std::string& after) const;
  /// Returns a committed row of a table that another layer encodes, such as `held_change_key`.
  [[nodiscard]] Task<std::optional<std::string>> raw_row(const Context& context,
                                                         std::string key) const;
  /// Returns the next batch of such rows below `prefix`, after the row `after`. An empty result
  /// marks the end.
  [[nodiscard]] Task<std::vector<kv::Row>> raw_rows(const Context& context,
                                                    const std::string& prefix,
                                                    const std::string& after) const;
  /// Returns the unfinished store writes by key. After a restart, their outcome is unknown.
  [[nodiscard]] const std::unordered_map<std::string, PendingWrite>& pending() const {
    return pending_;
  }
  /// Returns the replica's state as of the last commit.
  [[nodiscard]] const ReplicaState& self() const { return self_; }
  /// Waits for the next commit.
  [[nodiscard]] asio::awaitable<void> changed() { co_await changed_.wait(); }
  /// Waits for the next commit, for at most `max_wait`. Errors: cancelled or timed_out if `context`
  /// has ended.
  [[nodiscard]] Task<void> wait_for_commit(const Context& context, Duration max_wait) {
    return committed_.wait(context, world_.mono_now() + max_wait);
  }
  /// Wakes all waiters of `changed` and `wait_for_commit`.
  void wake();
  /// Commits queued work and stops the background task. No call may follow.
  [[nodiscard]] Task<void> close();

 private:
  [[nodiscard]] Task<void> walk_table(const Context& context, char table, const std::string& prefix,
                                      const std::string& first, const EntryVisitor& visit) const;

  using Read = std::move_only_function<Result<void>(const CatalogTables&)>;
  struct Batch;

  Catalog(World& world, std::unique_ptr<kv::Database> database);
  [[nodiscard]] Task<void> commit(const Context& context, Step step, kv::Durability durability);
  [[nodiscard]] Task<void> commit(const Context& context, Read read);
  [[nodiscard]] Task<void> wait_for(const Context& context, Batch& batch);
  [[nodiscard]] asio::awaitable<void> work();
  [[nodiscard]] Result<void> execute(Batch& batch);
  void publish(Batch& batch);

  World& world_;
  const Context endless_{world_};
  std::unique_ptr<Bulkhead> threads_;
  std::unique_ptr<kv::Database> database_;
  std::unique_ptr<Prefetcher> prefetcher_;  ///< null unless the database is remote
  bool was_replaced_ = false;
  ReplicaId fresh_id_;
  std::optional<CatalogTables> tables_;  ///< blocking pool only; empty: must be reloaded
  bool is_synced_ = true;                ///< blocking pool only; all writes are on stable storage
  bool has_failed_write_ = false;        ///< blocking pool only; the last write has failed
  ReplicaState self_;
  std::unordered_map<std::string, PendingWrite> pending_;
  std::map<std::string, std::uint64_t, std::less<>> generations_;
  RecordWatcher record_watcher_;
  std::shared_ptr<Batch> next_;
  Signal wake_;
  Signal changed_;
  ConditionVariable committed_;
  bool is_closing_ = false;
  TaskGroup tasks_;
};

/// Returns true if `key` or one of its older versions has a write whose result is not committed.
/// Cost: linear in the number of writes in flight.
[[nodiscard]] bool has_pending_write(const Catalog& catalog, std::string_view key);

}  // namespace godwit::catalog

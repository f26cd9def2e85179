#include "catalog/catalog.h"

#include <mutex>
#include <tuple>

#include "base/packing.h"
#include "catalog/prefetcher.h"
#include "world/bulkhead.h"
#include "world/trace.h"

namespace godwit::catalog {
namespace {

constexpr unsigned kIdBits = 48;
/// Interval at which a waiting call checks its context. A working disk responds sooner, so that the
/// caller gets a definite result.
constexpr Duration kContextCheckInterval = std::chrono::seconds(1);

/// With fewer unfinished writes than this, a batch never waits for more steps.
constexpr std::size_t kMinSiblings = 6;
/// A batch for a local database waits as long as the last fsync took, but at most this long.
constexpr Duration kMaxCommitDelay = std::chrono::milliseconds(1);

/// Returns true if a batch for a remote database should wait for more steps, because many writes
/// are about to end. Source: `commit_delay` and `commit_siblings` in PostgreSQL.
bool should_wait(std::size_t steps, std::size_t pending_writes, std::size_t waited_milliseconds) {
  constexpr std::size_t kMaxSiblings = 16;
  const std::size_t siblings = std::min(pending_writes, kMaxSiblings);
  return siblings >= kMinSiblings && steps < siblings * 3 / 2 && waited_milliseconds < siblings / 2;
}

/// Runs the steps of a batch, and asserts before the commit that the replica has only advanced.
Result<void> run_steps(std::vector<Catalog::Step>& steps, CatalogTables& tables,
                       RowBatch& changes) {
  const ReplicaState& self = tables.self();
  const Dot last_write{self.id, self.counter};
  const FeedPosition feed_end = self.last;
  const VersionVector clock = self.clock;
  for (Catalog::Step& step : steps) GODWIT_CHECK(step(tables, changes));
  GODWIT_ASSERT(self.counter >= last_write.counter || self.id != last_write.replica);
  GODWIT_ASSERT(self.last >= feed_end);
  GODWIT_ASSERT(self.clock.covers(clock));
  return {};
}

std::unexpected<Error> unresponsive(const kv::Database& database, Code code) {
  const std::string place =
      database.is_remote() ? "the catalog's database" : "the disk of data_dir";
  return fail(code, place + " does not respond");
}

/// Runs `work`, which reads `database` and must own its other data, on a reader thread.
template <class F>
asio::awaitable<std::invoke_result_t<F&>> run_read(const Context& context, const Bulkhead& threads,
                                                   const kv::Database& database, F work) {
  const StageTimer reading(context, StageKind::catalog);
  auto result = co_await threads.run(context, {}, std::move(work));
  if (result || result.error().code() != Code::timed_out) co_return result;
  co_return unresponsive(database, Code::timed_out);
}

/// Decodes the rows of a walk for a caller's visitor, which a stuck walk may outlive. Thread-safe.
class LentVisitor {
 public:
  LentVisitor(char table, const Catalog::EntryVisitor& visit) : table_(table), visit_(&visit) {}

  kv::WalkStep operator()(std::string_view key, std::string_view value) {
    Result<Entry> entry = decode_entry(value);
    const std::lock_guard lock(mutex_);
    if (!entry) decoded_ = std::unexpected(entry.error());
    if (!entry || visit_ == nullptr) return {.stops = true};
    kv::WalkStep step = (*visit_)(key.substr(1), *entry);
    if (!step.skip_to.empty()) step.skip_to = table_ + step.skip_to;
    return step;
  }

  /// Ends the use of the caller's visitor. Fails if a row could not be decoded.
  Result<void> take_back() {
    const std::lock_guard lock(mutex_);
    visit_ = nullptr;
    return decoded_;
  }

 private:
  const char table_;
  std::mutex mutex_;
  const Catalog::EntryVisitor* visit_;
  Result<void> decoded_;
};

}  // namespace

ReplicaId random_id(World& world) { return 1 + (world.random() >> (64 - kIdBits)); }

/// The queued updates (steps) and reads that share one database commit and fsync.
struct Catalog::Batch {
  std::vector<Step> steps;
  std::size_t lookups = 0;               ///< the steps of `find_latest`, which change nothing
  std::vector<std::string> needed_rows;  ///< see `will_read`
  std::vector<OnCommit> on_commit;
  std::vector<Read> reads;  ///< run after the steps are on stable storage
  kv::Durability durability = kv::Durability::later;
  Result<void> result;
  ReplicaState self;       ///< the state after the commit
  bool is_loaded = false;  ///< tables were reloaded, so `pending` has all unfinished writes
  std::vector<PendingWrite> pending;
  std::set<std::string> changed_records;
  bool is_done = false;
  ConditionVariable done;

  /// Returns true if the batch is still small, and needs an fsync or has no waiting caller.
  [[nodiscard]] bool gains_from_delay(std::size_t pending_writes) const {
    const bool syncs = durability == kv::Durability::now || (!reads.empty() && !steps.empty());
    const bool is_awaited = !reads.empty() || steps.size() > on_commit.size();
    return pending_writes >= kMinSiblings && steps.size() < pending_writes &&
           (syncs || !is_awaited);
  }
};

Catalog::Catalog(World& world, std::unique_ptr<kv::Database> database)
    : world_(world),
      threads_(std::make_unique<Bulkhead>(world)),
      database_(std::move(database)),
      fresh_id_(random_id(world)),
      next_(std::make_shared<Batch>()),
      wake_(world.executor()),
      changed_(world.executor()),
      tasks_(world.executor()) {
  if (database_->is_remote()) prefetcher_ = std::make_unique<Prefetcher>(*threads_, *database_);
}

Catalog::~Catalog() = default;

Task<std::unique_ptr<Catalog>> Catalog::open(World& world, kv::Engine& engine,
                                             const std::string& directory) {
  using Opened = Result<std::unique_ptr<kv::Database>>;
  auto work = [&engine, &directory]() -> Opened { return engine.open(directory, {}); };
  GODWIT_CO_TRY(auto database, co_await run_blocking(world, std::move(work)));
  auto catalog = std::unique_ptr<Catalog>(new Catalog(world, std::move(database)));
  catalog->tasks_.spawn(catalog->work());
  // The commit also puts a new replica's ID on disk before any peer can see the ID.
  Step first = [&was_replaced = catalog->was_replaced_](CatalogTables& /*tables*/,
                                                        RowBatch& rows) -> Result<void> {
    GODWIT_TRY(const auto row, rows.get(kReplacedKey));
    was_replaced = row.has_value();
    return {};
  };
  auto opened = co_await catalog->commit(catalog->endless_, std::move(first), kv::Durability::now);
  if (!opened) {
    (void)co_await catalog->close();
    co_return std::unexpected(std::move(opened).error());
  }
  co_return catalog;
}

Task<void> Catalog::commit(const Context& context, Step step, kv::Durability durability) {
  next_->steps.push_back(std::move(step));
  if (durability == kv::Durability::now) next_->durability = durability;
  const std::shared_ptr<Batch> batch = next_;
  co_return co_await wait_for(context, *batch);
}

void Catalog::will_read(std::string_view key) {
  if (!prefetcher_) return;
  next_->needed_rows.push_back(record_key(key));
  next_->needed_rows.push_back(usage_key(first_segment(client_key_of(key))));
  for (const std::string_view prefix : overhead_prefixes(key))
    next_->needed_rows.push_back(usage_key(prefix));
}

Task<void> Catalog::set(CatalogTables::Flag flag, bool value, kv::Durability durability) {
  Step step = [flag, value](CatalogTables& tables, RowBatch& /*changes*/) {
    tables.set(flag, value);
    return Result<void>();
  };
  return commit(endless_, std::move(step), durability);
}

void Catalog::write_behind(Step step, OnCommit on_commit) {
  next_->steps.push_back(std::move(step));
  next_->on_commit.push_back(std::move(on_commit));
  wake_.notify_one();
}

Task<void> Catalog::wait_for(const Context& context, Batch& batch) {
  const StageTimer stage(context, StageKind::catalog);
  wake_.notify_one();
  while (!batch.is_done) {
    std::ignore = co_await batch.done.wait(endless_, world_.mono_now() + kContextCheckInterval);
    const Result<void> waiting = batch.is_done ? Result<void>() : context.check();
    if (!waiting) co_return unresponsive(*database_, waiting.error().code());
  }
  co_return batch.result;
}

Task<void> Catalog::commit(const Context& context, Read read) {
  const std::shared_ptr<Batch> batch = next_;
  batch->reads.push_back(std::move(read));
  co_return co_await wait_for(context, *batch);
}

Task<FeedPage> Catalog::read_feed(const Context& context, FeedPosition after, std::size_t limit) {
  const auto page = std::make_shared<FeedPage>();
  Read read = [page, after, limit](const CatalogTables& tables) -> Result<void> {
    GODWIT_TRY(*page, tables.page(after, limit));
    return {};
  };
  GODWIT_CO_CHECK(co_await commit(context, std::move(read)));
  co_return std::move(*page);
}

Task<FeedPage> Catalog::read_history(const Context& context, const std::string& key,
                                     FeedPosition after, std::size_t limit) {
  const auto page = std::make_shared<FeedPage>();
  Read read = [page, key, after, limit](const CatalogTables& tables) -> Result<void> {
    GODWIT_TRY(*page, tables.history_page(key, after, limit));
    return {};
  };
  GODWIT_CO_CHECK(co_await commit(context, std::move(read)));
  co_return std::move(*page);
}

Task<FeedEntry> Catalog::read_key(const Context& context, const std::string& key) {
  const auto offer = std::make_shared<FeedEntry>();
  Read read = [this, offer, key](const CatalogTables& tables) -> Result<void> {
    GODWIT_TRY(Entry entry, CatalogTables::find(RowBatch(*database_), key));
    entry.record.context.join(tables.self().clock);
    *offer = {key, std::move(entry.record), entry.position, std::move(entry.stored), entry.own};
    return {};
  };
  will_read(key);
  GODWIT_CO_CHECK(co_await commit(context, std::move(read)));
  co_return std::move(*offer);
}

Task<KeyState> Catalog::find(const Context& context, const std::string& key) const {
  // Read the pending write first: if the write ends meanwhile, the row read below has its result.
  const auto pending = pending_.find(key);
  KeyState state;
  if (pending != pending_.end()) {
    state.pending = pending->second.stored_dot;
    state.change = pending->second.change;
    state.expected_object = pending->second.expected_object;
  }
  Result<Entry> entry;
  auto cached = database_->get_cached(record_key(key));
  if (!cached && prefetcher_) {
    const Result<void> fetched = co_await prefetcher_->fetch(context, record_key(key));
    if (!fetched && !context.check()) co_return unresponsive(*database_, fetched.error().code());
    GODWIT_CO_CHECK(fetched);
    cached = database_->get_cached(record_key(key));
  }
  if (cached) {
    if (cached->value) entry = decode_entry(*cached->value);
  } else {
    auto work = [this, key]() -> Result<Entry> {
      GODWIT_TRY(const auto row, database_->get(record_key(key)));
      return row ? decode_entry(*row) : Entry{};
    };
    entry = co_await run_read(context, *threads_, *database_, std::move(work));
  }
  GODWIT_CO_CHECK(entry);
  state.record = std::move(entry->record);
  state.stored = std::move(entry->stored);
  state.position = entry->position;
  co_return state;
}

Task<Entry> Catalog::find_latest(const Context& context, const std::string& key) {
  auto step = [key](CatalogTables& /*tables*/, RowBatch& changes) {
    return CatalogTables::find(changes, key);
  };
  will_read(key);
  ++next_->lookups;
  co_return co_await write(context, std::move(step), kv::Durability::later);
}

Task<std::optional<std::string>> Catalog::raw_row(const Context& context, std::string key) const {
  if (auto cached = database_->get_cached(key)) co_return std::move(cached->value);
  auto work = [this, key = std::move(key)] { return database_->get(key); };
  co_return co_await run_read(context, *threads_, *database_, std::move(work));
}

Task<std::vector<kv::Row>> Catalog::raw_rows(const Context& context, const std::string& prefix,
                                             const std::string& after) const {
  auto work = [this, range = rows_below(prefix, after)] { return database_->scan(range); };
  co_return co_await run_read(context, *threads_, *database_, std::move(work));
}

Task<std::vector<CatalogRow>> Catalog::rows(const Context& context, const std::string& prefix,
                                            const std::string& after) const {
  auto work = [this, prefix, after]() -> Result<std::vector<CatalogRow>> {
    const kv::Range range = rows_below(record_key(prefix), record_key(after));
    GODWIT_TRY(const auto found, database_->scan(range));
    std::vector<CatalogRow> rows;
    for (const kv::Row& row : found) {
      GODWIT_TRY(Entry entry, decode_entry(row.value));
      rows.push_back({row.key.substr(1), std::move(entry)});
    }
    return rows;
  };
  co_return co_await run_read(context, *threads_, *database_, std::move(work));
}

Task<std::vector<CatalogRow>> Catalog::held_deletes(const Context& context,
                                                    const std::string& after,
                                                    std::size_t limit) const {
  auto work = [this, after, limit]() -> Result<std::vector<CatalogRow>> {
    kv::Range range = rows_below(held_key(""), held_key(after));
    range.max_rows = limit;
    GODWIT_TRY(const auto found, database_->scan(range));
    std::vector<CatalogRow> rows;
    for (const kv::Row& row : found) {
      std::string key = row.key.substr(1);
      GODWIT_TRY(Entry entry, CatalogTables::find(RowBatch(*database_), key));
      const HybridTime since{Unpacker(row.value).number()};
      rows.push_back({std::move(key), std::move(entry), since});
    }
    return rows;
  };
  co_return co_await run_read(context, *threads_, *database_, std::move(work));
}

Task<std::vector<HoleRow>> Catalog::holes(const Context& context, const std::string& after) const {
  auto work = [this, after]() -> Result<std::vector<HoleRow>> {
    GODWIT_TRY(const auto found, database_->scan(rows_below(hole_key(""), hole_key(after))));
    std::vector<HoleRow> rows;
    for (const kv::Row& row : found) {
      std::string key = row.key.substr(1);
      GODWIT_TRY(Entry entry, CatalogTables::find(RowBatch(*database_), key));
      GODWIT_TRY(Hole hole, decode_hole(row.value));
      rows.push_back({std::move(key), std::move(entry), std::move(hole)});
    }
    return rows;
  };
  co_return co_await run_read(context, *threads_, *database_, std::move(work));
}

Task<void> Catalog::walk_table(const Context& context, char table, const std::string& prefix,
                               const std::string& first, const EntryVisitor& visit) const {
  const auto visitor = std::make_shared<LentVisitor>(table, visit);
  const kv::Range all = rows_below(table + prefix, "");
  auto work = [this, visitor, from = std::max(all.first, table + first), end = all.end] {
    return database_->walk(from, end, std::ref(*visitor));
  };
  const Result<void> walked = co_await run_read(context, *threads_, *database_, std::move(work));
  const Result<void> decoded = visitor->take_back();
  co_return walked ? decoded : walked;
}

Task<Usage> Catalog::usage(const Context& context, const std::string& prefix) const {
  if (prefix.empty()) co_return self_.usage;
  if (prefix == first_segment(prefix) || !kind_of(prefix).is_user_data) {
    if (const auto cached = database_->get_cached(usage_key(prefix)))
      co_return decode_usage(cached->value);
    auto work = [this, prefix]() -> Result<Usage> {
      GODWIT_TRY(const auto row, database_->get(usage_key(prefix)));
      return decode_usage(row);
    };
    co_return co_await run_read(context, *threads_, *database_, std::move(work));
  }
  Usage usage;
  for (std::string after;;) {
    GODWIT_CO_CHECK(context.check());
    GODWIT_CO_TRY(const std::vector<CatalogRow> batch, co_await rows(context, prefix, after));
    if (batch.empty()) co_return usage;
    for (const CatalogRow& row : batch) usage.add(usage_of(row.key, row.entry));
    after = batch.back().key;
  }
}

std::uint64_t Catalog::generation(std::string_view folder) const {
  const auto found = generations_.find(folder);
  return found == generations_.end() ? 0 : found->second;
}

Task<void> Catalog::drain(const Context& context) {
  Step nothing = [](CatalogTables& /*tables*/, RowBatch& /*changes*/) { return Result<void>(); };
  return commit(context, std::move(nothing), kv::Durability::later);
}

asio::awaitable<void> Catalog::work() {
  Duration commit_delay{};
  while (true) {
    while (next_->steps.empty() && next_->reads.empty() && !is_closing_) co_await wake_.wait();
    if (next_->steps.empty() && next_->reads.empty()) co_return;
    for (std::size_t waited = 0;
         prefetcher_ && should_wait(next_->steps.size(), pending_.size(), waited); ++waited)
      std::ignore = co_await endless_.sleep(std::chrono::milliseconds(1));
    if (commit_delay > Duration::zero() && next_->gains_from_delay(pending_.size()))
      std::ignore = co_await endless_.sleep(commit_delay);
    const MonoTime begun = world_.mono_now();
    const auto batch = std::exchange(next_, std::make_shared<Batch>());
    auto work = [this, batch] { return execute(*batch); };
    batch->result = co_await threads_->run_to_end(Traffic::writes, std::move(work));
    if (!prefetcher_ && batch->durability == kv::Durability::now)
      commit_delay = std::min(world_.mono_now() - begun, kMaxCommitDelay);
    if (batch->result) publish(*batch);
    for (OnCommit& callback : batch->on_commit) callback(batch->result);
    batch->is_done = true;
    batch->done.notify_all();
    if (!batch->steps.empty()) wake();
  }
}

void Catalog::wake() {
  changed_.notify_all();
  committed_.notify_all();
}

void Catalog::publish(Batch& batch) {
  self_ = std::move(batch.self);
  for (const std::string& key : batch.changed_records) {
    const std::string name = key.substr(kSystemKeys.size());
    ++generations_[name.substr(0, name.find('/'))];
    if (record_watcher_) record_watcher_(key);
  }
  // The batch that failed before this one may have been written nonetheless.
  if (batch.is_loaded && record_watcher_) record_watcher_(std::nullopt);
  if (batch.is_loaded) pending_.clear();
  for (PendingWrite& write : batch.pending) {
    if (write.stored_dot) {
      const std::string key = write.key;
      pending_[key] = std::move(write);
    } else {
      pending_.erase(write.key);
    }
  }
}

Result<void> Catalog::execute(Batch& batch) {
  GODWIT_CHECK(database_->prefetch(batch.needed_rows));
  batch.is_loaded = !tables_;
  if (!tables_) {
    GODWIT_TRY(tables_, CatalogTables::load(*database_, fresh_id_));
  }
  // Move the tables out, so that an error forces a reload: a failed step may leave them half
  // updated, and only a batch that succeeds publishes `is_loaded`.
  auto tables = std::exchange(tables_, std::nullopt);
  // A lookup needs a write only to void a failed write, or to check a remote database's owner.
  if (has_failed_write_ || database_->is_remote()) batch.lookups = 0;
  const bool has_changes = batch.steps.size() > batch.lookups;
  const bool has_unsynced_changes = !is_synced_ || has_changes;
  if (!batch.reads.empty() && has_unsynced_changes) batch.durability = kv::Durability::now;
  tables->set_time(HybridTime::at(world_.wall_now()));
  RowBatch changes(*database_);
  GODWIT_CHECK(run_steps(batch.steps, *tables, changes));
  if (has_changes || batch.durability == kv::Durability::now) {
    tables->save(changes);
    const Result<void> written = database_->write(changes.take_batch(), batch.durability);
    has_failed_write_ = !written;
    GODWIT_CHECK(written);
    is_synced_ = batch.durability == kv::Durability::now || database_->is_remote();
  } else {
    GODWIT_ASSERT(changes.take_batch().changes().empty());
  }
  // A peer must never see a state that a power loss could undo.
  GODWIT_ASSERT(batch.reads.empty() || is_synced_);
  for (Read& read : batch.reads) GODWIT_CHECK(read(*tables));
  batch.self = tables->self();
  batch.pending = tables->take_pending();
  batch.changed_records = tables->take_changed_records();
  tables_ = std::move(tables);
  return {};
}

Task<void> Catalog::close() {
  is_closing_ = true;
  wake_.notify_one();
  co_await tasks_.join();
  co_await threads_->join();
  wake();
  co_return Result<void>();
}

bool has_pending_write(const Catalog& catalog, std::string_view key) {
  return std::ranges::any_of(catalog.pending(), [key](const auto& write) {
    return write.first == key || client_key_of(write.first) == key;
  });
}

}  // namespace godwit::catalog

#include "kv/postgres/postgres_database.h"

#include <utility>

#include "kv/postgres/net_changes.h"

namespace godwit::kv::postgres {
namespace {

/// One call of `walk`. Reads ahead: a few rows at first, because many walks stop early, and then
/// enough for a page of an S3 listing.
class TableWalk {
 public:
  TableWalk(FencedTable& table, std::string first, const RowVisitor& visit)
      : table_(table), visit_(visit), next_(std::move(first)) {}

  Result<void> run(const std::string& end) {
    for (std::size_t limit = kFewRows; wants_rows_before(end); limit = kManyRows) {
      GODWIT_CHECK(folder_depth_ ? visit_folders(end, *folder_depth_) : visit_rows(end, limit));
    }
    return {};
  }

 private:
  static constexpr std::size_t kFewRows = 32;
  static constexpr std::size_t kManyRows = 1024;

  [[nodiscard]] bool wants_rows_before(const std::string& end) const {
    return !has_stopped_ && next_ < end;
  }

  Result<void> visit_rows(const std::string& end, std::size_t limit) {
    GODWIT_TRY(const auto rows, table_.scan({next_, end, limit}));
    for (const Row& row : rows) visit(row);
    if (rows.size() < limit) next_ = std::max(next_, end);
    return {};
  }

  /// Visits the first row of each folder, and more rows only if the visitor stays in the folder.
  Result<void> visit_folders(const std::string& end, std::size_t depth) {
    GODWIT_TRY(const auto rows, table_.scan_folders({next_, end, kManyRows}, depth));
    for (const Row& row : rows) {
      visit(row);
      const std::string folder_end = std::min(end, FencedTable::after_folder(row.key, depth));
      for (std::size_t limit = kFewRows; wants_rows_before(folder_end); limit = kManyRows) {
        GODWIT_CHECK(visit_rows(folder_end, limit));
      }
    }
    if (rows.size() < kManyRows) next_ = std::max(next_, end);
    return {};
  }

  void visit(const Row& row) {
    if (has_stopped_ || row.key < next_) return;
    const WalkStep step = visit_(row.key, row.value);
    has_stopped_ = step.stops;
    next_ = std::max(step.skip_to, row.key + '\0');
    if (!step.skips_folder) return;
    const std::string_view folder(step.skip_to.data(), step.skip_to.rfind('/'));
    folder_depth_ = folder.rfind('/') + 1;
  }

  FencedTable& table_;
  const RowVisitor& visit_;
  std::string next_;  ///< the first key that the visitor still wants
  bool has_stopped_ = false;
  std::optional<std::size_t> folder_depth_;  ///< the length of the skipped folders' parent
};

}  // namespace

Result<std::unique_ptr<PostgresDatabase>> PostgresDatabase::open(const Options& options) {
  GODWIT_TRY(pq::Parameters parameters, parameters_of(options.url));
  GODWIT_TRY(auto connection, connect(parameters));
  GODWIT_TRY(const Position inherited, claim_catalog(*connection, options.claim));
  return std::unique_ptr<PostgresDatabase>(
      new PostgresDatabase(options, std::move(parameters), std::move(connection), inherited));
}

Result<std::optional<CatalogInfo>> PostgresDatabase::find(const std::string& url,
                                                          const std::string& name) {
  GODWIT_TRY(const pq::Parameters parameters, parameters_of(url));
  GODWIT_TRY(const auto connection, connect(parameters));
  GODWIT_TRY(auto found, find_catalog(*connection, name));
  if (!found) GODWIT_CHECK(check_may_create(*connection));
  return found;
}

PostgresDatabase::PostgresDatabase(const Options& options, pq::Parameters parameters,
                                   std::unique_ptr<pq::Connection> connection,
                                   const Position& inherited)
    : url_(options.url),
      inherited_(inherited),
      stop_(options.stop),
      on_refusal_(options.on_refusal),
      table_(std::move(parameters), std::move(connection),
             {inherited.id, options.claim.token, inherited.commits}),
      cache_(options.memory) {}

Result<void> PostgresDatabase::prefetch(std::span<const std::string> keys) {
  std::vector<std::string_view> missing;
  for (const std::string& key : keys) {
    if (!cache_.find(key)) missing.emplace_back(key);
  }
  if (!missing.empty()) GODWIT_CHECK(load(missing));
  return {};
}

Result<std::optional<std::string>> PostgresDatabase::get(std::string_view key) {
  if (auto cached = cache_.find(key)) return std::move(cached->value);
  GODWIT_TRY(std::vector<Row> rows, load({&key, 1}));
  if (rows.empty()) return std::nullopt;
  return std::move(rows.front().value);
}

/// Reads the rows of `keys` from the server, and adds them to the cache.
Result<std::vector<Row>> PostgresDatabase::load(std::span<const std::string_view> keys) {
  std::vector<RowCache::Ticket> tickets;
  for (const std::string_view key : keys) tickets.push_back(cache_.reserve(key));
  GODWIT_TRY(std::vector<Row> rows, table_.get(keys));
  for (std::size_t i = 0; i < keys.size(); ++i) {
    const auto row = std::ranges::lower_bound(rows, keys[i], {}, &Row::key);
    const bool exists = row != rows.end() && row->key == keys[i];
    cache_.fill(keys[i], tickets[i],
                exists ? std::optional<std::string_view>(row->value) : std::nullopt);
  }
  return rows;
}

Result<void> PostgresDatabase::write(const Batch& batch, Durability durability) {
  const std::scoped_lock lock(writing_);
  const NetChanges changes(batch);
  const auto is_unchanged = [this](const auto& row) {
    const auto cached = cache_.find(row.first);
    return cached && cached->value == row.second;
  };
  // A durable write is sent even if it changes nothing, because health checks rely on such writes.
  const bool may_skip = durability == Durability::later && changes.erased.empty();
  if (may_skip && std::ranges::all_of(changes.rows, is_unchanged)) return {};
  const RowCache::Ticket ticket = cache_.begin_write(batch);
  Result<void> committed = table_.commit(changes, stop_);
  cache_.end_write(batch, ticket, committed);
  if (!committed && is_refusal(committed.error())) on_refusal_(committed.error());
  if (committed && observer_) observer_(position());
  return committed;
}

Result<std::vector<Row>> PostgresDatabase::scan(const Range& range) {
  GODWIT_TRY(std::vector<Row> rows, table_.scan(range));
  Bytes bytes = 0;
  for (std::size_t i = 0; i < rows.size(); ++i) {
    bytes += rows[i].key.size() + rows[i].value.size();
    if (i > 0 && bytes > range.max_bytes) rows.resize(i);
  }
  return rows;
}

Result<void> PostgresDatabase::walk(const std::string& first, const std::string& end,
                                    const RowVisitor& visit) {
  GODWIT_ASSERT(!end.empty());
  return TableWalk(table_, first, visit).run(end);
}

}  // namespace godwit::kv::postgres

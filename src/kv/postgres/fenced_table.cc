#include "kv/postgres/fenced_table.h"

#include <fmt/format.h>

#include <condition_variable>
#include <utility>

namespace godwit::kv::postgres {
namespace {

/// Wraps a query. The result has no row if the fence refuses, and one null row for an empty answer.
constexpr const char* kFencedRead = R"(
select key, value from @schema@.godwit_catalogs left join ({query}) found on true
where id = {id} and token = {token} and commits >= {commits} order by key)";

/// A loose index scan: each step of the recursion seeks past the folder of the previous row.
constexpr const char* kFolders = R"(
with recursive walk as (
  (select key, value from {table} where key >= $1 and key < $2 order by key limit 1)
  union all
  select next.* from walk,
    lateral (select position('/'::bytea in substr(walk.key, {depth} + 1)) as slash) folder,
    lateral (select key, value from {table} where key < $2 and key >= case slash
               when 0 then walk.key || decode('00', 'hex')
               else substr(walk.key, 1, {depth} + slash) || decode('ff', 'hex') end
             and key > walk.key order by key limit 1) next)
select * from walk limit {limit})";

/// Commit number N is accepted after N - 1, and again after N itself. A repetition thus waits for
/// the synchronous standbys too, and a delayed duplicate cannot undo a later commit.
constexpr const char* kCommit = R"(
with fence as (update @schema@.godwit_catalogs set commits = {number}
               where id = {id} and token = {token} and commits in ({number} - 1, {number})
               returning 1),
     erased as (delete from {table} where ({erased}) and exists (select from fence)),
     put as (insert into {table} select * from unnest($1::bytea[], $2::bytea[])
             where exists (select from fence)
             on conflict (key) do update set value = excluded.value)
select from fence)";

pq::Argument bytea(std::string bytes) { return {.text = std::move(bytes), .is_binary = true}; }

/// Returns the commit that follows `position`.
pq::Statement commit_statement(const NetChanges& changes, const Position& position) {
  std::vector<std::string_view> put;
  std::vector<std::string_view> values;
  std::vector<std::string_view> erased;
  for (const auto& [key, value] : changes.rows) {
    (value ? put : erased).emplace_back(key);
    if (value) values.emplace_back(*value);
  }
  std::vector arguments{pq::bytea_array(put), pq::bytea_array(values), pq::bytea_array(erased)};
  std::string condition = "key = any($3::bytea[])";
  for (const auto& [first, end] : changes.erased) {
    arguments.insert(arguments.end(), {bytea(first), bytea(end)});
    condition += fmt::format(" or key >= ${} and key < ${} and key <> all($1::bytea[])",
                             arguments.size() - 1, arguments.size());
  }
  return {fmt::format(kCommit, fmt::arg("id", position.id), fmt::arg("token", position.token),
                      fmt::arg("number", position.commits + 1), fmt::arg("erased", condition),
                      fmt::arg("table", table_name(position.id))),
          std::move(arguments)};
}

/// Waits between two attempts. Returns false as soon as `stop` is requested.
bool pause_unless(const std::stop_token& stop) {
  constexpr std::chrono::milliseconds kPause{100};
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable_any().wait_for(lock, stop, kPause, [] { return false; });
  return !stop.stop_requested();
}

}  // namespace

FencedTable::FencedTable(pq::Parameters parameters, std::unique_ptr<pq::Connection> connection,
                         const Position& position)
    : id_(position.id),
      token_(position.token),
      table_(table_name(id_)),
      commits_(position.commits),
      pool_(std::move(parameters), std::move(connection), announce_owner(id_)) {}

Result<std::vector<Row>> FencedTable::get(std::span<const std::string_view> keys) {
  return select(fmt::format("select * from {} where key = any($1::bytea[])", table_),
                {pq::bytea_array(keys)});
}

Result<std::vector<Row>> FencedTable::scan(const Range& range) {
  std::vector arguments{bytea(range.first)};
  if (!range.end.empty()) arguments.push_back(bytea(range.end));
  return select(fmt::format("select * from {} where key >= $1 {} order by key limit {}", table_,
                            range.end.empty() ? "" : "and key < $2",
                            std::min<std::size_t>(range.max_rows, INT64_MAX)),
                std::move(arguments));
}

Result<std::vector<Row>> FencedTable::scan_folders(const Range& range, std::size_t depth) {
  GODWIT_ASSERT(!range.end.empty());
  return select(fmt::format(kFolders, fmt::arg("table", table_), fmt::arg("depth", depth),
                            fmt::arg("limit", range.max_rows)),
                {bytea(range.first), bytea(range.end)});
}

std::string FencedTable::after_folder(const std::string& key, std::size_t depth) {
  const std::size_t slash = key.find('/', depth);
  if (slash == std::string::npos) return key + '\0';
  return std::max(key + '\0', key.substr(0, slash + 1) + '\xff');
}

Result<void> FencedTable::commit(const NetChanges& changes, const std::stop_token& stop) {
  const pq::Statement statement = commit_statement(changes, position());
  Result<pq::QueryResult> result = run_fenced(statement);
  // A shutdown must not wait for a lost database once for each remaining statement.
  if (!result && stop.stop_requested()) abandon(result.error());
  if (!result && result.error().outcome() == Outcome::not_applied) return fail(result.error());
  while (!result && !is_refusal(result.error()) && pause_unless(stop)) {
    result = run_fenced(statement);
  }
  if (!result) {
    abandon(result.error());
    return fail(std::move(result).error().with(Outcome::unknown));
  }
  ++commits_;
  return {};
}

/// Makes all later calls fail with `error`.
void FencedTable::abandon(Error error) {
  if (is_abandoned_) return;
  final_error_ = std::move(error).with(Outcome::not_applied);
  is_abandoned_ = true;
}

Result<void> FencedTable::drop() {
  GODWIT_CHECK(pool_.run(drop_catalog(position())));
  return {};
}

Result<std::vector<Row>> FencedTable::select(const std::string& query,
                                             std::vector<pq::Argument> arguments) {
  auto result =
      run_fenced({fmt::format(kFencedRead, fmt::arg("query", query), fmt::arg("id", id_),
                              fmt::arg("token", token_), fmt::arg("commits", commits_.load())),
                  std::move(arguments)});
  if (!result) return fail(std::move(result).error().with(Outcome::not_applied));
  std::vector<Row> rows;
  for (int i = 0; i < result->rows() && !result->is_null(i, 0); ++i) {
    rows.push_back({result->text(i, 0), result->text(i, 1)});
  }
  return rows;
}

/// Executes a statement that returns no row if the fence refuses it.
Result<pq::QueryResult> FencedTable::run_fenced(const pq::Statement& statement) {
  if (is_abandoned_) return fail(*final_error_);
  auto result = pool_.run(statement);
  if (!result) return fail(std::move(result).error().with_context("the catalog's database"));
  if (result->rows() > 0) return result;
  Error refusal = explain_refusal();
  pool_.reset();
  return fail(std::move(refusal));
}

Error FencedTable::explain_refusal() {
  const std::int64_t commits = commits_;
  auto found = pool_.run(
      {fmt::format("select token, commits from @schema@.godwit_catalogs where id = {}", id_)});
  if (!found) return std::move(found).error().with(Outcome::not_applied);
  if (found->rows() == 0 || found->number(0, 1) < commits) {
    return Error(Code::corrupted, "the catalog's database has lost commits")
        .with_hint("restart godwit to compare the stores; use synchronous replication");
  }
  if (found->number(0, 0) == token_) {
    return {Code::unavailable, "a former primary of the catalog's database has responded"};
  }
  return Error(Code::precondition_failed, "another process has claimed the catalog")
      .with_hint("stop one of the two processes and restart the other");
}

}  // namespace godwit::kv::postgres

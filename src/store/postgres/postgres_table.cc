#include "store/postgres/postgres_table.h"

#include <nlohmann/json.hpp>
#include <utility>

#include "base/packing.h"
#include "store/packed_metadata.h"

namespace godwit::table {
namespace {

// The database's owner can shadow any name on `search_path`, so these statements qualify every
// function, operator and type. `bigint` is a keyword, and cannot be shadowed.
constexpr const char* kFindInfo =
    "select etag, pg_catalog.octet_length(body)::bigint, modified, metadata, ''::pg_catalog.bytea "
    "from godwit_objects where key operator(pg_catalog.=) $1";
constexpr const char* kFindWhole =
    "select etag, pg_catalog.octet_length(body)::bigint, modified, metadata, body "
    "from godwit_objects where key operator(pg_catalog.=) $1";

constexpr const char* kPut =
    "insert into godwit_objects (key, body, etag, modified, metadata) values ($1, $2, $3, $4, $5) "
    "on conflict (key) do update set body = excluded.body, etag = excluded.etag, "
    "modified = excluded.modified, metadata = excluded.metadata";
constexpr const char* kPutIfAbsent =
    "insert into godwit_objects (key, body, etag, modified, metadata) values ($1, $2, $3, $4, $5) "
    "on conflict (key) do nothing";
constexpr const char* kPutIfMatches =
    "update godwit_objects set body = $2, etag = $3, modified = $4, metadata = $5 "
    "where key operator(pg_catalog.=) $1 and etag operator(pg_catalog.=) $6";

constexpr const char* kRemove =
    "delete from godwit_objects where key operator(pg_catalog.=) "
    "any (select pg_catalog.json_array_elements_text($1::pg_catalog.json))";
/// Deletes a row if its ETag matches. Yields true if the row was deleted or did not exist before.
constexpr const char* kRemoveIfMatches =
    "with gone as (delete from godwit_objects "
    "where key operator(pg_catalog.=) $1 and etag operator(pg_catalog.=) $2 returning 1) "
    "select exists (select from gone) "
    "or not exists (select from godwit_objects where key operator(pg_catalog.=) $1)";

constexpr const char* kScan =
    "select key, pg_catalog.octet_length(body)::bigint, etag, modified from godwit_objects "
    "where key operator(pg_catalog.>=) $1 "
    "and ($2 operator(pg_catalog.=) '' or key operator(pg_catalog.<) $2) "
    "order by key limit $3::bigint";

WallTime time_of(std::int64_t nanoseconds) { return WallTime(Duration(nanoseconds)); }

}  // namespace

Task<std::optional<Row>> Table::find(const Context& context, const std::string& key, Part part) {
  const Statement statement{part == Part::whole ? kFindWhole : kFindInfo, {{key}}};
  GODWIT_CO_TRY(const QueryResult result, co_await run(context, statement));
  if (result.rows() == 0) co_return std::optional<Row>();
  Row row{.info = {.key = key,
                   .size = static_cast<Bytes>(result.number(0, 1)),
                   .etag = result.text(0, 0),
                   .modified = time_of(result.number(0, 2))},
          .body = result.text(0, 4)};
  const std::string packed = result.text(0, 3);
  Unpacker metadata(packed);
  row.info.metadata = unpack_metadata(metadata);
  co_return std::optional(std::move(row));
}

Task<bool> Table::put(const Context& context, const Row& row, const PutOptions& options) {
  Packer metadata;
  pack(metadata, row.info.metadata);
  Statement statement{kPut,
                      {{row.info.key},
                       {row.body, true},
                       {row.info.etag},
                       {std::to_string(row.info.modified.time_since_epoch().count())},
                       {metadata.take(), true}}};
  if (options.condition == Condition::absent) statement.text = kPutIfAbsent;
  if (options.condition == Condition::matches) {
    statement.text = kPutIfMatches;
    statement.arguments.push_back({options.etag});
  }
  GODWIT_CO_TRY(const QueryResult result, co_await run(context, statement));
  co_return result.changed() == 1;
}

Task<bool> Table::remove(const Context& context, std::span<const std::string> keys,
                         const std::string& etag) {
  if (etag.empty()) {
    const nlohmann::json all = std::vector<std::string>(keys.begin(), keys.end());
    const Statement statement{kRemove, {{all.dump()}}};
    GODWIT_CO_CHECK(co_await run(context, statement));
    co_return true;
  }
  const Statement statement{kRemoveIfMatches, {{keys.front()}, {etag}}};
  GODWIT_CO_TRY(const QueryResult result, co_await run(context, statement));
  co_return result.is_true(0, 0);
}

Task<std::vector<ListEntry>> Table::scan(const Context& context, const KeyRange& range) {
  const Statement statement{kScan, {{range.first}, {range.end}, {std::to_string(range.limit)}}};
  GODWIT_CO_TRY(const QueryResult result, co_await run(context, statement));
  std::vector<ListEntry> entries;
  for (int i = 0; i < result.rows(); ++i) {
    entries.push_back({.key = result.text(i, 0),
                       .size = static_cast<Bytes>(result.number(i, 1)),
                       .etag = result.text(i, 2),
                       .modified = time_of(result.number(i, 3))});
  }
  co_return entries;
}

Task<QueryResult> Table::run(const Context& context, const Statement& statement) {
  const Context timed = context.with_timeout(kCallTimeout);
  GODWIT_CO_TRY(const auto lease, co_await sessions_.take(timed, parameters_));
  co_return co_await lease.connection->run(timed, statement);
}

}  // namespace godwit::table

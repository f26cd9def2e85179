#include "store/postgres/postgres_store.h"

#include <fmt/format.h>

#include <nlohmann/json.hpp>
#include <utility>

#include "base/packing.h"
#include "store/packed_metadata.h"
#include "store/postgres/postgres_session.h"
#include "store/table/connections.h"
#include "store/table/table.h"

namespace godwit::table::postgres {
namespace {

using table::Part;
using table::Row;

constexpr const char* kFindInfo =
    "select etag, octet_length(body)::bigint, modified, metadata, ''::bytea "
    "from godwit_objects where key = $1";
constexpr const char* kFindWhole =
    "select etag, octet_length(body)::bigint, modified, metadata, body "
    "from godwit_objects where key = $1";

constexpr const char* kPut =
    "insert into godwit_objects (key, body, etag, modified, metadata) values ($1, $2, $3, $4, $5) "
    "on conflict (key) do update set body = excluded.body, etag = excluded.etag, "
    "modified = excluded.modified, metadata = excluded.metadata";
constexpr const char* kPutIfAbsent =
    "insert into godwit_objects (key, body, etag, modified, metadata) values ($1, $2, $3, $4, $5) "
    "on conflict (key) do nothing";
constexpr const char* kPutIfMatches =
    "update godwit_objects set body = $2, etag = $3, modified = $4, metadata = $5 "
    "where key = $1 and etag = $6";

constexpr const char* kRemove =
    "delete from godwit_objects where key in (select json_array_elements_text($1::json))";
/// Deletes a row if its ETag matches. Yields true if the row was deleted or did not exist before.
constexpr const char* kRemoveIfMatches =
    "with gone as (delete from godwit_objects where key = $1 and etag = $2 returning 1) "
    "select exists (select from gone) or not exists (select from godwit_objects where key = $1)";

constexpr const char* kScan =
    "select key, octet_length(body)::bigint, etag, modified from godwit_objects "
    "where key >= $1 and ($2 = '' or key < $2) order by key limit $3::bigint";

WallTime time_of(std::int64_t nanoseconds) { return WallTime(Duration(nanoseconds)); }

class PostgresTable final : public table::Table {
 public:
  explicit PostgresTable(Parameters parameters) : parameters_(std::move(parameters)) {}

  Task<std::optional<Row>> find(const Context& context, const std::string& key,
                                Part part) override {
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

  Task<bool> put(const Context& context, const Row& row, const PutOptions& options) override {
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

  Task<bool> remove(const Context& context, std::span<const std::string> keys,
                    const std::string& etag) override {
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

  Task<std::vector<ListEntry>> scan(const Context& context, const table::KeyRange& range) override {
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

  void close() override { sessions_.close(); }

 private:
  Task<QueryResult> run(const Context& context, const Statement& statement) {
    const Context timed = context.with_timeout(table::kCallTimeout);
    GODWIT_CO_TRY(const auto lease, co_await sessions_.take(timed, parameters_));
    co_return co_await lease.connection->run(timed, statement);
  }

  Parameters parameters_;
  table::Connections<Session> sessions_;
};

const std::vector<OptionInfo> kOptions = {
    {.name = "sslmode",
     .help = "whether the connection is encrypted, and the server's certificate checked",
     .fallback = "",
     .choices = {"prefer", "disable", "require", "verify-ca", "verify-full"}}};

Result<Parameters> parameters_of(const StoreSpec& spec) {
  const OptionReader options(spec, kOptions);
  GODWIT_CHECK(options.check());
  GODWIT_TRY(const std::string sslmode, options.choice("sslmode"));
  Parameters parameters{{"application_name", "godwit"}, {"client_encoding", "UTF8"},
                        {"connect_timeout", "5"},       {"dbname", "postgresql://" + spec.name},
                        {"sslmode", sslmode},           {"target_session_attrs", "read-write"}};
  const std::string* const password = options.secret("password");
  if (password != nullptr && !password->empty()) parameters["password"] = *password;
  return parameters;
}

}  // namespace

SchemeInfo postgres_scheme() {
  const auto open = [](World& world, const StoreSpec& spec) -> Result<std::unique_ptr<Store>> {
    GODWIT_TRY(Parameters parameters, parameters_of(spec));
    // The user name is not part of the location: all users see the same objects.
    const std::string service = "postgres://" + spec.name.substr(spec.name.find('@') + 1);
    StoreIdentity identity{.scheme = "postgres",
                           .url = StoreSpec{spec.scheme, spec.name, spec.prefix, {}, {}}.to_url(),
                           .service = service,
                           .location = fmt::format("{}/{}", service, spec.prefix)};
    return table::make_table_store(world, std::make_unique<PostgresTable>(std::move(parameters)),
                                   std::move(identity), spec.prefix);
  };
  return {.scheme = "postgres",
          .url = "postgres://USER@HOST:PORT/DATABASE/PREFIX",
          .description = "Small objects, up to 16 MiB, in a table of a PostgreSQL database.",
          .options = kOptions,
          .notes =
              "The table `godwit_objects` is created if missing. The password is the "
              "`password` of the store in `godwit.toml`, or comes from psql's sources: "
              "`PGPASSWORD`, `~/.pgpass`. Several servers may be named, "
              "`HOST1:PORT,HOST2:PORT`: godwit uses the writable server.",
          .open = open};
}

}  // namespace godwit::table::postgres

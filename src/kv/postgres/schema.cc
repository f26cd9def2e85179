#include "kv/postgres/schema.h"

#include <fmt/format.h>

#include <array>

#include "kv/postgres/connection_pool.h"

namespace godwit::kv::postgres {
namespace {

/// The statements that lead to the current schema. Append to this list, and never edit it.
constexpr std::array kMigrations{"create table @schema@.godwit_schema (version bigint primary key)",
                                 R"(create table @schema@.godwit_catalogs (
         id bigint primary key, name text not null unique, subject text not null,
         token bigint not null, commits bigint not null) with (fillfactor = 10))"};

/// Every write leaves dead rows, so vacuum runs ten times as often as by default.
constexpr const char* kCreateRows = R"(
create table {} (key bytea primary key, value bytea not null)
with (fillfactor = 90, autovacuum_vacuum_scale_factor = 0.02))";

Result<pq::QueryResult> execute(pq::Connection& connection, std::string text,
                                std::vector<pq::Argument> arguments = {}) {
  return connection.run({std::move(text), std::move(arguments)}, kMaxSilence);
}

/// Returns the number of migrations that have run.
Result<std::size_t> schema_version(pq::Connection& connection) {
  // Unlike `to_regclass`, a query also sees a table that was created during this transaction.
  constexpr const char* kFindTable =
      "select from pg_tables where tablename = 'godwit_schema' and quote_ident(schemaname) = $1";
  GODWIT_TRY(const auto table, execute(connection, kFindTable, {{connection.schema()}}));
  if (table.rows() == 0) return 0;
  GODWIT_TRY(const auto found,
             execute(connection, "select max(version) from @schema@.godwit_schema"));
  const auto version = static_cast<std::size_t>(found.number(0, 0));
  if (version <= kMigrations.size()) return version;
  return fail(Error(Code::unsupported,
                    fmt::format("the tables have version {}, but this release knows only {}",
                                version, kMigrations.size()))
                  .with_hint("upgrade godwit"));
}

Result<void> migrate(pq::Connection& connection) {
  GODWIT_TRY(std::size_t version, schema_version(connection));
  while (version < kMigrations.size()) {
    GODWIT_CHECK(execute(connection, kMigrations.at(version++)));
    GODWIT_CHECK(execute(connection,
                         fmt::format("insert into @schema@.godwit_schema values ({})", version)));
  }
  return {};
}

/// Waits briefly until the previous owner has no connection. Sessions outlive a killed process by a
/// moment. The token alone ensures safety; this check keeps a second daemon from ousting the first.
Result<void> check_unowned(pq::Connection& connection, std::int64_t id) {
  constexpr int kAttempts = 60;
  for (int attempt = 0; attempt < kAttempts; ++attempt) {
    GODWIT_TRY(const auto locked,
               execute(connection, fmt::format("select pg_try_advisory_xact_lock({})", id)));
    if (locked.is_true(0, 0)) return {};
    GODWIT_CHECK(execute(connection, "select pg_sleep(0.05)"));
  }
  return fail(Error(Code::precondition_failed, "another process has the catalog open")
                  .with_hint("stop that process; if its machine is lost, retry in 10 seconds"));
}

/// Replaces the token in `previous`, which must have been read before this call. A process that
/// stalls here and loses its lease thus cannot fence its successor. Holds no lock between
/// statements, so such a process cannot block its successor either.
Result<Position> take_over(pq::Connection& connection, const Claim& claim, Position previous) {
  constexpr const char* kTakeOver =
      "update @schema@.godwit_catalogs set token = {} where id = {} and token = {} returning "
      "commits";
  const Error lost(Code::precondition_failed, "another node has taken the catalog over");
  if (!claim.has_lease()) return fail(lost);
  GODWIT_TRY(const auto claimed,
             execute(connection, fmt::format(kTakeOver, claim.token, previous.id, previous.token)));
  if (claimed.rows() == 0) return fail(lost);
  previous.commits = claimed.number(0, 0);
  GODWIT_CHECK(connection.run(announce_owner(previous.id), kMaxSilence));
  return previous;
}

}  // namespace

std::string table_name(std::int64_t id) { return fmt::format("@schema@.godwit_catalog_{}", id); }

Result<std::optional<CatalogInfo>> find_catalog(pq::Connection& connection,
                                                const std::string& name) {
  GODWIT_TRY(const std::size_t version, schema_version(connection));
  if (version == 0) return std::nullopt;
  constexpr const char* kFind =
      "select id, token, commits, subject from @schema@.godwit_catalogs where name = $1";
  GODWIT_TRY(const auto found, execute(connection, kFind, {{name}}));
  if (found.rows() == 0) return std::nullopt;
  return CatalogInfo{{found.number(0, 0), found.number(0, 1), found.number(0, 2)},
                     found.text(0, 3)};
}

Result<void> check_may_create(pq::Connection& connection) {
  constexpr const char* kMayCreate = "select has_schema_privilege(to_regnamespace($1), 'create')";
  GODWIT_TRY(const auto allowed, execute(connection, kMayCreate, {{connection.schema()}}));
  if (allowed.is_true(0, 0)) return {};
  return fail(Error(Code::permission_denied, "the role may not create tables in the database")
                  .with_hint("make the role the owner of the database or of its schema"));
}

Result<Position> claim_catalog(pq::Connection& connection, const Claim& claim) {
  if (claim.has_lease && schema_version(connection) == kMigrations.size()) {
    GODWIT_TRY(const auto existing, find_catalog(connection, claim.name));
    if (existing) return take_over(connection, claim, existing->position);
  }
  GODWIT_CHECK(execute(connection, "begin"));
  GODWIT_CHECK(execute(connection, "select pg_advisory_xact_lock(hashtext('godwit_schema'), 0)"));
  GODWIT_CHECK(migrate(connection));
  GODWIT_TRY(const auto found, find_catalog(connection, claim.name));
  if (found && claim.has_lease) {
    GODWIT_CHECK(execute(connection, "commit"));
    return take_over(connection, claim, found->position);
  }
  Position previous = found ? found->position : Position{.id = claim.token};
  GODWIT_CHECK(check_unowned(connection, previous.id));
  if (!found) GODWIT_CHECK(execute(connection, fmt::format(kCreateRows, table_name(previous.id))));
  constexpr const char* kClaim = R"(
    insert into @schema@.godwit_catalogs values ($3, $1, $2, $3, 0)
    on conflict (name) do update set subject = $2, token = $3 returning commits)";
  const std::vector<pq::Argument> arguments{
      {claim.name}, {claim.subject}, {std::to_string(claim.token)}};
  GODWIT_TRY(const auto claimed, execute(connection, kClaim, arguments));
  previous.commits = claimed.number(0, 0);  // the previous owner may have committed meanwhile
  GODWIT_CHECK(connection.run(announce_owner(previous.id), kMaxSilence));
  GODWIT_CHECK(execute(connection, "commit"));
  return previous;
}

pq::Statement announce_owner(std::int64_t id) {
  return {fmt::format("select pg_advisory_lock_shared({})", id)};
}

pq::Statement drop_catalog(const Position& position) {
  constexpr const char* kDrop = R"(
    do $$ begin
      delete from @schema@.godwit_catalogs where id = {} and token = {};
      if not found then raise 'another process has claimed the catalog'; end if;
      drop table {};
    end $$)";
  return {fmt::format(kDrop, position.id, position.token, table_name(position.id))};
}

}  // namespace godwit::kv::postgres

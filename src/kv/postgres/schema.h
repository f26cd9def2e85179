#pragma once

#include <functional>
#include <optional>

#include "pq/connection.h"

/// The tables in PostgreSQL. All calls block. Errors: those of `pq::Connection`.
///
///   godwit_schema      one row for each migration that has run
///   godwit_catalogs    one row for each catalog: CatalogInfo
///   godwit_catalog_ID  the keys and values of one catalog
namespace godwit::kv::postgres {

/// A point in the history of a catalog.
struct Position {
  std::int64_t id = 0;       ///< of the catalog: the token of its first owner
  std::int64_t token = 0;    ///< of the process that has claimed the catalog
  std::int64_t commits = 0;  ///< counts the commits of all owners
};

struct CatalogInfo {
  Position position;
  std::string subject;  ///< describes the store that the catalog indexes
};

struct Claim {
  std::string name;  ///< identifies the catalog within the database
  std::string subject;
  std::int64_t token = 0;  ///< positive, and never used before
  /// If set, returns true while a lease makes this process the owner. The claim then ousts a
  /// previous owner that is still connected.
  std::function<bool()> has_lease = {};
};

[[nodiscard]] std::string table_name(std::int64_t id);

/// Returns the catalog `name`, or nullopt if it does not exist. Changes nothing.
/// Errors: unsupported if a newer release has migrated the tables.
[[nodiscard]] Result<std::optional<CatalogInfo>> find_catalog(pq::Connection& connection,
                                                              const std::string& name);

/// Fails with permission_denied unless the role may create a catalog. Changes nothing.
[[nodiscard]] Result<void> check_may_create(pq::Connection& connection);

/// Migrates the tables, creates the catalog if necessary, and fences its previous owner, all in one
/// transaction. Returns the position that the previous owner left, with the token 0 for a new
/// catalog. After an error, close the connection.
/// Errors: precondition_failed if the previous owner is still connected.
[[nodiscard]] Result<Position> claim_catalog(pq::Connection& connection, const Claim& claim);

/// Returns the statement that marks a connection as the owner's, and so makes other claims fail.
[[nodiscard]] pq::Statement announce_owner(std::int64_t id);
/// Returns the statement that deletes the catalog, unless another process has claimed it.
[[nodiscard]] pq::Statement drop_catalog(const Position& position);

}  // namespace godwit::kv::postgres

#pragma once

#include <memory>
#include <stop_token>
#include <string>

#include "kv/database.h"
#include "node/config/plan.h"
#include "node/stores/hosting.h"
#include "world/failure_log.h"

/// Where a catalog lives: in a directory below `data_dir`, or in PostgreSQL (decision 68).
///
/// If the directory exists, it holds the catalog. Otherwise a *receipt* next to the directory names
/// the database, and the last commit that this node made there.
namespace godwit::node {

/// Returns the place of a store's catalog in `data_dir`.
[[nodiscard]] inline std::string catalog_directory(const std::string& data_dir,
                                                   const std::string& group,
                                                   const std::string& store) {
  return data_dir + "/catalog-" + group + "-" + store;
}

/// The configured place of one store's catalog.
struct CatalogHome {
  Disk& disk;
  std::string directory;  ///< the place of a local catalog
  std::string url;        ///< of the database; empty for a local catalog
  std::string name;       ///< "GROUP/STORE"
  std::string subject;    ///< the store's URL
  std::int64_t token = 0;
  std::shared_ptr<Tenure> tenure = {};  ///< set for a catalog that several nodes share
};
/// Returns the home of the catalog of `member`, with a new token. Call on the engine thread.
[[nodiscard]] CatalogHome home_of(World& world, const std::string& data_dir,
                                  const std::string& group, const Member& member,
                                  const Hosting& hosting = {});

/// Opens or creates the catalog. Marks the catalog as replaced unless it has every commit
/// that this node has made. `stop` ends a wait for a lost database. `log` must outlive the result.
/// Blocks. Errors: invalid_argument if the catalog is elsewhere or indexes another store, which
/// changes nothing; those of `kv::Engine::open` and of PostgreSQL.
[[nodiscard]] Result<std::unique_ptr<kv::Database>> open_catalog(const CatalogHome& home,
                                                                 const std::stop_token& stop,
                                                                 LogSink& log);

/// Returns the directory or URL that holds the catalog instead of `home`, or nullopt if there is
/// nothing to move. Changes nothing. Blocks. Errors: as for `open_catalog`.
[[nodiscard]] Result<std::optional<std::string>> find_misplaced(const CatalogHome& home);

/// Fails with invalid_argument if `find_misplaced` finds the catalog, and with its errors.
[[nodiscard]] Result<void> check_place(const CatalogHome& home);

/// Copies the catalog to `home`, and deletes the original. Reports the number of copied rows to
/// `progress`, whose error aborts the move. Repeat an interrupted move. Blocks.
/// REQUIRES: `find_misplaced` has found the catalog.
/// Errors: precondition_failed if a daemon has the catalog open; database errors.
using MoveProgress = std::function<Result<void>(std::uint64_t rows)>;
[[nodiscard]] Result<void> move_catalog(const CatalogHome& home, const MoveProgress& progress);

}  // namespace godwit::node

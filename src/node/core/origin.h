#pragma once

#include <optional>
#include <string>

#include "store/store.h"

// Tells whether stores and catalogs belong to one deployment, without opening its group. All logs
// of a deployment begin with the same epoch, whose ID is random. That ID is their *origin*.
namespace godwit::node {

/// Returns the origin of the log in `store`, or nothing if the store has no log or no entry.
/// Errors: those of log::read_tail.
[[nodiscard]] Task<std::optional<std::uint64_t>> origin_of_store(const Context& context,
                                                                 Store& store);

/// Returns the origin of the catalog in `directory`, or nothing if there is none.
/// Errors: the database's.
[[nodiscard]] Task<std::optional<std::uint64_t>> origin_of_catalog(const Context& context,
                                                                   const std::string& directory);

/// Returns true if the catalog in `directory` was last used with `store`. Errors: the database's.
[[nodiscard]] Task<bool> is_catalog_of(const Context& context, const std::string& directory,
                                       const Store& store);

}  // namespace godwit::node

#pragma once

#include <memory>

#include "primary/replica_set.h"

namespace godwit::log {

enum class Freshness : std::uint8_t {
  latest,  ///< Each page first waits for ReplicaSet::await_readable.
  applied  ///< The caller knows that the local catalog is recent enough.
};

/// Lists objects, system records, parts or replica::kHistoryKeys from the catalog alone. Each page
/// is consistent. `stores` must outlive the result. Errors of a page: the catalog's.
[[nodiscard]] std::unique_ptr<Listing> list_rows(ReplicaSet& stores, const ListOptions& range,
                                                 Freshness freshness = Freshness::latest,
                                                 const std::string& from = {});

/// Returns the store `name` of this process, if its catalog can serve a read. If this process has
/// the primary, a target first gets a second to apply the commits that its log holds.
[[nodiscard]] Task<Member*> readable_store(const Context& context, ReplicaSet& stores,
                                           const std::string& name);

/// Returns the table that has the addressable key `key`, or the keys with that prefix.
[[nodiscard]] format::Table table_of(std::string_view key);

}  // namespace godwit::log

#pragma once

#include <memory>

#include "replica/reader.h"

namespace godwit::replica {

/// Lists a replica's store, without the effects of abandoned writes that have arrived late
/// (ExposedKeys). Costs a catalog read for each exposed key in `range`, and a HEAD if the catalog
/// and the store's listing differ. `core` and `reader` must outlive the listing.
/// Errors: those of the store's listing and of `Reader::head_stored`.
[[nodiscard]] std::unique_ptr<Listing> make_checked_listing(ReplicaCore& core, Reader& reader,
                                                            ListOptions range);

}  // namespace godwit::replica

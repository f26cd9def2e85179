#pragma once

#include <memory>

#include "replica/read/reader.h"

namespace godwit::replica {

/// The source of a listing's keys.
enum class ListFrom : std::uint8_t {
  catalog,  ///< needs a complete catalog; costs no store request, except a HEAD per in-doubt write
  store     ///< for a catalog that is being built; costs a LIST per page and a catalog read per key
};

/// Lists a replica's objects, with the attributes that `Reader::head_stored` reports. Includes all
/// acknowledged writes, and hides abandoned writes that have arrived late (ExposedKeys).
/// `core` and `reader` must outlive the listing.
/// Errors: those of the source and of `Reader::head_stored`.
[[nodiscard]] std::unique_ptr<Listing> make_checked_listing(ReplicaCore& core, Reader& reader,
                                                            ListOptions range, ListFrom from);

}  // namespace godwit::replica

#pragma once

#include <memory>

#include "store/coding/known_bodies.h"
#include "store/coding/reading.h"
#include "store/store.h"

namespace godwit::coding {

/// Wraps a listing to report plaintext sizes and ETags. Issues a HEAD per object, up to 32
/// concurrently, unless the optional cache `known` has the object. Omits objects deleted in the
/// meantime. `reading` and `known` must outlive the listing.
[[nodiscard]] std::unique_ptr<Listing> describe_listing(std::unique_ptr<Listing> inner,
                                                        DecodingReader& reading,
                                                        KnownBodies* known);

}  // namespace godwit::coding

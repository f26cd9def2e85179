#pragma once

#include <memory>

#include "store/coding/decoding_reader.h"
#include "store/coding/plaintext_cache.h"
#include "store/store.h"

namespace godwit::coding {

/// Wraps a listing to report plaintext sizes and ETags. Issues a HEAD per object, up to 32
/// concurrently, unless the optional cache `cache` has the object. Omits objects deleted in the
/// meantime. `reader` and `cache` must outlive the listing.
[[nodiscard]] std::unique_ptr<Listing> describe_listing(std::unique_ptr<Listing> inner,
                                                        DecodingReader& reader,
                                                        PlaintextCache* cache);

}  // namespace godwit::coding

#pragma once

#include <memory>
#include <optional>

#include "store/coding/coding_spec.h"
#include "store/store.h"
#include "world/world.h"

namespace godwit::coding {

/// How often a store will be listed.
enum class Listed : std::uint8_t {
  once,
  often  ///< cache the plaintext size and ETag of listed objects (see plaintext_cache.h)
};

/// Wraps a store to compress and encrypt bodies transparently, as `spec` selects. Sizes, ranges and
/// ETags refer to the plaintext. Objects stored without encoding are read unchanged. README.md
/// lists the costs and limits.
///
/// Apply this wrapper outside store/layers, so that retries and metrics see individual store calls.
/// Blocks to read the key file. Returns `inner` unchanged if there is no `spec`.
/// Errors: invalid_argument for a bad key file; unsupported if the store has no user metadata.
[[nodiscard]] Result<std::unique_ptr<Store>> with_coding(World& world, std::unique_ptr<Store> inner,
                                                         const std::optional<CodingSpec>& spec,
                                                         Listed listed = Listed::once);

}  // namespace godwit::coding

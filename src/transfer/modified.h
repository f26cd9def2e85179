#pragma once

#include <optional>
#include <string_view>

#include "store/object.h"

namespace godwit::transfer {

/// Parses a `kModifiedMetadata` value such as "1699999999.123456789". Returns nullopt if malformed.
[[nodiscard]] std::optional<WallTime> parse_modified(std::string_view text);

/// Returns the original file's mtime from the object's metadata, or else the object's own time.
[[nodiscard]] WallTime modified_of(const ObjectInfo& info);

}  // namespace godwit::transfer

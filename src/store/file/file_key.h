#pragma once

#include <string_view>

#include "base/result.h"
#include "store/disk_reserve.h"

namespace godwit::file {

/// The internal directory in a store's root, for temporary files, uploads and metadata files.
inline constexpr std::string_view kOwnDirectory = ".godwit";

/// The start of the name of a staging file outside `kOwnDirectory`. Such a file is no object.
inline constexpr std::string_view kStagingPrefix = ".godwit-tmp-";

/// Returns true for a body below `.godwit/bodies/`, which may be a hard link (file_link.h).
[[nodiscard]] bool may_be_link(std::string_view key);

/// Returns true if `key`, which may be escaped, is not one of godwit's internal objects.
[[nodiscard]] bool is_user_file(std::string_view key);
/// Like `space_use_of`, for a key that may be escaped.
[[nodiscard]] SpaceUse space_use_of_file(std::string_view key);

/// Checks that `key` maps 1:1 to a path under the root: UTF-8, 1 to 1024 bytes, no NUL, and
/// components of 1 to 255 bytes other than "." and "..". Under ".godwit/", only the keys of higher
/// layers are allowed, such as "group", "bodies/" and "escaped/".
/// Errors: invalid_argument with the reason.
[[nodiscard]] Result<void> check_key(std::string_view key);

}  // namespace godwit::file

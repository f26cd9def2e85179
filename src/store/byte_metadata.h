#pragma once

#include <array>

#include "store/object.h"

namespace godwit {

/// User metadata that speak of the bytes, and are wrong when those change: `md5chksum` is the MD5
/// that rclone gives to what it uploads in parts.
inline constexpr std::array kMetadataOfBytes = {kModifiedMetadata, "md5chksum"};

}  // namespace godwit

#pragma once

#include <array>

#include "store/object.h"

namespace godwit {

/// User metadata that describes the content and becomes stale when the content changes. `md5chksum`
/// is the MD5 that rclone attaches to multipart uploads.
inline constexpr std::array kMetadataOfBytes = {kModifiedMetadata, "md5chksum"};

}  // namespace godwit

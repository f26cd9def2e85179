#pragma once

#include <array>

#include "store/object.h"

namespace godwit {

/// User metadata names whose values become stale when the content changes: the file's mtime,
/// godwit's checksums and body ID, and `md5chksum`, the MD5 that rclone adds to multipart uploads.
inline constexpr std::array kMetadataOfBytes = {kModifiedMetadata, kAttributesMetadata,
                                                kBodyMetadata, "md5chksum"};

}  // namespace godwit

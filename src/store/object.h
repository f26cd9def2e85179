#pragma once

#include "base/bytes.h"
#include "godwit/object.h"
#include "world/time.h"

namespace godwit {

/// The user metadata name under which S3 clients (rclone, s3fs, godwit) store a file's mtime, in
/// fractional Unix seconds: "1699999999.123456789".
inline constexpr const char* kModifiedMetadata = "mtime";
/// The user metadata name under which a group copies an object's checksums and part sizes.
inline constexpr const char* kAttributesMetadata = "godwit-attributes";

/// The user metadata name under which an object has its body's ID (decision 85).
inline constexpr const char* kBodyMetadata = "godwit-body";

}  // namespace godwit

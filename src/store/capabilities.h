#pragma once

#include <cstdint>
#include <limits>
#include <string_view>

#include "base/bytes.h"
#include "base/result.h"
#include "store/tiers.h"

namespace godwit {

/// The guarantees of a store; false and 0 mean no guarantee. Code must check capabilities, never
/// the backend type. The conformance suite tests each claim.
struct Capabilities {
  bool put_if_absent = false;    ///< atomic: one of several concurrent writers wins
  bool put_if_match = false;     ///< atomic compare-and-swap on the ETag
  bool remove_if_match = false;  ///< atomic delete, conditional on the ETag
  bool get_if_match = false;     ///< `get` can be conditional on the ETag
  bool list_has_etag = false;    ///< listings include the ETag
  bool etag_is_md5 = false;      ///< an ETag in MD5 format is really a hash of the content
  /// `put` and `put_part` return the MD5 of the received data. `put` verifies that MD5 against the
  /// data sent. For a part the caller verifies, since it may know the MD5 without hashing.
  bool put_returns_md5 = false;
  bool list_after_write = false;  ///< a listing started after a put returns includes the object
  bool user_metadata = false;
  bool tags = false;
  bool server_side_copy = false;    ///< `copy` works between stores on the same storage service
  bool multipart = false;           ///< Store::multipart() is not null
  bool s3_uploads = false;          ///< multipart uploads have S3's ETags and need no part offsets
  bool list_from_anywhere = false;  ///< a listing can start at any key without scanning up to it
  /// No write can take effect after the process that issued it has exited.
  bool no_late_writes = false;
  bool keeps_modified = false;   ///< `put` natively preserves the source's modification time
  bool has_directories = false;  ///< a folder can exist without any object; see Depth
  bool appends = false;          ///< see `PutOptions::append_at`

  Bytes max_put_size = std::numeric_limits<Bytes>::max();
  Bytes min_part_size = 1;  ///< does not apply to the last part
  Bytes max_part_size = std::numeric_limits<Bytes>::max();
  std::uint32_t max_parts = std::numeric_limits<std::uint32_t>::max();
  /// Even without `server_side_copy`, `copy` moves smaller objects between a key of this store and
  /// that key's older versions.
  Bytes version_copy_limit = 0;
  std::size_t max_removes = 1;  ///< maximum keys per `remove` call
  Tiers tiers = {};

  /// Null if the store can hold any set of valid keys. Otherwise keys are paths, so "a" and "a/b"
  /// cannot coexist, and this function fails with the reason for a key that can never be stored.
  Result<void> (*check_path)(std::string_view key) = nullptr;
};

}  // namespace godwit

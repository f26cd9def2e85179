#pragma once

#include <string>
#include <string_view>

#include "replica/format/object_lock.h"
#include "store/objects.h"
#include "transfer/incoming.h"

/// The state of clients' multipart uploads (decision 48). All of it consists of rows of the log,
/// so it replicates and fails over by the usual rules. Calls use these keys:
///
///   .godwit/system/uploads/ID        the UploadRecord
///   .godwit/system/parts/ID.NUMBER   a part's record, which names the part's current data
///   .godwit/parts/ID.NUMBER.TOKEN    a part's data; never overwritten
///   .godwit/parts/ID.list.TOKEN      the part list of a completion; never overwritten
///
/// The keys reveal nothing about the content, because encryption hides only bodies.
namespace godwit::replica {

inline constexpr std::string_view kUploadRecords = ".godwit/system/uploads/";
inline constexpr std::string_view kPartRecords = ".godwit/system/parts/";
/// Maximum size of an encoded record or part list, enough for 10,000 parts.
inline constexpr Bytes kMaxUploadStateSize = 2 * kMiB;

struct UploadRecord {
  std::string key;  ///< the key of the future object
  Metadata metadata = {};
  WallTime changed{};           ///< when the upload was created, or later completed
  std::string etag = {};        ///< the object's ETag, once the upload is complete
  std::string parts_etag = {};  ///< identifies the part list of the completion
  ObjectLock lock = {};         ///< the WriteParams::lock of the completion
  std::string label = {};       ///< the Receipt::label of the completion
  std::string attributes = {};  ///< the kind of checksum, and after the completion its value

  [[nodiscard]] bool is_open() const { return parts_etag.empty(); }
};

[[nodiscard]] std::string upload_record_key(std::string_view id);
[[nodiscard]] std::string part_record_key(std::string_view id, std::uint32_t number);
[[nodiscard]] std::string part_key(std::string_view id, const transfer::UploadedPart& part);
/// Returns true for any of the keys above.
[[nodiscard]] bool is_upload_state(std::string_view key);
/// Returns the upload ID in any of the keys above.
[[nodiscard]] std::string upload_id_in(std::string_view key);
/// Returns the part number in the key of a part's record or data.
[[nodiscard]] std::uint32_t part_number_in(std::string_view key);

[[nodiscard]] std::string encode_upload(const UploadRecord& record);
[[nodiscard]] std::string encode_part(const transfer::UploadedPart& part);
// Errors of the decoders: corrupted. Trailing data is ignored, so later releases can add fields.
[[nodiscard]] Result<UploadRecord> decode_upload(std::string_view text);
[[nodiscard]] Result<transfer::UploadedPart> decode_part(std::string_view text);

}  // namespace godwit::replica

#pragma once

#include <string>
#include <string_view>

#include "base/bytes.h"
#include "base/result.h"
#include "coordination/coordinator.h"

namespace godwit {

/// The persistent state of one group: the content of a local coordinator's file or of an etcd key.
struct GroupRecord {
  std::string group;
  GroupSnapshot snapshot;
  bool operator==(const GroupRecord&) const = default;
};

inline constexpr Bytes kMaxGroupFileSize = kMiB;

/// Encodes a record as the line "godwit-group FORMAT CRC32C", followed by the checksummed JSON.
[[nodiscard]] std::string encode_group(const GroupRecord& record);
/// Returns a `corrupted` error for a damaged group file, with recovery instructions.
[[nodiscard]] std::unexpected<Error> damaged_group(std::string_view reason);
/// Decodes the output of `encode_group`. Errors: unsupported if the text has another format;
/// corrupted if the text is truncated, modified or of another kind.
[[nodiscard]] Result<GroupRecord> decode_group(std::string_view text);

/// Returns `state` as a JSON object, without a checksum.
[[nodiscard]] std::string encode_group_state(const GroupState& state);
/// Decodes the output of `encode_group_state`. Errors: corrupted.
[[nodiscard]] Result<GroupState> decode_group_state(std::string_view json);

}  // namespace godwit

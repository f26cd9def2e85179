#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "gateway/request.h"
#include "godwit/object.h"

/// What headers say of an object, and ask of it. Pure.
namespace godwit::gateway {

/// What a new object is to have. Refused: over 2 KiB of the user's own; names that are godwit's.
[[nodiscard]] OrRefused<Metadata> metadata_of(const Request& request);

/// Adds what the answer to a GET or HEAD tells; `response-` parameters replace it.
void describe(const ObjectInfo& object, const Request& request, http::Headers& answer);

/// One range of `Range` (RFC 9110, 14.1.2).
struct WantedRange {
  std::optional<Bytes> first;  ///< absent: the last `size` bytes
  Bytes size = 0;

  /// Absent: no byte of such an object is in it.
  [[nodiscard]] std::optional<ByteRange> within(Bytes object) const;
};
/// Absent for anything else, several ranges too: then the whole object is sent, as S3 does.
[[nodiscard]] std::optional<WantedRange> parse_range(std::string_view text);

/// Whether `If-Match` or `If-None-Match` names this ETag.
[[nodiscard]] bool names_etag(std::string_view list, std::string_view etag);

enum class Verdict : std::uint8_t { holds, not_modified, failed };
/// Of `If-Match`, `If-None-Match` and those of times (RFC 9110, 13.2.2), each behind `before`.
[[nodiscard]] Verdict judge_conditions(const http::Headers& request, std::string_view before,
                                       const ObjectInfo& object);

}  // namespace godwit::gateway

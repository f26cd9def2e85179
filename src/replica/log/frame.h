#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "replica/log/log.pb.h"
#include "replica/log/place.h"

// The bytes of segments, manifests and blocks. Decision 85 has the layout of a frame.
namespace godwit::log {

/// The format that this release writes, and the only one that it reads.
inline constexpr std::uint16_t kFormat = 1;
inline constexpr Bytes kFrameHeaderSize = 32;
/// The maximum size of a segment's entries, notes and inline bodies.
inline constexpr Bytes kMaxSegmentContent = 4 * kMiB;
/// The maximum size of an entry, which leaves room for an inline body.
inline constexpr Bytes kMaxEntrySize = 3 * kMiB;
/// The maximum size of any message, before compression.
inline constexpr Bytes kMaxMessageSize = 2 * kMaxSegmentContent;
/// The maximum size of a manifest or of an object with segments.
inline constexpr Bytes kMaxSegmentSize = kFrameHeaderSize + kMaxMessageSize;

/// Returns true if `error` means that an object of the log is absent or damaged.
[[nodiscard]] inline bool is_unusable(const Error& error) {
  return error.code() == Code::not_found || error.code() == Code::corrupted;
}

/// The bytes of a small body, which travel in the segment of its entry.
struct InlineBody {
  std::string id;
  std::string_view bytes;
};

/// A segment, and its frame within an object.
struct StoredSegment {
  format::Segment segment;
  std::string_view frame;

  [[nodiscard]] Place place() const { return from_message(segment.place()); }
  /// The bytes are not verified. Their checksums are in their rows.
  [[nodiscard]] std::vector<InlineBody> inline_bodies() const;
};

/// REQUIRES: `inline_bodies` has the bytes of `segment.inline_bodies()`, one after the other.
[[nodiscard]] std::string encode_segment(format::Segment segment,
                                         std::string_view inline_bodies = {});
[[nodiscard]] std::string encode_manifest(const format::Manifest& manifest);
/// Compresses the block, which takes some milliseconds.
[[nodiscard]] std::string encode_block(const format::Block& block, const RunId& run);

/// Returns the intact segments of the object that begins with the segment `first`, in order. Omits
/// damaged segments, and an append that a crash has torn. Errors: unsupported for another format.
[[nodiscard]] Result<std::vector<StoredSegment>> decode_segments(std::string_view object,
                                                                 const Place& first);

// The functions below fail with `unsupported` for another format, and with `corrupted` if the bytes
// are damaged or were written for another place.

[[nodiscard]] Result<format::Manifest> decode_manifest(std::string_view bytes, const Place& place);
/// Decodes the first block of `bytes`, and removes that block from `bytes`.
[[nodiscard]] Result<format::Block> take_block(std::string_view& bytes, const RunId& run);

}  // namespace godwit::log

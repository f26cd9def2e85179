#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/checksum.h"
#include "godwit/object.h"

/// The compressed format: independent, checksummed frames of 1 MiB of plaintext, followed by an
/// index for range reads. `zstd -d` and `gunzip` can decompress and verify these bodies.
///
/// zstd: the seekable format (facebook/zstd,
/// contrib/seekable_format/zstd_seekable_compression_format.md), with an extra skippable frame for
/// the summary before the seek table.
/// gzip: one member (RFC 1952) per frame. As in dictzip, the index is stored in extra fields, here
/// of empty members at the end.
namespace godwit::coding {

enum class Compression : std::uint8_t { none, zstd, gzip };
[[nodiscard]] std::string_view to_string(Compression compression);

/// Plaintext size of every frame except the last, which has at least one byte.
inline constexpr Bytes kFrameSize = kMiB;
[[nodiscard]] constexpr std::uint64_t frames_of(Bytes plain_size) {
  return plain_size / kFrameSize + (plain_size % kFrameSize == 0 ? 0 : 1);
}

/// The plaintext size and MD5 of a whole body, stored in the index at the end of the body.
struct FrameSummary {
  Bytes plain_size = 0;
  Md5Digest md5{};  ///< MD5 of the plaintext

  bool operator==(const FrameSummary&) const = default;
};

struct FrameIndex {
  FrameSummary summary;
  std::vector<std::uint32_t> coded_sizes;  ///< compressed size of each frame, in order

  /// Returns the total compressed size of the frames in [first, end).
  [[nodiscard]] Bytes size_of(std::uint64_t first, std::uint64_t end) const;
};

/// A streaming decompressor for frames.
class FrameDecoder {
 public:
  virtual ~FrameDecoder() = default;
  /// Decompresses up to about one frame from `coded`, appends the result to `plain` and returns the
  /// number of bytes consumed. No progress means that more input is needed, or `ended()`.
  /// Errors: corrupted.
  [[nodiscard]] virtual Result<std::size_t> decode(ByteSpan coded, std::string& plain) = 0;
  /// Returns true at a frame boundary.
  [[nodiscard]] virtual bool at_frame_boundary() const = 0;
  /// Returns true once the frames have ended and the index begins.
  [[nodiscard]] virtual bool ended() const = 0;
};

/// The zstd or gzip variant of the format. Stateless and thread-safe.
class FrameFormat {
 public:
  virtual ~FrameFormat() = default;

  /// Compresses 1 to `kFrameSize` bytes into a frame. Level 0 stores the bytes uncompressed.
  [[nodiscard]] virtual std::string encode(ByteSpan plain, int level) const = 0;
  /// Returns `size` (at least `kMinPadding`) bytes of padding that decode to nothing. The index
  /// counts padding as part of the preceding frame.
  [[nodiscard]] virtual std::string padding(std::size_t size) const = 0;
  [[nodiscard]] virtual std::unique_ptr<FrameDecoder> decoder() const = 0;

  [[nodiscard]] virtual std::string encode(const FrameIndex& index) const = 0;
  /// Returns the size of an index of `frames` frames.
  [[nodiscard]] virtual Bytes index_size(std::uint64_t frames) const = 0;
  /// Returns the byte range, within the index, of the plaintext size and MD5 (`FrameSummary`).
  [[nodiscard]] virtual ByteRange summary_position(std::uint64_t frames) const = 0;
  /// Reads the frame count from the last `kEndSize` bytes of a body. Errors: corrupted.
  [[nodiscard]] virtual Result<std::uint64_t> frames_at_end(ByteSpan end) const = 0;
  /// Parses the bytes at `summary_position`. Errors: corrupted.
  [[nodiscard]] virtual Result<FrameSummary> summary(ByteSpan bytes) const = 0;
  /// Parses a whole index. Errors: corrupted, also if the index is inconsistent.
  [[nodiscard]] virtual Result<FrameIndex> index(ByteSpan bytes) const = 0;
};

inline constexpr std::size_t kMinPadding = 32;
/// Length of the tail that holds a compressed body's frame count. No valid body is shorter.
inline constexpr Bytes kEndSize = 60;

/// Returns the compression whose magic number `beginning` starts with, or `none`.
[[nodiscard]] Compression compression_of(std::string_view beginning);

/// Returns the format for `compression`, which must not be `none`.
[[nodiscard]] const FrameFormat& format_of(Compression compression);

// Helpers shared by the zstd and gzip implementations.

[[nodiscard]] const FrameFormat& zstd_frames();
[[nodiscard]] const FrameFormat& gzip_frames();
[[nodiscard]] std::unexpected<Error> bad_frames(const std::string& what);

/// Write and read little-endian integers.
void add_number(std::string& to, std::uint64_t number, std::size_t bytes);
[[nodiscard]] std::uint64_t number_at(ByteSpan bytes, std::size_t at, std::size_t count);

/// Serialized size of a `FrameSummary`: frame count (8 bytes), plaintext size (8) and MD5 (16).
inline constexpr std::size_t kSummarySize = 8 + 8 + 16;
void add_summary(std::string& to, const FrameSummary& summary);
/// Parses `kSummarySize` bytes. Errors: corrupted if the frame count does not match the size.
[[nodiscard]] Result<FrameSummary> read_summary(ByteSpan bytes);

}  // namespace godwit::coding

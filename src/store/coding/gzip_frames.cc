#include <zlib.h>

#include <algorithm>
#include <new>

#include "store/coding/frames.h"

namespace godwit::coding {
namespace {

/// windowBits for inflateInit2 and deflateInit2: a 32 KiB window, with gzip header and trailer.
constexpr int kGzip = 15 + 16;
constexpr int kMemory = 8;
/// The header of a member with an extra field: FEXTRA set, no mtime, unknown OS.
constexpr std::string_view kHeader("\x1f\x8b\x08\x04\0\0\0\0\0\xff", 10);
constexpr std::size_t kFlags = 3;  // offset of the flags in the header
constexpr std::byte kExtra{4};
constexpr char kComment = 16;
/// The end of an empty member: an empty final block, CRC 0 and size 0.
constexpr std::string_view kEmptyMemberEnd("\x03\0\0\0\0\0\0\0\0\0", 10);
constexpr std::string_view kGodwitTag = "GW";
constexpr std::size_t kMemberOverhead =
    kHeader.size() + 2 + kGodwitTag.size() + 2 + kEmptyMemberEnd.size();
constexpr std::size_t kEntry = 4;
/// Maximum index entries per member, to keep the extra field under 64 KiB.
constexpr std::uint64_t kMaxIndexEntries = 16'000;
constexpr std::string_view kVersion("\x01\0", 2);
constexpr std::size_t kSummaryMember = kMemberOverhead + kVersion.size() + kSummarySize;

static_assert(kSummaryMember == kEndSize);

std::string member_around(const std::string& field) {
  std::string bytes(kHeader);
  add_number(bytes, kGodwitTag.size() + 2 + field.size(), 2);
  bytes += kGodwitTag;
  add_number(bytes, field.size(), 2);
  bytes += field;
  bytes += kEmptyMemberEnd;
  return bytes;
}

/// Returns the extra field of `bytes`, which must be an empty member with a field of `size` bytes.
Result<ByteSpan> field_of(ByteSpan bytes, std::size_t size) {
  const auto field = [&] { return bytes.subspan(kMemberOverhead - kEmptyMemberEnd.size(), size); };
  if (bytes.size() != kMemberOverhead + size ||
      as_text(bytes) != member_around(std::string(as_text(field())))) {
    return bad_frames("the index is invalid");
  }
  return field();
}

class Decoder final : public FrameDecoder {
 public:
  Decoder() {
    if (inflateInit2(&stream_, kGzip) != Z_OK) throw std::bad_alloc();
  }
  Decoder(Decoder&&) = delete;
  ~Decoder() override { inflateEnd(&stream_); }

  bool at_frame_boundary() const override { return !in_frame_; }
  bool ended() const override { return ended_; }

  Result<std::size_t> decode(ByteSpan coded, std::string& plain) override {
    if (ended_) return 0;
    if (!in_frame_) {
      if (coded.size() <= kFlags) return 0;
      if (as_text(coded.first(kFlags)) != kHeader.substr(0, kFlags)) {
        return bad_frames("expected the start of a gzip member");
      }
      // A gzip member with an extra field belongs to the index, so the data frames have ended.
      ended_ = (coded[kFlags] & kExtra) != std::byte{};
      if (ended_) return 0;
      in_frame_ = true;
      returned_ = 0;
      inflateReset(&stream_);
    }
    return decode_more(coded, plain);
  }

 private:
  Result<std::size_t> decode_more(ByteSpan coded, std::string& plain) {
    const std::size_t before = plain.size();
    const std::size_t capacity = kFrameSize + 1 - returned_;
    plain.resize(before + capacity);
    // zlib does not modify the input, but its API is not const-correct.
    stream_.next_in = reinterpret_cast<Bytef*>(const_cast<std::byte*>(coded.data()));
    stream_.avail_in = static_cast<uInt>(coded.size());
    stream_.next_out = reinterpret_cast<Bytef*>(plain.data() + before);
    stream_.avail_out = static_cast<uInt>(capacity);
    const int outcome = inflate(&stream_, Z_NO_FLUSH);
    const std::size_t taken = coded.size() - stream_.avail_in;
    returned_ += capacity - stream_.avail_out;
    plain.resize(before + capacity - stream_.avail_out);
    if (outcome != Z_OK && outcome != Z_STREAM_END && outcome != Z_BUF_ERROR) {
      return bad_frames(stream_.msg == nullptr ? "gzip decompression failed" : stream_.msg);
    }
    if (returned_ > kFrameSize) return bad_frames("a member is too long");
    in_frame_ = outcome != Z_STREAM_END;
    return taken;
  }

  z_stream stream_{};
  std::size_t returned_ = 0;  // bytes decompressed from the current member
  bool in_frame_ = false;
  bool ended_ = false;
};

class GzipFrames final : public FrameFormat {
 public:
  std::string encode(ByteSpan plain, int level) const override {
    z_stream stream{};
    if (deflateInit2(&stream, level, Z_DEFLATED, kGzip, kMemory, Z_DEFAULT_STRATEGY) != Z_OK) {
      throw std::bad_alloc();
    }
    std::string coded(deflateBound(&stream, plain.size()), '\0');
    stream.next_in = reinterpret_cast<Bytef*>(const_cast<std::byte*>(plain.data()));
    stream.avail_in = static_cast<uInt>(plain.size());
    stream.next_out = reinterpret_cast<Bytef*>(coded.data());
    stream.avail_out = static_cast<uInt>(coded.size());
    const int outcome = deflate(&stream, Z_FINISH);
    coded.resize(stream.total_out);
    deflateEnd(&stream);
    if (outcome != Z_STREAM_END) throw std::bad_alloc();
    return coded;
  }

  /// Pads with an empty member whose comment consists of spaces.
  std::string padding(std::size_t size) const override {
    std::string bytes(kHeader);
    bytes[kFlags] = kComment;
    bytes.resize(size - kEmptyMemberEnd.size() - 1, ' ');
    bytes += '\0';
    bytes += kEmptyMemberEnd;
    return bytes;
  }

  std::unique_ptr<FrameDecoder> decoder() const override { return std::make_unique<Decoder>(); }

  std::string encode(const FrameIndex& index) const override {
    std::string bytes;
    for (std::size_t at = 0; at < index.coded_sizes.size(); at += kMaxIndexEntries) {
      std::string field;
      const std::size_t end =
          std::min<std::size_t>(at + kMaxIndexEntries, index.coded_sizes.size());
      for (std::size_t i = at; i < end; ++i) add_number(field, index.coded_sizes[i], kEntry);
      bytes += member_around(field);
    }
    std::string last(kVersion);
    add_summary(last, index.summary);
    return bytes + member_around(last);
  }

  Bytes index_size(std::uint64_t frames) const override {
    const std::uint64_t members = (frames + kMaxIndexEntries - 1) / kMaxIndexEntries;
    return members * kMemberOverhead + frames * kEntry + kSummaryMember;
  }
  ByteRange summary_position(std::uint64_t frames) const override {
    return {index_size(frames) - kSummaryMember, kSummaryMember};
  }

  Result<std::uint64_t> frames_at_end(ByteSpan end) const override {
    if (end.size() < kSummaryMember) return bad_frames("the footer is missing");
    GODWIT_TRY(const FrameSummary found, summary(end.last(kSummaryMember)));
    return frames_of(found.plain_size);
  }

  Result<FrameSummary> summary(ByteSpan bytes) const override {
    GODWIT_TRY(const ByteSpan field, field_of(bytes, kVersion.size() + kSummarySize));
    if (as_text(field.first(kVersion.size())) != kVersion) {
      return bad_frames("the index has an unknown version");
    }
    return read_summary(field.last(kSummarySize));
  }

  Result<FrameIndex> index(ByteSpan bytes) const override {
    GODWIT_TRY(std::uint64_t left, frames_at_end(bytes));
    if (bytes.size() != index_size(left)) return bad_frames("the index has the wrong length");
    FrameIndex index;
    GODWIT_TRY(index.summary, summary(bytes.last(kSummaryMember)));
    for (std::size_t at = 0; left > 0;) {
      const std::uint64_t entries = std::min(left, kMaxIndexEntries);
      const std::size_t size = kMemberOverhead + entries * kEntry;
      GODWIT_TRY(const ByteSpan field, field_of(bytes.subspan(at, size), entries * kEntry));
      for (std::size_t i = 0; i < entries; ++i) {
        index.coded_sizes.push_back(
            static_cast<std::uint32_t>(number_at(field, i * kEntry, kEntry)));
      }
      at += size;
      left -= entries;
    }
    return index;
  }
};

}  // namespace

const FrameFormat& gzip_frames() {
  static const GzipFrames format;
  return format;
}

}  // namespace godwit::coding

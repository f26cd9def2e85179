#include <zstd.h>

#include <algorithm>
#include <new>

#include "store/coding/frames.h"

namespace godwit::coding {
namespace {

constexpr std::uint32_t kFrameMagic = 0xFD2FB528;
/// Base magic number of skippable frames. The low four bits can have any value.
constexpr std::uint32_t kSkippableMagic = 0x184D2A50;
constexpr std::uint32_t kPaddingMagic = kSkippableMagic + 1;
constexpr std::uint32_t kSummaryMagic = kSkippableMagic + 7;
constexpr std::uint32_t kTableMagic = kSkippableMagic + 0xE;
constexpr std::uint32_t kSeekableMagic = 0x8F92EAB1;
constexpr std::size_t kSkippableHeader = 8;
constexpr std::string_view kGodwitTag = "GW\x01";
constexpr std::size_t kSummaryFrame = kSkippableHeader + kGodwitTag.size() + kSummarySize;
constexpr std::size_t kEntry = 8;   // seek table entry: compressed and uncompressed size
constexpr std::size_t kFooter = 9;  // seek table footer: frame count, descriptor, magic
/// log2 of the maximum zstd window. Frames hold 1 MiB (2^20), so none needs a larger window.
constexpr int kWindowLog = 20;
/// zstd's fastest level, which does almost no compression.
constexpr int kFastestLevel = -(1 << 17);

static_assert(kSummaryFrame + kSkippableHeader + kFooter == kEndSize);

class Decoder final : public FrameDecoder {
 public:
  Decoder() {
    if (context_ == nullptr) throw std::bad_alloc();
    ZSTD_DCtx_setParameter(context_, ZSTD_d_windowLogMax, kWindowLog);
  }
  Decoder(Decoder&&) = delete;
  ~Decoder() override { ZSTD_freeDCtx(context_); }

  bool at_frame_boundary() const override { return !in_frame_; }
  bool ended() const override { return ended_; }

  Result<std::size_t> decode(ByteSpan coded, std::string& plain) override {
    if (ended_) return 0;
    if (!in_frame_) {
      if (coded.size() < 4) return 0;
      const auto magic = static_cast<std::uint32_t>(number_at(coded, 0, 4));
      ended_ = (magic & ~0xFU) == kSkippableMagic && magic != kPaddingMagic;
      if (ended_) return 0;
      if (magic != kFrameMagic && magic != kPaddingMagic) {
        return bad_frames("expected the start of a zstd frame");
      }
      in_frame_ = true;
      returned_ = 0;
    }
    return decode_more(coded, plain);
  }

 private:
  Result<std::size_t> decode_more(ByteSpan coded, std::string& plain) {
    const std::size_t before = plain.size();
    // Allow one byte more than a frame, to detect an oversized frame.
    plain.resize(before + kFrameSize + 1 - returned_);
    ZSTD_outBuffer out{plain.data(), plain.size(), before};
    ZSTD_inBuffer in{coded.data(), coded.size(), 0};
    const std::size_t left = ZSTD_decompressStream(context_, &out, &in);
    plain.resize(out.pos);
    if (ZSTD_isError(left) != 0) return bad_frames(ZSTD_getErrorName(left));
    returned_ += out.pos - before;
    if (returned_ > kFrameSize) return bad_frames("a frame is too long");
    in_frame_ = left != 0;
    return in.pos;
  }

  ZSTD_DCtx* context_ = ZSTD_createDCtx();
  std::size_t returned_ = 0;  // bytes decompressed from the current frame
  bool in_frame_ = false;
  bool ended_ = false;
};

class ZstdFrames final : public FrameFormat {
 public:
  std::string encode(ByteSpan plain, int level) const override {
    struct Context {
      ZSTD_CCtx* made = ZSTD_createCCtx();
      ~Context() { ZSTD_freeCCtx(made); }
    };
    // A zstd compression context is large, so keep one per thread instead of one per frame.
    thread_local const Context context;
    if (context.made == nullptr) throw std::bad_alloc();
    ZSTD_CCtx_reset(context.made, ZSTD_reset_session_and_parameters);
    ZSTD_CCtx_setParameter(context.made, ZSTD_c_compressionLevel,
                           level == 0 ? kFastestLevel : level);
    ZSTD_CCtx_setParameter(context.made, ZSTD_c_checksumFlag, 1);
    std::string coded(ZSTD_compressBound(plain.size()), '\0');
    const std::size_t size =
        ZSTD_compress2(context.made, coded.data(), coded.size(), plain.data(), plain.size());
    if (ZSTD_isError(size) != 0) throw std::bad_alloc();
    coded.resize(size);
    return coded;
  }

  std::string padding(std::size_t size) const override {
    std::string bytes;
    add_number(bytes, kPaddingMagic, 4);
    add_number(bytes, size - kSkippableHeader, 4);
    bytes.resize(size, '\0');
    return bytes;
  }

  std::unique_ptr<FrameDecoder> decoder() const override { return std::make_unique<Decoder>(); }

  std::string encode(const FrameIndex& index) const override {
    std::string bytes;
    add_number(bytes, kSummaryMagic, 4);
    add_number(bytes, kGodwitTag.size() + kSummarySize, 4);
    bytes += kGodwitTag;
    add_summary(bytes, index.summary);
    add_number(bytes, kTableMagic, 4);
    add_number(bytes, index.coded_sizes.size() * kEntry + kFooter, 4);
    Bytes left = index.summary.plain_size;
    for (const std::uint32_t size : index.coded_sizes) {
      const Bytes plain = std::min(left, kFrameSize);
      add_number(bytes, size, 4);
      add_number(bytes, plain, 4);
      left -= plain;
    }
    add_number(bytes, index.coded_sizes.size(), 4);
    add_number(bytes, 0, 1);  // descriptor: no checksums, because the frames have their own
    add_number(bytes, kSeekableMagic, 4);
    return bytes;
  }

  Bytes index_size(std::uint64_t frames) const override { return kEndSize + frames * kEntry; }
  ByteRange summary_position(std::uint64_t) const override { return {0, kSummaryFrame}; }

  Result<std::uint64_t> frames_at_end(ByteSpan end) const override {
    if (end.size() < kFooter) return bad_frames("the footer is missing");
    const ByteSpan footer = end.last(kFooter);
    if (number_at(footer, 4, 1) != 0 || number_at(footer, 5, 4) != kSeekableMagic) {
      return bad_frames("the seek table is missing");
    }
    return number_at(footer, 0, 4);
  }

  Result<FrameSummary> summary(ByteSpan bytes) const override {
    const bool is_summary =
        bytes.size() == kSummaryFrame && number_at(bytes, 0, 4) == kSummaryMagic &&
        number_at(bytes, 4, 4) == kGodwitTag.size() + kSummarySize &&
        as_text(bytes.subspan(kSkippableHeader, kGodwitTag.size())) == kGodwitTag;
    if (!is_summary) return bad_frames("the summary is missing");
    return read_summary(bytes.last(kSummarySize));
  }

  Result<FrameIndex> index(ByteSpan bytes) const override {
    GODWIT_TRY(const std::uint64_t frames, frames_at_end(bytes));
    if (bytes.size() != index_size(frames)) return bad_frames("the index has the wrong length");
    FrameIndex index;
    GODWIT_TRY(index.summary, summary(bytes.first(kSummaryFrame)));
    const ByteSpan table = bytes.subspan(kSummaryFrame);
    const bool whole = number_at(table, 0, 4) == kTableMagic &&
                       number_at(table, 4, 4) == table.size() - kSkippableHeader &&
                       frames == frames_of(index.summary.plain_size);
    if (!whole) return bad_frames("the index is inconsistent");
    Bytes left = index.summary.plain_size;
    for (std::uint64_t i = 0; i < frames; ++i) {
      const ByteSpan entry = table.subspan(kSkippableHeader + i * kEntry, kEntry);
      const Bytes plain = std::min(left, kFrameSize);
      if (number_at(entry, 4, 4) != plain) return bad_frames("a frame has the wrong length");
      index.coded_sizes.push_back(static_cast<std::uint32_t>(number_at(entry, 0, 4)));
      left -= plain;
    }
    return index;
  }
};

}  // namespace

const FrameFormat& zstd_frames() {
  static const ZstdFrames format;
  return format;
}

}  // namespace godwit::coding

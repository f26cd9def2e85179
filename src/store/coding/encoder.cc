#include "store/coding/encoder.h"

#include <algorithm>

namespace godwit::coding {
namespace {

/// After a 1 MiB frame fails to shrink, skip compression for this many frames, to save CPU.
constexpr std::size_t kFramesToSkip = 7;

}  // namespace

Encoder::Encoder(const Coding& coding, const CodedSoFar& before)
    : compression_(coding.compression),
      level_(coding.level),
      prefix_(coding.prefix),
      chunks_(before.chunks) {
  if (!before.frames.empty()) {
    index_.coded_sizes = before.frames;
    index_.summary.plain_size = before.plain_size();
    md5_ = Md5(before.md5_state, before.plain_size());
  }
  if (!coding.encryption) return;
  cipher_.emplace(coding.key, *coding.encryption);
  if (chunks_ == 0) started_ = encryption_header(*coding.encryption);
}

void Encoder::add(ByteSpan plain, std::string& coded) {
  if (compression_ == Compression::none) {
    encrypt(plain, coded);
    return;
  }
  while (!plain.empty()) {
    const ByteSpan next = plain.first(std::min(plain.size(), kFrameSize - frame_.size()));
    plain = plain.subspan(next.size());
    if (next.size() == kFrameSize) {
      add_frame(next, coded);
      continue;
    }
    frame_ += as_text(next);
    if (frame_.size() < kFrameSize) continue;
    add_frame(as_bytes(frame_), coded);
    frame_.clear();
  }
}

void Encoder::add_frame(ByteSpan plain, std::string& coded) {
  index_.summary.plain_size += plain.size();
  md5_.update(plain);
  const bool tried = frames_to_skip_ == 0;
  const std::string frame = format_of(compression_).encode(plain, tried ? level_ : 0);
  if (!tried) --frames_to_skip_;
  if (tried && !is_gain(plain.size(), frame.size())) frames_to_skip_ = kFramesToSkip;
  index_.coded_sizes.push_back(static_cast<std::uint32_t>(frame.size()));
  encrypt(as_bytes(frame), coded);
}

void Encoder::align(std::string& coded) {
  if (!cipher_ || compression_ == Compression::none) return;
  std::size_t gap = kChunkSize - chunk_.size();
  if (gap > 0) {
    if (gap < kMinPadding) gap += kChunkSize;
    encrypt(as_bytes(format_of(compression_).padding(gap)), coded);
    index_.coded_sizes.back() += static_cast<std::uint32_t>(gap);
  }
  // `false`: not the last encrypted chunk, because at least the compression index still follows.
  encrypt_chunk(false, coded);
}

void Encoder::finish(std::string& coded) {
  if (compression_ != Compression::none) {
    if (!frame_.empty()) add_frame(as_bytes(frame_), coded);
    index_.summary.md5 = md5_.finish();
    encrypt(as_bytes(format_of(compression_).encode(index_)), coded);
  }
  if (!cipher_) return;
  coded += started_;
  encrypt_chunk(true, coded);
}

/// Encrypts `bytes`. A full chunk is held back until more data shows that it is not the last.
void Encoder::encrypt(ByteSpan bytes, std::string& coded) {
  if (!cipher_) {
    coded += as_text(bytes);
    return;
  }
  coded += started_;
  started_.clear();
  while (!bytes.empty()) {
    if (chunk_.size() == kChunkSize) encrypt_chunk(false, coded);
    const ByteSpan next = bytes.first(std::min(bytes.size(), kChunkSize - chunk_.size()));
    chunk_ += as_text(next);
    bytes = bytes.subspan(next.size());
  }
}

void Encoder::encrypt_chunk(bool last, std::string& coded) {
  cipher_->encrypt(prefix_, {.number = chunks_++, .last = last}, as_bytes(chunk_), coded);
  chunk_.clear();
}

std::optional<Md5Digest> Encoder::md5() const {
  if (compression_ == Compression::none) return std::nullopt;
  return index_.summary.md5;
}

}  // namespace godwit::coding

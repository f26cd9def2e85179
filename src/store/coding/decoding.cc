#include "store/coding/decoding.h"

#include <algorithm>
#include <utility>

namespace godwit::coding {
namespace {

std::unexpected<Error> cut_off() {
  return fail(Error(Code::corrupted, "the stored body is truncated"));
}

}  // namespace

Decoding::Decoding(const DecodingPlan& plan) : plan_(plan) {
  if (plan.encryption) cipher_.emplace(plan.key, *plan.encryption);
  if (plan.compression != Compression::none) decoder_ = format_of(plan.compression).decoder();
}

void Decoding::add(std::string stored) {
  ended_ = stored.empty();
  if (stored_.empty()) {
    stored_ = std::move(stored);
  } else {
    stored_ += stored;
  }
}

Result<void> Decoding::read_plaintext(std::string& plain) {
  GODWIT_CHECK(decrypt_chunks());
  const std::size_t skipped = std::min<Bytes>(coded_.size() - coded_at_, plan_.skip_coded);
  coded_at_ += skipped;
  plan_.skip_coded -= skipped;
  const std::size_t before = plain.size();
  GODWIT_CHECK(decode(plain));
  cut(plain, before);
  if (plan_.whole && decoder_) md5_.update(as_bytes(plain).subspan(before));
  if (!plan_.whole && returned_ == plan_.plain_size) done_ = true;
  if (!done_ && ended_ && plain.size() == before) return end();
  return {};
}

/// Decrypts all complete chunks in the input.
Result<void> Decoding::decrypt_chunks() {
  // Reuse the buffer once it is fully consumed.
  if (coded_at_ == coded_.size()) {
    coded_.clear();
    coded_at_ = 0;
  }
  if (!cipher_) {
    coded_ += std::exchange(stored_, {});
    return {};
  }
  std::size_t at = 0;
  if (plan_.header && (stored_.size() >= kEncryptionHeaderSize || ended_)) {
    if (stored_.substr(0, kEncryptionHeaderSize) != encryption_header(*plan_.encryption)) {
      return fail(Code::corrupted, "the encrypted body has an unexpected header");
    }
    at = kEncryptionHeaderSize;
    plan_.header = false;
  }
  while (!plan_.header && at < stored_.size()) {
    const std::size_t size = std::min<std::size_t>(stored_.size() - at, kEncryptedChunkSize);
    if (size < kEncryptedChunkSize && !ended_) break;
    const bool last = plan_.first_chunk + 1 == plan_.chunks;
    const ByteSpan chunk = as_bytes(stored_).subspan(at, size);
    GODWIT_CHECK(cipher_->decrypt({.number = plan_.first_chunk, .last = last}, chunk, coded_));
    ++plan_.first_chunk;
    at += size;
  }
  stored_.erase(0, at);
  return {};
}

Result<void> Decoding::decode(std::string& plain) {
  if (!decoder_) {
    plain += std::string_view(coded_).substr(coded_at_);
    coded_at_ = coded_.size();
    return {};
  }
  for (const std::size_t before = plain.size(); plain.size() == before;) {
    const ByteSpan rest = as_bytes(coded_).subspan(coded_at_);
    GODWIT_TRY(const std::size_t taken, decoder_->decode(rest, plain));
    coded_at_ += taken;
    if (taken == 0) break;
  }
  // Move the incomplete frame or index to the front of the buffer, to await more input.
  if (coded_at_ > 0 && plain.size() < kFrameSize) {
    coded_.erase(0, coded_at_);
    coded_at_ = 0;
  }
  return {};
}

/// Trims the bytes just decoded, from offset `from` of `plain`, to the range the caller asked for.
void Decoding::cut(std::string& plain, std::size_t from) {
  const std::size_t skipped = std::min<Bytes>(plain.size() - from, plan_.skip_plain);
  plain.erase(from, skipped);
  plan_.skip_plain -= skipped;
  if (!plan_.whole && plain.size() - from > plan_.plain_size - returned_) {
    plain.resize(from + (plan_.plain_size - returned_));
  }
  returned_ += plain.size() - from;
}

Result<void> Decoding::end() {
  if (returned_ != plan_.plain_size) return cut_off();
  if (cipher_ && plan_.first_chunk != plan_.chunks) return cut_off();
  if (decoder_) {
    if (!decoder_->ended() || !decoder_->at_frame_boundary()) return cut_off();
    const ByteSpan rest = as_bytes(coded_).subspan(coded_at_);
    GODWIT_TRY(const FrameIndex index, format_of(plan_.compression).index(rest));
    if (index.summary != FrameSummary{.plain_size = returned_, .md5 = md5_.finish()}) {
      return fail(Code::corrupted, "the body does not match its index");
    }
  }
  done_ = true;
  return {};
}

}  // namespace godwit::coding

#include "gateway/protocol/chunk_decoder.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <cstring>
#include <utility>

#include "base/text.h"
#include "store/s3/s3_headers.h"

namespace godwit::gateway {
namespace {

constexpr std::size_t kMaxLineLength = 256;
/// Maximum lines after the last chunk, including empty lines, whose number varies between clients.
constexpr std::size_t kMaxTrailerLines = 8;

std::unexpected<S3Error> invalid_chunking(const char* why) {
  return refuse(kIncompleteBody, std::string("invalid aws-chunked body: ") + why);
}

}  // namespace

S3Result<std::size_t> ChunkDecoder::decode(MutableByteSpan bytes) {
  std::size_t count = 0;
  for (std::size_t at = 0; at < bytes.size();) {
    if (state_ == State::bytes) {
      const auto size = static_cast<std::size_t>(std::min<Bytes>(remaining_, bytes.size() - at));
      if (signer_) hash_.update(bytes.subspan(at, size));
      if (at != count) std::memmove(&bytes[count], &bytes[at], size);
      count += size;
      at += size;
      remaining_ -= size;
      if (remaining_ == 0) state_ = State::end_of_chunk;
      continue;
    }
    const char next = static_cast<char>(bytes[at++]);
    if (next != '\n') {
      if (line_.size() == kMaxLineLength) return invalid_chunking("a line is too long");
      line_ += next;
      continue;
    }
    if (line_.ends_with('\r')) line_.pop_back();
    GODWIT_CHECK(parse_line(line_));
    line_.clear();
  }
  return count;
}

S3Result<void> ChunkDecoder::parse_line(std::string_view line) {
  if (state_ == State::size) return parse_chunk_header(line);
  if (state_ == State::trailer) return parse_trailer(line);
  if (!line.empty()) return invalid_chunking("a chunk is longer than its declared size");
  state_ = State::size;
  return check_chunk();
}

S3Result<void> ChunkDecoder::parse_chunk_header(std::string_view line) {
  constexpr std::string_view kSignature = ";chunk-signature=";
  const auto [end, error] = std::from_chars(line.data(), line.data() + line.size(), remaining_, 16);
  const std::string_view rest = line.substr(static_cast<std::size_t>(end - line.data()));
  if (error != std::errc() || (signer_ ? !rest.starts_with(kSignature) : !rest.empty())) {
    return invalid_chunking(
        "a chunk header has an invalid size, or a missing or unexpected signature");
  }
  if (signer_) signature_ = rest.substr(kSignature.size());
  state_ = remaining_ > 0 ? State::bytes : State::trailer;
  if (remaining_ > 0) return {};
  return check_chunk();
}

S3Result<void> ChunkDecoder::check_chunk() {
  if (!signer_ || is_same_secret(signature_, signer_->sign_digest(as_bytes(hash_.finish())))) {
    return {};
  }
  return refuse(kChunkSignatureMismatch, "a chunk's signature does not match");
}

S3Result<void> ChunkDecoder::parse_trailer(std::string_view line) {
  if (++trailer_lines_ > kMaxTrailerLines)
    return invalid_chunking("too many lines follow the last chunk");
  if (line.empty()) return {};
  const std::size_t colon = line.find(':');
  if (colon == std::string_view::npos || colon == 0)
    return invalid_chunking("the trailer is malformed");
  std::string name = lower(line.substr(0, colon));
  const std::string_view value = trim(line.substr(colon + 1));
  if (trailer_.first.empty()) {
    trailer_ = {std::move(name), std::string(value)};
    return {};
  }
  if (!signer_ || name != "x-amz-trailer-signature")
    return invalid_chunking("there are several trailers");
  is_trailer_signed_ = is_same_secret(
      value, signer_->sign_trailer(fmt::format("{}:{}\n", trailer_.first, trailer_.second)));
  if (is_trailer_signed_) return {};
  return refuse(kChunkSignatureMismatch, "the trailer's signature does not match");
}

S3Result<http::Headers::Field> ChunkDecoder::finish() const {
  if (state_ != State::trailer || !line_.empty()) return invalid_chunking("the body is truncated");
  if (signer_ && !trailer_.first.empty() && !is_trailer_signed_) {
    return refuse(kChunkSignatureMismatch, "the trailer is not signed");
  }
  return trailer_;
}

}  // namespace godwit::gateway

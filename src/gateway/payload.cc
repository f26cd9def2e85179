#include "gateway/payload.h"

#include <zlib.h>

#include <utility>
#include <variant>

#include "base/crc.h"
#include "base/text.h"
#include "store/s3/s3_headers.h"

namespace godwit::gateway {
namespace {

constexpr std::string_view kChecksum = "x-amz-checksum-";
constexpr Bytes kMaxPutSize = 5 * kGiB;
/// Fits 1,000 partly escaped keys of 1,024 bytes, or 10,000 parts with checksums.
constexpr Bytes kMaxXmlBodySize = 4 * kMiB;

/// CRC-32 of ISO 3309, as in gzip.
class Crc32 {
 public:
  void update(ByteSpan bytes) {
    state_ = ::crc32_z(state_, reinterpret_cast<const Bytef*>(bytes.data()), bytes.size());
  }
  [[nodiscard]] std::uint32_t value() const { return static_cast<std::uint32_t>(state_); }

 private:
  uLong state_ = 0;
};

std::string digest_of(Sha& hash) { return hash.finish(); }

/// Returns the CRC in big-endian byte order.
std::string digest_of(const auto& crc) {
  const auto value = crc.value();
  std::string bytes;
  for (std::size_t i = sizeof value; i-- > 0;) bytes += static_cast<char>(value >> (8 * i));
  return bytes;
}

/// Returns true if `header` carries a checksum value, not a checksum setting.
bool is_checksum(std::string_view header) {
  if (!header.starts_with(kChecksum)) return false;
  const std::string_view kind = header.substr(kChecksum.size());
  return kind != "mode" && kind != "type" && kind != "algorithm";
}

}  // namespace

class Payload::Checksum {
 public:
  using Hash = std::variant<Crc32, Crc32c, Crc64Nvme, Sha>;
  explicit Checksum(Hash hash) : hash_(std::move(hash)) {}

  /// Returns null if `header` does not name a supported checksum.
  static std::unique_ptr<Checksum> of(std::string_view header) {
    const std::string_view kind = is_checksum(header) ? header.substr(kChecksum.size()) : "";
    if (kind == "crc32") return std::make_unique<Checksum>(Crc32());
    if (kind == "crc32c") return std::make_unique<Checksum>(Crc32c());
    if (kind == "crc64nvme") return std::make_unique<Checksum>(Crc64Nvme());
    if (kind == "sha1") return std::make_unique<Checksum>(Sha(Sha::Kind::sha1));
    if (kind == "sha256") return std::make_unique<Checksum>(Sha(Sha::Kind::sha256));
    return nullptr;
  }
  void update(ByteSpan bytes) {
    std::visit([bytes](auto& hash) { hash.update(bytes); }, hash_);
  }
  std::string finish() {
    return to_base64(as_bytes(std::visit([](auto& hash) { return digest_of(hash); }, hash_)));
  }

 private:
  Hash hash_;
};

Payload::Payload(http::Exchange& exchange) : exchange_(exchange), size_(exchange.body_size()) {}
Payload::~Payload() = default;

S3Result<std::unique_ptr<Payload>> Payload::open(http::Exchange& exchange, const Request& request,
                                                 const Authenticated& by) {
  std::unique_ptr<Payload> payload(new Payload(exchange));
  GODWIT_CHECK(payload->take_framing(request, by));
  GODWIT_CHECK(payload->take_checksums(request));
  return payload;
}

S3Result<void> Payload::take_framing(const Request& request, const Authenticated& by) {
  const bool has_frames = by.payload == http::kSignedChunks ||
                          by.payload == http::kSignedChunksTrailer ||
                          by.payload == http::kUnsignedChunksTrailer;
  if (has_frames) {
    chunk_decoder_.emplace(by.chunks);
    size_ = s3::to_size(request.headers.find("x-amz-decoded-content-length").value_or(""));
    return {};
  }
  if (request.headers.find("content-encoding").value_or("").contains("aws-chunked")) {
    return refuse(kInvalidRequest,
                  "aws-chunked requires a STREAMING value in x-amz-content-sha256");
  }
  if (by.payload == http::kUnsignedPayload) return {};
  expected_sha256_ = from_hex(by.payload).value_or("");
  if (expected_sha256_.size() != Sha256Digest().size()) {
    return refuse(kInvalidArgument,
                  "x-amz-content-sha256 is neither a SHA-256 nor a known keyword");
  }
  sha256_.emplace(Sha::Kind::sha256);
  return {};
}

S3Result<void> Payload::take_checksums(const Request& request) {
  if (const auto told = request.headers.find("content-md5")) {
    expected_md5_ = from_base64(*told).value_or("");
    if (expected_md5_.size() != Md5Digest().size()) {
      return refuse(kInvalidDigest, "Content-MD5 is not a base64-encoded MD5");
    }
    md5_.emplace();
  }
  for (const auto& [name, value] : request.headers.fields()) {
    const bool is_trailer = name == "x-amz-trailer";
    if (!is_trailer && !is_checksum(name)) continue;
    if (checksum_) return refuse(kInvalidRequest, "the request has several checksums");
    if (is_trailer && !chunk_decoder_)
      return refuse(kInvalidRequest, "trailers require aws-chunked");
    has_trailer_ = is_trailer;
    expected_checksum_ = {is_trailer ? lower(value) : name, value};
    checksum_ = Checksum::of(expected_checksum_.first);
    if (!checksum_)
      return refuse(kNotImplemented, "unsupported checksum " + expected_checksum_.first);
  }
  return {};
}

S3Result<Bytes> Payload::size() const {
  if (!size_) return refuse(kMissingLength, "the request does not declare its length");
  if (*size_ > kMaxPutSize)
    return refuse(kEntityTooLarge, "the body is over 5 GiB: upload it in parts");
  return *size_;
}

std::string Payload::md5() const { return to_hex(as_bytes(expected_md5_)); }

void Payload::add_checksum_header(http::Headers& answer) const {
  if (checksum_) answer.add(expected_checksum_.first, expected_checksum_.second);
}

Task<std::size_t> Payload::read(MutableByteSpan into) {
  if (refusal_) co_return failed(*refusal_);
  while (!has_ended_) {
    const Result<std::size_t> count = co_await exchange_.read(into);
    if (!count) {
      const bool is_late = count.error().code() == Code::timed_out;
      co_return failed({is_late ? kRequestTimeout : kIncompleteBody, count.error().message()});
    }
    if (*count == 0) {
      if (auto whole = finish(); !whole) co_return failed(std::move(whole).error());
      break;
    }
    auto taken = take(into.first(*count));
    if (!taken) co_return failed(std::move(taken).error());
    if (*taken > 0) co_return *taken;
  }
  co_return 0;
}

S3Task<std::string> Payload::read_text() {
  co_return where(co_await read_all(*this, kMaxXmlBodySize), Code::limit_exceeded, kMalformedXml);
}

S3Result<std::size_t> Payload::take(MutableByteSpan bytes) {
  if (chunk_decoder_) {
    GODWIT_TRY(const std::size_t count, chunk_decoder_->decode(bytes));
    bytes = bytes.first(count);
  }
  so_far_ += bytes.size();
  if (size_ && so_far_ > *size_) return refuse(kIncompleteBody, "the body is longer than declared");
  if (md5_) md5_->update(bytes);
  if (sha256_) sha256_->update(bytes);
  if (checksum_) checksum_->update(bytes);
  return bytes.size();
}

S3Result<void> Payload::finish() {
  has_ended_ = true;
  if (chunk_decoder_) {
    GODWIT_TRY(const http::Headers::Field trailer, chunk_decoder_->finish());
    if (trailer.first != (has_trailer_ ? expected_checksum_.first : "")) {
      return refuse(kInvalidRequest, "the trailer does not match x-amz-trailer");
    }
    if (has_trailer_) expected_checksum_ = trailer;
  }
  if (size_ && so_far_ != *size_)
    return refuse(kIncompleteBody, "the body is shorter than declared");
  if (sha256_ && sha256_->finish() != expected_sha256_) {
    return refuse(kSha256Mismatch, "the body does not match x-amz-content-sha256");
  }
  if (md5_ && as_text(md5_->finish()) != expected_md5_) {
    return refuse(kBadDigest, "the body does not match Content-MD5");
  }
  if (checksum_ && checksum_->finish() != expected_checksum_.second) {
    return refuse(kBadDigest, "the body does not match " + expected_checksum_.first);
  }
  return {};
}

/// Uses invalid_argument so that the group blames the caller and does not mark a store as failing.
std::unexpected<Error> Payload::failed(S3Error why) {
  refusal_ = std::move(why);
  return fail(Code::invalid_argument, refusal_->message);
}

}  // namespace godwit::gateway

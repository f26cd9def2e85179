#include "gateway/protocol/payload.h"

#include <fmt/format.h>

#include <utility>

#include "base/text.h"
#include "store/s3/s3_headers.h"
#include "world/trace.h"

namespace godwit::gateway {
namespace {

constexpr Bytes kMaxPutSize = 5 * kGiB;

}  // namespace

/// The running hashes that the client asked for.
struct Payload::Hashes {
  void update(ByteSpan bytes) {
    if (md5) md5->update(bytes);
    if (sha256) sha256->update(bytes);
    if (checksum) checksum->update(bytes);
  }

  std::optional<Md5> md5;
  std::optional<Sha> sha256;
  std::optional<transfer::Checksummer> checksum;
};

Payload::Payload(World& world, http::Exchange& exchange, Bytes max_size)
    : world_(world),
      exchange_(exchange),
      max_size_(max_size),
      size_(exchange.body_size()),
      hashes_(std::make_shared<Hashes>()) {}
Payload::~Payload() = default;

S3Result<std::unique_ptr<Payload>> Payload::open(World& world, http::Exchange& exchange,
                                                 const Request& request,
                                                 const Authenticated& authenticated) {
  auto payload = std::make_unique<Payload>(world, exchange);
  GODWIT_CHECK(payload->parse_framing_headers(request, authenticated));
  GODWIT_CHECK(payload->parse_checksum_headers(request));
  const std::shared_ptr<Hashes>& hashes = payload->hashes_;
  if (hashes->md5 || hashes->sha256 || hashes->checksum) {
    payload->hashing_.emplace(world, [hashes](ByteSpan bytes) { hashes->update(bytes); });
  }
  return payload;
}

S3Result<void> Payload::parse_framing_headers(const Request& request,
                                              const Authenticated& authenticated) {
  const bool is_chunked = authenticated.payload == http::kSignedChunks ||
                          authenticated.payload == http::kSignedChunksTrailer ||
                          authenticated.payload == http::kUnsignedChunksTrailer;
  if (is_chunked) {
    chunk_decoder_.emplace(authenticated.chunks);
    size_ = s3::to_size(request.headers.find("x-amz-decoded-content-length").value_or(""));
    return {};
  }
  if (request.headers.find("content-encoding").value_or("").contains("aws-chunked") &&
      request.headers.find("x-amz-decoded-content-length")) {
    return refuse(kInvalidRequest,
                  "aws-chunked requires a STREAMING value in x-amz-content-sha256");
  }
  if (authenticated.payload == http::kUnsignedPayload) return {};
  expected_sha256_ = from_hex(authenticated.payload).value_or("");
  if (expected_sha256_.size() != Sha256Digest().size()) {
    return refuse(kInvalidArgument,
                  "x-amz-content-sha256 is neither a SHA-256 nor a known keyword");
  }
  hashes_->sha256.emplace(Sha::Kind::sha256);
  return {};
}

S3Result<void> Payload::parse_checksum_headers(const Request& request) {
  if (const auto declared = request.headers.find("content-md5")) {
    expected_md5_ = from_base64(*declared).value_or("");
    if (expected_md5_.size() != Md5Digest().size()) {
      return refuse(kInvalidDigest, "Content-MD5 is not a base64-encoded MD5");
    }
    hashes_->md5.emplace();
  }
  // The checksum of a completion describes the object, not the part list in the body.
  if (request.method == "POST" && request.query.contains("uploadId")) return {};
  GODWIT_TRY(checksum_, declared_checksum(request));
  if (checksum_.kind == ChecksumKind::none) return {};
  if (checksum_.part_count > 0) return refuse(kBadDigest, "a body's checksum has no part count");
  trailer_name_ = lower(request.headers.find("x-amz-trailer").value_or(""));
  if (!trailer_name_.empty() && !chunk_decoder_) {
    return refuse(kInvalidRequest, "trailers require aws-chunked");
  }
  hashes_->checksum.emplace(checksum_.kind);
  return {};
}

S3Result<void> Payload::check_max_size() const {
  if (size_.value_or(bytes_read_) <= max_size_) return {};
  return fail(Code::limit_exceeded, "the body is larger than " + format_bytes(max_size_));
}

S3Result<Bytes> Payload::size() const {
  if (!size_) return refuse(kMissingLength, "the request does not declare its length");
  if (*size_ > kMaxPutSize)
    return refuse(kEntityTooLarge, "the body is over 5 GiB: upload it in parts");
  return *size_;
}

std::string Payload::md5() const { return to_hex(as_bytes(expected_md5_)); }

S3Result<transfer::Incoming> Payload::incoming() {
  GODWIT_TRY(const Bytes declared, size());
  return transfer::Incoming{
      .body = this, .size = declared, .s3_etag = true, .etag = md5(), .digest = [this] {
        return checksum_.digest;
      }};
}

Task<std::size_t> Payload::read(MutableByteSpan into) {
  if (refusal_) co_return reject(*refusal_);
  while (!has_ended_) {
    Body* const source = unread_ ? &*unread_ : file_;
    Task<std::size_t> next = source != nullptr ? source->read(into) : exchange_.read(into);
    StageTimer receiving(trace_, StageKind::client);
    const Result<std::size_t> count = co_await std::move(next);
    receiving.end();
    if (unread_ && count == 0U) {
      unread_.reset();
      continue;
    }
    if (!count && count.error().code() == Code::cancelled) {
      co_return reject({kUnavailable,
                        "a switchover or another write has interrupted the upload: send it again"});
    }
    if (!count) {
      const bool is_timeout = count.error().code() == Code::timed_out;
      co_return reject({is_timeout ? kRequestTimeout : kIncompleteBody, count.error().message()});
    }
    if (*count == 0) {
      if (hashing_) co_await hashing_->drain();
      if (auto verified = finish(); !verified) co_return reject(std::move(verified).error());
      break;
    }
    auto decoded = co_await decode_and_hash(into.first(*count));
    if (!decoded) co_return reject(std::move(decoded).error());
    if (*decoded > 0) co_return *decoded;
  }
  co_return 0;
}

S3Task<std::size_t> Payload::decode_and_hash(MutableByteSpan bytes) {
  if (chunk_decoder_) {
    S3Result<std::size_t> count;
    const auto decode = [&] { count = chunk_decoder_->decode(bytes); };
    co_await run_on_io_thread(world_, bytes.size(), decode);
    if (!count) co_return count;
    bytes = bytes.first(*count);
  }
  bytes_read_ += bytes.size();
  if (size_ && bytes_read_ > *size_) {
    co_return refuse(kIncompleteBody, "the body is longer than declared");
  }
  GODWIT_CO_CHECK(check_max_size());
  if (hashing_) co_await hashing_->push(bytes);
  co_return bytes.size();
}

S3Result<void> Payload::finish() {
  has_ended_ = true;
  if (chunk_decoder_) {
    GODWIT_TRY(const http::Headers::Field trailer, chunk_decoder_->finish());
    if (trailer.first != trailer_name_) {
      return refuse(kInvalidRequest, "the trailer does not match x-amz-trailer");
    }
    if (!trailer_name_.empty()) checksum_.digest = from_base64(trailer.second).value_or("");
  }
  if (size_ && bytes_read_ != *size_)
    return refuse(kIncompleteBody, "the body is shorter than declared");
  if (hashes_->sha256 && hashes_->sha256->finish() != expected_sha256_) {
    return refuse(kSha256Mismatch, "the body does not match x-amz-content-sha256");
  }
  if (hashes_->md5 && as_text(hashes_->md5->finish()) != expected_md5_) {
    return refuse(kBadDigest, "the body does not match Content-MD5");
  }
  if (hashes_->checksum && hashes_->checksum->digest() != checksum_.digest) {
    return refuse(kBadDigest, fmt::format("the body does not match its {} checksum",
                                          checksum_name(checksum_.kind)));
  }
  return {};
}

/// Saves `error` for the client. Returns invalid_argument, which is not counted as a store failure.
std::unexpected<Error> Payload::reject(S3Error error) {
  refusal_ = std::move(error);
  return fail(Code::invalid_argument, refusal_->message);
}

}  // namespace godwit::gateway

#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/checksum.h"
#include "http/transport.h"
#include "world/time.h"

namespace godwit::http {

struct Credentials {
  std::string access_key;
  std::string secret_key;
  std::string session_token;  ///< empty for long-lived keys

  [[nodiscard]] bool anonymous() const { return access_key.empty(); }
  bool operator==(const Credentials&) const = default;
};

inline constexpr std::string_view kUnsignedPayload = "UNSIGNED-PAYLOAD";

/// The parts of a request that a signature covers. The views need only be valid during the call.
struct SigningInput {
  std::string_view method;
  std::string_view path;   ///< URI-encoded once, as sent
  std::string_view query;  ///< "a=1&b", encoded as sent, in any order
  /// Headers with lower-case names, in any order. Must include `host`.
  const std::vector<std::pair<std::string_view, std::string_view>>& headers;
  std::string_view payload_hash;  ///< hex SHA-256 of the body, or kUnsignedPayload
  WallTime time{};
};

/// Values of `x-amz-content-sha256` for a body with signed chunks, without and with a trailer.
inline constexpr std::string_view kSignedChunks = "STREAMING-AWS4-HMAC-SHA256-PAYLOAD";
inline constexpr std::string_view kSignedChunksTrailer =
    "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER";
/// Value of `x-amz-content-sha256` for unsigned chunks followed by a trailer.
inline constexpr std::string_view kUnsignedChunksTrailer = "STREAMING-UNSIGNED-PAYLOAD-TRAILER";

/// Signs the chunks of a body. Each signature covers the previous one, starting with the request's
/// signature. A copy of the signer continues from the same position.
/// Source: docs.aws.amazon.com, Amazon S3, "Signature Calculations … Transferring Payload in
/// Multiple Chunks".
class ChunkSigner {
 public:
  ChunkSigner(const HmacSha256& key, std::string time, std::string scope, std::string seed)
      : key_(key), time_(std::move(time)), scope_(std::move(scope)), previous_(std::move(seed)) {}

  /// Returns the signature of the next chunk. The last chunk must be empty.
  [[nodiscard]] std::string sign(ByteSpan chunk);
  /// Like `sign`, but takes the chunk's SHA-256.
  [[nodiscard]] std::string sign_digest(ByteSpan digest);
  /// Signs the trailer ("name:value" lines, each ending in LF). Call after the final empty chunk.
  [[nodiscard]] std::string sign_trailer(std::string_view trailer);

 private:
  [[nodiscard]] std::string chain(const std::string& to_sign);

  HmacSha256 key_;
  std::string time_;
  std::string scope_;
  std::string previous_;
};

/// Computes AWS Signature Version 4 for one region and service. Caches the daily signing key, so a
/// signature takes a few microseconds. Not thread-safe.
/// Source: docs.aws.amazon.com, "Create a signed AWS API request".
class Signer {
 public:
  Signer(std::string region, std::string service)
      : region_(std::move(region)), service_(std::move(service)) {}

  /// Returns the signature in hexadecimal.
  [[nodiscard]] std::string signature(const Credentials& credentials, const SigningInput& input);
  /// Returns the value of the Authorization header, which ends with the signature.
  [[nodiscard]] std::string authorization(const Credentials& credentials,
                                          const SigningInput& input);
  /// Returns the query string of a presigned URL, valid for `lifetime` from `input.time`. The query
  /// contains the access key ID and the session token. Host is the only signed header.
  [[nodiscard]] std::string presigned_query(const Credentials& credentials, SigningInput input,
                                            std::chrono::seconds lifetime);
  /// Returns a signer for a request's body, seeded with its signature or Authorization header.
  [[nodiscard]] ChunkSigner chunks(const Credentials& credentials, WallTime time,
                                   std::string_view authorization);
  [[nodiscard]] const std::string& region() const { return region_; }

 private:
  std::string& append_scope(std::string& to, std::string_view time) const;
  [[nodiscard]] std::string signature(const Credentials& credentials, std::string_view request,
                                      std::string_view time);
  [[nodiscard]] const HmacSha256& key_for(const Credentials& credentials, std::string_view date);

  std::string region_;
  std::string service_;
  std::string key_date_;
  std::string key_secret_;
  std::optional<HmacSha256> key_;
};

/// Formats a time for `X-Amz-Date`: "20130524T000000Z".
[[nodiscard]] std::string amz_date(WallTime time);

/// Builds the canonical request and its list of signed headers. Exposed for tests.
[[nodiscard]] std::string canonical_request(const SigningInput& input, std::string& signed_headers);

}  // namespace godwit::http

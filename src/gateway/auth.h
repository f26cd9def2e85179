#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "gateway/request.h"
#include "http/sigv4.h"

namespace godwit::gateway {

/// A request whose signature holds.
struct Signed {
  std::shared_ptr<const AccessKey> key;
  /// What the signature says of the body: its SHA-256 in hexadecimal, or a word of sigv4.h.
  std::string payload;
  std::optional<http::ChunkSigner> chunks = {};  ///< where those are signed
};

/// Checks signatures: of version 4 in headers and links, of version 2 in links.
/// Source: docs.aws.amazon.com, Amazon S3 API Reference, "Authenticating Requests".
/// Cost: some µs; the signing key of a day is kept. Not thread-safe.
class Authenticator {
 public:
  explicit Authenticator(const std::vector<AccessKey>& keys);

  /// Refused with 403: no signature, an unknown key, another signature, an `x-amz-` header that is
  /// not signed, a link that has expired, a time that is off by over 15 minutes. With 400: what is
  /// no signature.
  [[nodiscard]] OrRefused<Signed> check(const Request& request, WallTime now);

 private:
  struct Known {
    std::shared_ptr<const AccessKey> key;
    std::optional<http::Signer> signer;  ///< of the region that was signed for last
  };
  struct Claim;

  [[nodiscard]] OrRefused<Known*> find(std::string_view id);
  [[nodiscard]] static OrRefused<Claim> claim_of_header(const Request& request, WallTime now);
  [[nodiscard]] static OrRefused<Claim> claim_of_link(const Request& request, WallTime now);
  [[nodiscard]] OrRefused<Signed> check_v4(const Request& request, const Claim& claim);
  [[nodiscard]] OrRefused<Signed> check_v2(const Request& request, WallTime now);

  std::map<std::string, Known, std::less<>> keys_;
};

}  // namespace godwit::gateway

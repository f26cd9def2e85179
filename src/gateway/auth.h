#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "gateway/form.h"
#include "gateway/request.h"
#include "http/sigv4.h"

namespace godwit::gateway {

/// The result of a successful signature check.
struct Authenticated {
  std::shared_ptr<const AccessKey> key;
  /// The signed payload hash: a hex SHA-256, or one of the keywords in http/sigv4.h.
  std::string payload;
  std::optional<http::ChunkSigner> chunks = {};  ///< set if the body has signed chunks
};

/// Returns true if `request` has any part of a signature.
[[nodiscard]] bool has_credentials(const Request& request);
/// Returns true if `request` has a SigV2 signature in its Authorization header.
[[nodiscard]] bool has_v2_header(const Request& request);
/// Returns the identity of unsigned requests. They share one key, which has no rights, and so
/// together get one key's share of the node.
[[nodiscard]] Authenticated anonymous_client(const Request& request);
[[nodiscard]] inline bool is_anonymous(const AccessKey& key) { return key.secret.empty(); }

/// Verifies SigV4 and SigV2, both in headers and in presigned URLs. A check takes a few
/// microseconds because the daily signing key is cached. Not thread-safe.
/// Source: docs.aws.amazon.com, Amazon S3 API Reference, "Authenticating Requests".
class Authenticator {
 public:
  explicit Authenticator(const std::vector<AccessKey>& keys);

  /// Authenticates a request. Fails with 403 for a missing or wrong signature, an unknown key, an
  /// unsigned `x-amz-` header, an expired URL or clock skew over 15 minutes. Fails with 400 for a
  /// malformed signature.
  [[nodiscard]] S3Result<Authenticated> check(const Request& request, WallTime now);
  /// Verifies the SigV4 or SigV2 signature of a form's policy. Errors: as for a request.
  [[nodiscard]] S3Result<Authenticated> check_form(const Form& form);

 private:
  struct KeyEntry {
    std::shared_ptr<const AccessKey> key;
    std::optional<http::Signer> signer;  ///< cached for the most recently used region
  };
  struct SignatureFields;

  [[nodiscard]] S3Result<KeyEntry*> find(std::string_view id);
  [[nodiscard]] static S3Result<SignatureFields> parse_authorization_header(const Request& request,
                                                                            WallTime now);
  [[nodiscard]] static S3Result<SignatureFields> parse_presigned_url(const Request& request,
                                                                     WallTime now);
  [[nodiscard]] S3Result<Authenticated> check_v4(const Request& request,
                                                 const SignatureFields& claim);
  [[nodiscard]] S3Result<Authenticated> check_v2_url(const Request& request, WallTime now);
  [[nodiscard]] S3Result<Authenticated> check_v2_header(const Request& request, WallTime now);

  std::map<std::string, KeyEntry, std::less<>> keys_;
};

}  // namespace godwit::gateway

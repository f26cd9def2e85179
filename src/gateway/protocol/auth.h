#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "gateway/protocol/form.h"
#include "gateway/protocol/request.h"
#include "http/login_throttle.h"
#include "http/sigv4.h"
#include "identity/provider.h"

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

/// Describes a failed authentication for the login throttle.
[[nodiscard]] http::Login failed_login(const S3Error& error);

/// Verifies SigV4 and SigV2, both in headers and in presigned URLs. A check takes a few
/// microseconds because the daily signing key is cached. Not thread-safe.
/// Source: docs.aws.amazon.com, Amazon S3 API Reference, "Authenticating Requests".
class Authenticator {
 public:
  /// With a `cluster_secret`, also accepts the temporary credentials of `keys`.
  explicit Authenticator(const std::vector<AccessKey>& keys, std::string cluster_secret = {},
                         identity::Providers providers = {});

  /// Authenticates a request. Fails with 403 for a missing or wrong signature, an unknown key, an
  /// unsigned `x-amz-` header, an expired URL or clock skew over 15 minutes. Fails with 400 for a
  /// malformed signature, or an invalid or expired session token.
  [[nodiscard]] S3Result<Authenticated> check(const Request& request, WallTime now);
  /// Verifies the SigV4 or SigV2 signature of a form's policy. Errors: as for a request.
  [[nodiscard]] S3Result<Authenticated> check_form(const Form& form, WallTime now);
  /// Verifies the SigV4 header of a request to the token service. Errors: as for a request.
  [[nodiscard]] S3Result<Authenticated> check_sts(Request request, std::string_view body,
                                                  WallTime now);
  /// Returns the key with this ID, or null.
  [[nodiscard]] std::shared_ptr<const AccessKey> permanent_key(std::string_view id) const;

 private:
  struct KeyEntry {
    std::shared_ptr<const AccessKey> key;
    std::optional<http::Signer> signer;  ///< cached for the most recently used region
    std::string_view service;            ///< of `signer`
  };
  struct SessionEntry {
    KeyEntry entry;
    std::string id;
    WallTime expires{};
  };
  struct SignatureFields;

  [[nodiscard]] S3Result<KeyEntry*> find(std::string_view id, const http::Headers& headers,
                                         WallTime now);
  [[nodiscard]] static S3Result<SignatureFields> parse_authorization_header(const Request& request,
                                                                            WallTime now);
  [[nodiscard]] static S3Result<SignatureFields> parse_presigned_url(const Request& request,
                                                                     WallTime now);
  [[nodiscard]] S3Result<Authenticated> check_v4(const Request& request,
                                                 const SignatureFields& claim, WallTime now);
  [[nodiscard]] S3Result<Authenticated> check_v2_url(const Request& request, WallTime now);
  [[nodiscard]] S3Result<Authenticated> check_v2_header(const Request& request, WallTime now);

  std::map<std::string, KeyEntry, std::less<>> keys_;
  std::string cluster_secret_;
  identity::Providers providers_;
  /// A cache, by the hash of the token, so that the time of a lookup reveals no token.
  std::map<Sha256Digest, SessionEntry> sessions_;
};

}  // namespace godwit::gateway

#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "identity/provider.h"
#include "objects/protocol/s3_error.h"

/// JSON Web Tokens (RFC 7519) and their keys (RFC 7517). All functions are pure.
namespace godwit::identity {

inline constexpr objects::S3Code kInvalidIdentityToken{400, "InvalidIdentityToken"};
inline constexpr objects::S3Code kExpiredIdentityToken{400, "ExpiredTokenException"};

/// Returns the error for both an unknown issuer and a wrong signature.
[[nodiscard]] std::unexpected<objects::S3Error> untrusted_token();

/// Encodes as base64url without padding (RFC 7515 §2).
[[nodiscard]] std::string to_base64url(ByteSpan bytes);
/// Returns nullopt unless `text` is a result of `to_base64url`.
[[nodiscard]] std::optional<std::string> from_base64url(std::string_view text);

/// Returns the members of a JSON object as texts, or no members if `text` is not an object.
[[nodiscard]] Claims parse_claims(std::string_view text);

/// A provider's public key.
struct SigningKey {
  std::string id;
  std::string algorithm;  ///< empty if the key does not name one
  std::string pem;
};
/// Returns the usable keys of a JWK set: RSA with 2048 to 8192 bits, and ECDSA.
[[nodiscard]] std::vector<SigningKey> parse_key_set(std::string_view text);

/// A token that has not been verified.
struct Jwt {
  Claims header;
  Claims claims;
  std::string signed_text;
  std::string signature;  ///< in base64url

  /// Errors: InvalidIdentityToken, also for an algorithm without a public key, such as HS256.
  [[nodiscard]] static objects::S3Result<Jwt> parse(std::string_view text);
  /// Returns true if one of `keys` has signed the token. Ignores keys and URLs in the header.
  [[nodiscard]] bool is_signed_by(const std::vector<SigningKey>& keys) const;
  /// Checks the issuer, the audience, the subject and the times, with a minute of tolerance.
  /// Errors: InvalidIdentityToken; ExpiredTokenException.
  [[nodiscard]] objects::S3Result<void> check_claims(const Provider& provider, WallTime now) const;
};

}  // namespace godwit::identity

#pragma once

#include <string>

#include "identity/provider.h"
#include "objects/protocol/config.h"
#include "objects/protocol/s3_error.h"
#include "world/world.h"

/// Stateless tokens, which every node with the cluster secret can read (decision 70). Each
/// parameter `secrets` is the value of `cluster_secret`.
namespace godwit::identity {

inline constexpr objects::S3Code kInvalidToken{400, "InvalidToken"};
inline constexpr objects::S3Code kExpiredToken{400, "ExpiredToken"};

/// Encrypts and authenticates `content` with a key derived from `secrets` and `purpose`. The result
/// is safe in a URL. A new layout of the content needs a new `purpose`.
[[nodiscard]] std::string seal(World& world, std::string_view secrets, const std::string& purpose,
                               std::string_view content);
/// Returns the content of a token, or "" if the token is forged or has another purpose.
[[nodiscard]] std::string unseal(std::string_view secrets, const std::string& purpose,
                                 std::string_view token);

/// What a client needs to sign requests during a session.
struct TemporaryCredentials {
  std::string id;
  std::string secret;
  std::string token;
};

/// The terms on which a client uses the rights of an access key, the session's parent.
struct SessionTerms {
  Person holder;  ///< has no grants if the parent itself has asked for the session
  WallTime expires{};
  std::string policy = {};  ///< empty: no session policy
};

/// Starts a session. REQUIRES: the holder is entitled to `parent`.
/// Errors: MalformedPolicyDocument; PackedPolicyTooLarge.
[[nodiscard]] objects::S3Result<TemporaryCredentials> issue_credentials(
    World& world, std::string_view secrets, const objects::AccessKey& parent,
    const SessionTerms& terms);

/// The content of the token in `TemporaryCredentials`.
struct Session {
  std::string id;
  SessionTerms terms;
  objects::AccessKey key;  ///< the parent's ID and original rights, with the temporary secret
  std::string parent_digest;

  /// Decrypts a token. Does not check the expiry. Errors: InvalidToken.
  [[nodiscard]] static objects::S3Result<Session> open(std::string_view secrets,
                                                       std::string_view token);
  /// Returns the key that authorizes the session's requests. `parent` is the current key with the
  /// ID `key.id`, or null. Errors: InvalidAccessKeyId if the parent or the grant has ended.
  [[nodiscard]] objects::S3Result<objects::AccessKey> effective_key(
      const objects::AccessKey* parent, const Providers& providers) const;
};

}  // namespace godwit::identity

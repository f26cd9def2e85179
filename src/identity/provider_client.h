#pragma once

#include <map>
#include <string>

#include "godwit/log.h"
#include "identity/jwt.h"
#include "world/condition.h"

namespace godwit::identity {

inline constexpr objects::S3Code kProviderUnreachable{400, "IDPCommunicationError"};

/// The values that bind the two steps of one login.
struct LoginAttempt {
  std::string redirect_uri;
  std::string state;
  std::string nonce;
  std::string verifier;  ///< of PKCE (RFC 7636)
};

/// Calls OpenID Connect providers, and caches their endpoints and keys. Contacts a provider only
/// on demand. Source: openid.net, "OpenID Connect Core 1.0" §3.1, and "Discovery 1.0".
///
/// Errors of all calls: IDPCommunicationError, whose cause goes to the log. Arguments must outlive
/// the task. Thread safety: event loop thread only.
class ProviderClient {
 public:
  explicit ProviderClient(LogSink& log) : log_(log) {}

  /// Verifies a token's signature and claims. Errors: those of `Jwt::check_claims`.
  [[nodiscard]] objects::S3Task<Person> verify(const Context& context, const Provider& provider,
                                               const Jwt& token);
  /// Returns the provider's page at which a person logs in.
  [[nodiscard]] objects::S3Task<std::string> login_url(const Context& context,
                                                       const Provider& provider,
                                                       const LoginAttempt& attempt);
  /// Exchanges the code of a login for an ID token, verifies that token, and adds the claims of the
  /// UserInfo endpoint. Errors: those of `verify`; SlowDown.
  [[nodiscard]] objects::S3Task<Person> redeem(const Context& context, const Provider& provider,
                                               const LoginAttempt& attempt,
                                               const std::string& code);

 private:
  struct Discovery {
    Claims metadata;
    std::vector<SigningKey> keys;  ///< empty until the first success
    MonoTime fetched_at{};
    MonoTime next_attempt = MonoTime::min();
    bool is_fetching = false;
  };

  /// Returns the cached entry, after trying to renew an entry that is older than `max_age`.
  [[nodiscard]] objects::S3Task<const Discovery*> discover(const Context& context,
                                                           const Provider& provider,
                                                           Duration max_age);
  [[nodiscard]] static Task<void> renew(const Context& context, const Provider& provider,
                                        Discovery& entry);
  void log_failure(const Provider& provider, const Error& error);

  LogSink& log_;
  std::map<std::string, Discovery> discovered_;  ///< by issuer; entries are never removed
  ConditionVariable fetched_;
  std::size_t redeeming_ = 0;
};

}  // namespace godwit::identity

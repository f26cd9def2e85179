#pragma once

#include <map>
#include <optional>
#include <string>

#include "http/transport.h"
#include "world/key_locks.h"

namespace godwit::azure {

struct Credential {
  enum class Kind : std::uint8_t { shared_key, sas, bearer };

  Kind kind = Kind::shared_key;
  std::string secret;  ///< the decoded account key, a query without '?', or an access token
  WallTime expires = WallTime::max();
};

/// Finds and refreshes a credential, and never logs it. The sources are, in order: the store's
/// secrets, the environment, and the machine's managed identity. Concurrent callers share one
/// fetch. Use only on the event loop thread.
class CredentialSource {
 public:
  CredentialSource(World& world, http::Transport& transport,
                   std::map<std::string, std::string> secrets)
      : world_(world), transport_(transport), secrets_(std::move(secrets)), fetching_(world) {}

  /// Returns the current credential. A failed refresh is ignored until the old credential expires.
  /// Errors: permission_denied if no source has a credential; invalid_argument for a malformed
  /// credential; unavailable if the identity service fails.
  [[nodiscard]] Task<Credential> get(const Context& context);
  /// Makes a refresh due, at most once per second. Call this after the service has denied access.
  void refresh_soon();

 private:
  [[nodiscard]] Task<Credential> find(const Context& context);
  [[nodiscard]] Task<std::string> read_secret(std::string name);

  World& world_;
  http::Transport& transport_;
  const std::map<std::string, std::string> secrets_;
  KeyLocks fetching_;
  std::optional<Credential> current_;
  MonoTime fetched_at_{};
  MonoTime refresh_at_{};
};

}  // namespace godwit::azure

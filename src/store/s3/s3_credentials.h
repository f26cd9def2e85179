#pragma once

#include <memory>
#include <optional>
#include <string>

#include "http/sigv4.h"
#include "store/s3/s3_config.h"
#include "store/s3/s3_roles.h"
#include "world/context.h"

namespace godwit::s3 {

/// Finds and refreshes credentials, and never logs them. The order follows the AWS SDKs: the spec,
/// the environment (skipped if the URL names a profile), the profile in the shared credentials and
/// config files, then the container and instance metadata services. The environment and the
/// profile can name a role or a process instead of keys (RoleResolver).
/// Source: docs.aws.amazon.com, "AWS SDKs and Tools standardized credential providers".
///
/// Temporary credentials are refreshed five minutes before they expire. Files are reread every
/// minute to pick up rotated keys; this covers profiles and the spec's NAME_file secrets. Rejected
/// credentials are refreshed immediately.
///
/// Use only on the event loop thread. Concurrent callers share one fetch. The last waiter cancels
/// and joins the fetch, so no fetch outlives the calls.
class CredentialsProvider {
 public:
  CredentialsProvider(World& world, http::Transport& transport, const Config& config,
                      const StoreSpec& spec);
  CredentialsProvider(CredentialsProvider&&) = delete;
  ~CredentialsProvider();

  /// Returns valid credentials, fetching them if needed. A failed refresh is ignored while the old
  /// credentials are valid.
  /// Errors: permission_denied if no source has credentials; invalid_argument for a bad file or
  /// setting; the error of a service or process; cancelled and timed_out, for this caller only.
  [[nodiscard]] Task<http::Credentials> get(const Context& context);
  /// Returns the cached credentials, or null if they are missing or due for a refresh.
  [[nodiscard]] const http::Credentials* ready() const;
  /// Refreshes the credentials after the service has rejected `refused`, at most once per second.
  /// Returns true if different credentials are now available. A failed refresh keeps the old ones.
  [[nodiscard]] asio::awaitable<bool> renew(const Context& context,
                                            const http::Credentials& refused);

 private:
  struct Fetch;
  [[nodiscard]] Task<http::Credentials> fetch_shared(const Context& context);
  asio::awaitable<void> run(Fetch& fetch);
  asio::awaitable<void> leave(Fetch& fetch);
  [[nodiscard]] Task<ExpiringCredentials> find(const Context& context);
  [[nodiscard]] ExpiringCredentials from_spec() const;
  void take(const ExpiringCredentials& found);
  [[nodiscard]] bool valid() const;

  World& world_;
  http::Transport& transport_;
  Signing signing_;
  std::string profile_;
  ProfileFrom profile_from_;
  RoleResolver roles_;
  http::Credentials given_;
  http::Credentials files_;  ///< paths of the files that hold the secrets, or empty
  std::optional<http::Credentials> current_;
  WallTime refresh_at_ = WallTime::max();
  WallTime expires_ = WallTime::max();
  MonoTime renew_at_{};
  std::shared_ptr<Fetch> fetch_;  // the fetch in flight, if any
};

}  // namespace godwit::s3

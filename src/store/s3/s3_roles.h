#pragma once

#include <optional>
#include <string>

#include "store/s3/s3_config.h"
#include "store/s3/s3_metadata_service.h"
#include "store/s3/s3_profile.h"

namespace godwit::s3 {

using FoundCredentials = std::optional<ExpiringCredentials>;

/// Assumed lifetime of credentials from files, which have no expiry time. A refresh is due five
/// minutes ahead of expiry, so the files are reread every minute to pick up rotated keys.
inline constexpr Duration kFileCredentialsLifetime = std::chrono::minutes(6);

/// Returns the credentials in AWS_ACCESS_KEY_ID and its companions, or nullopt if none are set.
/// Errors: invalid_argument for an incomplete key pair.
[[nodiscard]] Result<FoundCredentials> keys_of_environment(World& world);

/// Obtains the credentials that the environment or a profile describes: static keys, the output of
/// a `credential_process`, or the temporary keys of a role from the Security Token Service (STS).
/// Rereads all files in each call. Use only on the event loop thread.
/// Source: docs.aws.amazon.com, AWS SDKs and Tools, "Assume role credential provider" and "Process
/// credential provider".
///
/// Errors of all calls: invalid_argument for a bad setting; permission_denied if STS or the process
/// refuses; unavailable and timed_out.
class RoleResolver {
 public:
  RoleResolver(http::Transport& transport, Config config)
      : transport_(transport), config_(std::move(config)) {}

  /// Returns the static keys in the environment, else the keys of AWS_ROLE_ARN for the token in
  /// AWS_WEB_IDENTITY_TOKEN_FILE, else nullopt.
  [[nodiscard]] Task<FoundCredentials> from_environment(const Context& context) const;
  /// Returns the credentials of the store's profile, or nullopt if the profile describes none.
  [[nodiscard]] Task<FoundCredentials> from_profile(const Context& context) const;

 private:
  [[nodiscard]] Task<FoundCredentials> resolve(const Context& context, const std::string& profile,
                                               int depth) const;
  [[nodiscard]] Task<FoundCredentials> source_of(const Context& context, Settings& role,
                                                 int depth) const;
  [[nodiscard]] Task<FoundCredentials> assume(const Context& context, Settings& role,
                                              int depth) const;
  [[nodiscard]] Task<std::string> call_sts(const Context& context, const std::string& form,
                                           const http::Credentials& keys) const;

  http::Transport& transport_;
  Config config_;
};

}  // namespace godwit::s3

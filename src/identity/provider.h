#pragma once

#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

/// The trusted OpenID Connect providers, and the rights of their users. All functions are pure.
namespace godwit::identity {

/// The values of each claim of a token. A nested claim is named "OUTER.INNER".
using Claims = std::map<std::string, std::vector<std::string>, std::less<>>;
/// Returns the value of a claim, or "" unless the claim has exactly one value.
[[nodiscard]] std::string claim_of(const Claims& claims, std::string_view name);

/// Adds the claims of a UserInfo response that the ID token's `claims` lack.
/// Errors: corrupted if the response describes another subject (OpenID Connect Core, 5.3.2).
[[nodiscard]] Result<void> merge_user_info(Claims& claims, Claims user_info);

inline constexpr std::string_view kConsoleRead = "console:read";
inline constexpr std::string_view kConsoleOperate = "console:operate";
/// Precedes the ID of an access key in a role.
inline constexpr std::string_view kKeyRole = "key:";

/// Gives a role to every token with a matching claim.
struct RoleGrant {
  std::string claim;
  std::string pattern;  ///< may contain one '*'
  std::string role;

  /// Parses "CLAIM=PATTERN -> ROLE". Errors: invalid_argument.
  [[nodiscard]] static Result<RoleGrant> parse(std::string_view text);
};

/// An [identity."ISSUER"] table.
struct Provider {
  std::string issuer;
  std::string client_id = {};
  std::string client_secret = {};  ///< never printed
  std::vector<RoleGrant> grants = {};
  std::string ca_file = {};

  /// Returns true if a grant names a role of the console, which then offers this provider.
  [[nodiscard]] bool serves_console() const;
};
using Providers = std::map<std::string, Provider, std::less<>>;  ///< by issuer

/// A person or a workload that a provider has vouched for.
struct Person {
  std::string name;  ///< for logs; includes the subject and the issuer
  /// A digest of each matching grant. A grant that leaves the config therefore ends at once.
  std::vector<std::string> grants = {};
  /// The claims that grants test, but that the provider has not sent. Not kept in sessions.
  std::set<std::string> missing_claims = {};

  /// REQUIRES: `claims` belong to a verified token of `provider`.
  [[nodiscard]] static Person of(const Provider& provider, const Claims& claims);
  /// Returns a clause that names the `missing_claims`, to append to a refusal, or "".
  [[nodiscard]] std::string missing_claims_note() const;
  /// Returns the roles of those `grants` that `providers` still have.
  [[nodiscard]] std::set<std::string, std::less<>> roles(const Providers& providers) const;
  /// Returns the IDs of the access keys among the `roles`.
  [[nodiscard]] std::vector<std::string> keys(const Providers& providers) const;
};

/// Checks that `url` uses https, or names this machine. Errors: invalid_argument.
[[nodiscard]] Result<void> check_provider_url(std::string_view url);

}  // namespace godwit::identity

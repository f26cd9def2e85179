#include "identity/provider.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/checksum.h"
#include "base/described.h"
#include "base/text.h"
#include "http/transport.h"
#include "objects/protocol/wildcard.h"

namespace godwit::identity {
namespace {

std::string digest_of(const Provider& provider, const RoleGrant& grant) {
  const std::string text =
      pack(provider.issuer, provider.client_id, grant.claim, grant.pattern, grant.role);
  return std::string(as_text(sha256(as_bytes(text))).substr(0, 16));
}

bool matches(const RoleGrant& grant, const Claims& claims) {
  // Many providers let a user enter any address.
  if (grant.claim == "email" && claim_of(claims, "email_verified") != "true") return false;
  const auto values = claims.find(grant.claim);
  return values != claims.end() && std::ranges::any_of(values->second, [&](const auto& value) {
           return objects::matches_wildcard(grant.pattern, value);
         });
}

}  // namespace

std::string claim_of(const Claims& claims, std::string_view name) {
  const auto found = claims.find(name);
  return found != claims.end() && found->second.size() == 1 ? found->second.front() : "";
}

Result<void> merge_user_info(Claims& claims, Claims user_info) {
  if (claim_of(user_info, "sub") != claim_of(claims, "sub"))
    return fail(Code::corrupted, "UserInfo is not a JSON object with the token's subject");
  // A verification applies only to the address that it came with.
  if (!claims.contains("email")) {
    claims.erase("email_verified");
  } else if (claim_of(claims, "email") != claim_of(user_info, "email")) {
    user_info.erase("email_verified");
  }
  claims.merge(user_info);
  return {};
}

Result<RoleGrant> RoleGrant::parse(std::string_view text) {
  const auto invalid = [&](const char* hint) {
    return fail(Error(Code::invalid_argument, fmt::format("'{}' is not a valid grant", text))
                    .with_hint(hint));
  };
  const std::size_t arrow = text.rfind("->");
  std::string_view condition = text.substr(0, arrow);
  const std::string_view claim = trim(take_until(condition, '='));
  const std::string_view pattern = trim(condition);
  if (arrow == std::string_view::npos || claim.empty() || pattern.empty())
    return invalid("write CLAIM=VALUE -> ROLE");
  if (!objects::is_wildcard_pattern(pattern)) return invalid("use at most one '*'");
  const std::string_view role = trim(text.substr(arrow + 2));
  const bool is_key = role.starts_with(kKeyRole) && role != kKeyRole && !role.contains(' ');
  if (!is_key && role != kConsoleRead && role != kConsoleOperate)
    return invalid("the role must be console:read, console:operate or key:ID");
  return RoleGrant{std::string(claim), std::string(pattern), std::string(role)};
}

bool Provider::serves_console() const {
  return std::ranges::any_of(grants,
                             [](const auto& each) { return !each.role.starts_with(kKeyRole); });
}

Person Person::of(const Provider& provider, const Claims& claims) {
  Person person{fmt::format("{} at {}", claim_of(claims, "sub"), provider.issuer)};
  std::string label = claim_of(claims, "email");
  if (label.empty()) label = claim_of(claims, "preferred_username");
  if (!label.empty()) person.name = fmt::format("{} ({})", label, person.name);
  for (const RoleGrant& grant : provider.grants) {
    if (matches(grant, claims)) person.grants.push_back(digest_of(provider, grant));
    if (!claims.contains(grant.claim)) person.missing_claims.insert(grant.claim);
    if (grant.claim == "email" && !claims.contains("email_verified"))
      person.missing_claims.insert("email_verified");
  }
  return person;
}

std::string Person::missing_claims_note() const {
  if (missing_claims.empty()) return "";
  return fmt::format(": the provider sent no claim '{}'", fmt::join(missing_claims, "' or '"));
}

std::set<std::string, std::less<>> Person::roles(const Providers& providers) const {
  std::set<std::string, std::less<>> granted;
  for (const auto& [issuer, provider] : providers) {
    for (const RoleGrant& grant : provider.grants) {
      if (std::ranges::count(grants, digest_of(provider, grant)) > 0) granted.insert(grant.role);
    }
  }
  return granted;
}

std::vector<std::string> Person::keys(const Providers& providers) const {
  std::vector<std::string> ids;
  for (const std::string& role : roles(providers)) {
    if (role.starts_with(kKeyRole)) ids.push_back(role.substr(kKeyRole.size()));
  }
  return ids;
}

Result<void> check_provider_url(std::string_view url) {
  const http::Endpoint at = http::parse_url(url).value_or(http::Url()).endpoint;
  const bool is_local = at.host == "127.0.0.1" || at.host == "::1" || at.host == "localhost";
  if (at.scheme == http::Scheme::https || is_local) return {};
  return fail(Code::invalid_argument, fmt::format("'{}' is not an https URL", url));
}

}  // namespace godwit::identity

#include "identity/session.h"

#include <algorithm>
#include <utility>

#include "base/described.h"
#include "identity/jwt.h"
#include "objects/policy.h"
#include "objects/records/cluster_secret.h"
#include "world/secret.h"

namespace godwit::identity {
namespace {

constexpr const char* kSessionPurpose = "temporary credentials";
constexpr objects::S3Code kMalformedSessionPolicy{400, "MalformedPolicyDocument"};
constexpr objects::S3Code kSessionTooLarge{400, "PackedPolicyTooLarge"};
/// Proxies commonly limit a header or a URL to 8 KiB.
constexpr Bytes kMaxSessionToken = 7 * kKiB;

/// Distinguishes a key from earlier and later keys with the same ID.
std::string parent_digest_of(const objects::AccessKey& key) {
  return std::string(as_text(sha256(as_bytes(pack(key.secret, key.incarnation)))));
}

}  // namespace

std::string seal(World& world, std::string_view secrets, const std::string& purpose,
                 std::string_view content) {
  return to_base64url(as_bytes(objects::encrypt_record(world, secrets, purpose, content)));
}

std::string unseal(std::string_view secrets, const std::string& purpose, std::string_view token) {
  return objects::decrypt_record(secrets, purpose, from_base64url(token).value_or("")).text;
}

objects::S3Result<TemporaryCredentials> issue_credentials(World& world, std::string_view secrets,
                                                          const objects::AccessKey& parent,
                                                          const SessionTerms& terms) {
  // A reload may have deleted the secret during the request.
  if (secrets.empty())
    return objects::refuse(objects::kNotImplemented, "temporary credentials need cluster_secret");
  if (!terms.policy.empty()) {
    const auto policy = objects::SessionPolicy::parse(terms.policy);
    if (!policy) return objects::refuse(kMalformedSessionPolicy, policy.error().message);
  }
  TemporaryCredentials issued{.id = "GWTMP" + new_secret(world, 8), .secret = new_secret(world)};
  issued.token = seal(world, secrets, kSessionPurpose,
                      pack(issued.id, issued.secret, terms.holder.name, terms.holder.grants,
                           terms.expires, terms.policy, parent_digest_of(parent), parent.id,
                           parent.read, parent.write, parent.remove, parent.list));
  if (issued.token.size() <= kMaxSessionToken) return issued;
  return objects::refuse(kSessionTooLarge,
                         "the session policy and the key's patterns exceed 5 KiB: use wildcards");
}

objects::S3Result<Session> Session::open(std::string_view secrets, std::string_view token) {
  Session session;
  auto& [holder, expires, policy] = session.terms;
  objects::AccessKey& issued = session.key;
  if (unpack(unseal(secrets, kSessionPurpose, token), session.id, issued.secret, holder.name,
             holder.grants, expires, policy, session.parent_digest, issued.id, issued.read,
             issued.write, issued.remove, issued.list)) {
    return session;
  }
  return objects::refuse(kInvalidToken, "the session token is invalid");
}

objects::S3Result<objects::AccessKey> Session::effective_key(const objects::AccessKey* parent,
                                                             const Providers& providers) const {
  const bool is_entitled =
      terms.holder.grants.empty() || std::ranges::count(terms.holder.keys(providers), key.id) > 0;
  if (parent == nullptr || parent_digest_of(*parent) != parent_digest || !is_entitled)
    return objects::refuse(objects::kInvalidAccessKey, "the temporary credentials are revoked");
  objects::AccessKey effective = objects::without_new_rights({key}, {*parent}).at(0);
  effective.secret = key.secret;
  effective.person = terms.holder.name;
  if (terms.policy.empty()) return effective;
  GODWIT_TRY(objects::SessionPolicy policy, objects::SessionPolicy::parse(terms.policy));
  effective.session_policy = std::make_shared<const objects::SessionPolicy>(std::move(policy));
  return effective;
}

}  // namespace godwit::identity

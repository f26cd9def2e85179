#include <cstdint>

#include "gateway/calls/token_service.h"
#include "objects/policy.h"
#include "support/must.h"

/// Feeds the input to each parser of tokens, key sets, grants and STS requests. No input may pass
/// as a session token, or as the claims of another audience.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace godwit;
  using namespace godwit::identity;
  const std::string text(reinterpret_cast<const char*>(data), size);
  const std::string encoded = to_base64url(as_bytes(text));
  must(from_base64url(encoded) == text);
  const std::vector<SigningKey> keys = parse_key_set(text);
  for (const std::string& candidate :
       {text, encoded + "." + encoded + "." + std::string(86, 'A')}) {
    const auto token = Jwt::parse(candidate);
    if (!token) continue;
    must(!token->is_signed_by(keys));
    if (token->check_claims({.issuer = "i", .client_id = "a"}, WallTime()))
      must(std::ranges::count(token->claims.at("aud"), "a") > 0);
  }
  must(!Session::open("secret", text) && !Session::open("secret", encoded));
  if (const auto grant = RoleGrant::parse(text)) must(!grant->pattern.empty());
  if (const auto request = gateway::RoleRequest::parse(text))
    must(request->duration <= std::chrono::hours(12));
  if (const auto policy = objects::SessionPolicy::parse(text))
    must(!policy->allows({"Unknown", objects::Right::read}, "bucket", "key", {}, {}));
  return 0;
}

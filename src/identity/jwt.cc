#include "identity/jwt.h"

#include <openssl/core_names.h>
#include <openssl/err.h>
#include <openssl/pem.h>

#include <algorithm>
#include <array>
#include <bit>
#include <memory>

#include <jwt/algorithm.hpp>
#include <nlohmann/json.hpp>

#include "base/checksum.h"
#include "base/integer.h"
#include "base/text.h"

namespace godwit::identity {
namespace {

constexpr Bytes kMaxJwtSize = 20'000;  // as in AWS
/// Also limits the depth of the recursion in `add_claims`.
constexpr std::size_t kMaxClaimName = 256;
constexpr std::int64_t kToleranceSeconds = 60;

/// Each `verify` rejects a key of another type.
struct Algorithm {
  std::string_view name;
  jwt::verify_func_t verify;
};
constexpr std::array kAlgorithms = std::to_array<Algorithm>({
    {"RS256", jwt::PEMSign<jwt::algo::RS256>::verify},
    {"RS384", jwt::PEMSign<jwt::algo::RS384>::verify},
    {"RS512", jwt::PEMSign<jwt::algo::RS512>::verify},
    {"ES256", jwt::PEMSign<jwt::algo::ES256>::verify},
    {"ES384", jwt::PEMSign<jwt::algo::ES384>::verify},
    {"ES512", jwt::PEMSign<jwt::algo::ES512>::verify},
});

const Algorithm* algorithm_of(const Claims& header) {
  const auto* const found =
      std::ranges::find(kAlgorithms, claim_of(header, "alg"), &Algorithm::name);
  return found == kAlgorithms.end() ? nullptr : found;
}

void add_claims(const nlohmann::json& object, const std::string& prefix, Claims& claims) {
  if (!object.is_object()) return;
  for (const auto& member : object.items()) {
    const std::string name = prefix + member.key();
    if (name.size() > kMaxClaimName) continue;
    const auto [claim, is_new] = claims.try_emplace(name);
    std::vector<std::string>& values = claim->second;
    values.clear();  // if both "a.b" and the member "b" of "a" exist, neither counts
    if (member.value().is_object()) {
      add_claims(member.value(), name + ".", claims);
      continue;
    }
    if (!is_new) continue;
    // Iterating over a single value yields the value itself.
    for (const nlohmann::json& item : member.value()) {
      if (item.is_string()) values.push_back(item.get<std::string>());
      if (item.is_number() || item.is_boolean()) values.push_back(item.dump());
    }
  }
}

/// Returns the public key with the two given parameters, or "" if that key is invalid.
std::string to_pem(const char* type, OSSL_PARAM first, OSSL_PARAM second) {
  std::array parameters{first, second, OSSL_PARAM_construct_end()};
  const std::unique_ptr<EVP_PKEY_CTX, decltype(&EVP_PKEY_CTX_free)> context(
      EVP_PKEY_CTX_new_from_name(nullptr, type, nullptr), EVP_PKEY_CTX_free);
  const std::unique_ptr<BIO, decltype(&BIO_free)> buffer(BIO_new(BIO_s_mem()), BIO_free);
  EVP_PKEY* key = nullptr;
  const bool is_written =
      context && buffer && EVP_PKEY_fromdata_init(context.get()) == 1 &&
      EVP_PKEY_fromdata(context.get(), &key, EVP_PKEY_PUBLIC_KEY, parameters.data()) == 1 &&
      PEM_write_bio_PUBKEY(buffer.get(), key) == 1;
  EVP_PKEY_free(key);
  ERR_clear_error();  // TLS connections share this thread's error queue
  if (!is_written) return "";
  std::string pem(BIO_ctrl_pending(buffer.get()), '\0');
  return BIO_read(buffer.get(), pem.data(), static_cast<int>(pem.size())) > 0 ? pem : "";
}

/// Converts a JWK (RFC 7518 §6). Returns "" for an unusable key.
std::string pem_of(const Claims& jwk) {
  const auto bytes = [&](const char* name) {
    const std::string text = claim_of(jwk, name);
    return from_base64url(text.substr(0, text.find('='))).value_or("");  // some providers pad
  };
  if (claim_of(jwk, "kty") == "EC") {
    std::string curve = claim_of(jwk, "crv");
    if (curve != "P-256" && curve != "P-384" && curve != "P-521") return "";
    std::string point = '\4' + bytes("x") + bytes("y");
    return to_pem(
        "EC", OSSL_PARAM_construct_utf8_string(OSSL_PKEY_PARAM_GROUP_NAME, curve.data(), 0),
        OSSL_PARAM_construct_octet_string(OSSL_PKEY_PARAM_PUB_KEY, point.data(), point.size()));
  }
  std::string modulus = bytes("n");
  std::string exponent = bytes("e");
  modulus.erase(0, modulus.find_first_not_of('\0'));
  exponent.erase(0, exponent.find_first_not_of('\0'));
  if (exponent.empty() || exponent == "\1") return "";  // anybody could sign
  const bool has_valid_size = modulus.size() >= 256 && modulus.size() <= 1024;
  if (claim_of(jwk, "kty") != "RSA" || !has_valid_size) return "";
  const auto number = [](const char* name, std::string& digits) {
    if (std::endian::native == std::endian::little) std::ranges::reverse(digits);
    return OSSL_PARAM_construct_BN(name, reinterpret_cast<unsigned char*>(digits.data()),
                                   digits.size());
  };
  return to_pem("RSA", number(OSSL_PKEY_PARAM_RSA_N, modulus),
                number(OSSL_PKEY_PARAM_RSA_E, exponent));
}

std::unexpected<objects::S3Error> invalid_jwt(const std::string& problem) {
  return objects::refuse(kInvalidIdentityToken, "the identity token " + problem);
}

}  // namespace

std::unexpected<objects::S3Error> untrusted_token() {
  return invalid_jwt("is not signed by a provider in [identity]");
}

std::string to_base64url(ByteSpan bytes) {
  std::string text = to_base64(bytes);
  text.resize(jwt::base64_uri_encode(text.data(), text.size()));
  return text;
}

std::optional<std::string> from_base64url(std::string_view text) {
  const auto is_digit = [](unsigned char c) {
    return std::isalnum(c) != 0 || c == '-' || c == '_';
  };
  if (!std::ranges::all_of(text, is_digit)) return std::nullopt;
  std::string padded(text);
  std::ranges::replace(padded, '-', '+');
  std::ranges::replace(padded, '_', '/');
  return from_base64(padded.append((4 - text.size() % 4) % 4, '='));
}

Claims parse_claims(std::string_view text) {
  Claims claims;
  add_claims(nlohmann::json::parse(text, nullptr, /*allow_exceptions=*/false), "", claims);
  return claims;
}

std::vector<SigningKey> parse_key_set(std::string_view text) {
  const auto document = nlohmann::json::parse(text, nullptr, /*allow_exceptions=*/false);
  std::vector<SigningKey> keys;
  if (!document.contains("keys")) return keys;
  for (const nlohmann::json& entry : document.at("keys")) {
    Claims jwk;
    add_claims(entry, "", jwk);
    if (jwk.contains("use") && claim_of(jwk, "use") != "sig") continue;
    SigningKey key{claim_of(jwk, "kid"), claim_of(jwk, "alg"), pem_of(jwk)};
    if (!key.pem.empty()) keys.push_back(std::move(key));
  }
  return keys;
}

objects::S3Result<Jwt> Jwt::parse(std::string_view text) {
  if (text.size() > kMaxJwtSize) return invalid_jwt("exceeds 20,000 bytes");
  // Clients send the content of a token file, including its line end.
  text = text.substr(0, text.find_last_not_of("\r\n") + 1);
  Jwt token{.signed_text = std::string(text.substr(0, text.rfind('.')))};
  token.header = parse_claims(from_base64url(take_until(text, '.')).value_or(""));
  token.claims = parse_claims(from_base64url(take_until(text, '.')).value_or(""));
  token.signature = text;
  // The library's decoder is safe only for valid base64url.
  if (token.claims.empty() || text.empty() || !from_base64url(text))
    return invalid_jwt("is not a signed JWT");
  if (algorithm_of(token.header) == nullptr)
    return invalid_jwt("must be signed with RS256, RS384, RS512, ES256, ES384 or ES512");
  if (token.header.contains("crit")) return invalid_jwt("requires an unsupported extension");
  return token;
}

bool Jwt::is_signed_by(const std::vector<SigningKey>& keys) const {
  const Algorithm* const algorithm = algorithm_of(header);
  const std::string id = claim_of(header, "kid");
  const auto has_signed = [&](const SigningKey& key) {
    return (id.empty() || id == key.id) &&
           (key.algorithm.empty() || key.algorithm == algorithm->name) &&
           algorithm->verify(key.pem, signed_text, signature).first;
  };
  const bool is_signed = algorithm != nullptr && std::ranges::any_of(keys, has_signed);
  ERR_clear_error();
  return is_signed;
}

objects::S3Result<void> Jwt::check_claims(const Provider& provider, WallTime now) const {
  if (claim_of(claims, "iss") != provider.issuer) return invalid_jwt("has the wrong issuer");
  if (!claims.contains("aud") || std::ranges::count(claims.at("aud"), provider.client_id) == 0)
    return invalid_jwt("has the wrong audience");
  const auto seconds_in = [&](const char* name) {
    const std::string text = claim_of(claims, name);
    return parse_integer<std::int64_t>(text.contains('e') ? "" : text.substr(0, text.find('.')));
  };
  const auto expiry = seconds_in("exp");
  if (!expiry || claim_of(claims, "sub").empty()) return invalid_jwt("needs 'exp' and 'sub'");
  const auto seconds = std::chrono::floor<std::chrono::seconds>(now.time_since_epoch()).count();
  if (claims.contains("nbf") && seconds_in("nbf").value_or(INT64_MAX) > seconds + kToleranceSeconds)
    return invalid_jwt("is not valid yet");
  if (*expiry > seconds - kToleranceSeconds) return {};
  return objects::refuse(kExpiredIdentityToken, "the identity token has expired");
}

}  // namespace godwit::identity

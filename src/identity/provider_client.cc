#include "identity/provider_client.h"

#include <fmt/format.h>

#include <utility>

#include "base/checksum.h"
#include "http/client.h"
#include "http/url.h"

namespace godwit::identity {
namespace {

using objects::refuse;
using objects::S3Task;

constexpr Duration kProviderTimeout = std::chrono::seconds(5);
constexpr Duration kRenewKeysAfter = std::chrono::minutes(10);
/// How long the keys of an unreachable provider stay in use.
constexpr Duration kMaxKeyAge = std::chrono::days(1);
// These two limits keep anonymous clients from flooding a provider through godwit.
constexpr Duration kFetchPause = std::chrono::seconds(3);
constexpr std::size_t kMaxRedeeming = 32;

std::string escaped(std::string_view text) { return http::uri_encode(text, http::Slash::encode); }

/// Returns the body of a successful response. Errors: permission_denied for an OAuth error.
Task<std::string> read_response(const Context& context, http::Client& client,
                                http::Request& request) {
  GODWIT_CO_TRY(const http::Response response, co_await client.send(context, request));
  GODWIT_CO_TRY(std::string text, co_await read_all(*response.body, 256 * kKiB));
  if (response.status == 200) co_return text;
  const std::string error = claim_of(parse_claims(text), "error");
  if (response.status < 500 && !error.empty()) co_return fail(Code::permission_denied, error);
  co_return fail(Code::unavailable,
                 fmt::format("{} returned status {}", request.target, response.status));
}

/// Sends a GET, with `access_token` if given, or posts `form` with the client's credentials.
Task<std::string> call_provider(const Context& context, const Provider& provider,
                                std::string address, std::string form = {},
                                std::string access_token = {}) {
  GODWIT_CO_CHECK(check_provider_url(address));
  GODWIT_CO_TRY(const http::Url url, http::parse_url(address));
  http::Request request{.method = "GET", .endpoint = url.endpoint, .target = url.target};
  if (url.endpoint.scheme == http::Scheme::http) request.proxying = http::Proxying::never;
  request.headers.set("User-Agent", "godwit");
  if (!access_token.empty()) request.headers.set("Authorization", "Bearer " + access_token);
  ViewBody body(as_bytes(form));
  if (!form.empty()) {
    request.method = "POST";
    request.body = &body;
    request.body_size = form.size();
    request.headers.set("Content-Type", "application/x-www-form-urlencoded");
    const std::string login = escaped(provider.client_id) + ":" + escaped(provider.client_secret);
    if (!provider.client_secret.empty())
      request.headers.set("Authorization", "Basic " + to_base64(as_bytes(login)));
  }
  const auto client = http::make_client(context.world(), {.tls = {.ca_file = provider.ca_file}});
  const Context limited = context.with_timeout(kProviderTimeout);
  Result<std::string> text = co_await read_response(limited, *client, request);
  GODWIT_CO_CHECK(co_await client->close());
  co_return text;
}

/// Returns `claims` with those of the UserInfo endpoint at `url`.
Task<Claims> with_user_info(const Context& context, const Provider& provider,
                            const std::string& url, std::string access_token, Claims claims) {
  GODWIT_CO_TRY(const std::string text,
                co_await call_provider(context, provider, url, "", std::move(access_token)));
  GODWIT_CO_CHECK(merge_user_info(claims, parse_claims(text)));
  co_return claims;
}

std::unexpected<objects::S3Error> provider_unreachable() {
  return refuse(kProviderUnreachable,
                "the identity provider is unreachable or misconfigured: see the daemon's log");
}

}  // namespace

void ProviderClient::log_failure(const Provider& provider, const Error& error) {
  log_.write(LogLevel::warning, "a call to the identity provider failed",
             {{"issuer", provider.issuer}, {"error", error.to_string()}});
}

Task<void> ProviderClient::renew(const Context& context, const Provider& provider,
                                 Discovery& entry) {
  const std::string url = fmt::format("{}{}.well-known/openid-configuration", provider.issuer,
                                      provider.issuer.ends_with('/') ? "" : "/");
  GODWIT_CO_TRY(const std::string document, co_await call_provider(context, provider, url));
  Claims metadata = parse_claims(document);
  if (const std::string issuer = claim_of(metadata, "issuer"); issuer != provider.issuer)
    co_return fail(Code::corrupted, fmt::format("the provider names the issuer '{}'", issuer));
  GODWIT_CO_TRY(const std::string key_set,
                co_await call_provider(context, provider, claim_of(metadata, "jwks_uri")));
  entry.metadata = std::move(metadata);
  entry.keys = parse_key_set(key_set);
  entry.fetched_at = context.world().mono_now();
  if (entry.keys.empty()) co_return fail(Code::unsupported, "the provider has no RSA or ECDSA key");
  co_return Result<void>();
}

S3Task<const ProviderClient::Discovery*> ProviderClient::discover(const Context& context,
                                                                  const Provider& provider,
                                                                  Duration max_age) {
  World& world = context.world();
  Discovery& entry = discovered_[provider.issuer];
  const auto is_within = [&](Duration age) {
    return !entry.keys.empty() && world.mono_now() - entry.fetched_at < age;
  };
  if (is_within(max_age)) co_return &entry;
  GODWIT_CO_CHECK(co_await fetched_.wait_until(context, [&] { return !entry.is_fetching; }));
  if (world.mono_now() >= entry.next_attempt) {
    entry.is_fetching = true;
    const Result<void> renewed = co_await renew(context, provider, entry);
    if (!renewed) log_failure(provider, renewed.error());
    entry.is_fetching = false;
    entry.next_attempt = world.mono_now() + kFetchPause;
    fetched_.notify_all();
  }
  if (is_within(kMaxKeyAge)) co_return &entry;
  co_return provider_unreachable();
}

S3Task<Person> ProviderClient::verify(const Context& context, const Provider& provider,
                                      const Jwt& token) {
  // The second attempt finds a key that the provider has just introduced.
  for (const Duration max_age : std::array{kRenewKeysAfter, Duration::zero()}) {
    GODWIT_CO_TRY(const Discovery* const entry, co_await discover(context, provider, max_age));
    if (!token.is_signed_by(entry->keys)) continue;
    GODWIT_CO_CHECK(token.check_claims(provider, context.world().wall_now()));
    co_return Person::of(provider, token.claims);
  }
  co_return untrusted_token();
}

S3Task<std::string> ProviderClient::login_url(const Context& context, const Provider& provider,
                                              const LoginAttempt& attempt) {
  GODWIT_CO_TRY(const Discovery* const entry,
                co_await discover(context, provider, kRenewKeysAfter));
  Claims metadata = entry->metadata;
  const std::string page = claim_of(metadata, "authorization_endpoint");
  if (!check_provider_url(page))
    co_return refuse(kProviderUnreachable, "the identity provider has no login page with https");
  std::string scopes = "openid";
  for (const std::string& scope : metadata["scopes_supported"]) {
    if (scope == "email" || scope == "profile" || scope == "groups") scopes += " " + scope;
  }
  co_return fmt::format(
      "{}{}response_type=code&client_id={}&scope={}&redirect_uri={}&state={}&nonce={}"
      "&code_challenge_method=S256&code_challenge={}",
      page, page.contains('?') ? '&' : '?', escaped(provider.client_id), escaped(scopes),
      escaped(attempt.redirect_uri), attempt.state, attempt.nonce,
      to_base64url(sha256(as_bytes(attempt.verifier))));
}

S3Task<Person> ProviderClient::redeem(const Context& context, const Provider& provider,
                                      const LoginAttempt& attempt, const std::string& code) {
  GODWIT_CO_TRY(const Discovery* const entry,
                co_await discover(context, provider, kRenewKeysAfter));
  std::string form =
      fmt::format("grant_type=authorization_code&code={}&redirect_uri={}&code_verifier={}",
                  escaped(code), escaped(attempt.redirect_uri), attempt.verifier);
  if (provider.client_secret.empty()) form += "&client_id=" + escaped(provider.client_id);
  if (redeeming_ >= kMaxRedeeming)
    co_return refuse(objects::kSlowDown, "too many logins are in progress");
  ++redeeming_;
  const Result<std::string> response = co_await call_provider(
      context, provider, claim_of(entry->metadata, "token_endpoint"), std::move(form));
  --redeeming_;
  if (!response && response.error().code() == Code::permission_denied)
    co_return refuse(kInvalidIdentityToken,
                     "the identity provider refused the login: " + response.error().message());
  if (!response) {
    log_failure(provider, response.error());
    co_return provider_unreachable();
  }
  const Claims tokens = parse_claims(*response);
  GODWIT_CO_TRY(const Jwt token, Jwt::parse(claim_of(tokens, "id_token")));
  const bool is_for_another =
      token.claims.contains("azp") && claim_of(token.claims, "azp") != provider.client_id;
  if (is_for_another || claim_of(token.claims, "nonce") != attempt.nonce)
    co_return refuse(kInvalidIdentityToken, "the identity token belongs to another login");
  GODWIT_CO_TRY(Person person, co_await verify(context, provider, token));
  const std::string user_info = claim_of(entry->metadata, "userinfo_endpoint");
  if (user_info.empty()) co_return person;
  const Result<Claims> claims = co_await with_user_info(
      context, provider, user_info, claim_of(tokens, "access_token"), token.claims);
  if (claims) co_return Person::of(provider, *claims);
  log_failure(provider, claims.error());
  // Further claims could only add roles, so those of the ID token hold.
  if (person.grants.empty()) co_return provider_unreachable();
  co_return person;
}

}  // namespace godwit::identity

#include "daemon/service/sign_on.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/described.h"
#include "base/timestamp.h"
#include "daemon/service/scopes.h"
#include "daemon/service/service.h"
#include "identity/session.h"
#include "world/secret.h"

namespace godwit::daemon {
namespace {

constexpr const char* kTicketPurpose = "login ticket";
constexpr const char* kLoginPurpose = "console login";
constexpr Duration kTicketLifetime = std::chrono::minutes(10);
constexpr Duration kLoginLifetime = std::chrono::hours(8);

/// Returns the holder and the expiry of a login's token, or nullopt unless the token is valid.
std::optional<identity::SessionTerms> open_login(const config::Config& config,
                                                 std::string_view token, WallTime now) {
  identity::SessionTerms login;
  const std::string content = identity::unseal(config.node.cluster_secret, kLoginPurpose, token);
  if (!unpack(content, login.holder.name, login.holder.grants, login.expires) ||
      now >= login.expires)
    return std::nullopt;
  return login;
}

std::unexpected<Error> login_failure(const objects::S3Error& error) {
  const bool is_transient =
      error.code == identity::kProviderUnreachable || error.code.status >= 500;
  return fail(is_transient ? Code::unavailable : Code::permission_denied, error.message);
}

/// Checks that `uri` is a page at the address through which the request has reached the console.
Result<void> check_redirect_uri(const http::Headers& headers, const std::string& uri) {
  const Result<http::Url> url = http::parse_url(uri);
  if (url && uri.find_first_of("?#\\") == std::string::npos) {
    for (const char* const name : {"Host", "X-Forwarded-Host"}) {
      const std::string_view hosts = headers.find(name).value_or("");
      const std::string_view host = hosts.substr(0, hosts.find(','));
      // A proxy may drop the port.
      if (host == url->endpoint.authority() || host == url->endpoint.host) return {};
    }
    // Behind a proxy that replaces the host, only the browser knows the console's address.
    if (headers.find("Sec-Fetch-Site") == "same-origin" &&
        headers.find("Origin") == url->endpoint.to_string())
      return {};
  }
  return fail(Error(Code::invalid_argument, "redirect_uri is not the address of this console")
                  .with_hint("a reverse proxy must preserve Host, or send X-Forwarded-Host"));
}

/// Runs `work`, which authenticates the request itself and sets `record.person`. Applies the login
/// throttle, and writes the access log.
Task<Reply> audited(World& world, AccessLog& log, const ApiRequest& request,
                    gateway::AccessRecord& record, Task<Reply> work) {
  const http::RequestHead& head = request.exchange.head();
  const MonoTime began = world.mono_now();
  record.time = world.wall_now();
  record.request_id = request.id;
  record.address = head.peer;
  record.object = head.target;
  Result<Reply> reply = co_await std::move(work);
  record.status = reply ? reply->status : status_of(reply.error().code());
  // Elsewhere, this code means that a store has denied access to the daemon.
  if (!reply && reply.error().code() == Code::permission_denied) record.status = 403;
  record.duration = world.mono_now() - began;
  log.add(record);
  if (reply) co_return reply;
  const http::Login failed{.result = http::Login::Result::invalid,
                           .reason = reply.error().message()};
  GODWIT_CO_CHECK(co_await request.exchange.log_in(failed));
  Reply refusal = error_reply(reply.error(), request.id);
  refusal.status = record.status;
  co_return refusal;
}

/// Runs on the gateway's thread.
Task<Reply> issue_for_login(objects::Registry& registry, const std::string& id,
                            const identity::SessionTerms& login) {
  GODWIT_CO_CHECK(co_await registry.keys().wait_until_loaded());
  const std::vector<objects::AccessKey> keys = registry.keys().usable();
  const auto parent = std::ranges::find(keys, id, &objects::AccessKey::id);
  if (parent == keys.end())
    co_return fail(Code::not_found, fmt::format("there is no access key '{}'", id));
  GODWIT_CO_TRY(const auto issued,
                objects::to_result(identity::issue_credentials(
                    registry.world(), registry.config().cluster_secret, *parent, login)));
  co_return Reply{.body = {{"id", issued.id},
                           {"secret", issued.secret},
                           {"session_token", issued.token},
                           {"expires", timestamp(login.expires)}}};
}

Task<Reply> try_credentials(Call& call, gateway::AccessRecord& record) {
  const config::Config& config = call.service.config();
  const auto login =
      open_login(config, call.body.value("token", ""), call.service.world().wall_now());
  if (!login) co_return fail(Code::permission_denied, "the login is invalid or has expired");
  record.person = login->holder.name;
  const std::string& id = call.path.at("access_key");
  if (std::ranges::count(login->holder.keys(config.providers), id) == 0)
    co_return fail(Code::permission_denied, "no grant in [identity] gives you this access key");
  if (call.shard->s3() == nullptr) co_return fail(Code::unavailable, "the S3 endpoint is not open");
  co_return co_await call.shard->s3()->call(issue_for_login, id, *login);
}

Task<Reply> temporary_credentials(Call& call) {
  gateway::AccessRecord record{.operation = "POST /api/v1/keys/{access_key}/credentials"};
  co_return co_await audited(call.service.world(), call.service.access_log(), call, record,
                             try_credentials(call, record));
}

Task<Reply> serve_login(Call& call) { return call.service.sign_on().serve(call); }

}  // namespace

std::optional<ApiUser> SignOn::user_of(std::string_view token) const {
  if (config_.providers.empty()) return std::nullopt;
  const auto login = open_login(config_, token, service_.world().wall_now());
  if (!login) return std::nullopt;
  const auto roles = login->holder.roles(config_.providers);
  if (roles.contains(identity::kConsoleOperate))
    return ApiUser{Access::operate, login->holder.name};
  if (roles.contains(identity::kConsoleRead)) return ApiUser{Access::read, login->holder.name};
  return std::nullopt;
}

/// Returns a copy, because a reload may replace the config during a login.
Result<identity::Provider> SignOn::find_provider(const std::string& issuer) const {
  const auto found = config_.providers.find(issuer);
  if (found != config_.providers.end() && found->second.serves_console()) return found->second;
  return fail(Code::not_found, "the console has no such identity provider");
}

Task<Reply> SignOn::start(const Context& context, const ApiRequest& request) {
  GODWIT_CO_TRY(const auto provider, find_provider(request.body.value("issuer", "")));
  World& world = context.world();
  const identity::LoginAttempt attempt{request.body.value("redirect_uri", ""), new_secret(world),
                                       new_secret(world), new_secret(world, 32)};
  GODWIT_CO_CHECK(check_redirect_uri(request.exchange.head().headers, attempt.redirect_uri));
  const auto url = co_await client_.login_url(context, provider, attempt);
  if (!url) co_return login_failure(url.error());
  const std::string ticket =
      identity::seal(world, config_.node.cluster_secret, kTicketPurpose,
                     pack(provider.issuer, world.wall_now() + kTicketLifetime, attempt.redirect_uri,
                          attempt.state, attempt.nonce, attempt.verifier));
  co_return Reply{.body = {{"url", *url}, {"ticket", ticket}}};
}

Task<Reply> SignOn::finish(const Context& context, const ApiRequest& request,
                           gateway::AccessRecord& record) {
  World& world = context.world();
  const Json& body = request.body;
  std::string issuer;
  WallTime expires{};
  identity::LoginAttempt attempt;
  const std::string ticket =
      identity::unseal(config_.node.cluster_secret, kTicketPurpose, body.value("ticket", ""));
  if (!unpack(ticket, issuer, expires, attempt.redirect_uri, attempt.state, attempt.nonce,
              attempt.verifier) ||
      world.wall_now() >= expires || body.value("state", "") != attempt.state ||
      body.value("iss", issuer) != issuer) {
    co_return fail(Code::permission_denied,
                   "the login has expired, or was not started in this tab");
  }
  GODWIT_CO_TRY(const auto provider, find_provider(issuer));
  const std::string code = body.value("code", "");
  const auto person = co_await client_.redeem(context, provider, attempt, code);
  if (!person) co_return login_failure(person.error());
  record.person = person->name;
  if (person->grants.empty())
    co_return fail(Code::permission_denied, "no grant in [identity] matches " + person->name +
                                                person->missing_claims_note());
  const std::string token =
      identity::seal(world, config_.node.cluster_secret, kLoginPurpose,
                     pack(person->name, person->grants, world.wall_now() + kLoginLifetime));
  co_return Reply{.body = {{"token", token},
                           {"person", person->name},
                           {"console", user_of(token).has_value()},
                           {"keys", person->keys(config_.providers)}}};
}

Task<Reply> SignOn::serve(ApiRequest& request) {
  const Context context = Context(service_.world()).with_cancel(request.exchange.stopping());
  const std::string_view step =
      std::string_view(request.exchange.head().target).substr(kLoginPath.size());
  if (step.starts_with("/start")) co_return co_await start(context, request);
  if (step.starts_with("/finish")) {
    gateway::AccessRecord record{.operation = "POST /api/v1/login/finish"};
    co_return co_await audited(context.world(), service_.access_log(), request, record,
                               finish(context, request, record));
  }
  Json issuers = Json::array();
  for (const auto& [issuer, provider] : config_.providers) {
    if (provider.serves_console()) issuers.push_back(issuer);
  }
  co_return Reply{.body = {{"issuers", std::move(issuers)}}};
}

std::vector<Route> login_routes() {
  const std::string path(kLoginPath);
  const auto required = [](const char* name, const char* help) {
    return Argument{.name = name, .required = true, .help = help};
  };
  return {
      {.method = "GET",
       .path = path,
       .access = Access::open,
       .handler = serve_login,
       .summary = "Lists the identity providers of the console",
       .response = "Issuers"},
      {.method = "POST",
       .path = path + "/start",
       .access = Access::open,
       .handler = serve_login,
       .summary = "Starts a login with OpenID Connect",
       .response = "LoginStart",
       .input = Input::json,
       .fields = {required("issuer", "the identity provider"),
                  required("redirect_uri", "the console's URL, as registered at the provider")}},
      {.method = "POST",
       .path = path + "/finish",
       .access = Access::open,
       .handler = serve_login,
       .summary = "Exchanges the provider's code for a token",
       .response = "Login",
       .input = Input::json,
       .fields = {required("ticket", "from the start of the login"),
                  required("code", "from the provider's redirect"),
                  required("state", "from the provider's redirect"),
                  {.name = "iss", .help = "from the provider's redirect"}}},
      {.method = "POST",
       .path = "/api/v1/keys/{access_key}/credentials",
       .access = Access::open,
       .handler = temporary_credentials,
       .scope = in_first_shard,
       .summary = "Exchanges a login for temporary S3 credentials",
       .response = "TemporaryCredentials",
       .input = Input::json,
       .fields = {required("token", "of a login that has a grant for the access key")}}};
}

}  // namespace godwit::daemon

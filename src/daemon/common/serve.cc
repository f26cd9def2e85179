#include "daemon/common/serve.h"

#include <fmt/format.h>
#include <utility>

#include "base/public_enums.h"
#include "base/text.h"
#include "base/version.h"
#include "daemon/common/request.h"
#include "http/calls.h"

namespace godwit::daemon {
namespace {

constexpr Bytes kMaxJsonBytes = 64 * kKiB;
constexpr std::size_t kMaxIdLength = 64;

Reply error_with_status(unsigned status, const Error& error, const std::string& id) {
  Reply reply = error_reply(error, id);
  reply.status = status;
  return reply;
}

/// Detects browser attacks on an API without tokens: DNS rebinding (a non-loopback Host) and
/// cross-origin requests, including those from another port of this machine.
bool is_foreign_page(const ApiService& service, const http::RequestHead& head) {
  const config::ApiConfig& api = service.config().api;
  if (api.has_tokens()) return false;
  const auto host = head.headers.find("Host");
  const auto origin = head.headers.find("Origin");
  if (host && !is_loopback_host(*host)) return true;
  const std::string own = api.certificate_file.empty() ? "http://" : "https://";
  return origin && *origin != own + std::string(host.value_or(""));
}

/// Returns the person whose login is the request's bearer token.
std::optional<ApiUser> user_in(const ApiService& service, const http::RequestHead& head) {
  std::string_view token = head.headers.find("Authorization").value_or("");
  return take_until(token, ' ') == "Bearer" ? service.user_of(token) : std::nullopt;
}

/// The result of checking a webhook secret. With `undecided`, the API token is checked instead.
enum class Hook : std::uint8_t { accepted, undecided, refused };

/// Checks a webhook request against its group's hook secret.
Hook check_hook(ApiService& service, const RouteInfo& route, const ApiRequest& request) {
  const std::string secret = route.access == Access::hook ? service.hook_secret(request) : "";
  if (secret.empty()) return Hook::undecided;
  const http::RequestHead& head = request.exchange.head();
  for (const std::string& candidate :
       candidate_secrets(head.headers.find("Authorization").value_or(""), request.query)) {
    if (http::matches_token(candidate, secret)) return Hook::accepted;
  }
  // An API without tokens admits every undecided request, so refuse a wrong webhook secret here.
  return service.config().api.has_tokens() ? Hook::undecided : Hook::refused;
}

Reply no_token(const RouteInfo& route, const std::string& id) {
  const bool hook = route.access == Access::hook;
  Error error(Code::permission_denied,
              hook ? "the webhook secret is required" : "a valid token is required");
  Reply reply =
      error_with_status(401, std::move(error).with_hint("Authorization: Bearer TOKEN"), id);
  reply.headers.set("WWW-Authenticate", hook ? "Basic realm=\"godwit\"" : "Bearer");
  return reply;
}

std::optional<Reply> check_access(const ApiService& service, const http::RequestHead& head,
                                  const RouteInfo& route, Hook hook, const std::string& id) {
  if (hook == Hook::accepted) return std::nullopt;
  if (hook == Hook::refused) return no_token(route, id);
  if (is_foreign_page(service, head)) {
    Error error(Code::permission_denied,
                "requests from web pages of other hosts or ports are not allowed");
    return error_with_status(
        403, std::move(error).with_hint("connect to 127.0.0.1, or configure a token"), id);
  }
  if (route.access == Access::open) return std::nullopt;
  const auto access = granted_access(service, head);
  if (!access) return no_token(route, id);
  const Access needed = route.access == Access::hook ? Access::operate : route.access;
  if (*access >= needed) return std::nullopt;
  const std::string why = fmt::format("this operation requires the {} token", enum_name(needed));
  return error_with_status(403, Error(Code::permission_denied, why), id);
}

/// Describes the caller for the login throttle, the rate limit and the access log.
http::Login login_of(const ApiService& service, const http::RequestHead& head, Hook hook) {
  if (hook == Hook::accepted) return {.client = "webhook secret"};
  const auto access = hook == Hook::refused ? std::nullopt : granted_access(service, head);
  if (access && !service.config().api.has_tokens()) return {.client = head.peer};
  if (access) return {.client = fmt::format("{} token", enum_name(*access))};
  if (head.headers.find("Authorization") || head.target.contains('?')) {
    return {.result = http::Login::Result::wrong, .reason = "the token is wrong or missing"};
  }
  return {.result = http::Login::Result::invalid, .reason = "the request has no token"};
}

/// Applies `api.rate_limit`. Metrics are exempt, because they must work during a flood.
std::optional<Reply> check_rate(ApiService& service, const RouteInfo& route,
                                const std::string& caller, const std::string& id) {
  if (route.access == Access::metrics) return std::nullopt;
  const auto pause = service.rate_limit().take(caller, service.world().mono_now());
  if (!pause) return std::nullopt;
  return error_reply(Error(Code::limit_exceeded, "the request rate exceeds api.rate_limit")
                         .with(Retry::later)
                         .with_retry_after(std::chrono::ceil<std::chrono::milliseconds>(*pause)),
                     id);
}

/// Authenticates and authorizes a request. Returns the response if the request is refused.
asio::awaitable<std::optional<Reply>> admit(ApiService& service, http::Exchange& exchange,
                                            const RouteInfo& route, Hook hook,
                                            gateway::AccessRecord& record) {
  const http::RequestHead& head = exchange.head();
  const std::string& id = record.request_id;
  std::optional<Reply> denied = check_access(service, head, route, hook, id);
  if (route.access == Access::open) co_return denied;
  http::Login login = login_of(service, head, hook);
  record.key = login.client;
  if (const auto user = user_in(service, head)) {
    record.key = fmt::format("{} login", enum_name(user->access));
    record.person = login.client = user->person;
  }
  record.operation = fmt::format("{} {}", route.method, route.path);
  const Result<void> logged_in = co_await exchange.log_in(login);
  if (denied) co_return denied;
  if (!logged_in) co_return error_reply(logged_in.error(), id);
  co_return check_rate(service, route, login.client, id);
}

Task<Reply> run_route(ApiService& service, std::size_t index, ApiRequest& request) {
  const RouteInfo& route = service.api_routes()[index];
  GODWIT_CO_CHECK(co_await read_arguments(request, route));
  // A client can withhold the body until after its token has been revoked.
  const Hook hook = check_hook(service, route, request);
  if (auto denied = check_access(service, request.exchange.head(), route, hook, request.id))
    co_return *std::move(denied);
  co_return co_await service.handle(index, request);
}

asio::awaitable<Reply> reply_to(ApiService& service, http::Exchange& exchange,
                                gateway::AccessRecord& record) {
  const http::RequestHead& head = exchange.head();
  const std::string& id = record.request_id;
  auto target = parse_target(head.target);
  if (!target) co_return error_reply(target.error(), id);
  auto found = find_route(service.api_routes(), head.method, target->path);
  if (!found) co_return error_reply(found.error(), id);
  if (!found->index && found->other_methods.empty()) {
    Error error(Code::not_found, "no API route matches " + target->path);
    co_return error_reply(std::move(error).with_hint("see /api/v1/openapi.json"), id);
  }
  if (!found->index) {
    Reply reply = error_with_status(
        405,
        Error(Code::invalid_argument, target->path + " does not support the method " + head.method),
        id);
    reply.headers.set("Allow", found->other_methods);
    co_return reply;
  }
  const RouteInfo& route = service.api_routes()[*found->index];
  ApiRequest request{.exchange = exchange,
                     .id = id,
                     .path = std::move(found->path),
                     .query = std::move(target->query)};
  const Hook hook = check_hook(service, route, request);
  if (auto refusal = co_await admit(service, exchange, route, hook, record)) {
    service.audit(route, request, *refusal, record);
    co_return *std::move(refusal);
  }
  request.caller = record.person.empty() ? record.key : record.person;
  // An identity provider returns to the console with a query that only the page reads.
  if (route.path == "/" && request.query.contains("state")) request.query.clear();
  Reply reply = reply_of(co_await run_route(service, *found->index, request), id);
  service.audit(route, request, reply, record);
  co_return reply;
}

/// A completed request, for logging.
struct RequestOutcome {
  const std::string& id;
  const Reply& reply;
  const http::RequestHead& head;
  Duration took;
};

/// Returns true if the request took long enough for a warning. Event streams are exempt.
bool is_slow(const ApiService& service, const RequestOutcome& outcome) {
  return outcome.took > service.config().log.slow_threshold && !outcome.reply.follows;
}

/// Returns the message of an error response, or "". Ignores the `error` string in a job's status.
std::string error_of(const Reply& reply) {
  if (!reply.body.is_object()) return "";
  const auto error = reply.body.find("error");
  return error != reply.body.end() && error->is_object() ? error->value("message", "") : "";
}

void log_request(ApiService& service, const RequestOutcome& outcome) {
  const Reply& reply = outcome.reply;
  const std::string error = error_of(reply);
  // A 503 without an error body, such as "not ready", is not a failure.
  const bool failed = reply.status >= 500 && !error.empty();
  const bool slow = is_slow(service, outcome);
  const LogLevel level = failed || slow ? LogLevel::warning : LogLevel::debug;
  if (!service.log().wants(level)) return;
  const auto ms = std::chrono::duration_cast<std::chrono::milliseconds>(outcome.took).count();
  service.log().write(level, slow ? "slow request" : "request",
                      {{"request_id", outcome.id},
                       {"peer", outcome.head.peer},
                       {"method", outcome.head.method},
                       {"target", without_secret(outcome.head.target)},
                       {"status", reply.status},
                       {"ms", ms},
                       {"error", error}});
}

/// Interval between keep-alive comments in an event stream.
constexpr Duration kKeepAliveInterval = std::chrono::seconds(15);

/// Streams events until the service stops. Fails if the client disconnects.
Task<void> send_events(World& world, ApiRequest& request, Subscription& subscription) {
  GODWIT_CO_CHECK(co_await request.exchange.send(as_bytes(": following\n\n")));
  const CancelToken& stopping = request.exchange.stopping();
  while (!stopping.cancelled()) {
    co_await subscription.wait(world, kKeepAliveInterval, stopping);
    std::string lines = format_server_sent_events(subscription.take());
    if (lines.empty() && !stopping.cancelled()) lines = ": still here\n\n";
    GODWIT_CO_CHECK(co_await request.exchange.send(as_bytes(lines)));
  }
  co_return co_await request.exchange.end();
}

}  // namespace

std::string request_id_of(ApiService& service, const http::RequestHead& head) {
  const std::string_view given = head.headers.find("X-Request-Id").value_or("");
  const bool is_safe = !given.empty() && given.size() <= kMaxIdLength &&
                       std::ranges::all_of(given, [](unsigned char c) {
                         return std::isalnum(c) != 0 || c == '-' || c == '_' || c == '.';
                       });
  return is_safe ? std::string(given) : service.new_request_id();
}

std::optional<Access> granted_access(const ApiService& service, const http::RequestHead& head) {
  const config::ApiConfig& api = service.config().api;
  const std::string_view authorization = head.headers.find("Authorization").value_or("");
  if (!api.has_tokens()) return Access::operate;
  if (const auto access = access_of(authorization, api)) return access;
  const auto user = user_in(service, head);
  return user ? std::optional(user->access) : std::nullopt;
}

Reply reply_of(Result<Reply> result, const std::string& id) {
  if (result) return *std::move(result);
  const Error& error = result.error();
  // Non-retryable limit_exceeded means that the body is too large, so return 413 instead of 429.
  const bool is_too_large = error.code() == Code::limit_exceeded && error.retry() == Retry::never;
  return is_too_large ? error_with_status(413, error, id) : error_reply(error, id);
}

asio::awaitable<void> send_reply(http::Exchange& exchange, Reply& reply, const std::string& id) {
  if (reply.sent || exchange.has_responded()) co_return;
  http::ServerResponse response{.status = reply.status, .headers = std::move(reply.headers)};
  response.headers.set("X-Request-Id", id);
  response.headers.set("Content-Type", "application/json");
  if (reply.status != 204) response.body = dump(reply.body) + "\n";
  std::ignore = co_await exchange.respond(std::move(response));  // nobody is left to notify
}

asio::awaitable<void> serve(ApiService& service, http::Exchange& exchange) {
  const MonoTime began = service.world().mono_now();
  const http::RequestHead& head = exchange.head();
  const std::string id = request_id_of(service, head);
  gateway::AccessRecord record{
      .time = service.world().wall_now(), .request_id = id, .address = head.peer};
  Reply reply = co_await reply_to(service, exchange, record);
  co_await send_reply(exchange, reply, id);
  record.duration = service.world().mono_now() - began;
  log_request(service, {.id = id, .reply = reply, .head = head, .took = record.duration});
  if (record.operation.empty()) co_return;  // an unknown path, or a path that needs no token
  record.object = without_secret(head.target);
  record.status = reply.status;
  record.bytes_received = exchange.body_size().value_or(0);
  service.access_log().add(record);
}

Task<void> read_arguments(ApiRequest& request, const RouteInfo& route) {
  GODWIT_CO_CHECK(check_query(request.query, route.query));
  if (route.input != Input::json) co_return Result<void>();
  GODWIT_CO_TRY(const std::string body, co_await request.exchange.read_body(kMaxJsonBytes));
  GODWIT_CO_TRY(request.body, parse_fields(body, route.fields));
  co_return Result<void>();
}

Reply alive_reply() { return {.body = {{"status", "ok"}, {"version", kVersion}}}; }

ReloadMode reload_mode_of(const ApiRequest& request) {
  return request.argument("dry_run") == "true" ? ReloadMode::dry_run : ReloadMode::apply;
}

Task<Reply> reload_reply(ApiService& service, const ApiRequest& request) {
  GODWIT_CO_TRY(const ReloadReport report, co_await service.reload(reload_mode_of(request)));
  co_return reload_reply(report, reload_mode_of(request));
}

Reply reload_reply(const ReloadReport& report, ReloadMode mode) {
  const bool is_dry_run = mode == ReloadMode::dry_run;
  Reply reply{
      .body = {{"applied", report.applied}, {"refused", Json::array()}, {"dry_run", is_dry_run}}};
  for (const ReloadReport::Refused& refused : report.refused) {
    reply.body["refused"].push_back(
        {{"key", refused.key}, {"why", refused.why}, {"needs_restart", refused.needs_restart}});
  }
  if (!report.notes.empty()) reply.body["notes"] = report.notes;
  return reply;
}

Task<Reply> stream_events(ApiService& service, ApiRequest& request, EventFilter filter) {
  const auto subscription = service.events().subscribe(std::move(filter));
  co_return co_await stream_subscription(service.world(), request, *subscription);
}

Task<Reply> stream_subscription(World& world, ApiRequest& request, Subscription& subscription) {
  http::ServerResponse response;
  response.headers.set("Content-Type", "text/event-stream");
  response.headers.set("Cache-Control", "no-cache");
  response.headers.set("X-Request-Id", request.id);
  GODWIT_CO_CHECK(co_await request.exchange.begin(std::move(response), {}));
  // A client disconnect is the normal end of the stream.
  (void)co_await send_events(world, request, subscription);
  co_return Reply{.sent = true, .follows = true};
}

}  // namespace godwit::daemon

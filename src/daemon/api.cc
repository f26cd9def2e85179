#include "daemon/api.h"

#include <fmt/format.h>

#include <utility>

#include "base/public_enums.h"
#include "daemon/forwarding.h"
#include "daemon/request.h"
#include "daemon/service.h"
#include "daemon/shapes.h"
#include "http/calls.h"

namespace godwit::daemon {
namespace {

constexpr Bytes kMaxJsonBytes = 64 * kKiB;
constexpr std::size_t kMaxIdLength = 64;

/// Returns the client's X-Request-Id if it is safe to log, otherwise a new ID.
std::string id_of(Service& service, const http::RequestHead& head) {
  const std::string_view given = head.headers.find("X-Request-Id").value_or("");
  const bool is_safe = !given.empty() && given.size() <= kMaxIdLength &&
                       std::ranges::all_of(given, [](unsigned char c) {
                         return std::isalnum(c) != 0 || c == '-' || c == '_' || c == '.';
                       });
  return is_safe ? std::string(given) : service.new_request_id();
}

Reply error_with_status(unsigned status, const Error& error, const std::string& id) {
  Reply reply = error_reply(error, id);
  reply.status = status;
  return reply;
}

/// Detects browser attacks on an API without tokens: DNS rebinding (a non-loopback Host) and
/// cross-origin requests, including those from another port of this machine.
bool is_foreign_page(const Service& service, const http::RequestHead& head) {
  const config::ApiConfig& api = service.config().api;
  if (api.has_tokens()) return false;
  const auto host = head.headers.find("Host");
  const auto origin = head.headers.find("Origin");
  if (host && !is_loopback_host(*host)) return true;
  const std::string own = api.certificate_file.empty() ? "http://" : "https://";
  return origin && *origin != own + std::string(host.value_or(""));
}

struct RouteMatch {
  const Route* route = nullptr;
  std::map<std::string, std::string> path;
  std::string other_methods;  ///< methods that the path allows, if the request used another
};

Result<RouteMatch> find_route(const std::string& method, const std::string& path) {
  RouteMatch found;
  for (const Route& route : routes()) {
    GODWIT_TRY(auto names, match(route.path, path));
    if (!names) continue;
    if (route.method == method) {
      found.route = &route;
      found.path = *std::move(names);
      return found;
    }
    found.other_methods += (found.other_methods.empty() ? "" : ", ") + route.method;
  }
  return found;
}

/// The result of checking a webhook secret. With `undecided`, the API token is checked instead.
enum class Hook : std::uint8_t { accepted, undecided, refused };

/// Checks a webhook request against its group's hook secret.
Hook check_hook(Service& service, const http::RequestHead& head, const RouteMatch& found,
                const std::map<std::string, std::string>& query) {
  if (found.route->access != Access::hook) return Hook::undecided;
  const auto& groups = service.groups().all();
  const auto group = groups.find(found.path.at("group"));
  if (group == groups.end() || group->second.detect.hook_secret.empty()) return Hook::undecided;
  const std::string& secret = group->second.detect.hook_secret;
  for (const std::string& candidate :
       candidate_secrets(head.headers.find("Authorization").value_or(""), query)) {
    if (http::matches_token(candidate, secret)) return Hook::accepted;
  }
  // An API without tokens admits every undecided request, so refuse a wrong webhook secret here.
  return service.config().api.has_tokens() ? Hook::undecided : Hook::refused;
}

Reply no_token(const Route& route, const std::string& id) {
  const bool hook = route.access == Access::hook;
  Error error(Code::permission_denied,
              hook ? "the webhook secret is required" : "a valid token is required");
  Reply reply =
      error_with_status(401, std::move(error).with_hint("Authorization: Bearer TOKEN"), id);
  reply.headers.set("WWW-Authenticate", hook ? "Basic realm=\"godwit\"" : "Bearer");
  return reply;
}

std::optional<Reply> check_access(const Service& service, const http::RequestHead& head,
                                  const Route& route, const std::string& id) {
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
http::Login login_of(const Service& service, const http::RequestHead& head, Hook hook) {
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
std::optional<Reply> check_rate(Service& service, const Route& route, const std::string& caller,
                                const std::string& id) {
  if (route.access == Access::metrics) return std::nullopt;
  const auto pause = service.rate_limit().take(caller, service.world().mono_now());
  if (!pause) return std::nullopt;
  return error_reply(Error(Code::limit_exceeded, "the request rate exceeds api.rate_limit")
                         .with(Retry::later)
                         .with_retry_after(std::chrono::ceil<std::chrono::milliseconds>(*pause)),
                     id);
}

/// Authenticates and authorizes a request. Returns the response if the request is refused.
asio::awaitable<std::optional<Reply>> admit(Service& service, http::Exchange& exchange,
                                            const Route& route, Hook hook,
                                            gateway::AccessRecord& record) {
  const http::RequestHead& head = exchange.head();
  const std::string& id = record.request_id;
  std::optional<Reply> denied;
  if (hook == Hook::refused) denied = no_token(route, id);
  if (hook == Hook::undecided) denied = check_access(service, head, route, id);
  if (route.access == Access::open) co_return denied;
  const http::Login login = login_of(service, head, hook);
  record.key = login.client;
  record.operation = fmt::format("{} {}", route.method, route.path);
  const Result<void> logged_in = co_await exchange.log_in(login);
  if (denied) co_return denied;
  if (!logged_in) co_return error_reply(logged_in.error(), id);
  co_return check_rate(service, route, login.client, id);
}

Task<Reply> run_handler(Call& call, const Route& route) {
  GODWIT_CO_CHECK(check_query(call.query, route.query));
  if (route.input == Input::json) {
    GODWIT_CO_TRY(const std::string body, co_await call.exchange.read_body(kMaxJsonBytes));
    GODWIT_CO_TRY(call.body, parse_fields(body, route.fields));
  }
  co_return co_await dispatch(call, route);
}

/// A group's node token authorizes only the routes with a placement, and only for that group.
Task<Reply> run_forwarded(Call& call, gateway::AccessRecord& record) {
  const http::RequestHead& head = call.exchange.head();
  GODWIT_CO_TRY(RequestTarget target, parse_target(head.target));
  GODWIT_CO_TRY(RouteMatch found, find_route(head.method, target.path));
  const bool is_foreign = found.path.contains("group") && found.path["group"] != call.via_group;
  if (found.route == nullptr || found.route->placement == nullptr || is_foreign) {
    co_return fail(Code::unsupported, target.path + " cannot be forwarded to this node");
  }
  record.operation = fmt::format("{} {}", found.route->method, found.route->path);
  call.path = std::move(found.path);
  call.query = std::move(target.query);
  co_return co_await run_handler(call, *found.route);
}

asio::awaitable<Reply> reply_to(Service& service, http::Exchange& exchange,
                                gateway::AccessRecord& record) {
  const http::RequestHead& head = exchange.head();
  const std::string& id = record.request_id;
  auto target = parse_target(head.target);
  if (!target) co_return error_reply(target.error(), id);
  auto found = find_route(head.method, target->path);
  if (!found) co_return error_reply(found.error(), id);
  if (found->route == nullptr && found->other_methods.empty()) {
    Error error(Code::not_found, "no API route matches " + target->path);
    co_return error_reply(std::move(error).with_hint("see /api/v1/openapi.json"), id);
  }
  if (found->route == nullptr) {
    Reply reply = error_with_status(
        405,
        Error(Code::invalid_argument, target->path + " does not support the method " + head.method),
        id);
    reply.headers.set("Allow", found->other_methods);
    co_return reply;
  }
  const Hook hook = check_hook(service, head, *found, target->query);
  if (auto refusal = co_await admit(service, exchange, *found->route, hook, record)) {
    co_return *std::move(refusal);
  }
  Call call{.service = service,
            .exchange = exchange,
            .id = id,
            .path = std::move(found->path),
            .query = std::move(target->query)};
  call.caller = record.key;
  Result<Reply> reply = co_await run_handler(call, *found->route);
  if (reply) co_return *std::move(reply);
  Reply failed = error_reply(reply.error(), id);
  // Non-retryable limit_exceeded means that the body is too large, so return 413 instead of 429.
  if (reply.error().code() == Code::limit_exceeded && reply.error().retry() == Retry::never) {
    failed.status = 413;
  }
  co_return failed;
}

/// A completed request, for logging.
struct RequestOutcome {
  const std::string& id;
  const Reply& reply;
  const http::RequestHead& head;
  Duration took;
};

/// Returns true if the request took long enough for a warning. Event streams are exempt.
bool is_slow(const Service& service, const RequestOutcome& outcome) {
  const Duration threshold = service.config().log.slow;
  return threshold > Duration::zero() && outcome.took > threshold && !outcome.reply.follows;
}

/// Returns the message of an error response, or "". Ignores the `error` string in a job's status.
std::string error_of(const Reply& reply) {
  if (!reply.body.is_object()) return "";
  const auto error = reply.body.find("error");
  return error != reply.body.end() && error->is_object() ? error->value("message", "") : "";
}

void log_request(Service& service, const RequestOutcome& outcome) {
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

}  // namespace

std::optional<Access> granted_access(const Service& service, const http::RequestHead& head) {
  const config::ApiConfig& api = service.config().api;
  const std::string_view authorization = head.headers.find("Authorization").value_or("");
  if (!api.has_tokens()) return Access::operate;
  return access_of(authorization, api);
}

unsigned status_of(Code code) {
  switch (code) {
    case Code::invalid_argument: return 400;
    case Code::not_found: return 404;
    case Code::precondition_failed: return 409;
    case Code::limit_exceeded: return 429;
    case Code::unsupported: return 501;
    // Return 502, not 403: a store denied access to the daemon, which is not the client's fault.
    case Code::permission_denied:
    case Code::corrupted: return 502;
    case Code::throttled:
    case Code::cancelled:
    case Code::unavailable: return 503;
    case Code::timed_out: return 504;
    case Code::no_space: return 507;
    case Code::internal: return 500;
  }
  return 500;
}

Json error_json(const Error& error, const std::string& request_id) {
  return {{"error", shape_of_error(error).json()}, {"request_id", request_id}};
}

Reply error_reply(const Error& error, const std::string& request_id) {
  Reply reply{.status = status_of(error.code()), .body = error_json(error, request_id)};
  if (const auto pause = error.retry_after()) {
    const auto seconds = std::chrono::ceil<std::chrono::seconds>(*pause).count();
    reply.headers.set("Retry-After", std::to_string(std::max<long>(seconds, 1)));
  }
  return reply;
}

asio::awaitable<void> serve(Service& service, http::Exchange& exchange) {
  const MonoTime began = service.world().mono_now();
  const http::RequestHead& head = exchange.head();
  const std::string id = id_of(service, head);
  gateway::AccessRecord record{
      .time = service.world().wall_now(), .request_id = id, .address = head.peer};
  Reply reply = co_await reply_to(service, exchange, record);
  if (!reply.sent && !exchange.has_responded()) {
    http::ServerResponse response{.status = reply.status, .headers = std::move(reply.headers)};
    response.headers.set("X-Request-Id", id);
    response.headers.set("Content-Type", "application/json");
    if (reply.status != 204) response.body = dump(reply.body) + "\n";
    (void)co_await exchange.respond(std::move(response));
  }
  record.duration = service.world().mono_now() - began;
  log_request(service, {.id = id, .reply = reply, .head = head, .took = record.duration});
  if (record.operation.empty()) co_return;  // an unknown path, or a path that needs no token
  record.object = without_secret(head.target);
  record.status = reply.status;
  record.bytes_received = exchange.body_size().value_or(0);
  service.access_log().add(record);
}

asio::awaitable<Reply> serve_forwarded(Service& service, http::Exchange& exchange,
                                       const std::string& group, const std::string& caller) {
  const MonoTime began = service.world().mono_now();
  const http::RequestHead& head = exchange.head();
  Call call{.service = service,
            .exchange = exchange,
            .id = id_of(service, head),
            .caller = caller,
            .via_group = group};
  gateway::AccessRecord record{.time = service.world().wall_now(),
                               .request_id = call.id,
                               .address = head.peer,
                               .key = caller,
                               .object = without_secret(head.target)};
  Result<Reply> result = co_await run_forwarded(call, record);
  Reply reply = result ? *std::move(result) : error_reply(result.error(), call.id);
  record.status = reply.status;
  record.bytes_received = exchange.body_size().value_or(0);
  record.duration = service.world().mono_now() - began;
  service.access_log().add(record);
  service.log().line(head.method == "GET" ? LogLevel::debug : LogLevel::info, "forwarded request",
                     group,
                     {{"request_id", call.id},
                      {"caller", caller},
                      {"peer", head.peer},
                      {"method", head.method},
                      {"target", record.object},
                      {"status", reply.status}});
  co_return reply;
}

const std::vector<Route>& routes() {
  static const std::vector<Route> all = [] {
    std::vector<Route> routes;
    for (auto&& subject :
         {system_routes(), group_routes(), target_routes(), review_routes(), version_routes(),
          object_routes(), bucket_routes(), key_routes(), job_routes(), doctor_routes(),
          console_routes(), hook_routes(), postgres_routes()}) {
      routes.insert(routes.end(), subject.begin(), subject.end());
    }
    for (Route& route : routes) {
      if (route.placement == nullptr) continue;
      route.query.push_back({.name = "at", .help = "run on the node of this STORE or GROUP/STORE"});
      if (route.at_all != nullptr) route.query.back().help += "; `all`: on all nodes";
    }
    return routes;
  }();
  return all;
}

}  // namespace godwit::daemon

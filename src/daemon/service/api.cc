#include "daemon/service/api.h"

#include <fmt/format.h>
#include <utility>

#include "daemon/common/request.h"
#include "daemon/common/serve.h"
#include "daemon/service/dispatcher.h"
#include "daemon/service/forwarding.h"
#include "daemon/service/schemas.h"
#include "daemon/service/scopes.h"
#include "daemon/service/service.h"
#include "http/url.h"

namespace godwit::daemon {
namespace {

/// From another region, a group's node token authorizes only the routes with a placement, and only
/// for that group.
Task<Reply> run_forwarded(Call& call, std::string& operation) {
  const http::RequestHead& head = call.exchange.head();
  GODWIT_CO_TRY(RequestTarget target, parse_target(head.target));
  GODWIT_CO_TRY(RouteMatch found, find_route(route_infos(), head.method, target.path));
  const bool is_foreign = found.path.contains("group") && found.path["group"] != call.via_group;
  const auto is_forbidden = [&] {
    return routes()[*found.index].placement == nullptr || is_foreign;
  };
  if (!found.index || (!call.via_group.empty() && is_forbidden())) {
    co_return fail(Code::unsupported, target.path + " cannot be forwarded to this node");
  }
  const Route& route = routes()[*found.index];
  operation = fmt::format("{} {}", route.method, route.path);
  call.path = std::move(found.path);
  call.query = std::move(target.query);
  GODWIT_CO_CHECK(co_await read_arguments(call, route_infos()[*found.index]));
  co_return co_await dispatch(call, route);
}

}  // namespace

asio::awaitable<std::string> serve_forwarded(Service& service, std::uint32_t shard,
                                             http::Exchange& exchange, const std::string& group,
                                             const std::string& caller) {
  const MonoTime began = service.world().mono_now();
  const http::RequestHead& head = exchange.head();
  ApiRequest request{.exchange = exchange, .id = request_id_of(service, head), .caller = caller};
  Call call{std::move(request), service, service.shard(shard), group};
  if (head.target.starts_with(kShardCallPath)) co_return co_await answer_shard_call(call);
  std::string operation;
  Result<Reply> result = co_await run_forwarded(call, operation);
  Reply reply = result ? *std::move(result) : error_reply(result.error(), call.id);
  log_forwarded(call, operation, reply.status, began);
  co_return dump(Json{{"status", reply.status}, {"body", std::move(reply.body)}});
}

void log_forwarded(const Call& call, const std::string& operation, unsigned status,
                   MonoTime began) {
  Service& service = call.service;
  const http::RequestHead& head = call.exchange.head();
  const Duration duration = service.world().mono_now() - began;
  gateway::AccessRecord record{.time = service.world().wall_now() - duration,
                               .request_id = call.id,
                               .address = head.peer,
                               .key = call.caller,
                               .object = without_secret(head.target)};
  record.operation = operation;
  record.status = status;
  record.bytes_received = call.exchange.body_size().value_or(0);
  record.duration = duration;
  service.access_log().add(record);
  service.log().line(head.method == "GET" ? LogLevel::debug : LogLevel::info, "forwarded request",
                     call.via_group,
                     {{"request_id", call.id},
                      {"caller", call.caller},
                      {"peer", head.peer},
                      {"method", head.method},
                      {"target", record.object},
                      {"status", status}});
}

asio::awaitable<void> serve_tunnelled(Service& service, std::uint32_t shard,
                                      http::Exchange& exchange) {
  const http::RequestHead& head = exchange.head();
  ApiRequest request{
      .exchange = exchange,
      .id = request_id_of(service, head),
      .caller = http::uri_decode(head.headers.find(kCallerHeader).value_or("")).value_or("")};
  Call call{std::move(request), service, service.shard(shard)};
  if (head.target.starts_with(kShardCallPath)) co_return co_await respond_to_call(call);
  std::string unused;  // the client's node writes the access log
  Result<Reply> result = co_await run_forwarded(call, unused);
  Reply reply = reply_of(std::move(result), call.id);
  co_await send_reply(exchange, reply, call.id);
}

const std::vector<Route>& routes() {
  static const std::vector<Route> all = [] {
    std::vector<Route> routes;
    for (auto&& subject :
         {system_routes(), trace_routes(), group_routes(), target_routes(), review_routes(),
          version_routes(), audit_routes(), object_routes(), library_routes(), upload_routes(),
          bucket_routes(), key_routes(), job_routes(), doctor_routes(), login_routes(),
          console_routes(), hook_routes()}) {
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

const std::vector<RouteInfo>& route_infos() {
  static const std::vector<RouteInfo> all = [] {
    std::vector<RouteInfo> infos;
    for (const Route& route : routes()) {
      infos.push_back({route.method, route.path, route.access, route.summary, route.response,
                       route.error_status_with_body, route.query, route.input, route.fields});
    }
    return infos;
  }();
  return all;
}

void log_action(Call& call) {
  LineLog& log = call.shard ? call.shard->log() : call.service.log();
  log.record(LogLevel::info, "operator action", call.path["group"],
             {{"target", call.path["target"]},
              {"method", call.exchange.head().method},
              {"path", call.exchange.head().target},
              {"request_id", call.id}});
}

std::string openapi() { return openapi_document(kGodwit.name, route_infos(), schemas()); }

}  // namespace godwit::daemon

#include <algorithm>
#include <utility>

#include "base/version.h"
#include "daemon/api.h"
#include "daemon/attention.h"
#include "daemon/metrics_text.h"
#include "daemon/request.h"
#include "daemon/service.h"
#include "daemon/shapes.h"

namespace godwit::daemon {
namespace {

/// Interval between keep-alive comments in an event stream.
constexpr Duration kKeepAliveInterval = std::chrono::seconds(15);

Task<void> respond(Call& call, const char* type, std::string text) {
  http::ServerResponse answer{.body = std::move(text)};
  answer.headers.set("Content-Type", type);
  answer.headers.set("X-Request-Id", call.id);
  co_return co_await call.exchange.respond(std::move(answer));
}

Task<Reply> healthz(Call&) { co_return Reply{.body = {{"status", "ok"}, {"version", kVersion}}}; }

/// Returns true if at least one of the group's local stores is reachable.
asio::awaitable<bool> is_usable(const ServedGroup& group) {
  const auto status = co_await group.host->status();
  co_return status.has_value() && has_store(*status);
}

Task<Reply> readyz(Call& call) {
  Service& service = call.service;
  bool ready = service.is_ready();
  Json groups = Json::object();
  for (const auto& [name, group] : service.groups().all()) {
    groups[name] = group.failure ? "not_served" : "opening";
    if (!group.host) continue;
    const bool usable = co_await is_usable(group);
    groups[name] = usable ? "open" : "no_store";
    ready = ready && usable;
  }
  Reply reply{.status = ready ? 200U : 503U};
  reply.body = {{"ready", ready}, {"groups", std::move(groups)}};
  co_return reply;
}

Task<Reply> role(Call& call) {
  const config::ApiConfig& api = call.service.config().api;
  const auto given = call.exchange.head().headers.find("Authorization").value_or("");
  const auto access = access_of(given, api.read_token, api.operate_token);
  co_return Reply{.body = {{"role", access == Access::operate ? "operate" : "read"}}};
}

Task<Reply> metrics(Call& call) {
  Service& service = call.service;
  service.record_scrape();
  std::vector<GroupMetricsInput> groups;
  for (const auto& [name, group] : service.groups().all()) {
    if (!group.host) continue;
    GODWIT_CO_TRY(GroupStatus status, co_await group.host->status());
    GODWIT_CO_TRY(ReplicationMetrics counts, co_await group.host->metrics());
    groups.push_back({.status = std::move(status),
                      .metrics = std::move(counts),
                      .scan_failing = !group.last_scan_error().empty(),
                      .last_drill = group.drills->last()});
  }
  const auto usable = [](const GroupMetricsInput& group) { return has_store(group.status); };
  const bool ready = service.is_ready() && service.groups().all_open();
  const ProcessMetricsInput process{.ready = ready && std::ranges::all_of(groups, usable),
                                    .connections = service.connections(),
                                    .jobs_running = service.jobs().running()};
  std::vector<PostgresMetricsInput> clusters;
  for (const auto& [name, served] : service.postgres().all()) {
    if (served.cluster) clusters.push_back({.name = name, .status = served.cluster->status()});
  }
  std::string text = metrics_text(groups, clusters, process, service.config().api.metrics_alias);
  GODWIT_CO_CHECK(
      co_await respond(call, "text/plain; version=0.0.4; charset=utf-8", std::move(text)));
  co_return Reply{.sent = true};
}

Task<Reply> openapi_document(Call& call) {
  std::string text = openapi();
  GODWIT_CO_CHECK(co_await respond(call, "application/json", std::move(text)));
  co_return Reply{.sent = true};
}

/// Streams events until the service stops. Fails if the client disconnects.
Task<void> send_events(Call& call, Subscription& subscription) {
  GODWIT_CO_CHECK(co_await call.exchange.send(as_bytes(": following\n\n")));
  const CancelToken& stopping = call.exchange.stopping();
  while (!stopping.cancelled()) {
    co_await subscription.wait(call.service.world(), kKeepAliveInterval, stopping);
    std::string lines = format_server_sent_events(subscription.take());
    if (lines.empty() && !stopping.cancelled()) lines = ": still here\n\n";
    GODWIT_CO_CHECK(co_await call.exchange.send(as_bytes(lines)));
  }
  co_return co_await call.exchange.end();
}

/// Serves live events as server-sent events.
Task<Reply> follow_events(Call& call) {
  const std::string group = call.argument("group");
  if (!group.empty()) GODWIT_CO_CHECK(call.service.groups().find(group));
  const bool writes = call.argument("writes") != "false";
  const auto subscription = call.service.events().subscribe(
      {.group = group, .writes = writes ? Writes::all : Writes::none});
  http::ServerResponse answer;
  answer.headers.set("Content-Type", "text/event-stream");
  answer.headers.set("Cache-Control", "no-cache");
  answer.headers.set("X-Request-Id", call.id);
  GODWIT_CO_CHECK(co_await call.exchange.begin(std::move(answer), {}));
  // A client disconnect is the normal end of the stream.
  (void)co_await send_events(call, *subscription);
  co_return Reply{.sent = true, .follows = true};
}

Task<Reply> reload(Call& call) {
  const Result<ReloadReport> report = co_await call.service.reload();
  if (!report) co_return std::unexpected(report.error());
  Reply reply;
  reply.body = {{"applied", report->applied}, {"refused", Json::array()}};
  for (const ReloadReport::Refused& refused : report->refused) {
    reply.body["refused"].push_back({{"key", refused.key}, {"why", refused.why}});
  }
  co_return reply;
}

}  // namespace

std::vector<Route> system_routes() {
  const Argument group{.name = "group", .help = "only events of this group"};
  const Argument writes{.name = "writes",
                        .type = Type::boolean,
                        .help = "false: omit write_replicated events (one per write)"};
  return {{.method = "GET",
           .path = "/healthz",
           .access = Access::open,
           .handler = healthz,
           .summary = "Liveness check: responds while the process is running",
           .response = "Alive"},
          {.method = "GET",
           .path = "/readyz",
           .access = Access::open,
           .handler = readyz,
           .summary = "Returns 200 if each servable group has a reachable store, otherwise 503",
           .response = "Readiness",
           .error_status_with_body = 503},
          {.method = "GET",
           .path = "/api/v1/role",
           .handler = role,
           .summary = "Returns the role of the caller's token: read or operate",
           .response = "Role"},
          {.method = "GET",
           .path = "/metrics",
           .handler = metrics,
           .summary = "Returns all metrics in the Prometheus text format",
           .response = "text/plain"},
          {.method = "GET",
           .path = "/api/v1/openapi.json",
           .access = Access::open,
           .handler = openapi_document,
           .summary = "Returns this OpenAPI document",
           .response = "object"},
          {.method = "GET",
           .path = "/api/v1/events",
           .handler = follow_events,
           .summary = "Streams events as server-sent events",
           .response = "text/event-stream",
           .query = {group, writes}},
          {.method = "POST",
           .path = "/api/v1/reload",
           .access = Access::operate,
           .handler = reload,
           .summary = "Reloads the config and reports which changes were applied or refused",
           .response = "Reloaded"}};
}

}  // namespace godwit::daemon

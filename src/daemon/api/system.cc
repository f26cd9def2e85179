#include <algorithm>
#include <utility>

#include "daemon/common/process_metrics.h"
#include "daemon/common/serve.h"
#include "daemon/monitoring/attention.h"
#include "daemon/monitoring/metrics_text.h"
#include "daemon/service/api.h"
#include "daemon/service/forwarding.h"
#include "daemon/service/service.h"

namespace godwit::daemon {
namespace {

Task<Reply> healthz(Call&) { co_return alive_reply(); }

/// Returns true if the service is open, and its S3 endpoint, if any, can look up buckets and keys.
asio::awaitable<bool> has_started(Service& service) {
  if (!service.is_ready()) co_return false;
  if (service.s3() == nullptr) co_return true;
  const Result<bool> is_loaded = co_await service.s3()->is_loaded();
  co_return is_loaded && *is_loaded;
}

Task<Reply> readyz(Call& call) {
  Service& service = call.service;
  const bool is_open = service.is_ready();
  const bool is_started = co_await has_started(service);
  bool ready = is_started;
  Json groups = Json::object();
  for (const auto& [name, group] : service.groups().all()) {
    groups[name] = group.failure ? "not_served" : "opening";
    if (!group.host) continue;
    const Result<GroupStatus> status = co_await group.host->status();
    std::string_view readiness = status ? readiness_of(*status, *group.config) : "no_store";
    if (readiness == "open" && !is_started) readiness = "starting";
    groups[name] = readiness == "starting" && !is_open ? "opening" : readiness;
    ready = ready && readiness == "open";
  }
  Json body{{"ready", ready}, {"groups", std::move(groups)}};
  co_return Reply{.status = ready ? 200U : 503U, .body = std::move(body)};
}

Task<Reply> role(Call& call) { co_return role_reply(call.service, call.service.config(), call); }

Json s3_traffic_json(const http::Endpoint& address, const gateway::RequestMetrics& counts) {
  std::uint64_t requests = 0;
  std::uint64_t server_errors = 0;
  for (const auto& [labels, count] : counts.requests) {
    const auto& [operation, bucket, status] = labels;
    requests += count;
    if (status >= 500) server_errors += count;
  }
  gateway::RequestMetrics::Traffic total;
  for (const auto& [bucket, traffic] : counts.traffic) {
    total.received += traffic.received;
    total.sent += traffic.sent;
  }
  return {{"url", address.to_string()},
          {"requests", requests},
          {"server_errors", server_errors},
          {"received_bytes", total.received},
          {"sent_bytes", total.sent}};
}

Task<Reply> describe_node(Call& call) {
  Service& service = call.service;
  Json body{{"disks", Json::array()}};
  for (const DiskUse& disk : service.monitor().state().disks) {
    body["disks"].push_back({{"group", disk.group},
                             {"store", disk.store},
                             {"free_bytes", disk.space.free},
                             {"total_bytes", disk.space.total}});
  }
  if (S3Endpoint* const s3 = service.s3(); s3 != nullptr && service.is_ready()) {
    GODWIT_CO_TRY(const gateway::RequestMetrics counts, co_await s3->metrics());
    body["s3"] = s3_traffic_json(s3->address(), counts);
  }
  co_return Reply{.body = std::move(body)};
}

Task<Reply> metrics(Call& call) {
  Service& service = call.service;
  service.record_scrape();
  std::vector<GroupMetricsInput> groups;
  const bool is_started = co_await has_started(service);
  ProcessMetricsInput process{.ready = is_started && service.groups().all_open(),
                              .connections = service.connections(),
                              .jobs_running = service.jobs().running()};
  process.node = co_await service.node_state();
  for (const auto& [name, group] : service.groups().all()) {
    GODWIT_CO_TRY(Observation seen, co_await group.observe(process.node));
    std::ranges::move(seen.problems, std::back_inserter(process.problems));
    if (!seen.status) continue;
    GODWIT_CO_TRY(ReplicationMetrics counts, co_await group.host->metrics());
    process.ready = process.ready && readiness_of(*seen.status, *group.config) == "open";
    groups.push_back({.status = *std::move(seen.status),
                      .metrics = std::move(counts),
                      .last_drill = group.drills->last()});
  }
  if (service.is_ready() && service.s3() != nullptr) {
    GODWIT_CO_TRY(process.s3, co_await service.s3()->metrics());
  }
  std::string text = metrics_text(groups, process, service.config().api.metrics_alias);
  co_return co_await send_text(call, kMetricsMediaType, std::move(text));
}

Task<Reply> send_openapi(Call& call) { return send_text(call, "application/json", openapi()); }

/// Serves live events as server-sent events.
Task<Reply> follow_events(Call& call) {
  const std::string group = call.argument("group");
  if (!group.empty()) GODWIT_CO_CHECK(call.service.groups().find(group));
  const bool writes = call.argument("writes") != "false";
  const EventFilter filter{.group = group, .writes = writes ? Writes::all : Writes::none};
  co_return co_await stream_events(call.service, call, filter);
}

Task<Reply> reload(Call& call) { return reload_reply(call.service, call); }

/// Reloads this node, and then the other nodes that its config lists both before and afterwards.
/// Their keys are reported as "STORE: KEY".
Task<Reply> reload_all(Call& call, Handler handler) {
  std::vector<NodeRef> nodes = other_nodes(call);
  GODWIT_CO_TRY(Reply merged, co_await handler(call));
  const std::vector<NodeRef> kept = other_nodes(call);
  std::erase_if(nodes, [&](const NodeRef& node) { return std::ranges::count(kept, node) == 0; });
  for (const NodeRef& node : nodes)
    add_reload_of(node.store, co_await forward_to(call, node), merged);
  co_return merged;
}

}  // namespace

Reply role_reply(const ApiService& service, const config::Config& config,
                 const ApiRequest& request) {
  const auto access = granted_access(service, request.exchange.head());
  const auto& s3 = config.s3;
  const std::string new_buckets_in = s3 ? s3->gateway.new_buckets_in : "";
  return Reply{.body = {{"role", access == Access::operate ? "operate" : "read"},
                        {"s3", s3.has_value()},
                        {"new_buckets_in", new_buckets_in}}};
}

void add_reload_of(const std::string& node, Reply reply, Reply& merged) {
  if (reply.body.contains("error")) {
    const std::string why = reply.body["error"].value("message", "");
    merged.body["refused"].push_back({{"key", node}, {"why", why}, {"needs_restart", false}});
  }
  const std::string prefix = node + ": ";
  for (const Json& key : reply.body["applied"]) {
    merged.body["applied"].push_back(prefix + key.get<std::string>());
  }
  for (Json& refused : reply.body["refused"]) {
    refused["key"] = prefix + refused.value("key", "");
    merged.body["refused"].push_back(std::move(refused));
  }
}

std::vector<Route> system_routes() {
  const Argument group{.name = "group", .help = "only events of this group"};
  const Argument writes{.name = "writes",
                        .type = Type::boolean,
                        .help = "false: omit write_replicated events (one per write)"};
  const Argument dry_run{.name = "dry_run",
                         .type = Type::boolean,
                         .help = "true: report the changes without applying them"};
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
           .summary = "Returns 200 if this node can serve each group, otherwise 503",
           .response = "Readiness",
           .error_status_with_body = 503},
          {.method = "GET",
           .path = "/api/v1/role",
           .handler = role,
           .summary = "Returns the role of the caller's token: read or operate",
           .response = "Role"},
          {.method = "GET",
           .path = "/api/v1/node",
           .handler = describe_node,
           .summary = "Returns this node's disk space, and the URL and traffic of its S3 endpoint",
           .response = "Node"},
          {.method = "GET",
           .path = "/metrics",
           .access = Access::metrics,
           .handler = metrics,
           .summary = "Returns all metrics in the Prometheus text format",
           .response = "text/plain"},
          {.method = "GET",
           .path = "/api/v1/openapi.json",
           .access = Access::open,
           .handler = send_openapi,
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
           .placement = at_this_node,
           .at_all = reload_all,
           .summary = "Reloads the config and reports which changes were applied or refused",
           .response = "Reloaded",
           .query = {dry_run}}};
}

}  // namespace godwit::daemon

#include "pg_daemon/api.h"

#include <algorithm>
#include <iterator>

#include "daemon/common/console.h"
#include "daemon/common/process_metrics.h"
#include "daemon/common/serve.h"
#include "daemon/common/shapes.h"
#include "pg_daemon/attention.h"
#include "pg_daemon/doctor.h"
#include "pg_daemon/metrics.h"
#include "pg_daemon/service.h"
#include "pg_daemon/shapes.h"

namespace godwit::pg {
namespace {

using daemon::ApiRequest;
using daemon::Json;
using daemon::Reply;

Json json_of(const std::string& name, const ServedCluster& served) {
  if (!served.cluster) return daemon::shape_of_unopened(name, served.problems(name)).json();
  return cluster_shape(name, served.cluster->status()).json();
}

Task<Reply> list_clusters(Service& service, ApiRequest& /*request*/) {
  Reply reply;
  reply.body["clusters"] = Json::array();
  for (const auto& [name, served] : service.clusters().all()) {
    reply.body["clusters"].push_back(json_of(name, served));
  }
  co_return reply;
}

Task<Reply> cluster_status(Service& service, ApiRequest& request) {
  GODWIT_CO_TRY(const ServedCluster* served, service.clusters().find(request.path["cluster"]));
  co_return Reply{.body = json_of(request.path["cluster"], *served)};
}

Task<Reply> cluster_events(Service& service, ApiRequest& request) {
  GODWIT_CO_TRY(const ServedCluster* served, service.clusters().find(request.path["cluster"]));
  co_return Reply{.body = {{"events", served->record->all()}}};
}

Reply port_reply(const std::string& server) {
  return Reply{.status = server.empty() ? 503U : 200U, .body = {{"server", server}}};
}

/// Health check for load balancers in front of several nodes, which read only the status code.
Task<Reply> read_write_port(Service& service, ApiRequest& request) {
  GODWIT_CO_TRY(const ServedCluster* served, service.clusters().find(request.path["cluster"]));
  co_return port_reply(served->cluster->status().writable());
}

Task<Reply> read_only_port(Service& service, ApiRequest& request) {
  GODWIT_CO_TRY(const ServedCluster* served, service.clusters().find(request.path["cluster"]));
  const patroni::Status status = served->cluster->status();
  co_return port_reply(status.standbys.empty() ? status.leader : status.standbys.front());
}

Task<Reply> healthz(Service& /*service*/, ApiRequest& /*request*/) {
  co_return daemon::alive_reply();
}

Task<Reply> readyz(Service& service, ApiRequest& /*request*/) {
  const bool is_ready = service.is_ready();
  Json body{{"ready", is_ready}, {"postgres", Json::object()}};
  for (const auto& [name, served] : service.clusters().all())
    body["postgres"][name] = served.readiness();
  co_return Reply{.status = is_ready ? 200U : 503U, .body = std::move(body)};
}

Task<Reply> role(Service& service, ApiRequest& request) {
  const auto access = daemon::granted_access(service, request.exchange.head());
  co_return Reply{.body = {{"role", access == daemon::Access::operate ? "operate" : "read"}}};
}

Task<Reply> send_metrics(Service& service, ApiRequest& request) {
  service.record_scrape();
  return daemon::send_text(request, daemon::kMetricsMediaType, metrics_text(service));
}

Task<Reply> send_openapi(Service& /*service*/, ApiRequest& request) {
  return daemon::send_text(request, "application/json", openapi());
}

Task<Reply> send_console(Service& /*service*/, ApiRequest& request) {
  const std::string& name = request.path.try_emplace("file", "index.html").first->second;
  return daemon::send_asset(request, daemon::assets(), name);
}

Task<Reply> follow_events(Service& service, ApiRequest& request) {
  const daemon::EventFilter filter{.group = request.argument("cluster")};
  if (!filter.group.empty()) GODWIT_CO_CHECK(service.clusters().find(filter.group));
  co_return co_await daemon::stream_events(service, request, filter);
}

Task<Reply> reload(Service& service, ApiRequest& request) {
  return daemon::reload_reply(service, request);
}

Task<Reply> diagnose(Service& service, ApiRequest& request) {
  Clusters& clusters = service.clusters();
  const std::string only = request.argument("cluster");
  if (!only.empty() && !clusters.all().contains(only)) GODWIT_CO_CHECK(clusters.find(only));
  const daemon::NodeFacts node = service.node_facts();
  std::vector<daemon::CheckResult> results = find_open_etcds(service.config());
  for (const auto& [name, served] : clusters.all()) {
    ClusterFacts facts{.name = name, .status = {}};
    if (const auto open = clusters.find(name)) {
      facts.status = served.cluster->status();
    } else {
      facts.failure = open.error().message();
    }
    check_cluster(facts, node.now, results);
  }
  if (!only.empty())
    std::erase_if(results, [&only](const auto& each) { return each.group != only; });
  daemon::CheckList checks(results, "");
  daemon::check_api(node, checks);
  if (const std::string error = service.access_log_error(); !error.empty())
    checks.flag(
        check_of(describe(Problem::access_log, {}, "cannot write the access log: " + error)));
  std::ranges::stable_sort(results, std::greater(), &daemon::CheckResult::severity);
  co_return Reply{.body = daemon::shape(results)};
}

std::vector<Route> cluster_routes() {
  const std::string cluster = "/api/v1/postgres/{cluster}";
  return {{list_clusters,
           {.method = "GET",
            .path = "/api/v1/postgres",

            .summary = "Lists all monitored PostgreSQL clusters",
            .response = "PostgresClusters"}},
          {cluster_status,
           {.method = "GET",
            .path = cluster,

            .summary = "Returns the leader, standby lag, incidents and problems of a cluster",
            .response = "PostgresCluster"}},
          {cluster_events,
           {.method = "GET",
            .path = cluster + "/events",

            .summary = "Lists the events of a cluster, oldest first",
            .response = "Events"}},
          {read_write_port,
           {.method = "GET",
            .path = cluster + "/read-write",

            .summary = "Returns 200 if this node can open sessions to the primary, otherwise 503",
            .response = "PostgresPort",
            .error_status_with_body = 503}},
          {read_only_port,
           {.method = "GET",
            .path = cluster + "/read-only",

            .summary = "Returns 200 if this node can open read-only sessions, otherwise 503",
            .response = "PostgresPort",
            .error_status_with_body = 503}}};
}

std::vector<Route> process_routes() {
  using daemon::Access;
  const daemon::Argument cluster{.name = "cluster", .help = "only this cluster"};
  const daemon::Argument dry_run{.name = "dry_run",
                                 .type = daemon::Type::boolean,
                                 .help = "true: report the changes without applying them"};
  return {{healthz,
           {.method = "GET",
            .path = "/healthz",
            .access = Access::open,
            .summary = "Liveness check: responds while the process is running",
            .response = "Alive"}},
          {readyz,
           {.method = "GET",
            .path = "/readyz",
            .access = Access::open,
            .summary = "Returns 200 if this node can serve each cluster, otherwise 503",
            .response = "Readiness",
            .error_status_with_body = 503}},
          {send_metrics,
           {.method = "GET",
            .path = "/metrics",
            .access = Access::metrics,
            .summary = "Returns all metrics in the Prometheus text format",
            .response = "text/plain"}},
          {role,
           {.method = "GET",
            .path = "/api/v1/role",
            .summary = "Returns the role of the caller's token: read or operate",
            .response = "Role"}},
          {follow_events,
           {.method = "GET",
            .path = "/api/v1/events",
            .summary = "Streams events as server-sent events",
            .response = "text/event-stream",
            .query = {cluster}}},
          {diagnose,
           {.method = "GET",
            .path = "/api/v1/doctor",
            .summary = "Checks the configuration and current state; most severe findings first",
            .response = "Diagnosis",
            .query = {cluster}}},
          {reload,
           {.method = "POST",
            .path = "/api/v1/reload",
            .access = Access::operate,
            .summary = "Reloads the config and reports which changes were applied or refused",
            .response = "Reloaded",
            .query = {dry_run}}}};
}

std::vector<Route> document_routes() {
  using daemon::Access;
  return {{send_openapi,
           {.method = "GET",
            .path = "/api/v1/openapi.json",
            .access = Access::open,
            .summary = "Returns this OpenAPI document",
            .response = "object"}},
          {send_console,
           {.method = "GET",
            .path = "/",
            .access = Access::open,
            .summary = "The console",
            .response = "text/html"}},
          {send_console,
           {.method = "GET",
            .path = "/console/{file}",
            .access = Access::open,
            .summary = "A file of the console",
            .response = "*/*"}}};
}

}  // namespace

const std::vector<Route>& routes() {
  static const std::vector<Route> all = [] {
    std::vector<Route> list = process_routes();
    std::ranges::move(cluster_routes(), std::back_inserter(list));
    std::ranges::move(document_routes(), std::back_inserter(list));
    return list;
  }();
  return all;
}

const std::vector<daemon::RouteInfo>& route_infos() {
  static const std::vector<daemon::RouteInfo> all = [] {
    std::vector<daemon::RouteInfo> infos;
    std::ranges::transform(routes(), std::back_inserter(infos), &Route::info);
    return infos;
  }();
  return all;
}

std::string openapi() { return daemon::openapi_document(kProgram.name, route_infos(), schemas()); }

}  // namespace godwit::pg

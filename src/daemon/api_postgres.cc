
#include "daemon/api.h"
#include "daemon/service.h"
#include "daemon/shapes.h"

namespace godwit::daemon {
namespace {

Json json_of(const std::string& name, const ServedCluster& served) {
  if (!served.cluster) return shape_of_unopened(name, served.failure).json();
  return shape_of(name, served.cluster->status()).json();
}

Task<Reply> list_clusters(Call& call) {
  Reply reply;
  reply.body["clusters"] = Json::array();
  for (const auto& [name, served] : call.service.postgres().all()) {
    reply.body["clusters"].push_back(json_of(name, served));
  }
  co_return reply;
}

Task<Reply> cluster_status(Call& call) {
  GODWIT_CO_TRY(const ServedCluster* served, call.service.postgres().find(call.path["cluster"]));
  co_return Reply{.body = json_of(call.path["cluster"], *served)};
}

Task<Reply> cluster_events(Call& call) {
  GODWIT_CO_TRY(const ServedCluster* served, call.service.postgres().find(call.path["cluster"]));
  co_return Reply{.body = {{"events", served->record->all()}}};
}

Reply port_reply(const std::string& server) {
  return Reply{.status = server.empty() ? 503U : 200U, .body = {{"server", server}}};
}

/// Health check for load balancers in front of several nodes, which read only the status code.
Task<Reply> read_write_port(Call& call) {
  GODWIT_CO_TRY(const ServedCluster* served, call.service.postgres().find(call.path["cluster"]));
  co_return port_reply(served->cluster->status().leader);
}

Task<Reply> read_only_port(Call& call) {
  GODWIT_CO_TRY(const ServedCluster* served, call.service.postgres().find(call.path["cluster"]));
  const patroni::Status status = served->cluster->status();
  co_return port_reply(status.standbys.empty() ? status.leader : status.standbys.front());
}

}  // namespace

std::vector<Route> postgres_routes() {
  const std::string cluster = "/api/v1/postgres/{cluster}";
  return {{.method = "GET",
           .path = "/api/v1/postgres",
           .handler = list_clusters,
           .summary = "Lists all monitored PostgreSQL clusters",
           .response = "PostgresClusters"},
          {.method = "GET",
           .path = cluster,
           .handler = cluster_status,
           .summary = "Returns the leader, standby lag and problems of a cluster",
           .response = "PostgresCluster"},
          {.method = "GET",
           .path = cluster + "/events",
           .handler = cluster_events,
           .summary = "Lists the events of a cluster, oldest first",
           .response = "Events"},
          {.method = "GET",
           .path = cluster + "/read-write",
           .handler = read_write_port,
           .summary = "Returns 200 if this node can open sessions to the leader, otherwise 503",
           .response = "PostgresPort",
           .error_status_with_body = 503},
          {.method = "GET",
           .path = cluster + "/read-only",
           .handler = read_only_port,
           .summary = "Returns 200 if this node can open read-only sessions, otherwise 503",
           .response = "PostgresPort",
           .error_status_with_body = 503}};
}

}  // namespace godwit::daemon

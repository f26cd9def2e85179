#include <utility>

#include "service/api.h"
#include "service/attention.h"
#include "service/postgres_attention.h"
#include "service/service.h"
#include "service/shapes.h"

namespace godwit::service {
namespace {

Json shape(const patroni::Promotion& promotion) {
  return {{"timeline", promotion.timeline},
          {"position", promotion.position},
          {"when", promotion.when},
          {"leader", promotion.leader},
          {"why", promotion.why}};
}

Json shape(const patroni::ProxyCounts& counts) {
  return {{"sessions", counts.sessions}, {"waiting", counts.waiting}, {"begun", counts.begun},
          {"cut", counts.cut},           {"refused", counts.refused}, {"bytes", counts.bytes}};
}

/// What godwit sees of the servers, and what Patroni says of the cluster.
Json shape(const std::string& name, const patroni::Status& status) {
  Json json{{"name", name}, {"open", true}, {"leader", ""}, {"failover_paused", false}};
  json.update(Json::parse(postgres::to_json(status.servers)));
  json["synchronous"] = "unknown";
  json["may_lose_bytes"] = nullptr;
  json["history"] = Json::array();
  if (status.state) {
    json["leader"] = status.state->leader;
    json["failover_paused"] = status.state->is_paused;
    json["synchronous"] = to_string(status.state->synchronous);
    for (const patroni::Promotion& each : status.state->history) {
      json["history"].push_back(shape(each));
    }
  }
  if (const auto bytes = may_lose(status)) json["may_lose_bytes"] = *bytes;
  json["proxy"] = shape(status.proxy);
  json["sessions_ended"] = status.sessions_ended;
  json["last_failover_ms"] = nullptr;
  if (status.last_failover) {
    json["last_failover_ms"] =
        std::chrono::duration<double, std::milli>(*status.last_failover).count();
  }
  json["attention"] = Json::array();
  for (const Attention& each : attention_of(name, status)) {
    json["attention"].push_back(shape(each));
  }
  return json;
}

Json shape(const std::string& name, const ServedCluster& served) {
  if (served.cluster) return shape(name, served.cluster->status());
  const std::string why =
      served.failure ? "not served: " + served.failure->to_string() : std::string("not open yet");
  const Attention attention{.kind = served.failure ? "not_served" : "opening", .message = why};
  return {{"name", name}, {"open", false}, {"attention", Json::array({shape(attention)})}};
}

Task<Reply> list_clusters(Call& call) {
  Reply reply;
  reply.body["clusters"] = Json::array();
  for (const auto& [name, served] : call.service.postgres().all()) {
    reply.body["clusters"].push_back(shape(name, served));
  }
  co_return reply;
}

Task<Reply> cluster_status(Call& call) {
  GODWIT_CO_TRY(const ServedCluster* served, call.service.postgres().find(call.path["cluster"]));
  Reply reply;
  reply.body = shape(call.path["cluster"], *served);
  co_return reply;
}

Task<Reply> cluster_events(Call& call) {
  GODWIT_CO_TRY(const ServedCluster* served, call.service.postgres().find(call.path["cluster"]));
  Reply reply;
  reply.body = {{"events", served->record->all()}};
  co_return reply;
}

Reply port_reply(const std::string& server) {
  Reply reply{.status = server.empty() ? 503U : 200U};
  reply.body = {{"server", server}};
  return reply;
}

/// For load balancers in front of several nodes, which look at the status alone.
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
  const std::string one = "/api/v1/postgres/{cluster}";
  return {{.method = "GET",
           .path = "/api/v1/postgres",
           .work = list_clusters,
           .summary = "All clusters of PostgreSQL servers that are looked after",
           .answer = "PostgresClusters"},
          {.method = "GET",
           .path = one,
           .work = cluster_status,
           .summary = "One of them: who leads, how much each standby lags, what needs attention",
           .answer = "PostgresCluster"},
          {.method = "GET",
           .path = one + "/events",
           .work = cluster_events,
           .summary = "What has happened to it, the oldest first",
           .answer = "Events"},
          {.method = "GET",
           .path = one + "/read-write",
           .work = read_write_port,
           .summary = "Sessions with the leader can begin at this node (200), or not (503)",
           .answer = "PostgresPort",
           .fails_alike = 503},
          {.method = "GET",
           .path = one + "/read-only",
           .work = read_only_port,
           .summary = "The same of sessions that only read",
           .answer = "PostgresPort",
           .fails_alike = 503}};
}

}  // namespace godwit::service

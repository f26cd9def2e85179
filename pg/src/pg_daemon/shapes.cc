#include "pg_daemon/shapes.h"

#include <algorithm>
#include <iterator>

#include "base/public_enums.h"
#include "daemon/common/checks.h"
#include "pg_daemon/attention.h"

namespace godwit::pg {
namespace {

Shape proxy_shape(const patroni::ProxyCounts& counts) {
  return {"PostgresProxy",
          {{"sessions", counts.sessions, "now"},
           {"waiting", counts.waiting, "sessions waiting for a leader"},
           {"begun", counts.begun},
           {"cut", counts.cut, "sessions closed because the leader changed"},
           {"refused", counts.refused},
           {"bytes", counts.bytes, "in both directions"}}};
}

std::vector<daemon::Schema> cluster_schemas() {
  return {{"PostgresClusters", {{"clusters", "[PostgresCluster|GroupThatOpens]"}}},
          daemon::derive(cluster_shape("", {})),
          {"PostgresServer",
           {{"name", "string"},
            {"role", "unknown|primary|standby"},
            {"health", JsonValue(Health()).type},
            {"why", "string", "the reason if the server is not healthy"},
            {"timeline", "integer"},
            {"position", "integer"},
            {"lag_ms", "number?", "null for a primary, or if unknown"},
            {"lag_bytes", "integer?"},
            {"streaming", "boolean", "true for a standby that receives WAL"},
            {"upstream", "string", "the server that a standby streams from; \"\" if unknown"}}},
          daemon::derive(incident_shape({})),
          daemon::derive(proxy_shape({})),
          {"PostgresPort",
           {{"server", "string", "the server that receives the next session; \"\" if none"}}}};
}

}  // namespace

Shape incident_shape(const patroni::Incident& incident) {
  daemon::Remedy steps;
  if (!incident.next_step.empty()) steps.push_back({.text = incident.next_step});
  return {"Incident",
          {{"id", incident.id, "increases with each incident of the cluster"},
           {"kind", incident.kind},
           {"state", incident.state, "recent: over, but `godwit-pg status` still shows it"},
           {"began", incident.began},
           {"ended", or_null(incident.ended)},
           {"summary", incident.summary},
           {"when", incident.when, "the times as text"},
           {"cause", incident.cause},
           {"recovery_point", or_null(incident.recovery_point),
            "time of the last commit that the new primary took over; null if unknown"},
           {"lost", incident.lost},
           {"lossless", incident.is_lossless, "true only if it is proven that no commit was lost"},
           {"risk", incident.risk, "at present"},
           {"next_step", incident.next_step, "\"\" if there is nothing to do"},
           {"steps", steps, "`next_step` in the form of a problem's remedy"}}};
}

Shape cluster_shape(const std::string& name, const patroni::Status& status) {
  const auto observed = daemon::Json::parse(postgres::to_json(status.servers));
  const patroni::State state = status.state.value_or(patroni::State());
  return {"PostgresCluster",
          {{"name", name},
           {"open", true},
           {"leader", state.leader, "according to Patroni; \"\" if none"},
           {"upstream", state.upstream, "what a standby cluster follows; otherwise \"\""},
           {"failover_paused", state.is_paused, "true if Patroni's automatic failover is paused"},
           {"cluster", {observed["cluster"], "string"}, "PostgreSQL's system identifier"},
           {"primary", status.servers.primary, "the server that reports itself as writable"},
           {"alarms", status.servers.alarms},
           {"servers", {observed["servers"], "[PostgresServer]"}},
           {"synchronous",
            {status.state ? to_string(state.synchronous) : "unknown", "unknown|off|on|quorum"}},
           {"may_lose_bytes", or_null(wal_at_risk(status)),
            "WAL at risk if the leader were lost now; null if unknown"},
           {"incidents", JsonValue::list_of(status.incidents, incident_shape), "oldest first"},
           {"proxy", proxy_shape(status.proxy)},
           {"sessions_ended", status.sessions_ended,
            "number of leaders that this node has proven dead"},
           {"last_failover_ms", or_null(status.last_failover),
            "time from proving the leader dead to having a new leader"},
           {"attention", attention_of(name, status), "problems that need an operator"}}};
}

std::vector<daemon::Schema> schemas() {
  std::vector<daemon::Schema> all = {
      {"Error",
       {{"error", "ErrorDetail"},
        {"request_id", "string", "also in the log and in the X-Request-Id header"}}},
      daemon::derive(daemon::shape_of_error(Error(Code::not_found, ""))),
      {"Readiness",
       {{"ready", "boolean"}, {"postgres", "{open|leader_unresponsive|wrong_cluster|not_served}"}}},
      {"Role", {{"role", "read|operate"}}},
      {"Diagnosis",
       {{"severity", "ok|advice|warning|problem", "the highest severity of all checks"},
        {"checks", "[Check]", "most severe first"}}},
      daemon::derive(daemon::CheckResult()),
      daemon::derive(daemon::Attention()),
      daemon::derive(daemon::RemedyStep()),
      daemon::derive(daemon::shape_of_unopened("", {})),
      {"Events", {{"events", "[Event]"}}},
      daemon::derive(Event())};
  std::ranges::move(daemon::process_schemas(), std::back_inserter(all));
  std::ranges::move(cluster_schemas(), std::back_inserter(all));
  return all;
}

}  // namespace godwit::pg

#include "pg_daemon/attention.h"

#include "patroni/doctor.h"

#include <algorithm>

namespace godwit::pg {

std::optional<Bytes> wal_at_risk(const patroni::Status& status) {
  if (!status.state) return std::nullopt;
  // Only a listed synchronous standby proves safety: without any, synchronous mode still commits.
  if (!status.state->synchronous_standbys.empty()) return 0;
  std::optional<Bytes> min_lag;
  for (const postgres::ServerStatus& server : status.servers.servers) {
    if (server.role != postgres::ServerRole::standby || !server.lag_bytes) continue;
    min_lag = min_lag ? std::min(*min_lag, *server.lag_bytes) : server.lag_bytes;
  }
  return min_lag;
}

std::vector<daemon::Attention> attention_of(const std::string& name,
                                            const patroni::Status& status) {
  std::vector<daemon::Attention> problems;
  const bool has_leader = !status.leader.empty();
  if (status.is_leader_unresponsive) {
    problems.push_back({.kind = "no_leader",
                        .message = "the leader does not respond to new connections",
                        .todo = "if its postmaster is frozen, kill the postmaster"});
  } else if (!has_leader) {
    problems.push_back(
        {.kind = "no_leader",
         .message = "no server accepts writes",
         .todo = "Patroni promotes a standby within its ttl; otherwise run patronictl list"});
  }
  if (!status.last_error.empty()) {
    problems.push_back(
        {.kind = "etcd",
         .message = status.last_error,
         .todo = has_leader ? "clients are unaffected; a failover takes as long as Patroni's ttl"
                            : ""});
  }
  for (const etcd::MemberMonitor::Member& member : status.etcd_members) {
    if (member.error.empty()) continue;
    const postgres::Finding finding = patroni::judge_etcd_member(member);
    problems.push_back({.kind = finding.id,
                        .target = finding.about,
                        .message = finding.what,
                        .todo = finding.todo});
  }
  for (const std::string& alarm : status.servers.alarms) {
    problems.push_back({.kind = "alarm", .message = alarm});
  }
  if (status.state && status.state->is_paused) {
    problems.push_back({.kind = "failover_paused",
                        .message = "Patroni is paused: no server takes over if the leader is lost",
                        .todo = "godwit-pg resume " + name});
  }
  for (const postgres::ServerStatus& server : status.servers.servers) {
    if (server.health == Health::healthy || server.health == Health::unknown) continue;
    // Keep only the first line; libpq appends troubleshooting hints.
    const std::string why = server.why.substr(0, server.why.find('\n'));
    problems.push_back({.kind = "away", .target = server.name, .message = why});
  }
  return problems;
}

}  // namespace godwit::pg

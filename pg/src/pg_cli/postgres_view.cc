#include "pg_cli/postgres_view.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "base/bytes.h"
#include "base/duration.h"
#include "cli/common/exit_code.h"
#include "cli/common/json_fields.h"

namespace godwit::pg {

using namespace cli;

namespace {

using postgres::ServerRole;
using postgres::ServerStatus;

std::string lag_of(const ServerStatus& server) {
  if (server.role != ServerRole::standby) return "-";
  return server.lag ? format_duration(*server.lag) : "unknown";
}

std::string missing_of(const ServerStatus& server) {
  return server.lag_bytes ? format_bytes(*server.lag_bytes) : "-";
}

std::string upstream_of(const ServerStatus& server) {
  if (server.role != ServerRole::standby || server.health == Health::unhealthy) return "-";
  if (!server.is_streaming) return "none";
  return server.upstream.empty() ? "unknown" : escape_key(server.upstream);
}

}  // namespace

std::string cluster_view(const postgres::ClusterStatus& status, const std::string& upstream) {
  std::string text;
  for (const std::string& alarm : status.alarms) text += fmt::format("ALARM  {}\n", alarm);
  std::vector<std::vector<std::string>> rows{
      {"SERVER", "ROLE", "HEALTH", "LAG", "MISSING", "TIMELINE", "UPSTREAM", "WHY"}};
  for (const ServerStatus& server : status.servers) {
    // Print only the first line of a libpq error. --json has the full text.
    rows.push_back({server.name, std::string(to_string(server.role)),
                    std::string(to_string(server.health)), lag_of(server), missing_of(server),
                    std::to_string(server.timeline), upstream_of(server),
                    server.why.substr(0, server.why.find('\n'))});
  }
  text += table(rows);
  if (!upstream.empty()) {
    text += fmt::format("This standby cluster follows {}.\n", escape_key(upstream));
  } else if (status.primary.empty() && status.alarms.empty()) {
    text += "None of these servers accepts writes: the primary is unreachable or was not listed.\n";
  }
  return text;
}

std::string cluster_lag_view(const postgres::ClusterStatus& status) {
  std::vector<std::vector<std::string>> rows{{"STANDBY", "LAG", "MISSING"}};
  for (const ServerStatus& server : status.servers) {
    if (server.role == ServerRole::primary) continue;
    rows.push_back({server.name, lag_of(server), missing_of(server)});
  }
  return table(rows);
}

int exit_code_of(const postgres::ClusterStatus& status, const std::string& upstream) {
  const bool is_healthy = std::ranges::all_of(
      status.servers, [](const ServerStatus& server) { return server.health == Health::healthy; });
  return is_healthy && (!status.primary.empty() || !upstream.empty()) ? kDone : kDifferences;
}

std::string served_cluster_view(const ServiceJson& cluster) {
  if (!cluster.value("open", true)) return text_of(cluster, "name") + ": not open\n";
  const std::string leader = text_of(cluster, "leader");
  const std::string upstream = text_of(cluster, "upstream");
  const std::string text =
      fmt::format("{}: PostgreSQL, {}{}\n", text_of(cluster, "name"),
                  leader.empty() ? "no leader" : "leader " + leader,
                  upstream.empty() ? "" : ", a standby cluster of " + upstream);
  std::vector<std::vector<std::string>> rows = {{"SERVER", "ROLE", "HEALTH", "LAG"}};
  for (const ServiceJson& server : list_of(cluster, "servers")) {
    const bool is_primary = text_of(server, "role") == "primary";
    // The last known role of an unreachable server may be outdated.
    const bool is_unreachable = text_of(server, "health") == "unhealthy";
    rows.push_back({text_of(server, "name"), is_unreachable ? "unknown" : text_of(server, "role"),
                    text_of(server, "health"), is_primary ? "" : cli::lag_of(server)});
  }
  return text + table(rows);
}

}  // namespace godwit::pg

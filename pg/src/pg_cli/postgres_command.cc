#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <memory>

#include "base/duration.h"
#include "cli/common/command.h"
#include "cli/common/doctor_view.h"
#include "cli/common/json_fields.h"
#include "patroni/doctor.h"
#include "pg_cli/app.h"
#include "pg_cli/patroni_cluster.h"
#include "pg_cli/patroni_view.h"
#include "pg_cli/postgres_view.h"
#include "postgres/doctor.h"
#include "postgres/setup.h"

namespace godwit::pg {

using namespace cli;

namespace {

struct PostgresArguments {
  std::vector<std::string> servers;
  std::string role;
  std::string max_lag;
  std::string primary = "PRIMARY";
  postgres::NewReplica replica{.primary = "", .directory = "", .name = "standby_1"};
  bool no_start = false;
};
using postgres::ClusterStatus;

/// The servers to query, plus Patroni's state if the cluster is defined in godwit-pg.toml.
struct FoundServers {
  postgres::ClusterOptions options;
  std::optional<PatroniCluster> managed;
  bool has_etcd_failed = false;  ///< etcd is unreachable or does not know the cluster
};

/// Resolves the SERVER arguments. Without any, libpq uses the environment (PGHOST and so on).
Task<FoundServers> find_servers(Session& session, const PostgresArguments& a) {
  FoundServers found{.options = {.servers = a.servers}, .managed = {}};
  if (a.servers.empty()) found.options.servers.emplace_back();
  if (a.servers.size() != 1 || a.servers.front().find_first_of("=/") != std::string::npos) {
    co_return found;
  }
  const ClusterChoice choice{.name = a.servers.front()};
  GODWIT_CO_TRY(const std::vector<patroni::ClusterConfig> clusters, known_clusters(session));
  const auto configured = std::ranges::find(clusters, choice.name, &patroni::ClusterConfig::name);
  if (configured == clusters.end()) co_return found;
  found.options.servers = patroni::connection_strings(*configured);
  Result<PatroniCluster> managed = co_await fetch_cluster(session, choice);
  if (managed) {
    found.managed = *std::move(managed);
    found.options.servers = patroni::connection_strings(found.managed->config);
  } else {
    session.output().error(managed.error());  // the servers can still be queried
    found.has_etcd_failed = !configured->etcd.endpoints.empty();
  }
  co_return found;
}

Task<ClusterStatus> fetch_status(Session& session, postgres::ClusterOptions options) {
  const auto work = [options]() -> Result<ClusterStatus> {
    GODWIT_TRY(const auto cluster, postgres::Cluster::open(options));
    return cluster->health();
  };
  co_return co_await run_blocking(session.world(), work);
}

/// Prints a Patroni cluster: its incidents, its servers, and then any further risks.
Task<int> show_managed(Session& session, const PatroniCluster& cluster,
                       const ClusterStatus& status) {
  const Result<std::vector<patroni::Incident>> incidents = incidents_of(session, cluster);
  if (!incidents) session.output().error(incidents.error());
  const patroni::State& state = cluster.state;
  ServiceJson json = ServiceJson::parse(postgres::to_json(status));
  json["upstream"] = state.upstream;
  json["incidents"] = incidents ? incidents_json(*incidents) : ServiceJson();
  std::string text = recent_incidents_view(list_of(json, "incidents"), cluster.config.name);
  text += cluster_view(status, state.upstream);
  const std::string loss = patroni::possible_loss(state);
  if (!loss.empty()) text += fmt::format("A failover may lose {}.\n", loss);
  print(session, wants_json(session) ? cli::dump(json) + "\n" : text);
  bool is_well = incidents && (incidents->empty() || incidents->back().ended);
  const std::vector<postgres::Finding> members = co_await examine_etcd(session, cluster);
  for (const postgres::Finding& member : members) {
    if (member.severity == Severity::ok) continue;
    is_well = false;
    print_text(session, fmt::format("{}: {}\n", member.about, member.what));
  }
  if (state.is_standby_cluster() && state.leader.empty()) is_well = false;
  co_return is_well ? exit_code_of(status, state.upstream) : kDifferences;
}

Task<int> show_servers(Session& session, const PostgresArguments& a) {
  GODWIT_CO_TRY(const FoundServers found, co_await find_servers(session, a));
  GODWIT_CO_TRY(const ClusterStatus status, co_await fetch_status(session, found.options));
  if (found.managed) co_return co_await show_managed(session, *found.managed, status);
  print(session, wants_json(session) ? postgres::to_json(status) + "\n" : cluster_view(status));
  co_return found.has_etcd_failed ? kDifferences : exit_code_of(status);
}

Task<int> show_lag(Session& session, const PostgresArguments& a) {
  GODWIT_CO_TRY(const FoundServers found, co_await find_servers(session, a));
  GODWIT_CO_TRY(const ClusterStatus status, co_await fetch_status(session, found.options));
  print(session, wants_json(session) ? postgres::to_json(status) + "\n" : cluster_lag_view(status));
  if (a.max_lag.empty()) co_return kDone;
  GODWIT_CO_TRY(const Duration max_lag, parse_duration(a.max_lag));
  for (const postgres::ServerStatus& server : status.servers) {
    if (server.role == postgres::ServerRole::primary) continue;
    if (!server.lag || *server.lag > max_lag) co_return kDifferences;
  }
  co_return kDone;
}

Task<int> examine(Session& session, const PostgresArguments& a) {
  GODWIT_CO_TRY(const FoundServers found, co_await find_servers(session, a));
  const auto work = [options = found.options] { return postgres::examine(options); };
  GODWIT_CO_TRY(std::vector<postgres::Finding> findings,
                co_await run_blocking(session.world(), work));
  if (found.managed) {
    std::ranges::move(patroni::judge(found.managed->state, session.world().wall_now()),
                      std::back_inserter(findings));
    std::ranges::move(co_await examine_etcd(session, *found.managed), std::back_inserter(findings));
  }
  const ServiceJson report = postgres::to_json(std::move(findings));
  // A server's message need not be valid UTF-8, which only `cli::dump` tolerates.
  print(session, wants_json(session) ? cli::dump(report) + "\n" : doctor_view(report));
  co_return exit_code_of_doctor(report);
}

Task<int> print_settings(Session& session, const PostgresArguments& a) {
  const auto wanted =
      a.role == "primary" ? postgres::ServerRole::primary : postgres::ServerRole::standby;
  print(session, postgres::settings_for(wanted, {.primary = a.primary, .name = a.replica.name}));
  co_return kDone;
}

Task<int> add_replica(Session& session, const PostgresArguments& a) {
  postgres::NewReplica replica = a.replica;
  replica.shows_progress = session.wants_progress();
  replica.starts = !a.no_start;
  replica.search_path = session.world().environment("PATH").value_or("");
  // libpq would apply these to its session, where they hide the primary's own settings.
  for (const char* const name : {"PGTZ", "PGDATESTYLE", "PGGEQO", "PGOPTIONS"}) ::unsetenv(name);
  const auto work = [replica] { return postgres::add_replica(replica); };
  GODWIT_CO_TRY(const std::vector<std::string> advice,
                co_await run_blocking(session.world(), work));
  session.output().line(fmt::format("'{}' {}{}", replica.name,
                                    a.no_start ? "was copied to " : "is running as a standby in ",
                                    replica.directory));
  for (const std::string& step : advice) session.output().line(step);
  co_return kDone;
}

void add_servers(CLI::App& command, PostgresArguments& a) {
  command.add_option("SERVER", a.servers,
                     "libpq connection strings or URLs, or the NAME of [postgres.NAME] in "
                     "godwit-pg.toml (default: $PGHOST and related variables)");
}

void add_inspection_commands(CLI::App& app, ChosenCommand& chosen) {
  const auto a = std::make_shared<PostgresArguments>();
  CLI::App& status =
      add_command(app, chosen, a, "status",
                  "print recent incidents, and the role and health of each server", &show_servers);
  add_servers(status, *a);
  status.footer(
      "\nGiven only a primary, the command also lists the standbys connected to it. Incidents\n"
      "are known only for a cluster in godwit-pg.toml.\n\n"
      "Exit codes: 0 healthy, 1 not healthy, or an incident is open.\n\n"
      "Examples:\n  godwit-pg status postgres://a,b,c/orders\n"
      "  godwit-pg status orders");

  CLI::App& lag =
      add_command(app, chosen, a, "lag", "print the replication lag of each standby", &show_lag);
  add_servers(lag, *a);
  lag.add_option("--max-lag", a->max_lag,
                 "exit with 1 if a standby's lag is unknown or exceeds this duration");
  lag.footer(
      "\nExamples:\n  godwit-pg lag \"host=a,b,c user=monitor\" --max-lag 10s || page-somebody");

  CLI::App& doctor = add_command(app, chosen, a, "doctor",
                                 "check the servers' configuration for common problems", &examine);
  add_servers(doctor, *a);
  doctor.footer(R"(
For a cluster in godwit-pg.toml, the command also checks Patroni's configuration, the members
of etcd, and the date of the last failover drill.

Exit codes: 0 no findings or only advice, 1 a problem, 3 a warning.

Examples:
  godwit-pg doctor orders
  godwit-pg doctor postgres://a,b,c/orders --json)");
}

void add_replica_commands(CLI::App& app, ChosenCommand& chosen) {
  const auto a = std::make_shared<PostgresArguments>();
  postgres::NewReplica& replica = a->replica;
  const char* const name = "name of the standby and of its replication slot";
  CLI::App& config = add_command(app, chosen, a, "config",
                                 "print the settings for streaming replication", &print_settings);
  config.add_option("ROLE", a->role, "role of the server: primary or standby")
      ->required()
      ->check(CLI::IsMember({"primary", "standby"}));
  config.add_option("--name", replica.name, name)->capture_default_str();
  config.add_option("--primary", a->primary, "for a standby: host name of its primary");
  config.footer("\nExamples:\n  godwit-pg config standby --primary a --name b");

  CLI::App& add = add_command(app, chosen, a, "add-replica",
                              "create and start a standby from a base backup", &add_replica);
  add.add_option("PRIMARY", replica.primary,
                 "connection string of the primary, for a role with REPLICATION")
      ->required();
  add.add_option("DIRECTORY", replica.directory, "data directory of the standby")->required();
  add.add_option("--name", replica.name, name)->capture_default_str();
  add.add_option("--port", replica.port, "port of the standby (default: the primary's port)");
  add.add_option("--programs", replica.programs, "directory that contains pg_basebackup");
  add.add_flag("--no-start", a->no_start, "do not start the standby");
  add.footer(
      "\nExamples:\n  sudo -u postgres godwit-pg add-replica \"host=a user=replicator\" "
      "/var/lib/postgresql/15/copy --name b");
}

}  // namespace

void add_server_commands(CLI::App& app, ChosenCommand& chosen) {
  add_inspection_commands(app, chosen);
  add_replica_commands(app, chosen);
}

}  // namespace godwit::pg

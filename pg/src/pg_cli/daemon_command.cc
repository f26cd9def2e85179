#include <fmt/format.h>
#include <memory>

#include "cli/common/command.h"
#include "cli/common/daemon_calls.h"
#include "cli/common/doctor_view.h"
#include "http/calls.h"
#include "pg_cli/app.h"
#include "pg_cli/postgres_view.h"

namespace godwit::pg {
namespace {

struct DaemonArguments {
  cli::ApiOptions api;
  std::string cluster;  ///< empty: all clusters
  bool watch = false;
  bool ready = false;
  bool follow = false;
  bool dry_run = false;
};

Result<cli::ApiClient> make_api_client(Session& session, const DaemonArguments& a) {
  GODWIT_TRY(const Config loaded, Result<Config>(session.config()));
  const config::ApiConfig& api = loaded.api;
  cli::LocalDaemon local;
  GODWIT_TRY(local.url, cli::api_url(api));
  local.token = http::first_token(api.operate_token.empty() ? api.read_token : api.operate_token);
  return cli::ApiClient::make(session, a.api, local);
}

/// Returns the API path of one cluster, or of the list if `cluster` is empty.
std::string cluster_path(const std::string& cluster) {
  return "/api/v1/postgres" + (cluster.empty() ? "" : "/" + cli::url_encode(cluster));
}

std::string cluster_query(const std::string& cluster) {
  return cluster.empty() ? "" : "?cluster=" + cli::url_encode(cluster);
}

/// Returns a list with the status of the cluster `only`, or of all clusters if `only` is empty.
Task<cli::ServiceJson> fetch_served(cli::ApiClient& client, std::string only) {
  GODWIT_CO_TRY(cli::ServiceJson reply, co_await client.get(cluster_path(only)));
  if (only.empty()) co_return std::move(reply["clusters"]);
  co_return cli::ServiceJson::array({std::move(reply)});
}

Task<int> run_daemon_status(Session& session, const DaemonArguments& a) {
  GODWIT_CO_TRY(cli::ApiClient client, make_api_client(session, a));
  if (a.ready) co_return co_await cli::show_readiness(session, client);
  const cli::StatusSource source{.fetch = [&] { return fetch_served(client, a.cluster); },
                                 .describe = served_cluster_view};
  if (a.watch) co_return co_await cli::watch_status(session, client, source);
  co_return co_await cli::show_status(session, source);
}

Task<int> run_daemon_doctor(Session& session, const DaemonArguments& a) {
  GODWIT_CO_TRY(cli::ApiClient client, make_api_client(session, a));
  GODWIT_CO_TRY(const cli::ServiceJson report,
                co_await client.get("/api/v1/doctor" + cluster_query(a.cluster)));
  cli::print_result(session, report, cli::doctor_view(report));
  co_return cli::exit_code_of_doctor(report);
}

Task<int> run_daemon_events(Session& session, const DaemonArguments& a) {
  GODWIT_CO_TRY(cli::ApiClient client, make_api_client(session, a));
  if (a.follow) {
    const cli::EventSource source{.stream_path = "/api/v1/events" + cluster_query(a.cluster),
                                  .probe_path = cluster_path(a.cluster)};
    co_return co_await cli::follow_events(session, client, source);
  }
  GODWIT_CO_TRY(const cli::ServiceJson clusters, co_await fetch_served(client, a.cluster));
  for (const cli::ServiceJson& cluster : clusters) {
    const std::string name = cluster.value("name", "");
    GODWIT_CO_TRY(cli::ServiceJson found, co_await client.get(cluster_path(name) + "/events"));
    for (cli::ServiceJson& event : found["events"]) {
      event["group"] = name;  // as in the stream
      cli::print_event(session, cli::dump(event));
    }
  }
  co_return cli::kDone;
}

Task<int> run_daemon_reload(Session& session, const DaemonArguments& a) {
  GODWIT_CO_TRY(cli::ApiClient client, make_api_client(session, a));
  const std::string query = a.dry_run ? "?dry_run=true" : "";
  co_return co_await cli::request_reload(session, client, query);
}

Task<int> run_daemon_check(Session& session, const DaemonArguments& /*a*/) {
  GODWIT_CO_TRY(const Config loaded, Result<Config>(session.config()));
  GODWIT_CO_CHECK(config::check_listen_security(loaded.api));
  session.output().line(fmt::format("{}: {}", loaded.file.empty() ? "no file" : loaded.file,
                                    cli::counted(loaded.clusters.size(), "cluster")));
  co_return cli::kDone;
}

}  // namespace

void add_daemon_command(CLI::App& app, ChosenCommand& chosen) {
  CLI::App& parent =
      *app.add_subcommand("daemon", "inspect or reload the daemon of `godwit-pg run`");
  parent.require_subcommand(1);
  parent.footer("\nExamples:\n  godwit-pg daemon status --watch\n  godwit-pg daemon doctor");
  const auto a = std::make_shared<DaemonArguments>();
  const auto add_call = [&](const char* name, const char* help, auto* runner) -> CLI::App& {
    CLI::App& command = cli::add_command(parent, chosen, a, name, help, runner);
    cli::add_api_options(command, kProgram, a->api);
    return command;
  };

  CLI::App& status =
      add_call("status", "print the clusters as the daemon sees them", &run_daemon_status);
  auto* const watch =
      status.add_flag("-w,--watch", a->watch, "refresh every two seconds until Ctrl-C");
  status
      .add_flag("--ready", a->ready,
                "exit with 0 if the daemon can serve clients, and otherwise with 1")
      ->excludes(watch);
  status.footer(
      "\nExit codes: 0 all is well, 1 something needs attention, 4 the status is "
      "unavailable.\n\nExamples:\n  godwit-pg daemon status");

  CLI::App& doctor =
      add_call("doctor", "check the daemon's setup for common problems", &run_daemon_doctor);
  doctor.footer(
      "\nChecks the proxy, etcd, Patroni's settings, drills, tokens, TLS and alerts.\n\n"
      "Exit codes: 0 no findings or only advice, 1 a problem, 3 a warning, 4 the checks could not "
      "run.\n\nExamples:\n  godwit-pg daemon doctor orders");

  CLI::App& events =
      add_call("events", "list the events that the daemon recorded", &run_daemon_events);
  events.add_flag("-f,--follow", a->follow, "print new events until Ctrl-C");
  events.footer("\nExamples:\n  godwit-pg daemon events --follow");
  for (CLI::App* const command : {&status, &doctor, &events}) {
    command->add_option("CLUSTER", a->cluster, "cluster name (default: all clusters)");
  }

  CLI::App& reload = add_call("reload", "make the daemon reread [api] and [log] from its config",
                              &run_daemon_reload);
  reload.add_flag("-n,--dry-run", a->dry_run, "report the changes without applying them");
  reload.footer(cli::reload_footer("godwit-pg daemon reload"));

  cli::add_command(parent, chosen, a, "check", "check godwit-pg.toml for errors", &run_daemon_check)
      .footer("\nExamples:\n  godwit-pg daemon check -c /etc/godwit/godwit-pg.toml");
}

}  // namespace godwit::pg

#include "pg_cli/app.h"

#include <fmt/format.h>
#include <memory>

#include "cli/common/completions.h"
#include "cli/common/manual.h"
#include "cli/common/run_command.h"
#include "pg_daemon/api.h"
#include "pg_daemon/service.h"

namespace godwit::pg {
namespace {

constexpr const char* kFooter = R"(
godwit-pg does not elect a leader. status, lag, doctor, config and add-replica work with any
cluster manager. The other commands are for clusters managed by Patroni.

Exit codes: 0 success, 1 a problem was found, 2 usage error, 4 fatal error, 130 interrupted.

Examples:
  godwit-pg status postgres://a,b,c/orders
  godwit-pg drill --help)";

CLI::App& add_run_command(CLI::App& app, std::vector<std::string>& settings) {
  CLI::App& command =
      *app.add_subcommand("run", "run the daemon for the clusters in godwit-pg.toml");
  command.add_option("--set", settings,
                     "SECTION.KEY=VALUE for [node], [api] or [log]; overrides the file and the "
                     "environment; may be repeated");
  command.footer(R"(
The daemon shortens failovers, proxies clients, and serves the API, the metrics and the console.
SIGTERM or SIGINT stops the daemon, which ends the proxied sessions. SIGHUP reloads [api] and [log].

Exit codes: 0 stopped, 2 invalid configuration, 4 could not start, 5 another process holds the
API's port.

Examples:
  godwit-pg run -c /etc/godwit/godwit-pg.toml
  godwit-pg run --set log.level=debug)");
  return command;
}

int run_until_stopped(const std::vector<std::string>& settings, const cli::CommonOptions& options,
                      const cli::Streams& streams) {
  daemon::DaemonOptions chosen{.config_file = options.config_file,
                               .working_directory = streams.working_directory};
  const Result<void> added = cli::add_overrides(settings, chosen.overrides);
  if (added) return cli::exit_code_of_daemon(run_daemon(chosen, streams.err));
  streams.err << kProgram.name << ": " << added.error().to_string() << "\n";
  return cli::kUsage;
}

cli::Candidates cluster_names(Session& session, const CLI::App& /*command*/,
                              const CLI::Option& option) {
  cli::Candidates candidates;
  const bool takes_cluster = option.get_name() == "CLUSTER" || option.get_name() == "SERVER";
  if (!takes_cluster || !session.config()) return candidates;
  for (const auto& cluster : session.config()->clusters)
    candidates.push_back({cluster.name, "cluster"});
  return candidates;
}

std::string config_page() {
  std::string out = cli::heading(kProgram.name, "godwit-pg.toml", "config") +
                    fmt::format(
                        "The file is read from `--config`, otherwise from `${}`, otherwise from "
                        "the first existing path among\n{}.\n"
                        "`godwit-pg daemon check` validates the file without starting anything.\n\n"
                        "A key of `[node]`, `[api]` or `[log]` that the file omits is read from "
                        "the environment (`{}` is `listen` of `[api]`).\n"
                        "`godwit-pg run --set api.listen=...` overrides both.\n",
                        kProgram.variable("CONFIG"), cli::code_list(config::search_path(kProgram)),
                        config::variable_of(kProgram, "api", "listen"));
  cli::add_config_sections(out, config_sections());
  return out;
}

cli::Pages pages_of(const CLI::App& app, const std::string& form) {
  if (form == "man") return cli::man_pages(app);
  if (form == "markdown") return cli::markdown_pages(app);
  if (form == "config") return {{"config.md", config_page()}};
  return {{"openapi.json", openapi()}};
}

void add_reference_command(CLI::App& app, ChosenCommand& chosen) {
  const auto a = std::make_shared<cli::ReferenceArguments>();
  CLI::App& command = cli::add_reference_options(app, {"man", "markdown", "config", "openapi"}, *a);
  command.callback([&chosen, &app, a] {
    chosen = [&app, a](Session& session) {
      return cli::write_pages(session, pages_of(app, a->form), a->directory);
    };
  });
}

int run_command(const std::vector<std::string>& arguments, const cli::Streams& streams) {
  CLI::App app("godwit-pg: monitors PostgreSQL clusters and shortens their failovers",
               std::string(kProgram.name));
  app.footer(kFooter);
  cli::CommonOptions options;
  cli::add_common_options(app, options);
  ChosenCommand chosen;
  add_server_commands(app, chosen);
  add_setup_command(app, chosen);
  add_patroni_commands(app, chosen);
  std::vector<std::string> settings;
  const CLI::App& run = add_run_command(app, settings);
  add_daemon_command(app, chosen);
  cli::add_completions(app, chosen, cluster_names);
  add_reference_command(app, chosen);
  if (const auto exit_code = cli::parse_arguments(app, arguments, streams)) return *exit_code;
  if (run.parsed()) return run_until_stopped(settings, options, streams);
  Session session(options, streams);
  return session.run(chosen);
}

}  // namespace

int run_app(const std::vector<std::string>& arguments, const cli::Streams& streams) {
  return cli::finish_output(kProgram, run_command(arguments, streams), streams);
}

}  // namespace godwit::pg

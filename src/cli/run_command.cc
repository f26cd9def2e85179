#include <CLI/CLI.hpp>

#include "cli/app.h"
#include "daemon/daemon.h"

namespace godwit::cli {

void add_run_command(CLI::App& app, RunRequest& request) {
  CLI::App& command = *app.add_subcommand("run", "run the daemon for the groups in godwit.toml");
  command.add_option("--set", request.settings,
                     "SECTION.KEY=VALUE for [node], [api] or [log]; overrides the file and the "
                     "environment; may be repeated");
  command.footer(R"(
On SIGTERM or SIGINT, the daemon stops when all targets have caught up or `drain` of [node]
has elapsed. Remaining work resumes at the next start. SIGHUP reloads the configuration.

Exit codes: 0 stopped, 2 invalid configuration, 4 could not start, 5 another process or node
holds the port, the data_dir or the group. Do not restart automatically after 5: this daemon
would take over when the other restarts.

Examples:
  godwit run -c /etc/godwit/godwit.toml
  godwit run --set api.listen=127.0.0.1:8080 --set log.level=debug)");
  command.callback([&request] { request.chosen = true; });
}

int run_service(const RunRequest& request, const GlobalOptions& options, const Streams& streams) {
  daemon::DaemonOptions daemon{.config_file = options.config_file,
                               .working_directory = streams.working_directory};
  for (const std::string& setting : request.settings) {
    const std::size_t equals = setting.find('=');
    if (equals == std::string::npos) {
      streams.err << "godwit: --set " << setting << " is not SECTION.KEY=VALUE\n";
      return kUsage;
    }
    daemon.overrides.emplace_back(setting.substr(0, equals), setting.substr(equals + 1));
  }
  switch (daemon::run_daemon(daemon, streams.err)) {
    case daemon::DaemonEnd::stopped: return kDone;
    case daemon::DaemonEnd::bad_config: return kUsage;
    case daemon::DaemonEnd::taken: return kTaken;
    case daemon::DaemonEnd::failed: return kFatal;
  }
  return kFatal;
}

}  // namespace godwit::cli

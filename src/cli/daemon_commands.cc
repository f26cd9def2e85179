#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <filesystem>
#include <memory>
#include <nlohmann/json.hpp>

#include "cli/app.h"
#include "config/starter.h"
#include "daemon/daemon.h"
#include "world/disk.h"
#include "world/real/real_world.h"

namespace godwit::cli {
namespace {

int run_until_stopped(const daemon::DaemonOptions& options, const Streams& streams) {
  switch (daemon::run_daemon(options, streams.err)) {
    case daemon::DaemonEnd::stopped: return kDone;
    case daemon::DaemonEnd::bad_config: return kUsage;
    case daemon::DaemonEnd::taken: return kTaken;
    case daemon::DaemonEnd::failed: return kFatal;
  }
  return kFatal;
}

int report_failure(const Error& error, const Streams& streams) {
  streams.err << "godwit: " << error.to_string() << "\n";
  return exit_code_of_error(error);
}

int run_configured(const std::vector<std::string>& settings, const GlobalOptions& options,
                   const Streams& streams) {
  daemon::DaemonOptions daemon{.config_file = options.config_file,
                               .working_directory = streams.working_directory};
  for (const std::string& setting : settings) {
    const std::size_t equals = setting.find('=');
    if (equals == std::string::npos) {
      streams.err << "godwit: --set " << setting << " is not SECTION.KEY=VALUE\n";
      return kUsage;
    }
    daemon.overrides.emplace_back(setting.substr(0, equals), setting.substr(equals + 1));
  }
  return run_until_stopped(daemon, streams);
}

/// A generated config that has been written to `path`.
struct SavedStarter {
  config::StarterConfig generated;
  std::string path;
};

/// Writes the config to `path`, which must not exist. If `path` is empty, writes into `data_dir`.
Result<SavedStarter> save_starter(const config::Starter& starter, std::string path,
                                  const Streams& streams) {
  RealWorld world;
  if (!path.empty()) {
    path = std::filesystem::path(streams.working_directory) / path;
    GODWIT_TRY(const auto existing, read_file_if_there(world.disk(), path, kMiB));
    if (existing) {
      return fail(Error(Code::precondition_failed, path + " already exists")
                      .with_hint("nothing was written; choose another file with --config"));
    }
  }
  GODWIT_TRY(config::StarterConfig generated,
             config::prepare_starter(world, starter, streams.working_directory));
  if (path.empty()) path = generated.config.node.data_dir + "/godwit.toml";
  GODWIT_CHECK(replace_file(world.disk(), path, as_bytes(generated.text), Access::shared));
  return SavedStarter{.generated = std::move(generated), .path = std::move(path)};
}

/// Prints how to connect. Names the files with secrets, because standard output is often logged.
void print_access(const SavedStarter& saved, const GlobalOptions& options, const Streams& streams) {
  const config::Config& config = saved.generated.config;
  const std::string endpoint = "http://" + config.s3->listen;
  const std::string console = fmt::format("http://{}/", config.api.listen);
  const std::string token_file = config::generated_token_path(config.node);
  if (options.format == Format::json) {
    const nlohmann::ordered_json access{{"endpoint", endpoint},
                                        {"access_key", config::Starter::kAccessKey},
                                        {"secret_key_file", saved.generated.secret_file},
                                        {"console", console},
                                        {"token_file", token_file},
                                        {"config", saved.path}};
    streams.out << access.dump() << std::endl;
    return;
  }
  streams.out << fmt::format(R"(
S3 endpoint  {}
Credentials  export AWS_ACCESS_KEY_ID={} AWS_SECRET_ACCESS_KEY=$(cat '{}')
Console      {} (log in with the token in {})
Commands     export GODWIT_CONFIG='{}'
             godwit bucket create NAME; godwit key create; godwit status
)",
                             endpoint, config::Starter::kAccessKey, saved.generated.secret_file,
                             console, token_file, saved.path)
              << std::endl;
}

int serve_stores(const config::Starter& starter, const GlobalOptions& options,
                 const Streams& streams) {
  if (!options.config_file.empty()) {
    return report_failure(Error(Code::invalid_argument, "godwit serve reads no config file")
                              .with_hint("use godwit run --config FILE"),
                          streams);
  }
  const Result<SavedStarter> saved = save_starter(starter, "", streams);
  if (!saved) return report_failure(saved.error(), streams);
  return run_until_stopped({.config_file = saved->path,
                            .working_directory = streams.working_directory,
                            .on_ready = [&] { print_access(*saved, options, streams); }},
                           streams);
}

int write_starter(const config::Starter& starter, const GlobalOptions& options,
                  const Streams& streams) {
  const std::string path = options.config_file.empty() ? "godwit.toml" : options.config_file;
  const Result<SavedStarter> saved = save_starter(starter, path, streams);
  if (!saved) return report_failure(saved.error(), streams);
  if (options.format != Format::json) {
    streams.out << fmt::format("Start the daemon with: godwit run --config '{}'\n", saved->path);
  }
  print_access(*saved, options, streams);
  return kDone;
}

CLI::App& add_starter_command(CLI::App& app, StandaloneCommand& chosen, const char* name,
                              const char* help, decltype(&serve_stores) runner) {
  const auto starter = std::make_shared<config::Starter>();
  CLI::App& command = *app.add_subcommand(name, help);
  command
      .add_option("STORE", starter->stores, "directories or store URLs; the first is the primary")
      ->required();
  command
      .add_option("--mode", starter->mode,
                  "acknowledge a write when the primary (async), a second store (semi_sync) or "
                  "every store (sync) holds it")
      ->check(CLI::IsMember({"async", "semi_sync", "sync"}))
      ->capture_default_str();
  command.add_option("--keep-versions", starter->keep_versions,
                     "keep overwritten and deleted objects for this long, such as 30d");
  command.add_option("--listen", starter->s3_listen, "ADDRESS:PORT of the S3 endpoint")
      ->capture_default_str();
  command.add_option("--api-listen", starter->api_listen, "ADDRESS:PORT of the console and API")
      ->capture_default_str();
  command.add_option("--data-dir", starter->data_dir,
                     "directory for catalogs and credentials (default: one per first STORE under "
                     "~/.local/state/godwit)");
  command.callback([&chosen, starter, runner] {
    chosen = [starter, runner](const GlobalOptions& options, const Streams& streams) {
      return runner(*starter, options, streams);
    };
  });
  return command;
}

void add_run_command(CLI::App& app, StandaloneCommand& chosen) {
  const auto settings = std::make_shared<std::vector<std::string>>();
  CLI::App& command = *app.add_subcommand("run", "run the daemon for the groups in godwit.toml");
  command.add_option("--set", *settings,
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
  command.callback([&chosen, settings] {
    chosen = [settings](const GlobalOptions& options, const Streams& streams) {
      return run_configured(*settings, options, streams);
    };
  });
}

}  // namespace

void add_daemon_commands(CLI::App& app, StandaloneCommand& chosen) {
  add_starter_command(app, chosen, "serve", "run a replicated S3 endpoint without a config file",
                      serve_stores)
      .footer(R"(
The first start generates an access key. The bucket NAME is the folder NAME/ in each store, and
existing folders are served too. To add a store, append it to the command and restart. For other
settings, such as HTTPS, use godwit init and godwit run. The exit codes are those of godwit run.

Examples:
  godwit serve /mnt/disk1/objects /mnt/disk2/objects
  godwit serve --mode semi_sync /srv/objects s3://copy-1 s3://copy-2)");
  add_starter_command(app, chosen, "init", "write the godwit.toml that godwit serve would run",
                      write_starter)
      .footer(R"(
Writes ./godwit.toml or the file given by --config, and never replaces a file. With the same first
STORE, the config keeps the state and the credentials of godwit serve.

Examples:
  godwit init /mnt/disk1/objects /mnt/disk2/objects && godwit run)");
  add_run_command(app, chosen);
}

}  // namespace godwit::cli

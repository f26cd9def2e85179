#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <filesystem>
#include <memory>
#include <nlohmann/json.hpp>

#include "cli/app.h"
#include "cli/common/run_command.h"
#include "cli/service_view.h"
#include "config/cluster_starter.h"
#include "daemon/daemon.h"
#include "world/disk.h"
#include "world/real/real_world.h"

namespace godwit::cli {
namespace {

int run_until_stopped(const daemon::DaemonOptions& options, const Streams& streams) {
  return exit_code_of_daemon(daemon::run_daemon(options, streams.err));
}

int report_failure(const Error& error, const Streams& streams) {
  streams.err << "godwit: " << error.to_string() << "\n";
  return exit_code_of_error(error);
}

int run_configured(const std::vector<std::string>& settings, const GlobalOptions& options,
                   const Streams& streams) {
  daemon::DaemonOptions daemon{.config_file = options.config_file,
                               .working_directory = streams.working_directory};
  daemon.overrides = config::choose_node(options.node);
  const Result<void> added = add_overrides(settings, daemon.overrides);
  if (!added) return report_failure(added.error(), streams);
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
    streams.out << access.dump() << '\n' << std::flush;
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
              << '\n'
              << std::flush;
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

/// Returns the absolute path of the config that `init` writes.
std::filesystem::path generated_path(const GlobalOptions& options, const Streams& streams) {
  const std::string file = options.config_file.empty() ? "godwit.toml" : options.config_file;
  return (std::filesystem::path(streams.working_directory) / file).lexically_normal();
}

int init_cluster(const config::ClusterStarter& starter, const GlobalOptions& options,
                 const Streams& streams) {
  RealWorld world;
  const std::filesystem::path file = generated_path(options, streams);
  const auto nodes = config::write_cluster(world, starter, file, streams.working_directory);
  if (!nodes) return report_failure(nodes.error(), streams);
  std::vector<std::vector<std::string>> rows = {{"NODE", "S3", "CONSOLE", "ETCD"}};
  nlohmann::ordered_json json{{"config", file.string()},
                              {"access_key", config::Starter::kAccessKey}};
  for (const config::StartedNode& node : *nodes) {
    rows.push_back(
        {node.name, node.s3_url, node.api_url, node.runs_etcd ? node.name + "/etcd.env" : "-"});
    json["nodes"][node.name] = {
        {"endpoint", node.s3_url}, {"console", node.api_url}, {"runs_etcd", node.runs_etcd}};
  }
  if (options.format == Format::json) {
    streams.out << json.dump() << "\n";
    return kDone;
  }
  const std::string directory = file.parent_path();
  streams.out << fmt::format(R"({0}
Wrote {1}/{2}. For each node:
  1. Copy {2}, ca.pem, secrets/ and NODE/ to {3} on its machine.
  2. If the node has an etcd.env, start etcd with those variables.
  3. Start the daemon: godwit run --config '{3}/{2}' --node NODE

Clients trust ca.pem. The access key '{4}' has the secret in secrets/s3_secret, and the console's
token is in secrets/api_token. Keep ca.key off the nodes: only `godwit certificate` needs it.
)",
                             table(rows), directory, file.filename().string(),
                             starter.install_dir.empty() ? directory : starter.install_dir,
                             config::Starter::kAccessKey);
  return kDone;
}

int issue_node_certificate(const std::string& text, const GlobalOptions& options,
                           const Streams& streams) {
  RealWorld world;
  const std::string directory = generated_path(options, streams).parent_path();
  const auto node = config::write_node_certificate(world, directory, text);
  if (!node) return report_failure(node.error(), streams);
  const std::string file = fmt::format("{}/{}/node.pem", directory, node->name);
  if (options.format == Format::json) {
    streams.out << nlohmann::json{{"certificate", file}, {"url", node->url}}.dump() << "\n";
    return kDone;
  }
  streams.out << fmt::format(R"(Wrote {0}.
For a new region, add {{ store = "{1}" }} to the group's targets, and these tables:

[nodes.{1}]
url = "{2}"

[stores.{1}]
node = "{1}"
url = "STORE"
)",
                             file, node->name, node->url);
  return kDone;
}

using StarterRunner =
    std::function<int(const config::Starter&, const GlobalOptions&, const Streams&)>;

CLI::App& add_starter_command(CLI::App& app, StandaloneCommand& chosen, const char* name,
                              const char* help, const StarterRunner& runner) {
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

void add_init_command(CLI::App& app, StandaloneCommand& chosen) {
  const auto cluster = std::make_shared<config::ClusterStarter>();
  const auto run = [&app, cluster](const config::Starter& starter, const GlobalOptions& options,
                                   const Streams& streams) {
    if (cluster->nodes.empty()) return write_starter(starter, options, streams);
    const CLI::App& given = *find_subcommand(app, "init");
    cluster->group = starter;
    if (given.count("--mode") == 0) cluster->group.mode = "semi_sync";
    if (given.count("--listen") == 0) cluster->group.s3_listen = "0.0.0.0:9000";
    if (given.count("--api-listen") == 0) cluster->group.api_listen = "0.0.0.0:7070";
    return init_cluster(*cluster, options, streams);
  };
  CLI::App& command = add_starter_command(
      app, chosen, "init", "write a godwit.toml for one node or for several regions", run);
  CLI::Option* const nodes =
      command
          .add_option("--nodes", cluster->nodes,
                      "NAME=HOST[:PORT],... with one node per region; the first is the primary")
          ->delimiter(',')
          ->allow_extra_args(false);
  command
      .add_option("--etcd", cluster->etcd,
                  "URL,... of an existing etcd (default: write settings for a new one)")
      ->delimiter(',')
      ->allow_extra_args(false)
      ->needs(nodes);
  command
      .add_option("--install-dir", cluster->install_dir,
                  "where the nodes will find the files (default: the folder of the config)")
      ->needs(nodes);
  command.footer(R"(
Writes ./godwit.toml or the file given by --config, and never replaces a config. With the same
first STORE, the config keeps the state and the credentials of godwit serve.

With --nodes, all nodes share the config. Its folder also gets a CA, certificates, secrets and etcd
settings. Give one STORE per node, or one for all in which {node} stands for the node's name. The
defaults become semi_sync, /var/lib/godwit and TLS on all addresses. Each further node on the same
HOST adds 10 to the ports.

Examples:
  godwit init /mnt/disk1/objects /mnt/disk2/objects && godwit run
  godwit init --nodes a=10.0.1.5,b=10.0.2.5,c=10.0.3.5 --install-dir /etc/godwit /srv/objects
  godwit init --nodes a=localhost,b=localhost,c=localhost '{node}/objects')");
}

void add_certificate_command(CLI::App& app, StandaloneCommand& chosen) {
  const auto node = std::make_shared<std::string>();
  CLI::App& command = *app.add_subcommand("certificate", "issue or renew a node's certificate");
  command.add_option("NODE", *node, "NAME=HOST[:PORT]")->required();
  command.footer(R"(
Uses the CA that godwit init --nodes wrote into the working directory, or next to --config. Writes
NAME/node.pem, and renews NAME/etcd.pem if it exists. The certificates are valid for 10 years.

Examples:
  godwit certificate syd1=syd1.example.com)");
  command.callback([&chosen, node] {
    chosen = [node](const GlobalOptions& options, const Streams& streams) {
      return issue_node_certificate(*node, options, streams);
    };
  });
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
  godwit run --node nyc3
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
  add_init_command(app, chosen);
  add_certificate_command(app, chosen);
  add_run_command(app, chosen);
}

}  // namespace godwit::cli

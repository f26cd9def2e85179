#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <filesystem>
#include <memory>
#include <nlohmann/json.hpp>

#include "base/timestamp.h"
#include "cli/app.h"
#include "cli/common/run_command.h"
#include "cli/service_view.h"
#include "config/cluster_starter.h"
#include "config/tool_configs.h"
#include "daemon/daemon.h"
#include "daemon/setup.h"
#include "daemon/surroundings.h"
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

void print_notices(const std::vector<std::string>& notices, const Streams& streams) {
  for (const std::string& notice : notices) streams.err << "godwit: " << notice << "\n";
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
  bool is_announced = false;  ///< other commands find the daemon without $GODWIT_CONFIG
};

/// Fails if the config file `path` exists.
Result<void> check_absent(const std::string& path) {
  RealWorld world;
  if (!world.disk().stat(path)) return {};
  return fail(Error(Code::precondition_failed, path + " already exists")
                  .with_hint("nothing was written; choose another file with --config"));
}

/// Writes the config to `path`, or into `data_dir` if `path` is empty, and prints the warnings.
Result<SavedStarter> save_setup(Result<daemon::Setup> setup, std::string path,
                                const Streams& streams) {
  GODWIT_CHECK(setup);
  print_notices(setup->warnings, streams);
  RealWorld world;
  if (path.empty()) path = setup->generated.config.node.data_dir + "/godwit.toml";
  GODWIT_CHECK(replace_file(world.disk(), path, as_bytes(setup->generated.text), Access::shared));
  return SavedStarter{.generated = std::move(setup->generated), .path = std::move(path)};
}

/// Writes the config to `path`, which must not exist. If `path` is empty, writes into `data_dir`.
Result<SavedStarter> save_starter(const config::Starter& starter, std::string path,
                                  const Streams& streams) {
  if (!path.empty()) {
    path = std::filesystem::path(streams.working_directory) / path;
    GODWIT_CHECK(check_absent(path));
  }
  return save_setup(daemon::set_up(starter, streams.working_directory), path, streams);
}

nlohmann::ordered_json access_json(const SavedStarter& saved) {
  const config::Config& config = saved.generated.config;
  return {{"endpoint", "http://" + config.s3->listen},
          {"access_key", config::Starter::kAccessKey},
          {"secret_key_file", saved.generated.secret_file},
          {"console", fmt::format("http://{}/", config.api.listen)},
          {"token_file", config::generated_token_path(config.node)},
          {"config", saved.path}};
}

/// Prints how to connect. Names the files with secrets, because standard output is often logged.
void print_access(const SavedStarter& saved, const GlobalOptions& options, const Streams& streams) {
  const nlohmann::ordered_json access = access_json(saved);
  if (options.format == Format::json) {
    streams.out << access.dump() << '\n' << std::flush;
    return;
  }
  const std::string variable =
      saved.is_announced ? "" : fmt::format("export GODWIT_CONFIG='{}'\n{:13}", saved.path, "");
  streams.out << fmt::format(R"(
S3 endpoint  {}
Credentials  export AWS_ACCESS_KEY_ID={} AWS_SECRET_ACCESS_KEY=$(cat '{}')
Console      {} (log in with the token in {})
Commands     {}godwit bucket create NAME; godwit cp FILE {}:NAME/
             godwit key create; godwit status
)",
                             access.value("endpoint", ""), config::Starter::kAccessKey,
                             saved.generated.secret_file, access.value("console", ""),
                             access.value("token_file", ""), variable,
                             saved.generated.config.groups.front().name)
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
  Result<SavedStarter> saved = save_starter(starter, "", streams);
  if (!saved) return report_failure(saved.error(), streams);
  const auto announcement = [&saved] {
    RealWorld world;
    return announce_daemon(world, saved->path);
  }();
  saved->is_announced = announcement.has_value();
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
  print_notices(daemon::find_ports_in_use(starter), streams);
  return kDone;
}

/// Returns the absolute path of the config that `init` writes.
std::filesystem::path generated_path(const GlobalOptions& options, const Streams& streams) {
  const std::string file = options.config_file.empty() ? "godwit.toml" : options.config_file;
  return (std::filesystem::path(streams.working_directory) / file).lexically_normal();
}

struct RecoverArguments {
  std::string secret_file;
  bool has_new_secret = false;
  bool dry_run = false;
};

nlohmann::ordered_json recovery_json(const daemon::Recovery& recovery) {
  const config::Placement& placement = recovery.placement;
  const auto& inventory = recovery.inventory;
  const char* const secret = recovery.cluster_secret.empty() ? "new"
                             : inventory.accepted > 0        ? "verified"
                                                             : "unverified";
  return {{"group", placement.manifest.group},
          {"store", placement.manifest.primary},
          {"buckets", inventory.buckets},
          {"keys", inventory.keys},
          {"secret", secret},
          {"unusable", inventory.rejected},
          {"recovery_point", inventory.recovery_point
                                 ? ServiceJson(timestamp(*inventory.recovery_point))
                                 : ServiceJson()},
          {"data_dir", placement.data_dir}};
}

std::string recovery_text(const daemon::Recovery& recovery) {
  const config::Manifest& manifest = recovery.placement.manifest;
  const auto& inventory = recovery.inventory;
  std::string text = fmt::format("{} is the store '{}' of the group '{}', with {} and {}.\n",
                                 manifest.urls.at(manifest.primary), manifest.primary,
                                 manifest.group, counted(inventory.buckets.size(), "bucket"),
                                 counted(inventory.keys.size(), "access key"));
  std::vector<std::vector<std::string>> rows = {{"BUCKET", "SETTINGS"}};
  for (const auto& [name, settings] : inventory.buckets) {
    rows.push_back(
        {escape_key(name), settings.empty() ? "-" : fmt::to_string(fmt::join(settings, ", "))});
  }
  if (rows.size() > 1) text += "\n" + table(rows) + "\n";
  if (recovery.cluster_secret.empty()) {
    text += "The service gets a new cluster secret.\n";
  } else if (inventory.accepted > 0) {
    text += "The cluster secret matches.\n";
  } else {
    text += "The store has no access key or policy against which to check the cluster secret.\n";
  }
  if (inventory.recovery_point) {
    text += fmt::format(
        "Recovery point: {}.\n"
        "Later writes are not served. If the store has their objects, `godwit review` lists "
        "those.\n",
        format_time(*inventory.recovery_point));
  }
  for (const std::string& record : inventory.rejected) {
    text += fmt::format("Unusable with this secret: {}\n", escape_key(record));
  }
  return text;
}

/// Returns what the operator must know or do about the coordinator of a generated config.
std::string coordinator_advice(const std::string& coordinator) {
  if (coordinator == "etcd") return "";
  if (coordinator == "witness") {
    return R"(
Failover is automatic. The witness bucket must exist, and must not depend on a node's site. Unless
[stores.witness] has keys, the nodes use their usual AWS credentials. `godwit doctor` tests it.
)";
  }
  return R"(
FAILOVER IS MANUAL: two sites need a third place to decide between them. If the primary's site is
lost, requests fail until you run `godwit failover --yes` at the other site. For automatic
failover, use --witness s3://BUCKET with a bucket at a third location.
)";
}

using StartedNodes = std::vector<config::StartedNode>;

std::string coordinator_of(const config::ClusterStarter& starter, const StartedNodes& nodes) {
  if (!starter.etcd.empty() || std::ranges::any_of(nodes, &config::StartedNode::runs_etcd))
    return "etcd";
  return starter.witness.empty() ? "none" : "witness";
}

nlohmann::ordered_json cluster_json(const config::ClusterStarter& starter,
                                    const StartedNodes& nodes, const std::filesystem::path& file) {
  nlohmann::ordered_json json{
      {"config", file.string()},
      {"access_key", config::Starter::kAccessKey},
      {"coordinator", coordinator_of(starter, nodes)},
      {"clients", (file.parent_path() / config::kClientsFile).string()},
      {"monitoring", (file.parent_path() / config::kMonitoringFolder).string()},
      {"proxy_config", (file.parent_path() / config::kProxyFile).string()},
      {"proxy_endpoint", fmt::format("https://{}", config::kProxyAddress)}};
  for (const config::StartedNode& node : nodes) {
    json["nodes"][node.name] = {
        {"endpoint", node.s3_url}, {"console", node.api_url}, {"runs_etcd", node.runs_etcd}};
  }
  return json;
}

std::string cluster_text(const config::ClusterStarter& starter, const StartedNodes& nodes,
                         const std::filesystem::path& file) {
  const bool runs_etcd = std::ranges::any_of(nodes, &config::StartedNode::runs_etcd);
  std::vector<std::vector<std::string>> rows = {{"NODE", "S3", "CONSOLE", "ETCD"}};
  for (const config::StartedNode& node : nodes) {
    rows.push_back(
        {node.name, node.s3_url, node.api_url, node.runs_etcd ? node.name + "/etcd.env" : "-"});
  }
  if (!runs_etcd) {
    for (auto& row : rows) row.pop_back();
  }
  const char* const etcd_step =
      runs_etcd ? "  2. If the node has an etcd.env, start etcd with those variables.\n" : "";
  const std::string directory = file.parent_path();
  return fmt::format(R"({0}
Wrote {1}/{2}. For each node:
  1. Copy {2}, ca.pem, secrets/ and NODE/ to {3} on its machine.
{5}  {6}. Start the daemon: godwit run --config '{3}/{2}' --node NODE

Clients trust ca.pem. The access key '{4}' has the secret in secrets/s3_secret, and the console's
token is in secrets/api_token. Keep ca.key off the nodes: `godwit config certificate` uses it.
To let applications survive the loss of a site, run HAProxy with {8} beside them, and give
them the endpoint https://{9}. To set up aws-cli, rclone and restic, source {10}.
{11}/ has a config for Prometheus, with its own token and the alerts, and a Grafana dashboard.
{7})",
                     table(rows), directory, file.filename().string(),
                     starter.install_dir.empty() ? directory : starter.install_dir,
                     config::Starter::kAccessKey, etcd_step, runs_etcd ? 3 : 2,
                     coordinator_advice(coordinator_of(starter, nodes)), config::kProxyFile,
                     config::kProxyAddress, config::kClientsFile, config::kMonitoringFolder);
}

int init_cluster(config::ClusterStarter starter, const GlobalOptions& options,
                 const Streams& streams) {
  RealWorld world;
  const std::filesystem::path file = generated_path(options, streams);
  print_notices(daemon::choose_detection(starter, file, streams.working_directory), streams);
  const auto nodes = config::write_cluster(world, starter, file, streams.working_directory);
  if (!nodes) return report_failure(nodes.error(), streams);
  streams.out << (options.format == Format::json ? dump(cluster_json(starter, *nodes, file)) + "\n"
                                                 : cluster_text(starter, *nodes, file));
  return kDone;
}

/// One run of `godwit recover`.
class RecoverRun {
 public:
  RecoverRun(const RecoverArguments& arguments, const GlobalOptions& options,
             const Streams& streams)
      : arguments_(arguments), options_(options), streams_(streams) {}

  Result<void> recover_node(config::Starter starter) {
    GODWIT_CHECK(check_absent(file_));
    GODWIT_CHECK(plan(starter));
    if (arguments_.dry_run) {
      print(kDryRunNotice);
      return {};
    }
    GODWIT_CHECK(restore_if_vault(starter));
    GODWIT_TRY(
        const SavedStarter saved,
        save_setup(daemon::set_up_recovery(starter, recovery_, directory_), file_, streams_));
    print(fmt::format("Start the daemon, which rebuilds the catalog: godwit run --config '{}'\n",
                      file_),
          access_json(saved));
    if (options_.format != Format::json) print_access(saved, options_, streams_);
    print_notices(daemon::find_ports_in_use(starter), streams_);
    return {};
  }

  Result<void> recover_sites(config::ClusterStarter cluster) {
    // This machine sees only the first site's store, and a vault that precedes that store.
    config::Starter local{.ca_file = cluster.group.ca_file};
    std::vector<std::string>& stores = cluster.group.stores;
    const Result<StoreSpec> first = parse_store_url(stores.front(), directory_.string());
    if (first && first->options.contains("as_of")) {
      local.stores.push_back(stores.front());
      stores.erase(stores.begin());
    }
    RealWorld world;
    GODWIT_TRY(const config::FirstSite site,
               config::plan_first_site(world, cluster, file_, directory_));
    local.stores.push_back(site.store);
    local.data_dir = site.data_dir;
    GODWIT_CHECK(plan(local));
    GODWIT_CHECK(daemon::check_first_site(site, recovery_, local.ca_file));
    if (arguments_.dry_run) {
      print(kDryRunNotice);
      return {};
    }
    GODWIT_CHECK(restore_if_vault(local));
    GODWIT_TRY(const StartedNodes nodes,
               daemon::set_up_site_recovery(cluster, site, recovery_, file_, directory_));
    constexpr std::string_view kText = R"(
{0}
Also wrote {1}, the data_dir of '{2}'.
That node must start with this directory, so let the daemon's user own it. The other nodes must
start with an empty store and an empty data_dir. Requests succeed once all nodes have started.
{3})";
    const std::string order = site.node == site.name
                                  ? ""
                                  : fmt::format(
                                        "START '{}' FIRST. Start the other nodes of '{}' only when "
                                        "that node serves every shard.\n",
                                        site.node, site.name);
    print(fmt::format(kText, cluster_text(cluster, nodes, file_), site.data_dir, site.node, order),
          cluster_json(cluster, nodes, file_));
    return {};
  }

 private:
  static constexpr const char* kDryRunNotice = "Dry run: nothing was written.\n";

  Result<void> plan(const config::Starter& starter) {
    std::string secret;
    if (!arguments_.secret_file.empty()) {
      GODWIT_TRY(secret, daemon::read_cluster_secret(directory_ / arguments_.secret_file));
    } else if (!arguments_.has_new_secret) {
      return usage_error("the cluster secret is missing",
                         "pass --secret-file FILE, or --new-secret if the secret is lost");
    }
    GODWIT_TRY(recovery_, daemon::plan_recovery(starter, secret, directory_));
    return {};
  }

  Result<void> restore_if_vault(config::Starter& starter) {
    if (!recovery_.is_from_vault) return {};
    GODWIT_CHECK(daemon::restore_vault(starter, directory_));
    GODWIT_TRY(recovery_, daemon::plan_recovery(starter, recovery_.cluster_secret, directory_));
    return {};
  }

  /// Prints what the store holds, followed by `text` or `fields`, depending on the format.
  void print(const std::string& text,
             const nlohmann::ordered_json& fields = nlohmann::ordered_json::object()) const {
    nlohmann::ordered_json json = recovery_json(recovery_);
    json["dry_run"] = arguments_.dry_run;
    json.update(fields);
    streams_.out << (options_.format == Format::json ? dump(json) + "\n"
                                                     : recovery_text(recovery_) + text);
  }

  const RecoverArguments& arguments_;
  const GlobalOptions& options_;
  const Streams& streams_;
  const std::filesystem::path directory_ = streams_.working_directory;
  const std::string file_ = generated_path(options_, streams_);
  daemon::Recovery recovery_;
};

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
      .add_option("STORE", starter->stores,
                  "directories or store URLs; a new group's primary first")
      ->required();
  command
      .add_option("--mode", starter->mode,
                  "acknowledge a write when the primary (async), a second store (semi_sync) or "
                  "every store (sync) holds it (default: semi_sync, or async for one store)")
      ->check(CLI::IsMember({"async", "semi_sync", "sync"}));
  command.add_option("--keep-versions", starter->keep_versions,
                     "keep overwritten and deleted objects for this long, such as 30d");
  command.add_option(
      "--detect-changes", starter->detect_changes,
      "how to find other programs' changes to the primary: inotify, scan, both with a comma, or "
      "off (default: the last choice, or on for a store that already holds data)");
  command.add_option("--listen", starter->s3_listen, "ADDRESS:PORT of the S3 endpoint")
      ->capture_default_str();
  command.add_option("--api-listen", starter->api_listen, "ADDRESS:PORT of the console and API")
      ->capture_default_str();
  command.add_option("--data-dir", starter->data_dir,
                     "directory for catalogs and credentials (default: one per service under "
                     "~/.local/state/godwit)");
  command.callback([&chosen, starter, runner] {
    chosen = [starter, runner](const GlobalOptions& options, const Streams& streams) {
      if (!options.ca_file.empty()) {
        starter->ca_file = std::filesystem::path(streams.working_directory) / options.ca_file;
      }
      return runner(*starter, options, streams);
    };
  });
  return command;
}

void add_site_options(CLI::App& command, config::ClusterStarter& cluster, const char* nodes_help) {
  CLI::Option* const nodes = command.add_option("--nodes", cluster.nodes, nodes_help)
                                 ->delimiter(',')
                                 ->allow_extra_args(false);
  command
      .add_option("--witness", cluster.witness,
                  "URL of a bucket at a third location, for automatic failover without etcd")
      ->needs(nodes);
  command
      .add_option("--install-dir", cluster.install_dir,
                  "where the nodes will find the files (default: the folder of the config)")
      ->needs(nodes);
  command
      .add_option("--shared-name", cluster.shared_name,
                  "a DNS name that every node's certificate also covers, such as a load balancer's")
      ->needs(nodes);
}

void add_region_options(CLI::App& command, config::ClusterStarter& cluster) {
  CLI::Option* const nodes = command.get_option("--nodes");
  command
      .add_option(
          "--catalog", cluster.catalogs,
          "postgres:// URL of the catalog that a REGION's nodes share; once, or once per REGION")
      ->allow_extra_args(false)
      ->needs(nodes);
  command
      .add_option("--etcd", cluster.etcd,
                  "URL,... of an existing etcd (default for three or more regions: a new one)")
      ->delimiter(',')
      ->allow_extra_args(false)
      ->needs(nodes)
      ->excludes("--witness");
}

/// Returns `cluster` with `group`, whose ports default to all addresses unless `command` sets them.
config::ClusterStarter with_group(config::ClusterStarter cluster, const config::Starter& group,
                                  const CLI::App& command) {
  cluster.group = group;
  if (command.count("--listen") == 0) cluster.group.s3_listen = "0.0.0.0:9000";
  if (command.count("--api-listen") == 0) cluster.group.api_listen = "0.0.0.0:7070";
  return cluster;
}

void add_init_command(CLI::App& app, StandaloneCommand& chosen) {
  const auto cluster = std::make_shared<config::ClusterStarter>();
  const auto run = [&app, cluster](const config::Starter& starter, const GlobalOptions& options,
                                   const Streams& streams) {
    if (cluster->nodes.empty()) return write_starter(starter, options, streams);
    return init_cluster(with_group(*cluster, starter, *find_subcommand(app, "init")), options,
                        streams);
  };
  CLI::App& command = add_starter_command(
      app, chosen, "init", "write a godwit.toml for one node or for several regions", run);
  add_site_options(command, *cluster,
                   "[REGION/]NAME=HOST[:PORT],...; the first region is the primary");
  add_region_options(command, *cluster);
  command
      .add_option("--shards", cluster->shards,
                  "number of parts, 1 to 64, that divide the buckets among cores and nodes; cannot "
                  "change later; without --nodes, set `shards` in the config instead")
      ->check(CLI::Range(1, 64))
      ->capture_default_str()
      ->needs("--nodes");
  command.footer(R"(
Writes ./godwit.toml or the file given by --config, and never replaces a config. With the same
stores, the config keeps the state and the credentials of godwit serve.

With --nodes, all nodes share the config. Its folder also gets a CA, certificates, secrets and etcd
settings. Give one STORE per region, or one for all in which {region} stands for the region's name.
The defaults become /var/lib/godwit and TLS on all addresses. Each further node on the same HOST
adds 10 to the ports. HAProxy with the generated haproxy.cfg directs clients to a node that serves.
clients.sh sets up aws-cli, rclone and restic, and monitoring/ sets up Prometheus and Grafana.

A node without REGION is a region of its own, whose STORE may also contain {node}. The nodes of a
REGION share an S3 or Azure store and a --catalog, which may contain {region}, and they need etcd.
A new etcd takes three regions, or one region of three nodes.

Two nodes get no etcd, and fail over automatically only with --witness. The witness's credentials
are saved from WITNESS_ACCESS_KEY and WITNESS_SECRET_KEY, if those variables are set. With two
stores, writes continue on one store while the other is lost.

Examples:
  godwit init /mnt/disk1/objects /mnt/disk2/objects && godwit run
  godwit init --nodes a=10.0.1.5,b=10.0.2.5 --witness s3://my-witness /srv/objects
  godwit init --nodes a=10.0.1.5,b=10.0.2.5,c=10.0.3.5 --install-dir /etc/godwit /srv/objects
  godwit init --nodes a=localhost,b=localhost,c=localhost '{node}/objects'
  godwit init --nodes fra/fra-1=10.0.1.5,fra/fra-2=10.0.1.6,nyc=10.0.2.5,sgp=10.0.3.5 \
      --shards 8 --catalog postgres://godwit@db.fra/godwit 's3://objects-{region}')");
}

void add_recover_command(CLI::App& app, StandaloneCommand& chosen) {
  const auto arguments = std::make_shared<RecoverArguments>();
  const auto cluster = std::make_shared<config::ClusterStarter>();
  const auto run = [&app, arguments, cluster](const config::Starter& starter,
                                              const GlobalOptions& options,
                                              const Streams& streams) -> int {
    RecoverRun recovery(*arguments, options, streams);
    const Result<void> recovered = cluster->nodes.empty()
                                       ? recovery.recover_node(starter)
                                       : recovery.recover_sites(with_group(
                                             *cluster, starter, *find_subcommand(app, "recover")));
    return recovered ? kDone : report_failure(recovered.error(), streams);
  };
  CLI::App& command = add_starter_command(
      app, chosen, "recover", "rebuild a service from one store and the cluster secret", run);
  command.get_option("STORE")->description("the surviving store, then any further stores to fill");
  CLI::Option* const secret = command.add_option("--secret-file", arguments->secret_file,
                                                 "file with the service's cluster secret");
  command
      .add_flag("--new-secret", arguments->has_new_secret,
                "the secret is lost: give up the access keys, policies and public ACLs")
      ->excludes(secret);
  command.add_flag("-n,--dry-run", arguments->dry_run,
                   "check the store and the secret, and write nothing");
  add_site_options(command, *cluster,
                   "[REGION/]NAME=HOST[:PORT],...; the first node has the surviving store");
  add_region_options(command, *cluster);
  command.footer(R"(
Checks the store and the secret, then writes a new data_dir and ./godwit.toml, or the file given by
--config. Changes neither the store nor an existing data_dir. The store may have been a primary or a
target. Stop all daemons of the old service first.

At its first start, the daemon rebuilds the catalog from the store: objects, versions, locks, bucket
settings and access keys. A store does not hold the config, so repeat --mode and --keep-versions.
The access key 'admin' gets a new secret. A target that was lagging returns to its recovery point,
and godwit review lists the objects that arrived later.

With --nodes, rebuilds several sites, and writes the files of godwit init --nodes. Run the command
on the first node's machine, and name that node after the surviving store. Give one STORE per node,
or one for all. The other nodes' stores must be empty, and the witness's folder unused. For
several nodes per region, name the first REGION after the store, and give --catalog an empty
database.

If the first store is a versioned bucket with the option as_of, its state at that time is first
copied to the second store, which takes its place. All other stores must be empty. Repeat the
command to resume an interrupted copy.

Examples:
  godwit recover /mnt/disk2/objects --secret-file cluster_secret --dry-run
  godwit recover /mnt/disk2/objects /mnt/disk3/objects --secret-file cluster_secret && godwit run
  godwit recover /srv/objects --secret-file cluster_secret --install-dir /etc/godwit \
      --nodes b=10.0.2.5,a=10.0.1.5 --witness s3://my-witness/recovered/
  godwit recover 's3://copy?endpoint=https://s3.example.com' --secret-file cluster_secret
  godwit recover 's3://vault?as_of=2026-11-21T05:00:00Z' /mnt/new --secret-file cluster_secret)");
}

void add_run_command(CLI::App& app, StandaloneCommand& chosen) {
  const auto settings = std::make_shared<std::vector<std::string>>();
  CLI::App& command = *app.add_subcommand("run", "run the daemon for the groups in godwit.toml");
  command.add_option("--set", *settings,
                     "SECTION.KEY=VALUE for [node], [api] or [log]; overrides the file and the "
                     "environment; may be repeated");
  command.footer(R"(
On SIGTERM or SIGINT, the daemon stops when all targets have caught up or `drain_timeout`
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

void add_certificate_command(CLI::App& parent, StandaloneCommand& chosen) {
  const auto node = std::make_shared<std::string>();
  CLI::App& command = *parent.add_subcommand("certificate", "issue or renew a node's certificate");
  command.add_option("NODE", *node, "NAME=HOST[:PORT]")->required();
  command.footer(R"(
Uses the CA that godwit init --nodes wrote into the working directory, or next to --config. Writes
NAME/node.pem, and renews NAME/etcd.pem if it exists. The certificates are valid for 10 years.
NAME/node.pem also covers the name in the file shared_name, which init --shared-name writes.

Examples:
  godwit config certificate syd1=syd1.example.com)");
  command.callback([&chosen, node] {
    chosen = [node](const GlobalOptions& options, const Streams& streams) {
      return issue_node_certificate(*node, options, streams);
    };
  });
}

void add_daemon_commands(CLI::App& app, StandaloneCommand& chosen) {
  add_starter_command(app, chosen, "serve", "run a replicated S3 endpoint without a config file",
                      serve_stores)
      .footer(R"(
The first start generates an access key. The bucket NAME is the folder NAME/ in each store, and
existing folders are served too. For other settings, such as HTTPS, use godwit init and godwit run.
Your other godwit commands find this daemon by themselves. The exit codes are those of godwit run.

By default, a write is acknowledged when two stores hold it. With exactly two stores, writes
continue on one store while the other is lost, and godwit status reports the single copy.

If the first store already holds data, other programs may keep writing to it. godwit replicates
their edits. A file that they delete stays on the other stores.

Later starts recognise the stores in any order. To add a store or drop a lost one, change the list
and restart. If you drop the primary, another store takes over.

Examples:
  godwit serve /mnt/disk1/objects /mnt/disk2/objects
  godwit serve --mode async /srv/objects s3://copy-1 s3://copy-2)");
  add_init_command(app, chosen);
  add_run_command(app, chosen);
  add_recover_command(app, chosen);
}

}  // namespace godwit::cli

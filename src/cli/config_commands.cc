#include <fmt/format.h>

#include <memory>

#include "cli/service_command.h"
#include "config/config.h"
#include "store/coding/coding_spec.h"
#include "store/coding/key_file.h"

namespace godwit::cli {
namespace {

void describe_s3(Session& session, const config::S3Config& s3) {
  const objects::Config& config = s3.gateway;
  const std::string scheme = s3.certificate_file.empty() ? "http://" : "https://";
  session.output().line(
      fmt::format("s3 on {}{}: {}", scheme, s3.listen, counted(config.keys.size(), "access key")));
  for (const auto& [name, bucket] : config.buckets) {
    session.output().line(fmt::format("  {} = group {}{}", name, bucket.group,
                                      bucket.prefix.empty() ? "" : ", prefix " + bucket.prefix));
  }
  if (config.new_buckets_in.empty()) return;
  session.output().line("  clients create buckets in group " + config.new_buckets_in);
}

/// Validates a store's encryption key file. Normal config loading skips this, because a CLI user
/// may not be allowed to read the daemon's keys.
Result<void> check_keys(World& world, const std::string& name, StoreSpec spec) {
  GODWIT_TRY(const auto coding, coding::take_coding(spec));
  if (!coding || coding->key_file.empty()) return {};
  const auto keys = coding::load_keys(world, coding->key_file);
  if (!keys) return fail(Error(keys.error()).with_context(fmt::format("[stores.{}]", name)));
  return {};
}

Result<void> check_and_describe(Session& session, config::Config config) {
  GODWIT_CHECK(config::add_group_of_environment(session.world(), config));
  GODWIT_CHECK(config::check_listen_security(config.api));
  for (const auto& [name, spec] : config.stores) {
    GODWIT_CHECK(check_keys(session.world(), name, spec));
  }
  GODWIT_CHECK(check_places(config.groups, config.node.data_dir));
  session.output().line(fmt::format("{}: {}, {}", config.file.empty() ? "no file" : config.file,
                                    counted(config.stores.size(), "store"),
                                    counted(config.groups.size(), "group")));
  const auto location_of = [&config](const StoreConfig& store) {
    if (!store.node.empty() && config.layout.shared_stores.contains(store.name))
      return "the nodes of the region " + store.region;
    if (!store.node.empty()) return "the node " + store.node;
    return store.catalog.empty() ? store.url : store.url + " with its catalog in " + store.catalog;
  };
  for (const GroupConfig& group : config.groups) {
    const StoreConfig* const primary = group.find_store(group.configured_primary);
    if (primary == nullptr) {
      session.output().line(fmt::format("group {}: {} accepting writes", group.name,
                                        counted(group.stores.size(), "store")));
    } else {
      session.output().line(fmt::format("group {}: {} = {}, {}", group.name, primary->name,
                                        location_of(*primary),
                                        counted(group.stores.size() - 1, "target")));
    }
    for (const StoreConfig& store : group.stores) {
      if (&store == primary) continue;
      session.output().line(fmt::format("  {} = {}", store.name, location_of(store)));
    }
  }
  if (config.s3) describe_s3(session, *config.s3);
  return {};
}

/// Checks the chosen node's view of the config, or that of every node if none is chosen.
Task<int> check_config(Session& session, const std::string& file) {
  const auto load = [&](const std::string& node) {
    return config::load_config(session.world(), file.empty() ? session.config().file : file,
                               session.streams().working_directory, config::choose_node(node));
  };
  GODWIT_CO_TRY(const config::Config config, load(session.chosen_node()));
  if (config.unchosen_nodes.empty()) GODWIT_CO_CHECK(check_and_describe(session, config));
  for (const std::string& node : config.unchosen_nodes) {
    session.output().line("with --node " + node + ":");
    GODWIT_CO_TRY(config::Config view, load(node));
    GODWIT_CO_CHECK(check_and_describe(session, std::move(view)));
  }
  co_return kDone;
}

struct ReloadArguments {
  ServiceOptions service;
  bool dry_run = false;
  bool all = false;
};

Task<int> run_reload(Session& session, const ReloadArguments& a) {
  GODWIT_CO_TRY(ServiceClient client, ServiceClient::make(session, a.service));
  std::string query = a.dry_run ? "?dry_run=true" : "";
  if (a.all) query += a.dry_run ? "&at=all" : "?at=all";
  co_return co_await request_reload(session, client, query);
}

}  // namespace

CLI::App& add_config_command(CLI::App& app, ChosenCommand& chosen) {
  CLI::App& parent = *app.add_subcommand(
      "config", "check or reload the config, issue certificates, or move catalogs");
  parent.require_subcommand(1);
  parent.footer("\nExamples:\n  godwit config check\n  godwit config reload --dry-run");

  const auto file = std::make_shared<std::string>();
  CLI::App& check = add_command(parent, chosen, file, "check",
                                "validate godwit.toml and print a summary", check_config);
  check.add_option("FILE", *file, "file to check (default: the file that `run` would read)");
  check.footer("\nExamples:\n  godwit config check\n  godwit config check /etc/godwit/godwit.toml");

  const auto a = std::make_shared<ReloadArguments>();
  CLI::App& reload =
      add_service_command(parent, chosen, a, "reload",
                          "make a daemon reread its config, and report the changes", &run_reload);
  reload.add_flag("-n,--dry-run", a->dry_run, "report the changes without applying them");
  reload.add_flag("--all", a->all,
                  "also reload the other nodes, each from its own copy of the config");
  reload.footer(reload_footer("godwit config reload"));
  add_move_catalogs_command(parent, chosen);
  return parent;
}

}  // namespace godwit::cli

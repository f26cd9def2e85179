#include "daemon/daemon.h"

#include <optional>
#include <utility>

#include "daemon/service/service.h"
#include "node/interface/offline.h"

namespace godwit::daemon {
namespace {

/// Gives the stores of the environment's group the names in their markers. Those stores are named
/// after their first roles, and an operator may have swapped their variables since. `is_swapped`
/// keeps the finding for reloads, because the environment of a process does not change.
void name_by_markers(config::Config& config, std::optional<bool>& is_swapped) {
  GroupConfig& group = config.groups.front();
  std::string& first = group.stores.front().name;
  std::string& second = group.stores.back().name;
  if (!is_swapped) {
    is_swapped = node::are_names_swapped(group, {config.stores.at(first), config.stores.at(second)},
                                         group.health_check_timeout);
  }
  if (!*is_swapped) return;
  std::swap(first, second);
  group.configured_primary = first;
  std::swap(config.stores.at(first), config.stores.at(second));
  std::swap(config.regions.at(first), config.regions.at(second));
  config.detect.at(group.name).places = config.stores;
}

Result<config::Config> read_config(World& world, const DaemonOptions& options,
                                   std::optional<bool>& is_swapped) {
  GODWIT_TRY(config::Config config,
             config::load_config(world, options.config_file, options.working_directory,
                                 options.overrides));
  if (!config.unchosen_nodes.empty()) {
    return fail(Error(Code::invalid_argument, "the config lists several nodes, and none is chosen")
                    .with_hint("pass --node NAME, or set GODWIT_NODE"));
  }
  if (!config.groups.empty()) return config;
  GODWIT_CHECK(config::add_group_of_environment(world, config));
  if (config.groups.empty()) {
    return fail(Error(Code::invalid_argument, "the config defines no group")
                    .with_hint("add [groups.NAME], or set PRIMARY_BUCKET and SECONDARY_BUCKET"));
  }
  name_by_markers(config, is_swapped);
  return config;
}

}  // namespace

DaemonEnd run_daemon(const DaemonOptions& options, std::ostream& log) {
  RealWorld world({.blocking_threads = Service::kBlockingThreads});
  std::optional<bool> is_swapped;
  const auto read = [&] { return read_config(world, options, is_swapped); };
  Result<config::Config> config = read();
  if (!config) {
    log << "godwit: " << config.error().to_string() << "\n";
    return DaemonEnd::bad_config;
  }
  Service service(world, *std::move(config), read, log);
  return run_service(world, service, options.on_ready);
}

}  // namespace godwit::daemon

#include "node/config/group_config.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "node/config/plan.h"

namespace godwit {
namespace {

using node::invalid_config;
using node::invalid_value;

bool has_target_settings(const StoreConfig& store) {
  const auto settings_of = [](const StoreConfig& each) {
    return std::tuple(each.priority, each.is_read_replica, each.sync_timeout,
                      each.max_retry_attempts, each.retry_delay, each.max_retry_delay, each.workers,
                      each.bandwidth);
  };
  return settings_of(store) != settings_of({});
}

Result<GroupConfig> from_primary_and_targets(const ReplicationConfig& config) {
  if (!config.replicas.empty()) {
    return invalid_config("`replicas` applies only to a topology without a primary",
                          "set the `topology`, or name a `primary` and `targets`");
  }
  if (config.primary.is_read_replica) {
    return invalid_value("primary.is_read_replica", "a read replica cannot be the primary",
                         "remove the setting");
  }
  StoreConfig primary = config.primary;
  if (primary.name.empty()) primary.name = "primary";
  // NOLINTNEXTLINE(*-slicing): only the common settings are copied.
  GroupConfig group{config, config.targets, primary.name};
  group.stores.insert(group.stores.begin(), std::move(primary));
  return group;
}

Result<GroupConfig> from_replicas(const ReplicationConfig& config) {
  const StoreConfig& primary = config.primary;
  if (!primary.url.empty() || primary.store || !primary.node.empty() || !config.targets.empty()) {
    return invalid_config(fmt::format("the topology {} has no `primary` and no `targets`",
                                      to_string(config.topology)),
                          "list all stores in `replicas`");
  }
  if (std::ranges::any_of(config.replicas, has_target_settings)) {
    return invalid_value("replicas",
                         "the settings of a target apply only to a group with a primary",
                         "keep the defaults of the settings from `priority` to `bandwidth`");
  }
  // NOLINTNEXTLINE(*-slicing): only the common settings are copied.
  return GroupConfig{config, config.replicas};
}

}  // namespace

const StoreConfig* GroupConfig::find_store(std::string_view store) const {
  const auto found = std::ranges::find(stores, store, &StoreConfig::name);
  return found == stores.end() ? nullptr : &*found;
}

std::vector<StoreConfig> GroupConfig::remote_stores() const {
  std::vector<StoreConfig> remote = stores;
  std::erase_if(remote, [](const StoreConfig& store) { return store.node.empty(); });
  return remote;
}

Result<void> GroupConfig::validate() const {
  GODWIT_CHECK(node::make_plan(*this));
  return {};
}

Result<GroupConfig> to_group_config(const ReplicationConfig& config) {
  return config.topology == Topology::primary_replica ? from_primary_and_targets(config)
                                                      : from_replicas(config);
}

Result<void> ReplicationConfig::validate() const {
  GODWIT_TRY(const GroupConfig group, to_group_config(*this));
  return group.validate();
}

Result<void> check_places(std::span<const ReplicationConfig> groups, const std::string& data_dir) {
  std::vector<GroupConfig> converted;
  for (const ReplicationConfig& config : groups) {
    GODWIT_TRY(GroupConfig group, to_group_config(config));
    converted.push_back(std::move(group));
  }
  return check_places(converted, data_dir);
}

}  // namespace godwit

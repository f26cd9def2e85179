#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>

#include "node/core/membership.h"
#include "node/interface/failover_commands.h"
#include "node/interface/open_group.h"
#include "repair/jobs.h"

namespace godwit::node {

/// The state that the parts of an OpenGroup share.
struct Core : GroupResources {
  explicit Core(GroupResources resources) : GroupResources(std::move(resources)) {}

  /// REQUIRES: the group has a primary.
  [[nodiscard]] primary::PrimaryReplica& primary_role() const {
    GODWIT_ASSERT(with_primary != nullptr);
    return *with_primary;
  }

  /// The settings of each local store that has been in the group, by name.
  std::map<std::string, StoreConfig> used_stores;
  std::unique_ptr<group::RoutedGroup> routed;
  group::Group* stores = nullptr;                   ///< `routed`, or the stores underneath it
  primary::PrimaryReplica* with_primary = nullptr;  ///< `routed`, if it has a primary
  std::unique_ptr<peers::Links> links;
  std::optional<repair::Jobs> jobs;
  std::optional<Membership> membership;
  std::optional<FailoverCommands> commands;  ///< present if the group has a primary
  TaskGroup replays{world.executor()};
};

// `core` must outlive the results.
[[nodiscard]] std::unique_ptr<Targets> targets_of(Core& core);
[[nodiscard]] std::unique_ptr<Failover> failover_of(Core& core);
[[nodiscard]] std::unique_ptr<Upkeep> upkeep_of(Core& core);
[[nodiscard]] std::unique_ptr<Archive> archive_of(Core& core);
[[nodiscard]] std::unique_ptr<OtherNodes> other_nodes_of(Core& core);
[[nodiscard]] std::unique_ptr<Shutdown> shutdown_of(Core& core);

[[nodiscard]] inline FailoverCommands::Parts command_parts_of(group::Group& stores) {
  return {stores.events(), stores.replicas().failures(), [&stores](const std::string& store) {
            return stores.replicas().find(store).has_value();
          }};
}

}  // namespace godwit::node

#pragma once

#include <string>
#include <vector>

#include "group/group.h"
#include "node/config/plan.h"
#include "peers/links.h"

// Converts a validated GroupConfig to the options of the replication and networking code.
namespace godwit::node {

[[nodiscard]] group::TargetRole role_of(const StoreConfig& target);
/// Returns this node's identity and the settings that must be equal on all nodes.
[[nodiscard]] peers::NodeInfo node_info_of(const GroupConfig& config, const Plan& plan);
/// Withdraws the settings that need not be equal any more in a group with `state`.
void update_settings(peers::Links& links, const GroupState& state);
/// Returns the addresses of the replicas that other nodes serve.
[[nodiscard]] Result<std::vector<peers::RemoteOptions>> remote_replicas_of(
    const GroupConfig& config);
/// Returns the options that all topologies share. Does not set the primary.
[[nodiscard]] Result<group::GroupOptions> group_options_of(
    const GroupConfig& config, const Plan& plan, std::vector<replica::RemoteReplica*> remote);
/// Returns the name of a target's `is_read_replica` in peers::NodeInfo::settings.
[[nodiscard]] inline std::string read_replica_setting(const std::string& target) {
  return "is_read_replica of " + target;
}

}  // namespace godwit::node

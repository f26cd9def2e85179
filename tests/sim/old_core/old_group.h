#pragma once

#include "node/core/core.h"
#include "sim/cluster.h"

// The inside of the groups that old_group.cc opens, for this folder and for the scripted tests of
// the old core. REQUIRES, for each function: the group is open.
namespace godwit::sim {

[[nodiscard]] node::Core& core_of(SimGroup& group);

[[nodiscard]] inline node::Core& core_of(const Cluster::GroupRunner& runner) {
  return core_of(*runner.group);
}
[[nodiscard]] inline group::Group& stores_of(const Cluster::GroupRunner& runner) {
  return *core_of(runner).stores;
}
/// REQUIRES: the group has a primary.
[[nodiscard]] inline primary::PrimaryReplica& primary_role(const Cluster::GroupRunner& runner) {
  return core_of(runner).primary_role();
}

}  // namespace godwit::sim

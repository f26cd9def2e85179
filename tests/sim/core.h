#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "kv/database.h"
#include "node/interface/open_group.h"

// A simulated process opens its group here, and then drives the group as a daemon does, through
// node::OpenGroup. `node::open_group` cannot take the place of this header, because that function
// opens real stores and catalogs.
namespace godwit::sim {

/// Small values let a short run with small bodies reach staging and checkpoints. The defaults are
/// those of a daemon.
struct LogTuning {
  Bytes max_inline_size = 64 * kKiB;
  std::optional<std::size_t> segments_per_checkpoint = {};
  std::optional<Duration> pause_after_loss = {};  ///< replaces `FailoverConfig::write_pause`
};

/// Everything that a simulated process gives to a group. All references must outlive the group.
struct GroupSetup {
  /// Lists all stores, without URLs. Only the stores of other nodes have a `node`.
  GroupConfig config;
  std::map<std::string, std::unique_ptr<Store>> local_stores = {};
  kv::Engine& engine;  ///< holds the catalogs
  http::Transport& to_nodes;
  LogSink& log;
  Context background;  ///< see `node::GroupResources`
  node::Hosting hosting = {};
  Coordinator* coordinator = nullptr;  ///< only for a group with a primary and several nodes
  bool has_shared_coordinator = false;
  /// Replaces `config.read_preference` by a random one, because S3 requests cannot carry their own.
  bool varies_read_preference = false;
  LogTuning tuning = {};
};

/// An open group, and the few things that the simulation needs although the interface lacks them.
class SimGroup : public node::OpenGroup {
 public:
  /// Returns the group's state as this node knows it, or null if the group has no primary. Unlike
  /// the status, the state is cheap enough to read at every request, and tells a forced failover.
  [[nodiscard]] virtual const GroupState* state() const = 0;
  /// Returns true if this node would now accept a write as the primary.
  [[nodiscard]] virtual bool is_serving() = 0;
  /// Takes the place of `Targets::add`, which would open a real store.
  [[nodiscard]] virtual Task<void> add_target(const Context& context, std::string name,
                                              std::unique_ptr<Store> store) = 0;
};

/// Opens a group, and listens for its other nodes. Leaves nothing open on failure.
/// Errors: those of `node::open_log_group`.
[[nodiscard]] Task<std::unique_ptr<SimGroup>> open_group(const Context& context, GroupSetup setup);

/// Returns the status of the target `store`, or null if `status` has no such target.
[[nodiscard]] inline const TargetStatus* find_target(const GroupStatus& status,
                                                     const std::string& store) {
  const auto found = std::ranges::find(status.targets, store, &TargetStatus::name);
  return found == status.targets.end() ? nullptr : &*found;
}

/// Returns true if `store` is the primary or a target in `status`.
[[nodiscard]] inline bool has_store(const GroupStatus& status, const std::string& store) {
  return status.primary == store || find_target(status, store) != nullptr;
}

}  // namespace godwit::sim

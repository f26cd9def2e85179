#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "daemon/changes/change_detector.h"
#include "daemon/common/event_record.h"
#include "daemon/common/line_log.h"
#include "daemon/monitoring/drill.h"
#include "daemon/monitoring/node_state.h"
#include "node/calls/host.h"

namespace godwit::daemon {

/// The condition of a group at one moment.
struct Observation {
  std::optional<GroupStatus> status;  ///< absent unless the group is open
  std::vector<Attention> problems;
  std::string last_drill = "null";  ///< `DrillRecord::last`, as text
};

/// The daemon's state for one shard of one group.
struct ServedGroup {
  std::shared_ptr<const GroupConfig> config;  ///< immutable; replaced on every change
  config::DetectConfig detect;
  std::unique_ptr<node::Host> host;          ///< null until the group is open
  std::optional<Error> failure;              ///< why opening failed; cleared only by a restart
  std::unique_ptr<ChangeDetector> detector;  ///< null if change detection is off
  std::unique_ptr<DrillRecord> drills;
  std::shared_ptr<EventRecord> record;

  /// Removes a store that has left the group from `config`. The configured primary keeps its entry,
  /// without which the config would be invalid.
  void forget_store(const std::string& store);
  /// Returns the status and all current problems, including those of `node` that affect the group.
  /// Every report of a problem starts here. Sends no request to a store or to another node.
  /// Errors: those of `node::Host::call`.
  [[nodiscard]] Task<Observation> observe(const NodeState& node) const;
};

/// The result of closing one group.
struct GroupClosing {
  std::string name;
  Result<CloseReport> report;
};

/// Writes an event of `group` to the log. Thread-safe.
void log_event(LineLog& log, const std::string& group, const Event& event);

/// Creates `node.data_dir`, or restricts it to its owner. `Groups::open` also does so.
[[nodiscard]] asio::awaitable<void> make_data_dir_private(World& world,
                                                          const config::Config& config);

/// Opens and owns one shard of all configured groups. Use only on the main event loop. Each group
/// runs on another event loop, and is reached through its `host`.
class Groups {
 public:
  /// Receives the events of a group, on any thread.
  using Publish = std::function<void(const std::string& group, const Event&)>;
  /// Returns the way in which a group listens for other nodes.
  using ListenerOf = std::function<http::ServerFactory(const std::string& group)>;

  /// `world` and `log` must outlive this object.
  Groups(World& world, LineLog& log, Publish publish, node::Hosting hosting)
      : world_(world), log_(log), publish_(std::move(publish)), hosting_(std::move(hosting)) {}
  /// Creates a *blueprint*, which is never opened. A blueprint follows the reloads, and so has the
  /// running settings for the shards that this node takes over later.
  Groups(World& world, LineLog& log) : world_(world), log_(log), is_blueprint_(true) {}

  /// Returns `whole` with the folders, keys and addresses of this shard.
  [[nodiscard]] GroupConfig in_shard(GroupConfig whole, const config::Layout& layout) const;
  [[nodiscard]] const node::Hosting& hosting() const { return hosting_; }
  /// Lists the configured groups as "not open yet". Call first. Errors: those of `check_places`.
  [[nodiscard]] Result<void> prepare(const config::Config& config);
  /// Opens all groups concurrently. Logs the groups that fail and serves the rest.
  /// Errors: if no group opens, the error of the first group by name. A shard that
  /// another node can take over fails with any of its groups.
  [[nodiscard]] Task<void> open(const config::Config& config, ListenerOf listener_of);
  /// Closes all open groups concurrently (see `ReplicatedStore::close`). The objects stay valid,
  /// because requests and jobs may still refer to them.
  [[nodiscard]] asio::awaitable<std::vector<GroupClosing>> close(Duration drain);
  /// Adds an event to those of the group `name`. If the group is not open or is overloaded, only
  /// the subscribers and the log receive the event.
  [[nodiscard]] asio::awaitable<void> emit(std::string name, Event event);

  // These methods change an open group and its `config`. They return the errors of the functions
  // in node/session/admin.h; `add_target` also those of `check_places`.
  [[nodiscard]] Task<void> add_target(ServedGroup& group, StoreConfig target);
  [[nodiscard]] static Task<void> remove_target(ServedGroup& group, const std::string& target);
  /// Like `remove_target`, but returns at once, and the store leaves when it is not needed.
  [[nodiscard]] static Task<void> retire_target(ServedGroup& group, const std::string& target);
  /// Applies the settings that `store` has while it is a target.
  [[nodiscard]] static Task<void> set_role(ServedGroup& group, StoreConfig store);
  [[nodiscard]] static Task<void> set_workers(ServedGroup& group, const std::string& target,
                                              std::size_t workers);
  /// Adds and removes other nodes' stores to match `wanted`. See node::Targets::set_remote.
  [[nodiscard]] static Task<void> set_remote_stores(ServedGroup& group, const GroupConfig& wanted);
  /// Renews the token and the certificate for other nodes, but leaves `config` unchanged.
  [[nodiscard]] static Task<void> renew_nodes(ServedGroup& group, const NodeLink& link);

  /// Returns an open group, or one of a blueprint.
  /// Errors: not_found (with a suggestion); unavailable if it is not open.
  [[nodiscard]] Result<ServedGroup*> find(const std::string& name);
  [[nodiscard]] const std::map<std::string, ServedGroup>& all() const { return groups_; }
  [[nodiscard]] std::map<std::string, ServedGroup>& all() { return groups_; }
  [[nodiscard]] bool all_open() const;

 private:
  [[nodiscard]] Result<void> check_location(const ServedGroup& group,
                                            const StoreConfig& target) const;
  [[nodiscard]] asio::awaitable<void> open_group(ServedGroup& group, http::ServerFactory listen);
  [[nodiscard]] asio::awaitable<void> publish_events(node::Host& host, const ServedGroup& group);

  World& world_;
  LineLog& log_;
  const Publish publish_ = {};
  const node::Hosting hosting_ = {};
  const bool is_blueprint_ = false;
  std::map<std::string, ServedGroup> groups_;
  std::string data_dir_;  ///< parent of the groups' data directories
};

}  // namespace godwit::daemon

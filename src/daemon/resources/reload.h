#pragma once

#include <string>
#include <vector>

#include "config/config.h"
#include "daemon/common/reload.h"
#include "daemon/resources/groups.h"
#include "daemon/resources/s3_endpoint.h"

namespace godwit::daemon {

/// Applies the config changes that do not need a restart. See "Start, stop, reload" in
/// docs/reference/daemon.md. Use only on the main event loop.
class Reload : private CommonReload {
 public:
  /// The parts of the service that a reload updates. `config` is the running config.
  struct Components {
    config::Config& config;
    ApiComponents api;
    std::vector<Groups*> shards;        ///< those of this node, and then any blueprint
    std::vector<S3Endpoint*> gateways;  ///< of those shards
    /// Renew the credentials of the `RoutedPorts`.
    std::function<Result<void>(const http::TlsOptions&)> renew_s3_port;
    std::function<Result<void>(const NodeLink&)> renew_node_port;
    /// Returns the status of a group, for a blueprint.
    std::function<Task<GroupStatus>(const std::string&)> status_of;
  };

  /// A dry run changes only `running.config`, so pass a copy of the running config. A dry run
  /// assumes that the other components would accept each change.
  Reload(const Components& running, const config::Config& new_config, ReloadMode mode);

  /// Applies the changes and reports any that were refused. Call once.
  [[nodiscard]] asio::awaitable<ReloadReport> run();

 private:
  [[nodiscard]] asio::awaitable<void> apply_s3();
  [[nodiscard]] asio::awaitable<void> apply_cluster_secret();
  [[nodiscard]] asio::awaitable<void> apply_providers();
  void apply_credential_files();
  [[nodiscard]] asio::awaitable<void> apply_unused_nodes();
  void apply_definitions(const std::string& section);
  [[nodiscard]] asio::awaitable<void> apply_group(const GroupConfig& wanted);
  [[nodiscard]] asio::awaitable<void> apply_to_shard(const GroupConfig& whole);
  void apply_layout();
  void apply_hook_secret(ServedGroup& group, const std::string& name);
  [[nodiscard]] asio::awaitable<void> apply_nodes(ServedGroup& group, const GroupConfig& wanted);
  [[nodiscard]] asio::awaitable<bool> apply_primary(ServedGroup& group, const GroupConfig& wanted);
  [[nodiscard]] Task<void> change_primary(ServedGroup& group, const GroupConfig& wanted);
  [[nodiscard]] asio::awaitable<void> apply_regions(ServedGroup& group, const GroupConfig& wanted);
  [[nodiscard]] asio::awaitable<void> apply_targets(ServedGroup& group, const GroupConfig& wanted);
  [[nodiscard]] asio::awaitable<void> apply_target(ServedGroup& group, const StoreConfig& wanted);
  [[nodiscard]] asio::awaitable<void> apply_role(ServedGroup& group, const StoreConfig& wanted);

  void note_departure(const std::string& group, const std::string& store);
  /// Runs `change`, except in a dry run.
  [[nodiscard]] Task<void> perform(Task<void> change) const;
  /// Performs `change` at every gateway, and returns the first error.
  template <class T>
  [[nodiscard]] Task<void> at_gateways(Task<void> (S3Endpoint::*change)(const T&), T value) const;

  Components running_;
  Groups* shard_ = nullptr;  ///< the one of `running_.shards` that is being changed
  const config::Config& new_config_;
};

}  // namespace godwit::daemon

#pragma once

#include "node/core/primary.h"
#include "primary/local_set.h"

namespace godwit::node {

/// Returns the options of the store `store` in the group `config`.
[[nodiscard]] log::MemberOptions member_options_of(const GroupConfig& config,
                                                   const StoreConfig& store);

/// Returns the options that do not depend on the topology.
[[nodiscard]] log::GroupOptions group_options_of(const GroupConfig& config);

[[nodiscard]] inline group::StatusLimits limits_of(const GroupConfig& config,
                                                   const AlertLimits& alerts) {
  return {alerts.lag.value_or(config.max_replication_lag), alerts.queue};
}

/// Opens and owns the stores of this process and their catalogs.
class LogStores {
 public:
  /// The arguments must outlive this object.
  LogStores(World& world, const GroupConfig& config, const LogGroupSetup& setup)
      : world_(world), config_(config), setup_(setup) {}

  // Errors of both calls: those of LogGroupSetup::open_store, and of the catalog.

  /// Opens those of `stores` that this process serves. Errors: also those of `check_apart`, before
  /// any catalog exists.
  [[nodiscard]] Task<std::vector<log::ReplicaSet::Setup>> open_local(
      const Context& context, std::vector<StoreConfig> stores);
  /// Opens a store that joins the running group.
  [[nodiscard]] Task<log::ReplicaSet::Setup> add(const Context& context, const StoreConfig& store);

  /// Sets log::ReplicaOptions::stored_group of `stores`, and of the stores that are opened later.
  /// Errors: those of `recall_stored_group`.
  [[nodiscard]] Task<void> recall_names(const Context& context,
                                        std::span<log::ReplicaSet::Setup> stores);
  /// REQUIRES: the group has been closed.
  [[nodiscard]] Task<void> close();

 private:
  struct OpenStore {
    Store& store;
    std::string catalog_directory;
  };

  [[nodiscard]] Task<OpenStore> open_store(const Context& context, const StoreConfig& store,
                                           LogGroupSetup::Occasion occasion);
  [[nodiscard]] Task<log::ReplicaSet::Setup> add_catalog(const StoreConfig& store,
                                                         const OpenStore& member);

  World& world_;
  const GroupConfig& config_;
  const LogGroupSetup& setup_;
  std::string stored_group_;
  std::vector<std::unique_ptr<Store>> stores_;
  std::map<std::string, std::unique_ptr<kv::Database>> databases_;  ///< by directory
};

/// `nodes` is null if this process serves all stores. The arguments must outlive the result.
[[nodiscard]] std::unique_ptr<Targets> targets_of(log::PrimaryGroup& group, LogStores& stores,
                                                  const GroupConfig& config,
                                                  const NodesSetup* nodes);

}  // namespace godwit::node

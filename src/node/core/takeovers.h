#pragma once

#include "node/stores/hosting.h"
#include "primary/replica_set.h"

namespace godwit::node {

/// Prefers a *takeover*, by another node of the primary's region, to a failover. A takeover keeps
/// the store, and so loses no write (decision 69). Thread safety: engine executor only.
class Takeovers {
 public:
  /// The arguments must outlive this object.
  Takeovers(World& world, const GroupConfig& config, const Hosting& hosting)
      : config_(config), hosting_(hosting), watching_(world.executor()) {}

  /// Offers the shard to the region's other nodes whenever one of this node's `stores` is down.
  void start(log::ReplicaSet& stores, const Context& background);
  [[nodiscard]] asio::awaitable<void> stop();
  /// Fails with unavailable while an automatic failover should wait for a takeover.
  [[nodiscard]] Result<void> check_none_expected(log::ReplicaSet& stores) const;

 private:
  [[nodiscard]] bool offer_shard(log::ReplicaSet& stores) const;
  [[nodiscard]] asio::awaitable<void> watch(log::ReplicaSet& stores, Context background);

  const GroupConfig& config_;
  const Hosting& hosting_;
  CancelSource stop_;
  TaskGroup watching_;
};

}  // namespace godwit::node

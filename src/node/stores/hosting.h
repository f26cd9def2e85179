#pragma once

#include <memory>
#include <string>

#include "coordination/etcd.h"
#include "coordination/owner_directory.h"
#include "coordination/tenure.h"
#include "http/server.h"
#include "node/config/group_config.h"
#include "store/shard.h"

namespace godwit {
class TraceListener;
}

namespace godwit::node {

/// How a daemon hosts a Session. The default is a whole group with a port of its own.
struct Hosting {
  Shard shard = {};
  http::ServerFactory listen = http::listen;  ///< for the other nodes
  /// Set if any region has several nodes. Must outlive the session.
  const OwnerDirectory* owners = nullptr;
  std::shared_ptr<TraceListener> traces = {};  ///< replaces `GroupSettings::observer`

  // The remaining fields are set if this node shares its stores with the nodes of its region.
  std::shared_ptr<Tenure> tenure = {};
  std::string region = {};
  std::string node = {};
  EtcdConfig etcd = {};  ///< holds the shard's state, even if the group has no other region

  /// Returns true if another node serves the shard, or will do so once this node closes it.
  [[nodiscard]] bool has_successor() const;
  /// Tells Ownership whether this node has lost a store or catalog of `group`. Returns true while
  /// another node of the region may take the shard over, for which a failover must wait.
  [[nodiscard]] bool offer_shard(const std::string& group, bool is_failing) const;
  /// Returns how much of `wanted` a closing session may wait for its targets. The clients of a
  /// successor wait that long too.
  [[nodiscard]] Duration limit_drain(Duration wanted) const;
};

/// Returns the options for calling `etcd` on behalf of the group `config`.
[[nodiscard]] etcd::Options etcd_options_of(const EtcdConfig& etcd, const GroupConfig& config);

/// Checks, before any shard opens, that this node's stores and catalogs suit `shards` shards.
/// Ignores unreachable stores, which each shard checks later. Changes nothing.
/// Errors: those of `replica::check_marker_names` and `check_place`.
[[nodiscard]] Task<void> check_sharding(const Context& context, const GroupConfig& config,
                                        std::uint32_t shards);

/// Like `check_sharding`, but also writes and deletes a small object in each store.
/// Additional errors: those of the stores, except no_space.
[[nodiscard]] Task<void> test_storage(const Context& context, const GroupConfig& config,
                                      std::uint32_t shards);

}  // namespace godwit::node

#pragma once

#include "daemon/front/local_shards.h"
#include "daemon/front/merge.h"

namespace godwit::daemon {

/// What a request to the HTTP API needs in order to reach the shards.
struct ShardedGroup {
  ApiService& front;
  const config::Config& config;
  const Addresses& addresses;
  const LocalShards& local;
  TunnelClient& tunnels;
};

/// The condition of a sharded group at one moment.
struct ShardsObservation {
  std::vector<ShardStatus> shards;
  std::vector<Attention> problems;  ///< from `sharding_problems`
};

/// Asks this region's owners of all shards for their status, and waits for at most three seconds.
/// Use only on the main event loop.
[[nodiscard]] asio::awaitable<ShardsObservation> observe_shards(Context context,
                                                                ShardedGroup group);

/// Executes an authorized request as one group would. A request about a key or a bucket goes to
/// that shard. Other requests go to all shards, and their responses are merged. A change that fails
/// at some shards stays in effect at the others, and can be repeated.
/// Use only on the main event loop.
[[nodiscard]] Task<Reply> serve_as_one_group(ShardedGroup group, const RouteInfo& route,
                                             ApiRequest request);

}  // namespace godwit::daemon

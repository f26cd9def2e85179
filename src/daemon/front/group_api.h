#pragma once

#include "daemon/front/local_shards.h"

namespace godwit::daemon {

/// What a request to the HTTP API needs in order to reach the shards.
struct ShardedGroup {
  ApiService& front;
  const config::Config& config;
  const Addresses& addresses;
  const LocalShards& local;
  TunnelClient& tunnels;
};

/// Executes an authorized request as one group would. A request about a key or a bucket goes to
/// that shard. Other requests go to all shards, and their responses are merged. A change that fails
/// at some shards stays in effect at the others, and can be repeated.
/// Use only on the main event loop.
[[nodiscard]] Task<Reply> serve_as_one_group(ShardedGroup group, const RouteInfo& route,
                                             ApiRequest request);

}  // namespace godwit::daemon

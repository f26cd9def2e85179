#pragma once

#include "daemon/front/local_shards.h"
#include "peers/tunnel_server.h"

namespace godwit::daemon {

/// The handlers of the front's ports, except for the API. Use only on the main event loop.
class Router {
 public:
  /// The arguments must outlive this object.
  Router(ApiService& front, const config::Config& config, const Addresses& addresses,
         LocalShards& local, TunnelClient& tunnels)
      : front_(front), config_(config), addresses_(addresses), local_(local), tunnels_(tunnels) {}

  /// Passes an S3 request to its bucket's shard, on this node or through a tunnel.
  [[nodiscard]] asio::awaitable<void> serve_s3(http::Exchange& exchange);
  /// Serves the port for other nodes: tunnels, and the calls of other regions.
  [[nodiscard]] asio::awaitable<void> serve_node(http::Exchange& exchange);
  /// Serves the tunnels from this process to its own shards.
  [[nodiscard]] asio::awaitable<void> serve_loopback(http::Exchange& link);

 private:
  [[nodiscard]] asio::awaitable<bool> deliver(Door door, std::uint32_t shard,
                                              http::Exchange& exchange);

  ApiService& front_;
  const config::Config& config_;
  const Addresses& addresses_;
  LocalShards& local_;
  TunnelClient& tunnels_;
  peers::TunnelServer server_{front_.world(),
                              front_.log(),
                              addresses_,
                              tunnels_,
                              {std::bind_front(&LocalShards::is_open, &local_),
                               std::bind_front(&LocalShards::why_closed, &local_),
                               std::bind_front(&Router::deliver, this)}};
};

}  // namespace godwit::daemon

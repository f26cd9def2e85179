#pragma once

#include "daemon/front/local_shards.h"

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
  [[nodiscard]] asio::awaitable<std::optional<Tunnelled>> accept(http::Exchange& link,
                                                                 std::string tokens);
  [[nodiscard]] asio::awaitable<void> deliver(http::Exchange& link, Tunnelled request);
  [[nodiscard]] asio::awaitable<void> deliver_to_shard(http::Exchange& link,
                                                       const Tunnelled& request);

  ApiService& front_;
  const config::Config& config_;
  const Addresses& addresses_;
  LocalShards& local_;
  TunnelClient& tunnels_;
  const std::uint64_t process_ = front_.world().random();  ///< see ClockReading
  http::LoginThrottle logins_{front_.log(), "s3"};
};

}  // namespace godwit::daemon

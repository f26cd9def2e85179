#pragma once

#include <functional>
#include <string>

#include "peers/tunnel.h"

namespace godwit::peers {

/// The receiving end of the tunnels. Admits a request to a shard only in the tenure that the sender
/// has named, and a write only while its permit lasts. Use only on the event loop of `client`.
class TunnelServer {
 public:
  /// The shards of this node.
  struct Shards {
    std::function<bool(std::uint32_t shard)> is_open;
    std::function<std::string(std::uint32_t shard)> why_closed;
    /// Serves a request, also one for `Door::node`. Returns false if it has not touched the
    /// request.
    std::function<asio::awaitable<bool>(Door, std::uint32_t shard, http::Exchange&)> serve;
  };

  /// `client` opens this node's own tunnels. The references must outlive this object.
  TunnelServer(World& world, LogSink& log, const Addresses& addresses, TunnelClient& client,
               Shards shards)
      : world_(world),
        addresses_(addresses),
        client_(client),
        shards_(std::move(shards)),
        logins_(log, "s3") {}

  /// Serves a request for `kTunnelPath` if it has one of `tokens` (see http::check_token).
  [[nodiscard]] asio::awaitable<void> answer(http::Exchange& link, std::string tokens);

 private:
  [[nodiscard]] asio::awaitable<void> answer_for_node(http::Exchange& link,
                                                      const Tunnelled& request);
  [[nodiscard]] asio::awaitable<void> answer_for_shard(http::Exchange& link,
                                                       const Tunnelled& request);

  World& world_;
  const Addresses& addresses_;
  TunnelClient& client_;
  const Shards shards_;
  const std::uint64_t process_ = world_.random();  ///< see ClockReading
  http::LoginThrottle logins_;
};

}  // namespace godwit::peers

#pragma once

#include "daemon/resources/served_shard.h"
#include "peers/tunnel_server.h"

namespace godwit::daemon {

class Service;

/// Listens on the ports that several groups or shards share, and takes each request to its shard,
/// on this node or through a tunnel. An ordinary daemon with one group has no such port.
/// Use only on the main event loop.
class Router {
 public:
  /// `config` is the running config of `service`. Both must outlive this object.
  Router(Service& service, const config::Config& config);

  /// Errors: those of `http::listen`.
  [[nodiscard]] Result<void> open();
  /// Closes the ports. Call after the shards have closed. `api`, which may be null,
  /// stops together with the port of the other clients.
  [[nodiscard]] asio::awaitable<void> close(http::Server* api);
  // Errors: those of `http::Server::renew_certificate`.
  [[nodiscard]] Result<void> renew_s3_port(const http::TlsOptions& own);
  [[nodiscard]] Result<void> renew_node_port(const NodeLink& link);

  [[nodiscard]] RoutedPorts ports() const;
  [[nodiscard]] peers::Addresses& addresses() { return addresses_; }
  [[nodiscard]] peers::TunnelClient& tunnels() { return tunnels_; }

 private:
  [[nodiscard]] asio::awaitable<void> serve_s3(http::Exchange& exchange);
  [[nodiscard]] asio::awaitable<void> serve_node(http::Exchange& exchange);
  [[nodiscard]] asio::awaitable<void> serve_loopback(http::Exchange& link);
  [[nodiscard]] asio::awaitable<bool> deliver(peers::Door door, std::uint32_t index,
                                              http::Exchange& exchange);
  [[nodiscard]] bool is_open(std::uint32_t index) const;

  Service& service_;
  const config::Config& config_;
  peers::Addresses addresses_;
  peers::TunnelClient tunnels_;
  peers::TunnelServer server_;
  std::unique_ptr<http::Server> s3_;
  std::unique_ptr<http::Server> nodes_;
  std::unique_ptr<http::Server> loopback_;  ///< for the tunnels to this node's own shards
};

}  // namespace godwit::daemon

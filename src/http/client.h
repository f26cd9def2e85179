#pragma once

#include <functional>
#include <memory>

#include "http/transport.h"

namespace godwit::http {

struct ClientOptions {
  Duration connect_timeout = std::chrono::seconds(10);  ///< covers DNS, TCP and the TLS handshake
  Duration idle_timeout = std::chrono::seconds(60);     ///< maximum time without any I/O progress
  Duration keep_alive = std::chrono::seconds(50);       ///< lifetime of an idle pooled connection
  /// Maximum connections per host in each quota (`Lane`). More requests wait in FIFO order.
  std::size_t connections_per_host = 256;
  TlsOptions tls;  ///< default for requests without their own TLS options
  /// If set, is called immediately before each write of a request, which fails unless it is true.
  std::function<bool()> may_send = {};
  /// If set, all requests go to the Unix socket at this path (unix_socket.h), without TLS.
  std::string socket = {};
};

/// Cumulative counters of a client.
struct ClientStats {
  std::uint64_t requests = 0;
  std::uint64_t connections = 0;
  Bytes sent = 0;
  Bytes received = 0;
};

/// HTTP/1.1 client over TCP and TLS 1.2 or later, with a keep-alive pool per server. Proxy settings
/// are read from the environment once per server. Timeouts are polled, so they fire up to 0.2 s
/// late. Await close() before destroying the client, and send no requests after close().
class Client : public Transport {
 public:
  [[nodiscard]] virtual const ClientStats& stats() const = 0;
};

/// Creates a client without doing I/O. TLS files are loaded on the first https request.
[[nodiscard]] std::unique_ptr<Client> make_client(World& world, ClientOptions options = {});

}  // namespace godwit::http

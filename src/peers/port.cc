#include "peers/port.h"

#include "http/url.h"

namespace godwit::peers {

Result<http::ServerOptions> port_options_of(const NodeLink& link, LogSink& log) {
  // Each other node may have hundreds of copies and forwarded calls in flight.
  constexpr std::size_t kMaxConnections = 4096;
  // A forwarded call has its arguments in a header.
  constexpr std::size_t kMaxHead = 128 * kKiB;
  GODWIT_TRY(const http::Url url, http::parse_url("http://" + link.listen));
  return http::ServerOptions{.address = url.endpoint.host,
                             .port = url.endpoint.port,
                             .max_head = kMaxHead,
                             .max_connections = kMaxConnections,
                             // A node that relays a download to a slow client reads in rare bursts.
                             .send_timeout = std::chrono::minutes(10),
                             .certificate_file = link.certificate_file,
                             .key_file = link.key_file,
                             .client_ca_file = link.client_ca_file,
                             .log = &log,
                             .name = "nodes"};
}

}  // namespace godwit::peers

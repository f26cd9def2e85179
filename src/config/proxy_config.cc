#include "config/proxy_config.h"

#include <fmt/format.h>

namespace godwit::config {
namespace {

constexpr std::string_view kProxyHeading = "# Directs S3 clients to a godwit node that serves.";

constexpr std::string_view kProxyTemplate = R"({heading}
# Run HAProxy with this file on each machine that has applications. They use the endpoint
# https://{address}, which every node's certificate covers, and trust ca.pem.

global
    user haproxy
    group haproxy
    maxconn 4096

defaults
    # TLS passes through, so the proxy can neither read a request nor send it twice.
    mode tcp
    timeout connect 2s
    # These timeouts limit silence, not the duration of a transfer.
    timeout client 1h
    timeout server 1h
    timeout client-fin 1m
    default-server check check-ssl verify required ca-file {ca_file}
    # `inter` is also the timeout of a check. A name that does not resolve disables only its node.
    default-server inter 2s fastinter 100ms rise 1 init-addr libc,none

frontend s3
    bind {address}
    default_backend alive

# The nodes that complete a TLS handshake.
backend alive
    # A new connection goes to the first node that is ready, so list the nearest node first.
{rules}    # During a failover no node is ready, and requests wait at any node.
    balance roundrobin
    # Only the attempt to connect is repeated, at another node.
    retries 3
    option redispatch 1
    # A lost site closes no connection, so the proxy resets them. That also discards unsent data,
    # which could otherwise arrive when the site returns.
    option nolinger
    default-server fall 2 on-marked-down shutdown-sessions
{servers}
# The nodes that can serve. This backend gets no traffic, so a failed check interrupts no transfer.
backend ready
    # This URL is /readyz on the S3 port.
    option httpchk GET /minio/health/ready
    default-server fall 1
{servers})";

/// Quotes `text` as one word of HAProxy's config.
std::string proxy_word(const std::string& text) {
  std::string word = "'";
  for (const char c : text) word += c == '\'' ? std::string(R"('\'')") : std::string(1, c);
  return word + "'";
}

}  // namespace

std::string render_proxy_config(const std::vector<ProxiedNode>& nodes, const std::string& ca_file) {
  std::string rules;
  std::string servers;
  for (const ProxiedNode& node : nodes) {
    rules += fmt::format("    use-server {0} if {{ srv_is_up(ready/{0}) }}\n", node.name);
    servers += fmt::format("    server {} {}\n", node.name, node.s3.to_string());
  }
  return fmt::format(kProxyTemplate, fmt::arg("heading", kProxyHeading),
                     fmt::arg("address", kProxyAddress), fmt::arg("ca_file", proxy_word(ca_file)),
                     fmt::arg("rules", rules), fmt::arg("servers", servers));
}

bool is_proxy_config(std::string_view text) { return text.starts_with(kProxyHeading); }

}  // namespace godwit::config

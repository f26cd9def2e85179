#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "config/common/config.h"

// The HAProxy config that `godwit init --nodes` writes; see docs/guides/two-sites.md.
namespace godwit::config {

inline constexpr std::string_view kProxyFile = "haproxy.cfg";
/// Where applications reach the proxy. The port leaves room for a node on the same machine.
inline constexpr std::string_view kProxyAddress = "127.0.0.1:9443";

struct ProxiedNode {
  std::string name;
  ListenAt s3;
};

/// Returns a config for HAProxy 2.6 or later that prefers `nodes` in their order. The health checks
/// trust the certificates in `ca_file`.
[[nodiscard]] std::string render_proxy_config(const std::vector<ProxiedNode>& nodes,
                                              const std::string& ca_file);
/// Returns true if `text` began as a result of `render_proxy_config`.
[[nodiscard]] bool is_proxy_config(std::string_view text);

}  // namespace godwit::config

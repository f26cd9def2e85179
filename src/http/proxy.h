#pragma once

#include <optional>
#include <string>

#include "http/transport.h"

namespace godwit::http {

/// An HTTP proxy and its credentials.
struct Proxy {
  Endpoint endpoint;
  std::string authorization;  ///< value of Proxy-Authorization, or empty
};

/// Returns the proxy that the environment configures for `endpoint`, if any.
///
/// Reads `https_proxy` or `http_proxy`, then the upper-case form (unlike curl, including
/// `HTTP_PROXY`). `NO_PROXY` lists exceptions: host names, ".suffixes" and addresses, each with an
/// optional ":port", CIDR ranges, and "*".
/// Errors: invalid_argument if the proxy is not an http URL.
[[nodiscard]] Result<std::optional<Proxy>> proxy_for(World& world, const Endpoint& endpoint);

/// Returns true if `endpoint` matches the `NO_PROXY` list.
[[nodiscard]] bool bypasses_proxy(std::string_view no_proxy, const Endpoint& endpoint);

}  // namespace godwit::http

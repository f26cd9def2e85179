#pragma once

#include <vector>

#include "gateway/protocol/names.h"
#include "http/request_parser.h"
#include "objects/policy.h"

namespace godwit::gateway {

/// A listening socket, as far as it determines the origin of its requests.
struct Listener {
  bool has_tls = false;
  std::vector<Network> trusted_proxies = {};

  /// Returns the origin of a request on this socket. Only a trusted proxy can supply the origin,
  /// and must do so, through `X-Forwarded-For` and `X-Forwarded-Proto`. From any other peer, those
  /// headers reveal a proxy whose own address and transport must not count as the client's.
  [[nodiscard]] ClientOrigin origin_of(const http::RequestHead& head) const;
};

}  // namespace godwit::gateway

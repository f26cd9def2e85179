#pragma once

#include <string>
#include <vector>

#include "base/ip_range.h"
#include "http/request_parser.h"

namespace godwit::http {

/// A listening socket, as far as it determines the origin of its requests.
struct Listener {
  bool has_tls = false;
  std::vector<IpRange> trusted_proxies = {};

  /// Replaces the socket's address in `head.peer` by the client's, and sets the related fields.
  /// Only a trusted proxy can supply the origin, and must do so, through `X-Forwarded-For` and
  /// `X-Forwarded-Proto`. From any other peer, those headers reveal a proxy whose own address and
  /// transport must not satisfy a policy.
  void identify_client(RequestHead& head) const;
};

}  // namespace godwit::http

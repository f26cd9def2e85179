#pragma once

#include <string>

#include "gateway/protocol/names.h"
#include "http/transport.h"
#include "objects/registry.h"

namespace godwit::gateway {

/// An operator's request for a download link.
struct LinkRequest {
  std::string group;
  std::string key;          ///< the object's key in the group
  std::string access_key;   ///< the signer's ID; empty selects the first key that may read
  http::Endpoint endpoint;  ///< the gateway's address, as the link's user reaches it
  Duration lifetime{};
};

/// Returns a presigned URL (SigV4, path style) for a GET through the gateway.
/// Errors: invalid_argument; not_found if the object, its bucket or a suitable key does not exist.
/// Thread safety: event loop thread only.
[[nodiscard]] Task<std::string> presign_get(Registry& registry, const LinkRequest& request);

}  // namespace godwit::gateway

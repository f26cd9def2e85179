#pragma once

#include <string>

#include "http/server.h"
#include "primary/primary_replica.h"

namespace godwit::peers {

/// Handles a request from a RemoteNode. `call` is a name from wire.h without the "primary/" prefix.
[[nodiscard]] asio::awaitable<void> serve_primary_call(const Context& context,
                                                       http::Exchange& exchange,
                                                       primary::PrimaryReplica& group,
                                                       const std::string& call);

}  // namespace godwit::peers

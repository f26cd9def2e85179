#pragma once

#include <string>

#include "http/calls.h"
#include "primary/primary_replica.h"

namespace godwit::peers {

/// Handles a request from a RemoteNode. `call` is a name from wire.proto without "primary/".
[[nodiscard]] asio::awaitable<void> serve_primary_call(const Context& context,
                                                       http::Exchange& exchange,
                                                       primary::PrimaryReplica& group,
                                                       const std::string& call);

}  // namespace godwit::peers

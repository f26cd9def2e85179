#pragma once

#include <string>

#include "http/calls.h"
#include "primary/primary_replica.h"

namespace godwit::peers {

/// Handles a heartbeat, once `verification` has confirmed its sender by calling the sender's node.
/// The heartbeat of a former primary is ignored, but answered at once. Without a coordinator, a
/// primary that no node can call would otherwise never learn of its successor.
[[nodiscard]] asio::awaitable<void> serve_heartbeat(const Context& context,
                                                    http::Exchange& exchange,
                                                    primary::PrimaryReplica& group,
                                                    Task<void> verification);

/// Handles any other call of a RemoteNode. `call` is a name from wire.proto without "primary/".
/// `tracer` may be null.
[[nodiscard]] asio::awaitable<void> serve_primary_call(const Context& context,
                                                       http::Exchange& exchange,
                                                       primary::PrimaryReplica& group,
                                                       const std::string& call, Tracer* tracer);

}  // namespace godwit::peers

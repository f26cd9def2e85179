#pragma once

#include <string>

#include "http/server.h"
#include "topology/primary_replica.h"

namespace godwit::peers {

/// Answers what a RemoteNode asks: `call` is a name of wire.h, without "primary/".
[[nodiscard]] asio::awaitable<void> answer_primary_call(const Context& context,
                                                        http::Exchange& exchange,
                                                        topology::PrimaryReplica& group,
                                                        const std::string& call);

}  // namespace godwit::peers

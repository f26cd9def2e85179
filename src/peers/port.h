#pragma once

#include "godwit/config.h"
#include "http/server.h"

namespace godwit::peers {

/// Returns the options of the port for other nodes. Errors: invalid_argument for the address.
[[nodiscard]] Result<http::ServerOptions> port_options_of(const NodeLink& link, LogSink& log);

}  // namespace godwit::peers

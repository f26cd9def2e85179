#pragma once

#include <optional>
#include <stop_token>

#include "node/session.h"

namespace godwit::library {

/// Waits while calls and copies make progress, then closes `session`. ReplicatedStore::close
/// describes the arguments. REQUIRES: Engine::refuse_calls has been called. Engine thread only.
[[nodiscard]] Task<CloseReport> drain_and_close(node::Engine& engine, node::Session& session,
                                                std::optional<Duration> limit,
                                                std::stop_token stop);

}  // namespace godwit::library

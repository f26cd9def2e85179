#pragma once

#include <optional>
#include <stop_token>

#include "node/session.h"

namespace godwit::node {

/// Waits while calls and copies make progress, or until `context` ends. Engine thread only.
[[nodiscard]] asio::awaitable<void> drain(const Context& context, Engine& engine, Session& session);

/// Calls `drain`, then closes `session`. ReplicatedStore::close
/// describes the arguments. REQUIRES: Engine::refuse_calls has been called. Engine thread only.
[[nodiscard]] Task<CloseReport> drain_and_close(Engine& engine, Session& session,
                                                std::optional<Duration> limit,
                                                std::stop_token stop);

}  // namespace godwit::node

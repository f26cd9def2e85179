#pragma once

#include <cstdint>

#include "node/core/core.h"

// How long a close waits for copies. Thread safety: engine thread only.
namespace godwit::node {

/// Waits while copies make progress, or until `context` ends.
[[nodiscard]] asio::awaitable<void> drain(const Context& context, Core& core);
/// Like `drain`, but also waits for `callers`. Returns the work that they leave.
[[nodiscard]] asio::awaitable<CloseReport> drain_and_report(const Context& context, Core& core,
                                                            Callers callers);
/// See Shutdown::count_unanswered_writes.
[[nodiscard]] std::uint64_t count_unanswered_writes(Core& core, const OwnKeys& keys);

}  // namespace godwit::node

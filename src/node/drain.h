#pragma once

#include <functional>

#include "node/session.h"

// How long a close waits for copies. Thread safety: engine thread only.
namespace godwit::node {

/// The callers on whose behalf a close waits.
struct Callers {
  std::function<bool()> are_running = [] { return false; };
  /// True if other processes use the group too. Their later writes are not awaited.
  std::function<bool()> have_company = [] { return false; };
};

/// Waits while copies make progress, or until `context` ends.
[[nodiscard]] asio::awaitable<void> drain(const Context& context, Session& session);
/// Like `drain`, but also waits for `callers`. Returns the work that they leave.
[[nodiscard]] asio::awaitable<CloseReport> drain_and_report(const Context& context,
                                                            Session& session, Callers callers);
[[nodiscard]] CloseReport close_report_of(const GroupStatus& status);

}  // namespace godwit::node

#pragma once

#include <chrono>
#include <memory>

#include "kv/database.h"

namespace godwit::kv {

/// Returns `remote`, but a call that makes no progress for `patience` fails with timed_out, and so
/// do all calls until that one has ended. Unlike other failed writes, such a write can become
/// visible, so use the result only for idempotent changes. Uses real threads and the real clock.
[[nodiscard]] std::unique_ptr<Database> with_patience(std::unique_ptr<Database> remote,
                                                      std::chrono::nanoseconds patience);

}  // namespace godwit::kv

#pragma once

#include <memory>

#include "store/store.h"

namespace godwit {

struct DeadlinePolicy {
  /// Timeout of a store call, extended by size / `slowest_rate` for an upload. Zero means no limit.
  Duration per_call = std::chrono::minutes(5);
  /// Minimum average upload rate, in bytes per second.
  Bytes slowest_rate = 16 * kKiB;
};

/// Wraps a store so that calls fail with timed_out after a deadline that includes retries. Three
/// operations are exempt: get, whose body is read at the caller's pace (the transport's idle
/// timeout applies), and copy and complete, whose duration depends on the service.
[[nodiscard]] std::unique_ptr<Store> with_deadlines(std::unique_ptr<Store> inner,
                                                    DeadlinePolicy policy);

}  // namespace godwit

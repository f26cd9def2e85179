#pragma once

#include <chrono>
#include <cstdint>
#include <memory>

#include "store/store.h"

namespace godwit {

/// How to handle a delete whose response was lost.
enum class LostDeletePolicy : std::uint8_t {
  /// Fail with Outcome::unknown without retrying. The request may still take effect late and delete
  /// a newer write, so a caller that orders writes has to know.
  leave,
  repeat  ///< retry; for callers that do not rewrite the key
};

struct RetryPolicy {
  std::size_t attempts = 4;
  Duration first_pause = std::chrono::milliseconds(200);
  Duration longest_pause = std::chrono::seconds(20);
  LostDeletePolicy removals = LostDeletePolicy::leave;
};

/// Wraps a store to retry transient failures, using exponential backoff with full jitter. Honours
/// the service's Retry-After up to `longest_pause`.
///
/// Retries head, get, listing pages and deletes (see `LostDeletePolicy`). A body whose connection
/// breaks resumes with a range, and fails with the original error if the object has changed.
/// Uploads are not retried here, because only the caller can resend the body. Each retry takes
/// tokens from the context's `RetryBudget`, and each success returns some.
[[nodiscard]] std::unique_ptr<Store> with_retries(std::unique_ptr<Store> inner,
                                                  RetryPolicy policy = {});

}  // namespace godwit

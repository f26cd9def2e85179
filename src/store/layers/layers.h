#pragma once

#include <memory>
#include <optional>

#include "store/layers/deadline.h"
#include "store/layers/metrics.h"
#include "store/layers/retry.h"
#include "store/layers/throttle.h"

namespace godwit {

/// Configures the wrappers around a store: metrics, timeouts, retries and a rate limit.
struct LayerOptions {
  StoreMetrics* metrics = nullptr;  ///< null disables metrics
  DeadlinePolicy deadline;
  RetryPolicy retry;
  std::optional<double> calls_per_second;  ///< nullopt disables the throttle
};

/// Wraps a backend as metrics(deadline(retry(throttle(driver)))). With this
/// order, a deadline covers all retries of an operation, each retry is rate-limited, and metrics
/// count an operation once, however often it is retried.
[[nodiscard]] std::unique_ptr<Store> with_layers(std::unique_ptr<Store> driver,
                                                 const LayerOptions& options);

}  // namespace godwit

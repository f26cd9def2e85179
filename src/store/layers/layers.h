#pragma once

#include <memory>
#include <optional>

#include "store/layers/chaos.h"
#include "store/layers/deadline.h"
#include "store/layers/metrics.h"
#include "store/layers/retry.h"
#include "store/layers/slow_calls.h"
#include "store/layers/throttle.h"

namespace godwit {

/// Selects and configures a store's layers.
struct LayerOptions {
  StoreMetrics* metrics = nullptr;  ///< null disables metrics
  DeadlinePolicy deadline;
  RetryPolicy retry;
  std::optional<double> calls_per_second;  ///< nullopt disables the throttle
  SlowCalls slow;                          ///< measured including retries
  const Faults* faults = nullptr;          ///< null disables fault injection
};

/// Wraps a driver in the standard layers:
/// slow_calls(metrics(deadline(retry(throttle(chaos(driver)))))). With this order, a deadline
/// covers all retries of a call, each retry is throttled, and metrics count the engine's calls.
[[nodiscard]] std::unique_ptr<Store> with_layers(std::unique_ptr<Store> driver,
                                                 const LayerOptions& options);

}  // namespace godwit

#pragma once

#include <memory>

#include "store/store.h"

namespace godwit {

/// Wraps a store to limit it to `calls_per_second` (> 0). After a burst of 0.1 seconds' worth,
/// calls are evenly spaced in FIFO order. Bandwidth is limited separately, in transfer/bandwidth.h.
[[nodiscard]] std::unique_ptr<Store> with_throttle(std::unique_ptr<Store> inner,
                                                   double calls_per_second);

}  // namespace godwit

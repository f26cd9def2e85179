#pragma once

#include <memory>

#include "godwit/log.h"
#include "store/store.h"

namespace godwit {

/// Settings for the slow-call log.
struct SlowCalls {
  LogSink* log = nullptr;  ///< must outlive the store
  Duration threshold{};    ///< calls that take longer are logged; 0 disables
};

/// Wraps a store to log each slow call with its operation, key, duration and error, if any. A get
/// is timed until its body starts.
[[nodiscard]] std::unique_ptr<Store> with_slow_calls(std::unique_ptr<Store> inner,
                                                     const SlowCalls& slow);

}  // namespace godwit

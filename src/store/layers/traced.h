#pragma once

#include <array>
#include <memory>
#include <string>

#include "godwit/histogram.h"
#include "store/layers/around.h"

namespace godwit {

/// The durations and faults of a store's calls. Read only on the event loop thread.
struct StoreTimes {
  struct Calls {
    DurationHistogram time;
    std::uint64_t faults = 0;
  };
  std::array<Calls, kOperations> by_operation;
};

/// Wraps the store `name` to measure each call once, for `times` and for `tracer`, which makes the
/// call a stage of its request. A get is timed until its body starts. REQUIRES: neither is null.
[[nodiscard]] std::unique_ptr<Store> with_tracing(std::unique_ptr<Store> inner, std::string name,
                                                  std::shared_ptr<Tracer> tracer,
                                                  std::shared_ptr<StoreTimes> times);

}  // namespace godwit

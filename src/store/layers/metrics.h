#pragma once

#include <array>
#include <cstdint>
#include <memory>

#include "store/layers/around.h"

namespace godwit {

/// Counts the calls to a store, by operation. A call counts once, however often it is retried.
struct StoreMetrics {
  [[nodiscard]] std::uint64_t of(Operation operation) const {
    return calls[static_cast<std::size_t>(operation)];
  }

  std::array<std::uint64_t, kOperations> calls{};
};

/// Wraps a store to count its calls in `metrics`, which must outlive the store. Read `metrics` only
/// on the event loop thread.
[[nodiscard]] std::unique_ptr<Store> with_metrics(std::unique_ptr<Store> inner,
                                                  StoreMetrics& metrics);

}  // namespace godwit

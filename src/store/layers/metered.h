#pragma once

#include <memory>

#include "store/store.h"
#include "world/progress.h"

namespace godwit {

/// Wraps a store to list its calls in `meter`, which must outlive the store. Omits listings, the
/// bodies of gets, and health checks, whose success says nothing about other objects.
[[nodiscard]] std::unique_ptr<Store> with_meter(std::unique_ptr<Store> inner, ProgressMeter& meter);

}  // namespace godwit

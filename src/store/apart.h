#pragma once

#include "base/result.h"
#include "store/store.h"

namespace godwit {

/// Checks that two stores do not overlap. Otherwise a delete in one store would affect the other,
/// and a copy could loop forever.
/// Errors: invalid_argument if the stores are the same location or one contains the other.
[[nodiscard]] Result<void> check_apart(const StoreIdentity& one, const StoreIdentity& other);

}  // namespace godwit

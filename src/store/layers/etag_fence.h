#pragma once

#include <memory>

#include "store/store.h"

namespace godwit {

/// Makes each put and single delete of a user's object name the ETag that it replaces,
/// so that a request of a former owner cannot undo a later write (decision 69). Costs one
/// HEAD per write. A write whose object changes in between fails with unavailable.
/// A large body that cannot rewind is exempt: the service ends an upload that stalls for long.
[[nodiscard]] std::unique_ptr<Store> with_etag_fence(std::unique_ptr<Store> store);

}  // namespace godwit

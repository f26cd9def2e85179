#pragma once

#include "godwit/status.h"
#include "store/store.h"

namespace godwit {

/// Writes, HEADs and deletes a small test object, to check permissions and the store's clock. Takes
/// up to twice `timeout`. The arguments must outlive the call.
[[nodiscard]] asio::awaitable<void> probe_store(const Context& context, Duration timeout,
                                                Store& store, StoreProbe& probe);

}  // namespace godwit

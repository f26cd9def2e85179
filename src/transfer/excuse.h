#pragma once

#include <string>

#include "store/store.h"

namespace godwit::transfer {

/// Returns the reason to skip `key` instead of failing on `error`: the source has deleted or
/// archived the object. Returns "" for a real failure. Checks with the source, because `error` may
/// have come from the target.
[[nodiscard]] asio::awaitable<std::string> skip_reason(const Context& context, Store& source,
                                                       const std::string& key, const Error& error);

}  // namespace godwit::transfer

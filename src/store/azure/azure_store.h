#pragma once

#include "http/transport.h"
#include "store/registry.h"

namespace godwit::azure {

/// Describes `azure://CONTAINER/PREFIX`. `transport` must outlive the opened stores.
[[nodiscard]] SchemeInfo azure_scheme(http::Transport& transport);

}  // namespace godwit::azure

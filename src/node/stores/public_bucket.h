#pragma once

#include <string>

#include "store/spec.h"
#include "world/context.h"

namespace godwit::node {

/// Returns true if the S3 store `spec` serves the group's marker object to an unsigned HEAD.
/// Returns false after any error, or after 5 seconds. REQUIRES: `spec` has no coding options.
[[nodiscard]] asio::awaitable<bool> is_public_bucket(const Context& context, StoreSpec spec,
                                                     const std::string& ca_file);

}  // namespace godwit::node

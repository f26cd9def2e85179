#pragma once

#include <string>
#include <vector>

#include "http/transport.h"
#include "kv/database.h"
#include "store/registry.h"

namespace godwit {

/// Returns the URL schemes of all built-in store types: "s3", "file", ...
[[nodiscard]] std::vector<std::string> scheme_names();
/// Registers all built-in store types. `transport` and `engine` must outlive the opened stores.
void add_schemes(StoreRegistry& registry, http::Transport& transport, kv::Engine& engine);

}  // namespace godwit

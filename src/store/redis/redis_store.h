#pragma once

#include "store/registry.h"

namespace godwit::table::redis {

/// The `redis://HOST:PORT/DATABASE/PREFIX` store, for small objects in Redis or Valkey. See
/// README.md.
[[nodiscard]] SchemeInfo redis_scheme();

}  // namespace godwit::table::redis

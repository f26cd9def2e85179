#pragma once

#include "store/registry.h"

namespace godwit::table::redis {

/// `redis://HOST:PORT/DATABASE/PREFIX`: small objects in a Redis or Valkey server; see README.md.
[[nodiscard]] SchemeInfo redis_scheme();

}  // namespace godwit::table::redis

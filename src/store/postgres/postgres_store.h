#pragma once

#include "store/registry.h"

namespace godwit::table {

/// The `postgres://USER@HOST:PORT/DATABASE/PREFIX` store, for small objects. See README.md.
[[nodiscard]] SchemeInfo postgres_scheme();

}  // namespace godwit::table

#pragma once

#include "store/registry.h"

namespace godwit::table::postgres {

/// `postgres://USER@HOST:PORT/DATABASE/PREFIX`: small objects in a PostgreSQL database; see
/// README.md.
[[nodiscard]] SchemeInfo postgres_scheme();

}  // namespace godwit::table::postgres

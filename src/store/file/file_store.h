#pragma once

#include "store/registry.h"

namespace godwit::file {

/// The `file:///DIR` store: each object is a file under a directory, replaced atomically by rename.
[[nodiscard]] SchemeInfo file_scheme();

}  // namespace godwit::file

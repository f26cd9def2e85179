#pragma once

#include <vector>

#include "daemon/common/schema.h"

namespace godwit::daemon {

/// Returns the schemas of all responses, for the OpenAPI document. Most are derived from the
/// response's `Shape` (json/shape.h). ServiceTest validates every response against them.
[[nodiscard]] const std::vector<Schema>& schemas();

}  // namespace godwit::daemon

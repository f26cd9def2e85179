#pragma once

#include <string>
#include <vector>

#include "daemon/common/json.h"
#include "daemon/common/problem_table.h"
#include "json/event_shape.h"

namespace godwit::daemon {

/// Returns the JSON fields of a group or cluster that is not open, because of `problems`.
[[nodiscard]] Shape shape_of_unopened(const std::string& name,
                                      const std::vector<Attention>& problems);

[[nodiscard]] Shape shape_of_error(const Error& error);

}  // namespace godwit::daemon

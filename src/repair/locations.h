#pragma once

#include <string>
#include <vector>

#include "group/group.h"
#include "group/interface/queries.h"

namespace godwit::repair {

/// Asks every store of the group, on all nodes, for its copy of `key`. The result is sorted by
/// store. Cost: two HEAD requests per store, concurrently, within `health_check_timeout`.
/// Errors: invalid_argument for an invalid key. Thread safety: engine executor only.
[[nodiscard]] Task<std::vector<ObjectLocation>> locate(const Context& context,
                                                       const group::Group& stores,
                                                       const std::string& key);

}  // namespace godwit::repair

#pragma once

#include <boost/describe/enum.hpp>
#include <cstdint>
#include <string>
#include <vector>

#include "group/group.h"

namespace godwit::repair {

/// The state of one store's copy of an object.
enum class CopyState : std::uint8_t {
  current,   ///< the newest version that any reachable store knows
  outdated,  ///< a version that was since overwritten or deleted
  missing,
  unknown  ///< the store or its node did not respond
};
BOOST_DESCRIBE_ENUM(CopyState, current, outdated, missing, unknown)

struct ObjectLocation {
  std::string store;
  std::string region;
  CopyState state = CopyState::unknown;
};

/// Asks every store of the group, on all nodes, for its copy of `key`. The result is sorted by
/// store. Cost: two HEAD requests per store, concurrently, within `health_check_timeout`.
/// Errors: invalid_argument for an invalid key. Thread safety: engine executor only.
[[nodiscard]] Task<std::vector<ObjectLocation>> locate(const Context& context,
                                                       const group::Group& stores,
                                                       const std::string& key);

}  // namespace godwit::repair

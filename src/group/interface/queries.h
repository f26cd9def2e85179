#pragma once

#include <boost/describe/enum.hpp>
#include <functional>
#include <string>
#include <vector>

#include "godwit/verification.h"
#include "godwit/versions.h"
#include "store/store.h"

// The arguments and results of operators' queries that the public headers do not define.
namespace godwit {

/// Selects one page of the deleted keys that have a retained version.
struct DeletedQuery {
  std::string prefix;
  Depth depth = Depth::all;      ///< `level` reports each subfolder instead of its keys
  std::string start_after = {};  ///< `DeletedPage::next`
  std::size_t limit = 1000;      ///< a call examines up to 100 times as many versions
};
struct DeletedPage {
  std::vector<ObjectVersion> objects;  ///< the last version of each key
  std::vector<std::string> folders;
  std::string next;  ///< empty on the last page; earlier pages can have no entries
};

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

/// Receives one finding. The comparison waits for the call, and an error aborts the comparison.
using FindingSink = std::function<Task<void>(Finding)>;

}  // namespace godwit

#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "godwit/error.h"
#include "godwit/version.h"

namespace godwit {

/// One of two concurrently written versions of a key.
struct MergeSide {
  std::string body;
  Version version;
  std::string note = {};  ///< bookkeeping of the built-in mergers; custom mergers can ignore it
};

/// The argument of a Merger: the two versions to merge.
struct MergeInput {
  MergeSide ours;
  MergeSide theirs;
  std::string content_type;
};

/// Merges two concurrently written bodies. The result gets the version of the newer input.
///
/// Regions merge in different orders, and a result may be merged with its own inputs again. The
/// regions converge only if the merger is commutative, associative and idempotent, byte for byte.
/// The result must not depend on the time, on randomness or on the node.
/// Errors: return invalid_argument for bodies that cannot be merged. Both versions are then kept,
/// as under the `manual` policy.
using Merger = std::function<Result<std::string>(const MergeInput&)>;

/// The properties that a Merger must have for the regions to converge.
enum class MergeLaw : std::uint8_t { commutative, associative, idempotent };
[[nodiscard]] std::string_view to_string(MergeLaw law);

/// A counterexample that shows a merger violating a law.
struct BrokenLaw {
  MergeLaw law = MergeLaw::commutative;
  std::vector<MergeSide> on;  ///< the inputs: three for associativity, otherwise two
  std::string one;            ///< the first result: a body or an error message
  std::string other;          ///< the second result, which should have been equal
};

/// `check_merger` ignores samples beyond this number.
inline constexpr std::size_t kMaxMergeSamples = 24;

/// Tests `merger` on all pairs and triples of `samples` and returns the first violation found. Use
/// realistic bodies, some with different versions and some with the same version. Passing does not
/// prove the merger correct. Errors must obey the laws too: a merge that fails in one order must
/// fail in the other.
/// Cost: about six merger calls per triple.
[[nodiscard]] std::optional<BrokenLaw> check_merger(const Merger& merger,
                                                    const std::vector<MergeSide>& samples,
                                                    const std::string& content_type);

}  // namespace godwit

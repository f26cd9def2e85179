#pragma once

#include <string>
#include <vector>

#include "sim/swarm/operation.h"

namespace godwit::swarm {

/// A broken guarantee.
struct Violation {
  std::string rule;          ///< one line without names or times, so that equal defects look equal
  std::string details = {};  ///< the evidence
};

/// What a group promises about its objects.
enum class Promise : std::uint8_t {
  /// G1 and G2: every response is that of a single server, and a failed write takes effect before
  /// the next acknowledged write of the same thing, or never.
  linearizable,
  /// An `async` group after a failover: reads may miss writes, but the final state is that of a
  /// single server. Buckets and access keys remain linearizable, and locks still protect.
  eventually_linearizable,
  /// A group without a primary: the last put of a key wins in the end, unless a delete follows.
  /// A failed write may take effect at any time.
  last_write_wins,
};

struct Expectations {
  /// How long a node may use its copy of a policy, of an access key or of a bucket's existence.
  static constexpr Duration kMaxCacheAge = std::chrono::seconds(3);

  Promise promise = Promise::linearizable;
  /// From this time until the final reads, a node may be unable to refresh such copies.
  Duration first_fault = Duration::max();
  /// False if the group cannot commit in the end, because an uncommitted record stops the refresh.
  bool are_final_copies_fresh = true;
  Duration lifecycle_day{};  ///< the age at which a lifecycle rule expires a version
  Duration max_staleness{};  ///< how long before its request a plain get may take effect
  /// An `async` primary was lost for good. Writes that overlap this period may be lost with the
  /// primary, unless they are protections.
  Duration at_risk_from = Duration::max();
  Duration at_risk_until = Duration::min();
};

/// Checks the history of each key, bucket and access key against the reference model (model.h).
/// Returns at most one violation for each of them.
[[nodiscard]] std::vector<Violation> judge(const History& history,
                                           const Expectations& expectations);

}  // namespace godwit::swarm

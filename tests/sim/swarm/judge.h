#pragma once

#include <functional>
#include <string>
#include <vector>

#include "sim/swarm/lineage.h"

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
  /// G3: each of `Expectations::failovers` may take that server back to an earlier state.
  linearizable,
  /// A group without a primary: the last put of a key wins in the end, unless a delete follows.
  /// A failed write may take effect at any time.
  last_write_wins,
};

/// The writes that await review in the stores at the end of a run.
struct Archive {
  /// A put that is acknowledged from then on may be in a store that never returned.
  Duration complete_until = Duration::min();
  std::function<bool(const Request& put)> holds = {};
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
  Failovers failovers = {};
  Failovers home_failovers = {};  ///< of the home group, which affect only the roaming buckets
  Archive archive = {};
};

/// Checks the history of each key, bucket and access key against the reference model (model.h).
/// After a failover that may lose writes, checks them all together (recovery.h).
///
/// If the history passes, `used` counts each exemption without which the history would fail. That
/// takes another search for each exemption that may have mattered, unless `used` is null.
[[nodiscard]] std::vector<Violation> judge(const History& history, const Expectations& expectations,
                                           Exemptions* used = nullptr);

}  // namespace godwit::swarm

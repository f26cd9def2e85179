#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "sim/swarm/judge.h"
#include "sim/swarm/plan.h"
#include "sim/swarm/story.h"

namespace godwit::swarm {

struct Report {
  std::vector<Violation> violations = {};
  std::string story = {};   ///< see `Story::text`
  std::uint64_t trace = 0;  ///< a hash of all events, which is equal for equal plans
  /// How often each rare path was taken, and how often each kind of request succeeded.
  std::map<std::string, std::uint64_t> coverage_marks = {};
  Exemptions exemptions = {};
};

/// Runs the clients and faults of a plan, ends the episodes, and checks that:
///
/// 1. within five minutes, every node reports a healthy group whose targets have caught up;
/// 2. that status is true: all stores hold the same plain objects;
/// 3. every node serves reads and writes;
/// 4. the reference model explains all responses, including those of the final reads (judge.h);
/// 5. no plain object of a bucket with a location was ever written to the home group;
/// 6. the plain objects are those that clients read, and rows explain the spares (store_checks.h);
/// 7. only failed writes await review, unless a failover may have lost acknowledged writes. Each
///    lost put must then await review;
/// 8. a direct reader sees only clients' bodies, and current ones without lag (sightings.h);
/// 9. no crash leaves a damaged plain file in a directory.
///
/// If a store forgets data (amnesia.h), the checks 1 and 2 are repeated afterwards.
///
/// A fault that never heals strikes between the checks 2 and 3, under load. Service must then
/// resume in time (liveness.h), and the survivors must pass the other checks.
[[nodiscard]] Report run(const Plan& plan, Detail detail);

}  // namespace godwit::swarm

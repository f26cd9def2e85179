#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "sim/swarm/judge.h"
#include "sim/swarm/search.h"

/// The judge of G3 (see lineage.h). Linearizability is local, so the subjects can still be checked
/// one by one, provided that all of them use the same recovery points. One point in time keeps all
/// writes that were acknowledged before any kept write began, whatever their keys.
namespace godwit::swarm {

/// A key, a bucket or an access key.
struct JudgedSubject {
  std::string name;
  /// All operations, sorted by `earliest`, as if no failover had lost a write.
  std::vector<Candidate> candidates;
  /// Searches for an order of some of those candidates.
  std::function<std::optional<DeadEnd>(std::vector<Candidate>)> search;
  bool may_expire = false;  ///< a lifecycle rule covers the key
};

/// Checks that `failovers` have recovery points that explain all `subjects` together, and that
/// `archive` holds the acknowledged puts that are lost then. Returns the first violation.
[[nodiscard]] std::optional<Violation> judge_recovery(const std::vector<JudgedSubject>& subjects,
                                                      const Failovers& failovers,
                                                      const Archive& archive,
                                                      Exemptions& exemptions);

}  // namespace godwit::swarm

#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>

#include "group/group_options.h"

namespace godwit::primary {

/// The result of reading the markers of all configured stores. Uses the configured names.
struct MarkerSurvey {
  std::map<std::string, std::optional<replica::MarkerNote>> reached = {};
  std::set<std::string> absent = {};

  /// Returns the newest state in any marker, or null.
  [[nodiscard]] const GroupState* newest() const;
  [[nodiscard]] bool is_complete(const std::string& store) const;
};

/// How a process continues a group of which it knows only the markers.
struct EpochClaim {
  GroupState state;           ///< in a new epoch
  bool is_certain = false;    ///< the stores that were reached hold every commit
  std::string obstacle = {};  ///< why only an operator may make the claim; empty if anyone may
};

/// Decides who may write after the loss of `data_dir`. The newest reachable note may be outdated,
/// so the question is whether the other stores could have committed on their own. For example, with
/// three stores and automatic failover:
///
///   `sync`, primary absent        certain, because each commit has reached a target
///   `semi_sync`, targets absent   uncertain, because the targets may have replaced the primary
///   `degrade`, any store absent   uncertain, unless the primary's marker excludes that store
///
/// `to` is an operator's choice of the primary, or empty. Pure; tests/model/markers checks the
/// rule. REQUIRES: `survey.newest()` is not null.
[[nodiscard]] EpochClaim plan_claim(const MarkerSurvey& survey, const group::GroupOptions& options,
                                    const FailoverConfig& failover, WallTime now,
                                    const std::string& to);

}  // namespace godwit::primary

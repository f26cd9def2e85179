#pragma once

#include <map>
#include <string>
#include <vector>

#include "daemon/monitoring/problems.h"
#include "godwit/status.h"
#include "node/config/group_config.h"

// Puts a group's incidents into words, for `godwit status`, the history, the console and the
// alerts.
namespace godwit::daemon {

/// `recent` incidents are over, but an operator may not have seen them yet.
BOOST_DEFINE_FIXED_ENUM_CLASS(IncidentState, std::uint8_t, open, recent, closed)

/// The replicated record of an incident, and what follows from it at present.
struct IncidentReport {
  Incident incident;
  IncidentState state = IncidentState::closed;
  std::string site = {};  ///< the node of the incident's store, or else that store
  std::string summary = {};
  std::string when = {};
  std::string lost = {};
  std::string risk = {};  ///< the consequence of the worst symptom
  Remedy remedy = {};     ///< the remedies of all symptoms
  bool pages = false;     ///< the incident warrants an alert, in place of its symptoms
};

/// Describes the incidents of `status`, oldest first, and marks those of `problems` that an open
/// incident explains. `settings` comes from `CommonConfig::settings`.
/// REQUIRES: `problems` has the most severe problems first.
[[nodiscard]] std::vector<IncidentReport> report_incidents(
    const GroupStatus& status, const GroupConfig& config,
    const std::map<std::string, std::string>& settings, std::vector<Attention>& problems);

}  // namespace godwit::daemon

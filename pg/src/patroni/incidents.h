#pragma once

#include <optional>
#include <string>
#include <vector>

#include "patroni/journal.h"

namespace godwit::patroni {

/// A `recent` incident is over, but an operator may not have seen it yet: it is the last day's
/// latest incident, or the latest that may have lost commits.
BOOST_DEFINE_FIXED_ENUM_CLASS(IncidentState, std::uint8_t, open, recent, closed)

/// The record of an incident, as every output prints it. The texts are complete sentences, except
/// for `summary` and `when`.
struct Incident {
  std::uint64_t id = 0;
  IncidentKind kind = IncidentKind::outage;
  IncidentState state = IncidentState::closed;
  WallTime began{};
  std::optional<WallTime> ended;  ///< absent while the incident is open
  std::string summary;
  std::string when;
  std::string cause;
  std::optional<WallTime> recovery_point;  ///< the last commit that the new primary took over
  std::string lost;
  bool is_lossless = false;  ///< it is proven that no acknowledged commit was lost
  std::string risk;
  std::string next_step;               ///< empty if there is nothing to do
  std::vector<ServerAddress> missing;  ///< the members whose failure an open incident explains
};

/// Describes the entries of `journal`, oldest first. The result depends only on `now` and on keys
/// in etcd, so it is the same on every machine. `cluster` is the name to use in commands. Does no
/// I/O.
[[nodiscard]] std::vector<Incident> incidents_of(const Journal& journal, const State& state,
                                                 const std::string& cluster, WallTime now);

}  // namespace godwit::patroni

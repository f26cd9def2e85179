#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "patroni/member_api.h"
#include "patroni/state.h"

// Who could take over from the leader now.
namespace godwit::patroni {

struct Candidate {
  std::string name;
  std::optional<Bytes> lag;  ///< what it lacks; absent: nobody knows
  std::string why_not;       ///< "": it could take over
};

/// What each member said of itself just now, the leader first; who did not answer is not there.
using Reports = std::map<std::string, MemberReport>;

/// The standbys, as Patroni would judge them. Pure.
[[nodiscard]] std::vector<Candidate> candidates_of(const State& state, const Reports& reports);

/// Asks all members. Whoever does not answer is no candidate.
[[nodiscard]] Task<std::vector<Candidate>> ask_candidates(const Context& context,
                                                          const MemberApi& api, const State& state);

/// Failure: precondition_failed where `to` could not take over ("": nobody could), where nobody
/// leads, or Patroni is paused; with the lag of each standby. Pure.
[[nodiscard]] Result<void> check_candidates(const State& state,
                                            const std::vector<Candidate>& candidates,
                                            const std::string& to);

}  // namespace godwit::patroni

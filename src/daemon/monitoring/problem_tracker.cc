#include "daemon/monitoring/problem_tracker.h"

#include <set>
#include <utility>

namespace godwit::daemon {

std::vector<Event> ProblemTracker::update(const std::vector<Attention>& problems, MonoTime now) {
  std::set<Identity> present;
  for (const Attention& problem : problems) {
    const Identity identity{problem.kind, problem.subject.target, problem.subject.resource};
    if (present.insert(identity).second) tracked_[identity].message = problem.message;
  }
  std::vector<Event> events;
  for (auto& [identity, state] : tracked_) {
    const bool is_present = present.contains(identity);
    if (std::exchange(state.is_present, is_present) != is_present) state.since = now;
    const Duration delay = !is_present && state.last_end ? kQuietTime : kConfirmation;
    if (state.has_begun == is_present || now - state.since < delay) continue;
    state.has_begun = is_present;
    if (!is_present) state.last_end = now;
    const auto& [kind, target, resource] = identity;
    events.push_back({.type = is_present ? EventType::problem_began : EventType::problem_ended,
                      .target = target,
                      .message = is_present ? state.message : "was: " + state.message,
                      .problem = kind});
  }
  std::erase_if(tracked_, [now](const auto& entry) {
    const Tracked& state = entry.second;
    const bool has_ended_recently = state.last_end && now - *state.last_end < kQuietTime;
    return !state.is_present && !state.has_begun && !has_ended_recently;
  });
  return events;
}

}  // namespace godwit::daemon

#include "replica/trust/newcomer.h"

#include <fmt/format.h>

namespace godwit::replica {

using catalog::position_of;

void Newcomer::record_comparison(const catalog::ReplicaState& self) {
  if (id_ == self.id) return;
  id_ = self.id;
  own_feed_end_ = self.last;
  goals_.clear();
}

std::string Newcomer::missing(const catalog::ReplicaState& self, const std::vector<Peer*>& peers) {
  if (id_ != self.id) return "the store has not been compared with its catalog yet";
  for (const Peer* const peer : peers) {
    const catalog::ReplicaState& state = peer->self();
    if (state.id == 0) return peer->name() + " has not responded yet";
    if (!state.is_complete) return peer->name() + " has not compared its store yet";
    if (position_of(self.read_by, state.id) < own_feed_end_)
      return peer->name() + " has not read this store's change feed yet";
    FeedGoal& goal = goals_[peer];
    if (goal.feed != state.id) goal = FeedGoal::of(state);
    const bool is_read =
        position_of(self.read_from, state.id) >= goal.end && self.clock.covers(goal.clock);
    if (!is_read)
      return fmt::format("this store has not read the whole change feed of {} yet", peer->name());
  }
  return "";
}

}  // namespace godwit::replica

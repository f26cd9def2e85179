#include "replica/newcomer.h"

namespace godwit::replica {

using catalog::position_of;

void Newcomer::note_compared(const catalog::ReplicaState& self) {
  if (id_ == self.id) return;
  id_ = self.id;
  own_ = self.last;
  goals_.clear();
}

std::string Newcomer::missing(const catalog::ReplicaState& self, const std::vector<Peer*>& peers) {
  if (id_ != self.id) return "the store has not been compared with its catalog yet";
  for (const Peer* const peer : peers) {
    const catalog::ReplicaState& there = peer->self();
    if (there.id == 0) return peer->name() + " has not responded yet";
    if (!there.is_complete) return peer->name() + " has not compared its store yet";
    if (position_of(self.read_by, there.id) < own_)
      return peer->name() + " has not read this store's change feed yet";
    Goal& goal = goals_[peer];
    if (goal.of != there.id) goal = {there.id, there.last, there.clock};
    const bool is_read =
        position_of(self.read_from, there.id) >= goal.position && self.clock.covers(goal.clock);
    if (!is_read)
      return "this store has not read the whole change feed of " + peer->name() + " yet";
  }
  return "";
}

}  // namespace godwit::replica

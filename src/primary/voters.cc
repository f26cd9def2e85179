#include "primary/voters.h"

#include <fmt/core.h>

namespace godwit::log {

bool Voters::may_vote(const Peer& target) const {
  return !target.options().is_read_replica && (policy_.mode == Mode::sync || !target.is_at_home());
}

bool Voters::has_vote(const Feed& feed) const {
  return feed.status.is_counted && may_vote(feed.target());
}

std::uint64_t Voters::find_commit(std::uint64_t own) const {
  Completion targets;
  for (const Feed& feed : feeds_) {
    // A member stays one until an entry says otherwise.
    if (has_vote(feed) || !policy_.has_quorum())
      targets[feed.target().name()] = feed.complete_index();
  }
  if (policy_.has_quorum()) return std::min(own, quorum_index(targets, policy_.min_sync_replicas));
  return members_index(targets, memberships, own);
}

bool Voters::counts_on(const Feed& feed) const {
  return policy_.has_quorum() ? has_vote(feed)
                              : has_name(memberships.back().members, feed.target().name());
}

Feed& Voters::feed_of(const std::string& name) const {
  const auto feed =
      std::ranges::find(feeds_, name, [](const Feed& each) { return each.target().name(); });
  GODWIT_ASSERT(feed != feeds_.end());
  return *feed;
}

bool Voters::is_member(const std::string& target) const {
  return std::ranges::any_of(
      memberships, [&target](const Membership& each) { return has_name(each.members, target); });
}

bool Voters::is_on_trial(const Feed& feed) const {
  return policy_.degrades && policy_.has_members() &&
         !has_name(memberships.front().members, feed.target().name());
}

std::vector<Feed*> Voters::expected() const {
  std::vector<Feed*> found;
  for (Feed& feed : feeds_) {
    const Peer& target = feed.target();
    if (may_vote(target) && !target.is_paused() && (feed.status.is_counted || !target.is_leaving))
      found.push_back(&feed);
  }
  return found;
}

std::vector<Feed*> Voters::all() const {
  std::vector<Feed*> found = expected();
  std::erase_if(found, [this](const Feed* feed) { return !has_vote(*feed); });
  return found;
}

std::size_t Voters::room() const {
  if (policy_.mode != Mode::sync) return policy_.min_sync_replicas;
  return static_cast<std::size_t>(
      std::ranges::count_if(feeds_, std::bind_front(&Voters::has_vote, this)));
}

Need Voters::need_of(Mode mode) const {
  if (is_stronger(mode, policy_.mode)) {
    std::vector<Feed*> found = all();
    const std::size_t count = mode == Mode::semi_sync ? policy_.min_sync_replicas : found.size();
    return {std::move(found), count};
  }
  Need need;
  for (Feed& feed : feeds_) {
    if (counts_on(feed)) need.feeds.push_back(&feed);
  }
  need.count = policy_.has_quorum() ? policy_.min_sync_replicas : need.feeds.size();
  // A failover drops the former primary from the members, but only `degrade` permits a lone node.
  if (policy_.has_members() && !policy_.degrades) {
    const auto is_away = [](const Feed* feed) { return !feed->target().is_at_home(); };
    const std::size_t away = std::min(policy_.min_sync_replicas, count_feeds(expected(), is_away));
    need.count += away - std::min(away, count_feeds(need.feeds, is_away));
  }
  if (is_stronger(policy_.mode, mode))
    need.count = std::min(need.count, mode == Mode::async ? 0 : policy_.min_sync_replicas);
  return need;
}

Duration Voters::timeout_of(const Need& need) const {
  Duration timeout{};
  for (const Feed& feed : feeds_) {
    if (need.feeds.empty() || std::ranges::count(need.feeds, &feed) > 0)
      timeout = std::max(timeout, feed.target().options().sync_timeout);
  }
  // With `degrade`, a target is dropped after its timeout.
  return policy_.degrades ? 2 * timeout + 2 * kSuspicion : timeout;
}

Result<void> Voters::check(Mode mode) const {
  const Need need = need_of(mode);
  std::size_t promising = count_feeds(need.feeds, &Feed::is_promising);
  if (need.feeds.size() < need.count) {  // A target becomes a member once it has caught up.
    promising = count_feeds(expected(), &Feed::is_promising);
  } else if (promising < need.count && policy_.has_quorum()) {
    promising += count_feeds(expected(), [this](const Feed* feed) {
      return !feed->status.is_counted && may_count(*feed);
    });
  }
  // With `degrade`, and after a pause, the members are about to change.
  const bool will_change = !is_stronger(mode, policy_.mode) && policy_.has_members() &&
                           wanted_members() != memberships.back().members;
  if (promising >= need.count || will_change) return {};
  std::string message =
      fmt::format("the write needs {} in sync, but only {} can be reached",
                  need.count == 1 ? "a target" : fmt::format("{} targets", need.count), promising);
  const std::vector<Feed*> targets = expected();
  const auto failed = std::ranges::find_if(
      targets, [](const Feed* feed) { return feed->target().fault() != nullptr; });
  if (failed != targets.end()) {
    const Peer& target = (*failed)->target();
    message += fmt::format("; '{}': {}", target.name(), target.fault()->message());
  }
  return fail(Error(Code::unavailable, std::move(message)).with(Outcome::not_applied));
}

Names Voters::wanted_members() const {
  const Names& present = memberships.back().members;
  const auto is_spare = [&](const Feed& feed) {
    return feed.is_in_sync() && has_vote(feed) && !has_name(present, feed.target().name()) &&
           !feed.keeps_making_holes();
  };
  const bool can_exchange = std::ranges::any_of(feeds_, [&](const Feed& feed) {
    return policy_.mode != Mode::sync && is_spare(feed) && feed.backlog() == 0;
  });
  Names members;
  for (const std::string& name : present) {
    const Feed& feed = feed_of(name);
    const bool has_failed = !feed.is_promising() || feed.is_distrusted() ||
                            (is_on_trial(feed) && !feed.is_in_sync()) ||
                            (can_exchange && feed.is_stuck_for(kSuspicion));
    if (has_vote(feed) && !feed.target().is_paused() && !(policy_.degrades && has_failed))
      members.push_back(name);
  }
  for (const Feed& feed : feeds_) {
    if (members.size() < room() && is_spare(feed)) members.push_back(feed.target().name());
  }
  return members;
}

bool Voters::requires_always(const Feed& feed) const {
  return policy_.mode != Mode::async && counts_on(feed) &&
         std::cmp_less_equal(
             std::ranges::count_if(feeds_, std::bind_front(&Voters::has_vote, this)), room());
}

bool Voters::should_give_way(const Feed& feed) const {
  if (policy_.mode != Mode::semi_sync || !feed.target().is_silent()) return false;
  const auto responds = [](const Feed* each) {
    return each->is_in_sync() && !each->target().is_silent();
  };
  return count_feeds(all(), responds) >= policy_.min_sync_replicas;
}

// An incomplete store vouches for nothing, so its seat could only prevent a failover.
bool Voters::may_count(const Feed& feed) const {
  const auto responds = [](const Feed* each) {
    return each->is_promising() && !each->target().is_silent();
  };
  const bool lacks_targets =
      policy_.mode != Mode::async && count_feeds(all(), responds) < policy_.min_sync_replicas;
  return !feed.target().is_leaving && feed.is_in_sync() && (!feed.is_filling() || lacks_targets);
}

bool Voters::should_rest(const Feed& feed) const {
  return policy_.has_quorum() && feed.is_filling() && feed.is_in_sync() && !may_count(feed) &&
         feed.target().report().missing_bodies() > 0 && can_do_without(feed);
}

bool Voters::can_do_without(const Feed& feed) const {
  if (!has_vote(feed) || !feed.is_promising()) return true;
  std::vector<Feed*> staying = expected();
  std::erase_if(staying, [](const Feed* each) { return each->target().is_leaving; });
  const auto is_ready = [this](const Feed* each) {
    return has_vote(*each) && each->is_in_sync() && !each->is_filling() &&
           !each->keeps_making_holes();
  };
  const std::size_t needed = policy_.has_quorum()
                                 ? policy_.min_sync_replicas
                                 : std::min(policy_.min_sync_replicas, staying.size());
  return count_feeds(staying, is_ready) >= needed;
}

}  // namespace godwit::log

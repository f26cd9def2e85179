#include "log/primary/voters.h"

#include <fmt/core.h>

namespace godwit::log {

std::uint64_t Voters::find_commit(std::uint64_t own) const {
  Completion targets;
  for (const Feed& feed : feeds_) {
    if (!feed.target().options().is_read_replica)
      targets[feed.target().name()] = feed.complete_index();
  }
  if (policy_.has_quorum()) return std::min(own, quorum_index(targets, policy_.min_sync_replicas));
  return members_index(targets, memberships, own);
}

bool Voters::counts_on(const Feed& feed) const {
  if (feed.target().options().is_read_replica) return false;
  return policy_.has_quorum() || has_name(memberships.back().members, feed.target().name());
}

Feed& Voters::feed_of(const std::string& name) const {
  return *std::ranges::find(feeds_, name, [](const Feed& feed) { return feed.target().name(); });
}

std::vector<Feed*> Voters::all() const {
  std::vector<Feed*> found;
  for (Feed& feed : feeds_) {
    const Peer& target = feed.target();
    if (!target.options().is_read_replica && !target.is_paused()) found.push_back(&feed);
  }
  return found;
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
  // A failover drops the former primary from the members, but only `degrade` permits a lone copy.
  if (policy_.has_members() && !policy_.degrades && need.count < policy_.min_sync_replicas)
    need.count = std::max(need.count, std::min(policy_.min_sync_replicas, all().size()));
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
    promising = count_feeds(all(), &Feed::is_promising);
  }
  // With `degrade`, and after a pause, the members are about to change.
  const bool will_change = !is_stronger(mode, policy_.mode) && policy_.has_members() &&
                           wanted_members() != memberships.back().members;
  if (promising >= need.count || will_change) return {};
  return fail(
      Error(Code::unavailable,
            fmt::format("the write needs {} in sync, but only {} can be reached",
                        need.count == 1 ? "a target" : fmt::format("{} targets", need.count),
                        promising))
          .with(Outcome::not_applied));
}

Names Voters::wanted_members() const {
  const Names& present = memberships.back().members;
  const auto is_spare = [&present](const Feed& feed) {
    const Peer& target = feed.target();
    return feed.is_in_sync() && !target.options().is_read_replica &&
           !has_name(present, target.name());
  };
  const bool can_exchange = std::ranges::any_of(feeds_, [&](const Feed& feed) {
    return policy_.mode != Mode::sync && is_spare(feed) && feed.backlog() == 0;
  });
  Names members;
  for (const std::string& name : present) {
    const Feed& feed = feed_of(name);
    const bool has_failed = !feed.is_promising() || feed.is_distrusted() ||
                            (can_exchange && feed.is_stuck_for(kSuspicion));
    if (!feed.target().is_paused() && !(policy_.degrades && has_failed)) members.push_back(name);
  }
  for (const Feed& feed : feeds_) {
    if (members.size() < room() && is_spare(feed)) members.push_back(feed.target().name());
  }
  return members;
}

}  // namespace godwit::log

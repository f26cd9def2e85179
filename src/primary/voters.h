#pragma once

#include <list>

#include "primary/feed.h"

namespace godwit::log {

/// A target that makes no progress for this time is checked.
inline constexpr Duration kSuspicion = std::chrono::milliseconds(500);

[[nodiscard]] constexpr bool is_stronger(Mode one, Mode other) { return one < other; }

[[nodiscard]] std::size_t count_feeds(std::span<Feed* const> feeds, auto is_counted) {
  return static_cast<std::size_t>(std::ranges::count_if(feeds, is_counted));
}

/// Returns true if a switchover may choose the target of `feed` by itself.
[[nodiscard]] inline bool can_lead(const Feed& feed) {
  const Peer& target = feed.target();
  return feed.is_in_sync() && !feed.is_filling() && feed.status.is_counted && !target.is_leaving &&
         !target.options().is_read_replica && !feed.keeps_making_holes();
}

/// A write needs `count` of the `feeds`.
struct Need {
  std::vector<Feed*> feeds;
  std::size_t count = 0;
};

/// Applies a policy to the feeds of one epoch, and so decides which targets a write waits for.
/// Thread safety: engine executor only.
class Voters {
 public:
  /// `targets` must outlive this object.
  Voters(const Policy& policy, std::list<Feed>& targets) : policy_(policy), feeds_(targets) {}

  /// REQUIRES: the target has a feed.
  [[nodiscard]] Feed& feed_of(const std::string& name) const;
  /// Returns true if `target` is a copy in the sense of the mode. A sibling of the primary is one
  /// only in `sync`.
  [[nodiscard]] bool may_vote(const Peer& target) const;
  /// Returns true if commits wait for `feed`'s target, or may do so.
  [[nodiscard]] bool counts_on(const Feed& feed) const;
  /// Returns true if any of the `memberships` has `target`.
  [[nodiscard]] bool is_member(const std::string& target) const;
  /// Returns true if `feed`'s target has no committed place among the members, and `degrade` lets
  /// the writes go on without that target instead of waiting for its backlog.
  [[nodiscard]] bool is_on_trial(const Feed& feed) const;
  /// Returns the commit index, if the primary is complete up to `own`.
  [[nodiscard]] std::uint64_t find_commit(std::uint64_t own) const;

  [[nodiscard]] Need need_of(Mode mode) const;
  [[nodiscard]] Duration timeout_of(const Need& need) const;
  /// Returns the error with which a write would now be refused for lack of targets.
  [[nodiscard]] Result<void> check(Mode mode) const;

  /// Returns the number of members that the mode asks for.
  [[nodiscard]] std::size_t room() const;
  /// Returns the members that commits should wait for.
  [[nodiscard]] Names wanted_members() const;
  /// Returns true if no commit can do without `feed`'s target, unless the members change.
  [[nodiscard]] bool requires_always(const Feed& feed) const;

  /// Returns true if `feed`'s target has fallen silent, and another target can take its place.
  [[nodiscard]] bool should_give_way(const Feed& feed) const;

  /// Returns true if `feed`'s target, which does not count yet, should do so.
  [[nodiscard]] bool may_count(const Feed& feed) const;
  /// Returns true if `feed`'s target should have no seat until the end of the initial sync.
  [[nodiscard]] bool should_rest(const Feed& feed) const;
  /// Returns true if the mode is satisfied without the target of `feed`, or not even with it.
  [[nodiscard]] bool can_do_without(const Feed& feed) const;

  std::vector<Membership> memberships;  ///< begins with the last committed one, if any

 private:
  [[nodiscard]] bool has_vote(const Feed& feed) const;
  /// Returns the feeds of the targets that a write can wait for.
  [[nodiscard]] std::vector<Feed*> all() const;
  /// Returns those feeds too that will count once they have caught up.
  [[nodiscard]] std::vector<Feed*> expected() const;

  const Policy policy_;
  std::list<Feed>& feeds_;
};

}  // namespace godwit::log

#include "primary/roster.h"

namespace godwit::log {
namespace {

Task<void> outlast_lease(const Context& context, const Feed& feed) {
  const Duration left = feed.status.leased_until - context.world().mono_now();
  if (left <= Duration()) co_return Result<void>();
  context.world().mark("a leader waits for the end of a read lease");
  co_return co_await context.sleep(left);
}

}  // namespace

// The roster waits for the lease before it changes a name or a seat, and so before any commit can
// do without the target. A later epoch waits for the named targets that it cannot reach.
bool Roster::grant_lease(const Peer& target) {
  Feed& feed = voters_.feed_of(target.name());
  if (!named_ || !has_name(*named_, target.name()) || is_changing_seats_ ||
      !voters_.requires_always(feed) || !feed.is_in_sync() || feed.is_stuck_for(kSuspicion) ||
      feed.lag() > kReadLease / 2 || feed.complete_index() < progress_.full_commit)
    return false;
  feed.status.leased_until = world_.mono_now() + kReadLease;
  return true;
}

bool Roster::is_recent(const Peer& target, Duration max_lag) const {
  if (&target == &parts_.primary) return false;
  const Feed& feed = voters_.feed_of(target.name());
  // A named target holds what the previous epoch has promised. Until it joins this epoch, its lag
  // is unknown, so an absent one loses its name with the first write.
  const bool is_absent = !target.is_available() && !target.is_opening();
  const bool has_begun =
      feed.complete_index() > 0 || (has_name(may_be_named_, target.name()) &&
                                    (!is_absent || FeedReport(feed).pending_writes() == 0));
  return has_begun && !feed.keeps_making_holes() &&
         feed.complete_index() >= feed.status.missed_protection &&
         feed.lag() - (world_.mono_now() - progress_.last_shipped) <= max_lag;
}

/// Returns the targets that should be named.
Names Roster::wanted_names() const {
  const Names members = policy_.has_members() ? voters_.wanted_members() : Names();
  Names names;
  for (const Feed& feed : feeds_) {
    const Peer& target = feed.target();
    const bool was_named = has_name(may_be_named_, target.name());
    bool is_fit = feed.is_in_sync() || (was_named && feed.is_promising());
    if (policy_.mode == Mode::async) {
      // A write of a stronger mode does not wait for a sibling.
      is_fit = voters_.may_vote(target) && is_recent(target, parts_.naming.max_lag) &&
               !(is_leaving_ && feed.backlog() > 0);
    } else if (policy_.has_members()) {
      const bool holds_commits = voters_.memberships.size() == 1 &&
                                 !progress_.is_changing_members && progress_.commit > 0 &&
                                 voters_.counts_on(feed) &&
                                 feed.complete_index() >= progress_.full_commit;
      is_fit = has_name(members, target.name()) && (was_named || holds_commits);
    }
    if (is_fit && feed.status.is_counted && !feed.is_filling() && !target.options().is_read_replica)
      names.push_back(target.name());
  }
  return names;
}

asio::awaitable<void> Roster::keep_names(Context context) {
  if (!parts_.naming.record) co_return;
  while (co_await changed_.wait_until(context, [this] { return wanted_names() != named_; })) {
    const Names names = wanted_names();
    named_.reset();
    for (const std::string& name : names) {
      if (!has_name(may_be_named_, name)) may_be_named_.push_back(name);
    }
    Result<void> recorded;
    for (const std::string& name : may_be_named_) {
      if (recorded && !has_name(names, name))
        recorded = co_await outlast_lease(context, voters_.feed_of(name));
    }
    if (recorded) recorded = co_await parts_.naming.record(context, names);
    if (recorded) named_ = may_be_named_ = names;
    parts_.on_change();
    // The status shows the coordinator's error.
    if (recorded) continue;
    if (!co_await context.sleep(kSuspicion)) break;
  }
}

bool Roster::should_leave(const Feed& feed) const {
  return feed.target().is_leaving || (feed.target().has_seat && voters_.should_rest(feed));
}

/// Returns true if nothing depends on the target of `feed` any more.
bool Roster::may_unseat(const Feed& feed) const {
  const std::string& name = feed.target().name();
  // A target that is joining may be about to hand over diverged writes.
  return !feed.status.is_counted && !feed.is_joining() && !has_name(may_be_named_, name) &&
         !voters_.is_member(name) && !progress_.is_changing_members && progress_.commit > 0 &&
         voters_.find_commit(progress_.commit) >= progress_.full_commit;
}

/// A target gets its seat before it counts, and loses that seat only after it has ceased to count.
asio::awaitable<void> Roster::keep_seats(Context context) {
  const auto needs_change = [this](const Feed& feed) {
    if (!should_leave(feed)) return !feed.status.is_counted && voters_.may_count(feed);
    return feed.status.is_counted ? voters_.can_do_without(feed) : may_unseat(feed);
  };
  while (context.check()) {
    const auto feed = std::ranges::find_if(feeds_, needs_change);
    if (feed == feeds_.end()) {
      std::ignore = co_await changed_.wait(context);
      continue;
    }
    is_changing_seats_ = true;
    const Result<void> changed = co_await change_seat(context, *feed);
    is_changing_seats_ = false;
    parts_.on_change();
    // The status shows the target as joining or leaving, and any error of the coordinator.
    if (!changed) std::ignore = co_await context.sleep(kSuspicion);
  }
}

Task<void> Roster::change_seat(const Context& context, Feed& feed) {
  const std::string& name = feed.target().name();
  if (!should_leave(feed)) {
    GODWIT_CO_CHECK(co_await parts_.set_seat(context, name, /*has_seat=*/true));
    const auto last = std::ranges::max_element(
        feeds_, {}, [](const Feed& each) { return each.status.leased_until; });
    GODWIT_CO_CHECK(co_await outlast_lease(context, *last));
    world_.mark("a target gets a seat");
    feed.status.is_counted = true;
    co_return Result<void>();
  }
  if (std::exchange(feed.status.is_counted, false)) co_return Result<void>();
  const std::string counter(kMissingUsage);
  GODWIT_CO_TRY(const replica::Usage missing,
                co_await parts_.primary.replica()->catalog().usage(context, counter));
  if (feed.target().is_leaving && feed.target().is_available() &&
      std::cmp_greater(missing.objects, parts_.primary.report().holes))
    co_return fail(Code::unavailable, "the primary may still need a body of the target");
  GODWIT_CO_CHECK(co_await parts_.set_seat(context, name, /*has_seat=*/false));
  world_.mark("a target loses its seat");
  co_return Result<void>();
}

Task<void> Roster::name_only_complete_targets(const Context& context) {
  is_leaving_ = true;
  changed_.notify_all();
  co_return co_await changed_.wait_until(context, [this] { return wanted_names() == named_; });
}

bool Roster::awaits_name(const std::string& target) const {
  return parts_.naming.record && has_name(wanted_names(), target) &&
         !has_name(named_.value_or(Names()), target);
}

}  // namespace godwit::log

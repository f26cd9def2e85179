#include "log/primary/leader.h"

#include <fmt/core.h>

#include "log/decide/decide.h"
#include "log/primary/tee.h"

namespace godwit::log {
namespace {

using namespace std::chrono_literals;

/// A target that makes no progress for this time is checked.
constexpr Duration kSuspicion = 500ms;
constexpr Duration kFirstCommitPatience = 5s;

bool is_stronger(Mode one, Mode other) { return one < other; }

std::size_t count_feeds(std::span<Feed* const> feeds, auto is_counted) {
  return static_cast<std::size_t>(std::ranges::count_if(feeds, is_counted));
}

}  // namespace

Leader::Leader(World& world, Parts parts, const Policy& policy, format::EpochRecord record)
    : world_(world),
      parts_(std::move(parts)),
      policy_(policy),
      record_(std::move(record)),
      loops_(world.executor()) {}

Task<void> Leader::start(const Context& context, const std::optional<Start>& start) {
  if (parts_.targets.empty()) {
    memberships_.emplace_back();
    co_return co_await replica().lead_alone(context);
  }
  first_ = replica().journal().received().end();
  started_ = last_shipped_ = world_.mono_now();
  memberships_.push_back({first_.index, {record_.members().begin(), record_.members().end()}});
  for (Member* const target : parts_.targets) {
    const Feed::Parts parts{parts_.primary, *target, parts_.failures, [this] { update(); },
                            parts_.on_superseded};
    const Feed::Term term{first_, record_.last_unproven(), policy_.replays_writes()};
    Feed& feed = feeds_.emplace_back(world_, parts, term);
    if (!start) continue;
    feed.begin_at(start->previous);
    feed.ship(start->entry, {});
  }
  GODWIT_CO_CHECK(
      co_await replica().lead(context, first_.epoch, std::bind_front(&Leader::ship, this)));
  const Context background = Context(world_).with_cancel(stop_.token());
  for (Feed& feed : feeds_) loops_.spawn(feed.run(background));
  loops_.spawn(supervise(background));
  if (policy_.replays_writes()) loops_.spawn(replay(background));
  update();
  co_return Result<void>();
}

asio::awaitable<void> Leader::stop() {
  stop_.cancel();
  changed_.notify_all();
  co_await replica().resign();
  co_await loops_.join();
}

void Leader::ship(const format::Entry& entry, std::span<StagedBody> bodies) {
  if (const format::Row& row = entry.rows(0); row.key() == kEpochKey) {
    const bool is_valid = record_.ParseFromString(row.value());
    GODWIT_ASSERT(is_valid);
    memberships_.push_back(
        {entry.position().index(), {record_.members().begin(), record_.members().end()}});
  }
  if (std::ranges::any_of(entry.rows(), &format::Row::awaits_replay)) replay_ = Replay::due;
  last_shipped_ = world_.mono_now();
  for (Feed& feed : feeds_) feed.ship(entry, bodies);
  changed_.notify_all();
}

std::uint64_t Leader::find_commit() const {
  const std::uint64_t own = replica().journal().complete().index;
  Completion targets;
  for (const Feed& feed : feeds_) {
    if (!feed.target().options().is_read_replica)
      targets[feed.target().name()] = feed.complete_index();
  }
  if (policy_.has_quorum()) return std::min(own, quorum_index(targets, policy_.min_sync_replicas));
  return members_index(targets, memberships_, own);
}

void Leader::update() {
  if (feeds_.empty() || stop_.token().cancelled() || std::exchange(is_updating_, true)) return;
  const auto update_feeds = [this] {
    for (Feed& feed : feeds_) feed.update(commit_, waiters_ > 0 || counts_on(feed));
  };
  update_feeds();
  if (const std::uint64_t commit = find_commit(); commit > commit_) {
    commit_ = commit;
    while (memberships_.size() > 1 && memberships_[1].index <= commit_)
      memberships_.erase(memberships_.begin());
    replica().journal().commit(commit_);
    update_feeds();
  }
  is_updating_ = false;
  changed_.notify_all();
}

bool Leader::counts_on(const Feed& feed) const {
  if (feed.target().options().is_read_replica) return false;
  return policy_.has_quorum() || has_name(memberships_.back().members, feed.target().name());
}

bool Leader::is_recent(const Member& target, Duration max_lag) const {
  return std::ranges::any_of(feeds_, [&](const Feed& feed) {
    return &feed.target() == &target &&
           feed.complete_index() >= std::max(first_.index, last_protection_) &&
           feed.lag() - (world_.mono_now() - last_shipped_) <= max_lag;
  });
}

LostPrimary Leader::as_lost() const {
  LostPrimary lost{parts_.primary.name()};
  if (commit_ == 0) return lost;
  lost.commit = {first_.epoch, commit_};
  if (memberships_.size() == 1) lost.members = memberships_.front().members;
  return lost;
}

Leader::Need Leader::need_of(Mode mode) const {
  const bool is_extra = is_stronger(mode, policy_.mode);
  Need need;
  for (Feed& feed : feeds_) {
    const Member& target = feed.target();
    if (is_extra ? !target.options().is_read_replica && !target.is_paused() : counts_on(feed))
      need.feeds.push_back(&feed);
  }
  const bool takes_any = is_extra ? mode == Mode::semi_sync : policy_.has_quorum();
  need.count = takes_any ? policy_.min_sync_replicas : need.feeds.size();
  return need;
}

Duration Leader::timeout_of(const Need& need) const {
  Duration timeout{};
  for (const Feed* const feed : need.feeds)
    timeout = std::max(timeout, feed->target().options().sync_timeout);
  // With `degrade`, a target is dropped after its timeout.
  return policy_.degrades ? 2 * timeout + 2 * kSuspicion : timeout;
}

Result<void> Leader::check_targets(Mode mode) const {
  const Need need = need_of(mode);
  const std::size_t promising = count_feeds(need.feeds, &Feed::is_promising);
  // With `degrade`, and after a pause, the members are about to change.
  const bool will_change = !is_stronger(mode, policy_.mode) && policy_.has_members() &&
                           wanted_members() != memberships_.back().members;
  if (promising >= need.count || will_change) return {};
  return fail(
      Error(Code::unavailable,
            fmt::format("the write needs {} in sync, but only {} can be reached",
                        need.count == 1 ? "a target" : fmt::format("{} targets", need.count),
                        promising))
          .with(Outcome::not_applied));
}

Task<void> Leader::wait_until(const Context& context, std::function<bool()> is_met) {
  GODWIT_CO_CHECK(
      co_await changed_.wait_until(context, [&] { return is_met() || stop_.token().cancelled(); }));
  co_return is_met() ? Result<void>() : fail(primary_has_moved());
}

Task<void> Leader::wait_for_targets(const Context& context, Mode mode) {
  GODWIT_CO_CHECK(replica().sequencer().admit());
  if (stop_.token().cancelled()) co_return fail(primary_has_moved());
  const auto is_ready = [&] {
    const Need need = need_of(mode);
    return count_feeds(need.feeds, &Feed::is_in_sync) >= need.count;
  };
  if (is_ready()) co_return Result<void>();
  const Context limited = context.with_timeout(timeout_of(need_of(mode)));
  const Result<void> waited =
      co_await wait_until(limited, [&] { return is_ready() || !check_targets(mode); });
  if (waited) co_return is_ready() ? Result<void>() : check_targets(mode);
  const bool is_own_timeout = context.check() && !limited.check();
  Error error =
      is_own_timeout ? Error(Code::unavailable, "too few targets have caught up") : waited.error();
  co_return fail(std::move(error).with(Outcome::not_applied));
}

Task<StagedBody> Leader::stage(const Context& context, const std::string& key,
                               const Metadata& metadata, transfer::PrefetchedBody& bytes, Mode mode,
                               bool is_current) {
  GODWIT_CO_CHECK(co_await wait_for_targets(context, mode));
  const Destination to{key, metadata, replica().new_id(key), is_current};
  const Need need = need_of(mode);
  // No entry can follow once the epoch has ended, perhaps because this upload hangs.
  const CancelScope in_epoch(context, stop_.token());
  const bool is_alone = need.count == 0 || replica().stager().stays_inline(key, bytes);
  Result<StagedBody> staged =
      co_await (is_alone ? replica().stage(in_epoch.context(), to, bytes)
                         : stage_at_once(in_epoch.context(), to, bytes, need));
  co_return !staged && stop_.token().cancelled() ? fail(primary_has_moved()) : std::move(staged);
}

Task<StagedBody> Leader::stage_at_once(const Context& context, const Destination& to,
                                       transfer::PrefetchedBody& bytes, const Need& need) {
  struct Copy {
    Feed* feed = nullptr;  ///< null for the primary
    std::unique_ptr<Body> stream = {};
    Result<StagedBody> result = {};
  };
  std::vector<Copy> copies(1);
  for (Feed* const feed : need.feeds) {
    if (feed->is_in_sync() && copies.size() <= need.count) copies.push_back({feed});
  }
  std::optional<Tee> tee;
  if (!bytes.is_whole) tee.emplace(world_.executor(), *bytes.rest.body);
  for (Copy& copy : copies) copy.stream = tee ? tee->add_reader() : nullptr;

  CancelSource has_failed(context.cancel());
  const Context together = context.with_cancel(has_failed.token());
  const auto write = [&](Copy& copy) -> asio::awaitable<void> {
    std::optional<transfer::PrefetchedBody> streamed;
    if (copy.stream) streamed.emplace(bytes).rest.body = copy.stream.get();
    transfer::PrefetchedBody& source = streamed ? *streamed : bytes;
    copy.result = co_await (copy.feed != nullptr ? copy.feed->stage(together, to, source)
                                                 : replica().stage(together, to, source));
    if (!copy.result && copy.feed == nullptr) has_failed.cancel();
    copy.stream.reset();
  };
  TaskGroup writers(world_.executor());
  for (Copy& copy : copies) writers.spawn(write(copy));
  changed_.notify_all();  // `supervise` watches the targets meanwhile.
  co_await writers.join();

  Result<StagedBody> result = std::move(copies.front().result);
  for (Copy& copy : std::span(copies).subspan(1)) {
    if (copy.result && result) result->copies.push_back(*std::move(copy.result));
    if (copy.result || !result) continue;
    if (context.check()) copy.feed->distrust();
    // Any other target gets the body from its feed.
    if (!policy_.degrades && count_feeds(need.feeds, &Feed::is_in_sync) < need.count) {
      const Error& cause = copy.result.error();
      result = fail(Error(Code::unavailable, "a target has not taken the data")
                        .caused_by(cause)
                        .at(cause.where()));
    }
  }
  if (result) co_return result;
  co_return fail(std::move(result).error().with(Outcome::not_applied));
}

Task<std::uint64_t> Leader::write(const Context& context, Decision decision,
                                  std::vector<StagedBody> bodies, Mode mode) {
  const Result<void> admitted = co_await wait_for_targets(context, mode);
  std::uint64_t index = 0;
  bool is_protection = false;
  const auto decide = [&](Draft& draft) -> Result<void> {
    // This leader cannot tell whether a later epoch has committed, even at the same primary.
    if (!feeds_.empty() && from_message(draft.entry.position()).epoch != first_.epoch)
      return fail(primary_has_moved());
    GODWIT_CHECK(decision(draft));
    index = draft.entry.position().index() - (draft.entry.rows().empty() ? 1 : 0);
    is_protection = draft.entry.kind() == format::Entry::PROTECTION;
    return {};
  };
  const Need counted = need_of(policy_.mode);
  const Context limited = counted.count == 0 ? context : context.with_timeout(timeout_of(counted));
  Result<void> written = admitted;
  if (admitted) written = co_await replica().write(limited, decide, std::exchange(bodies, {}));
  if (!written && context.check() && !limited.check()) {
    co_return fail(Error(Code::timed_out, "too few targets have acknowledged the log in time")
                       .with(written.error().outcome()));
  }
  GODWIT_CO_CHECK(written);
  const std::size_t wanted = policy_.mode == Mode::sync ? feeds_.size() : policy_.min_sync_replicas;
  if (policy_.degrades && policy_.has_members() && need_of(policy_.mode).count < wanted)
    ++degraded_writes_;

  if (is_stronger(mode, policy_.mode)) {
    if (auto copied = co_await wait_for_copies(context, need_of(mode), index); !copied)
      co_return fail(std::move(copied).error().with(Outcome::applied));
  } else if (is_protection && policy_.mode == Mode::async) {
    // An automatic failover must not undo a protection, but a lost target must not prevent one.
    Need targets = need_of(Mode::sync);
    std::erase_if(targets.feeds, [](const Feed* feed) { return !feed->is_in_sync(); });
    targets.count = targets.feeds.size();
    const Result<void> copied = co_await wait_for_copies(context, targets, index);
    if (!copied && stop_.token().cancelled())
      co_return fail(primary_has_moved().with(Outcome::unknown));
    last_protection_ = std::max(last_protection_, index);
  }
  co_return index;
}

Task<void> Leader::wait_for_copies(const Context& context, const Need& need, std::uint64_t index) {
  const auto has_entry = [index](const Feed* feed) { return feed->complete_index() >= index; };
  const auto may_get_entry = [&](const Feed* feed) {
    return has_entry(feed) || feed->is_promising();
  };
  ++waiters_;
  update();
  Result<void> waited = co_await wait_until(context.with_timeout(timeout_of(need)), [&] {
    return count_feeds(need.feeds, has_entry) >= need.count ||
           count_feeds(need.feeds, may_get_entry) < need.count;
  });
  --waiters_;
  if (count_feeds(need.feeds, has_entry) >= need.count) co_return Result<void>();
  co_return waited ? fail(Code::timed_out, "too few targets have acknowledged the write") : waited;
}

Task<void> Leader::wait_until_installed(const Context& context, const std::string& key,
                                        std::uint64_t index, Mode mode) {
  const Need need = need_of(mode);
  GODWIT_CO_CHECK(co_await replica().installer().wait_until_installed(context, key));
  const Context limited = context.with_timeout(timeout_of(need));
  for (std::size_t left = need.count; const Feed* const feed : need.feeds) {
    if (left == 0 || feed->complete_index() < index) continue;
    --left;
    Replica& target = *feed->target().replica();
    const auto is_applied = [&] {
      return target.journal().applied().contains({first_.epoch, index});
    };
    GODWIT_CO_CHECK(co_await target.journal().wait_until(limited, is_applied));
    GODWIT_CO_CHECK(co_await target.installer().wait_until_installed(limited, key));
  }
  co_return Result<void>();
}

Task<void> Leader::wait_for_first_commit(const Context& context) {
  if (has_committed()) co_return Result<void>();
  const Context limited = context.with_deadline(started_ + kFirstCommitPatience);
  std::ignore =
      co_await wait_until(limited, [this] { return commit_ > 0 || !check_targets(policy_.mode); });
  co_return context.check();
}

Task<void> Leader::wait_for(const Context& context, const Member& target, std::uint64_t max_backlog,
                            std::uint64_t index) {
  const Feed& feed =
      *std::ranges::find(feeds_, &target, [](const Feed& each) { return &each.target(); });
  const auto is_near = [&] {
    return feed.complete_index() > 0 &&
           (feed.backlog() <= max_backlog || feed.complete_index() >= index) &&
           !target.is_filling();
  };
  ++waiters_;
  update();
  const Result<void> waited =
      co_await wait_until(context, [&] { return is_near() || !feed.is_promising(); });
  --waiters_;
  if (is_near() || !waited) co_return is_near() ? Result<void>() : waited;
  co_return fail(Code::unavailable, fmt::format("'{}' does not catch up", target.name()));
}

bool Leader::is_known_everywhere(const Position& change) const {
  return std::ranges::all_of(feeds_, [&](const Feed& feed) {
    return feed.complete_index() >= (change.epoch == first_.epoch ? change.index : first_.index);
  });
}

Task<void> Leader::wait_for_replay(const Context& context) {
  if (feeds_.empty() || !policy_.replays_writes()) co_return Result<void>();
  co_return co_await wait_until(context, [this] {
    return replay_ == Replay::done && std::ranges::none_of(feeds_, &Feed::is_joining);
  });
}

asio::awaitable<void> Leader::replay(Context context) {
  constexpr Duration kMinPause = 20ms;
  const auto has_work = [this] {
    return replay_ != Replay::done && std::ranges::none_of(feeds_, &Feed::is_joining);
  };
  for (Duration pause = kMinPause; co_await changed_.wait_until(context, has_work);) {
    replay_ = Replay::running;
    const Result<void> drained = co_await replica().sequencer().drain(context);
    const Result<bool> has_ended =
        drained ? co_await replay_set_aside(context, replica()) : fail(drained.error());
    parts_.failures.record({"replay set-aside writes", ""}, has_ended);
    if (replay_ == Replay::running && has_ended == true) replay_ = Replay::done;
    changed_.notify_all();
    pause = replay_ == Replay::running ? std::min<Duration>(2 * pause, 10s) : kMinPause;
    if (replay_ != Replay::done && !co_await context.sleep(pause)) break;
  }
}

/// Returns the members that commits should wait for.
Names Leader::wanted_members() const {
  const Names& present = memberships_.back().members;
  const std::size_t room = policy_.mode == Mode::sync ? feeds_.size() : policy_.min_sync_replicas;
  Names members;
  for (const std::string& name : present) {
    const Feed& feed =
        *std::ranges::find(feeds_, name, [](const Feed& each) { return each.target().name(); });
    const bool has_failed = !feed.is_promising() || feed.is_distrusted();
    if (!feed.target().is_paused() && !(policy_.degrades && has_failed)) members.push_back(name);
  }
  for (const Feed& feed : feeds_) {
    const Member& target = feed.target();
    if (members.size() < room && feed.is_in_sync() && !target.options().is_read_replica &&
        !has_name(members, target.name()))
      members.push_back(target.name());
  }
  return members;
}

/// Notices the targets that stall, and changes the members.
asio::awaitable<void> Leader::supervise(Context context) {
  MonoTime next_check = world_.mono_now() + kSuspicion;
  while (context.check()) {
    if (world_.mono_now() >= next_check) {
      next_check = world_.mono_now() + kSuspicion;
      for (const Feed& feed : feeds_) {
        if (feed.target().is_available() &&
            (feed.is_stuck_for(kSuspicion) || feed.target().replica()->is_staging()))
          feed.target().check_soon();
      }
      update();
    }
    if (const Names members = wanted_members();
        policy_.has_members() && members != memberships_.back().members) {
      format::EpochRecord record = record_;
      record.mutable_members()->Assign(members.begin(), members.end());
      const Result<void> changed =
          co_await replica().sequencer().submit(context, [&record](Draft& draft) {
            draft.put(record_row(std::string(kEpochKey), record.SerializeAsString()));
            return Result<void>();
          });
      if (changed) continue;
      std::ignore = co_await context.sleep(kSuspicion / 10);  // The primary's health shows why.
    }
    const bool is_quiet = std::ranges::none_of(feeds_, [](const Feed& feed) {
      return feed.target().is_available() &&
             (!feed.is_in_sync() || feed.backlog() > 0 || feed.target().replica()->is_staging());
    });
    std::ignore = co_await changed_.wait(context, is_quiet ? kNoDeadline : next_check);
  }
}

}  // namespace godwit::log

#include "node/core/drain.h"

#include <algorithm>
#include <array>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace godwit::node {
namespace {

/// The status partly comes from other nodes, so it is polled. The interval doubles.
constexpr Duration kFirstStatusInterval = std::chrono::milliseconds(1);
constexpr Duration kMaxStatusInterval = std::chrono::milliseconds(50);
/// Timeout for asking another node how many bytes its store has received.
constexpr Duration kRemoteQueryTimeout = std::chrono::seconds(1);
/// How long calls in flight are awaited after the last progress of any store.
constexpr Duration kCallStallTimeout = std::chrono::seconds(10);
/// Replaces `sync_timeout` for a store without that setting, as in a group without a primary.
constexpr Duration kDefaultStallTimeout = std::chrono::seconds(30);
/// Applies to the running copies of an unhealthy store. A saturated link can fail health checks.
constexpr Duration kUnhealthyStallTimeout = std::chrono::seconds(5);
/// How long the status of a store may take to reflect the store's last copy.
constexpr Duration kStatusDelay = std::chrono::milliseconds(300);

/// Records when a store last made progress.
class ProgressWatch {
 public:
  explicit ProgressWatch(MonoTime now) : progressed_at_(now) {}

  /// Takes a sample. `bytes` is ProgressMeter::moved, which includes attempts that fail.
  void observe(MonoTime now, const TargetStatus& store, Bytes bytes, Duration stall_timeout) {
    const TargetCounts& counts = store.counts;
    const SyncProgress sync = store.sync.value_or(SyncProgress());
    const std::array work{counts.replicated, counts.put_back, store.tasks, sync.objects,
                          sync.total_objects};
    const bool has_ended_attempt = std::exchange(attempts_, counts.attempts) != counts.attempts;
    if (std::exchange(work_, work) != work) {
      progressed_at_ = now;
      failing_since_.reset();
      is_futile_ = false;
    } else if (has_ended_attempt) {
      if (!failing_since_) failing_since_ = now;
      is_futile_ = now - *failing_since_ >= stall_timeout;
    }
    if (std::exchange(bytes_, bytes) != bytes && !is_futile_) progressed_at_ = now;
  }

  [[nodiscard]] MonoTime progressed_at() const { return progressed_at_; }
  [[nodiscard]] Bytes bytes() const { return bytes_; }

 private:
  MonoTime progressed_at_;
  std::array<std::uint64_t, 5> work_{};
  std::uint64_t attempts_ = 0;
  Bytes bytes_ = 0;
  std::optional<MonoTime> failing_since_;
  bool is_futile_ = false;  ///< all attempts keep failing, so their bytes are no progress
};

/// Returns true if `member` has applied every change of its peers.
bool has_applied_all_feeds(const group::ReplicaSet& replicas, const group::Member& member) {
  return std::ranges::all_of(replicas.followers_of(member), [](const auto* follower) {
    return follower->peer().uncommitted_writes() == 0 && follower->has_all();
  });
}

/// Returns the group's status, in which a store that lacks only its vote counts as caught up.
/// Rebuilt catalogs do not vote until `late_write_window` has passed, but a close awaits only
/// copies.
GroupStatus status_of_copies(Core& core) {
  GroupStatus status = core.routed->status();
  const group::ReplicaSet& replicas = core.stores->replicas();
  if (replicas.roles().has_primary || !replicas.options().remote.empty()) return status;
  const auto is_compared = [](const group::Member* member) {
    const replica::Readiness readiness = member->replica->readiness();
    return readiness.is_scanned && !readiness.is_refilling;
  };
  if (!std::ranges::all_of(replicas.members(), is_compared)) return status;
  for (TargetStatus& target : status.targets) {
    const auto member = replicas.find(target.name);
    if (!member || !(*member)->replica->readiness().is_rebuilding) continue;
    if (target.health != Health::healthy || target.sync || target.dead_letters > 0) continue;
    if (has_applied_all_feeds(replicas, **member)) target.caught_up = true;
  }
  return status;
}

/// Waits until the catalogs list all acknowledged writes, so that the status counts them. Returns
/// the last error.
Task<void> commit_catalogs(const Context& context, Core& core) {
  Result<void> result;
  const std::vector<group::Member*> members = core.stores->replicas().members();
  for (group::Member* const member : members) {
    if (member->replica->uncommitted_writes() == 0) continue;
    const Result<void> committed = co_await member->replica->drain(context);
    if (!committed) result = committed;
  }
  co_return result;
}

/// Returns true if a write of `store` may have been acknowledged, but its result is not recorded.
bool has_interrupted_writes(const replica::Replica& store) {
  return store.uncommitted_writes() > 0 && store.status().in_doubt > 0;
}

/// Returns true if the change feeds that the targets follow list all acknowledged writes, provided
/// that the catalogs are committed. A target that is unavailable reports its own backlog.
bool are_feeds_complete(const group::ReplicaSet& replicas) {
  const group::Member& home = replicas.home();
  if (home.awaits_replay()) return false;
  return std::ranges::all_of(replicas.members(), [&](const group::Member* member) {
    const replica::Replica& store = *member->replica;
    if (!store.is_target()) return !has_interrupted_writes(store);
    // The target may be a former primary.
    return replicas.is_unavailable(store) ||
           (!has_interrupted_writes(store) &&
            home.replica->self().clock.covers(store.self().clock));
  });
}

/// Decides how long a closing group waits.
///
/// Other processes may never stop writing, so a target may never catch up. Once the callers' calls
/// have ended, the ends of the change feeds become the goal, and later writes are not awaited.
class Drain {
 public:
  Drain(Core& core, Callers callers) : callers_(std::move(callers)), core_(core) {}

  /// Returns when no more work can be expected to finish, or when `context` ends.
  asio::awaitable<void> run(const Context& context) {
    bool was_busy = false;
    for (Duration pause = kFirstStatusInterval; context.check();
         pause = std::min(2 * pause, kMaxStatusInterval)) {
      const bool idle = !callers_.are_running();
      if (std::exchange(was_busy, !idle) || !idle) {
        last_call_at_ = now();
        writes_at_last_call_ = writes();
        goal_.reset();
      }
      co_await resolve_interrupted_writes(context);
      if (idle && callers_.keys != nullptr && !has_goal()) co_await set_goal(context);
      const bool awaits_copies = co_await observe(context);
      const bool awaits_calls = !idle && now() < progressed_at_ + kCallStallTimeout;
      if (!awaits_copies && !awaits_calls) break;
      if (!co_await context.sleep(pause)) break;
    }
  }

  /// Returns true if `target` lacks only writes that other processes have made after the last call.
  [[nodiscard]] bool lacks_only_later_writes(const TargetStatus& target) const {
    if (!callers_.have_company() || !has_goal()) return false;
    if (goal_->caught_up.contains(target.name)) return true;
    if (writes() == writes_at_last_call_) return false;
    if (target.sync || target.dead_letters > 0 || is_out_of_service(target)) return false;
    // Other nodes report only their lag.
    if (!replicas_.options().remote.empty()) return target.lag < now() - last_call_at_;
    const auto member = replicas_.find(target.name);
    return member && target.health != Health::unknown && has_reached_goal(**member);
  }

 private:
  struct Goal {
    std::uint32_t epoch = 0;
    std::map<std::string, catalog::FeedPosition> feed_ends = {};  ///< by store
    std::set<std::string> caught_up = {};  ///< the targets that have had all writes since
  };

  /// A failover ends the goal, because the next primary has the writes at other positions.
  [[nodiscard]] bool has_goal() const {
    return goal_ && goal_->epoch == replicas_.roles().epoch && !replicas_.home().awaits_replay();
  }

  /// Leaves no goal unless the change feeds list all acknowledged writes.
  asio::awaitable<void> set_goal(const Context& context) {
    goal_.reset();
    const Context bounded = context.with_timeout(kCallStallTimeout);
    const Result<void> committed = co_await commit_catalogs(bounded, core_);
    if (!committed || !are_feeds_complete(replicas_)) co_return;
    goal_ = Goal{.epoch = replicas_.roles().epoch};
    for (const group::Member* const member : replicas_.members())
      goal_->feed_ends[member->name()] = member->replica->self().last;
  }

  /// The lag cannot replace this test: a later write of a key can hide the earlier write's age.
  [[nodiscard]] bool has_reached_goal(const group::Member& member) const {
    if (!member.replica->trust().incomplete().empty()) return false;
    const replica::Roles& roles = replicas_.roles();
    return std::ranges::all_of(replicas_.followers_of(member), [&](const auto* follower) {
      const std::string& source = follower->peer().name();
      if (roles.has_primary && source != roles.primary) return true;
      const auto end = goal_->feed_ends.find(source);
      return end != goal_->feed_ends.end() && follower->has_all_up_to(end->second);
    });
  }

  /// Ends the writes that a killed process has left in doubt, once per store. Otherwise no target
  /// would be caught up until `late_write_window` has passed.
  asio::awaitable<void> resolve_interrupted_writes(const Context& context) {
    const std::vector<group::Member*> members = replicas_.members();
    for (group::Member* const member : members) {
      replica::Replica& store = *member->replica;
      if (!has_interrupted_writes(store)) continue;
      if (member->health.health() != Health::healthy || !store.readiness().is_known) continue;
      if (!resolved_.insert(member->name()).second) continue;
      std::vector<std::string> keys;
      for (const auto& write : store.catalog().pending()) keys.push_back(write.first);
      const Context bounded = context.with_timeout(kCallStallTimeout);
      for (const std::string& key : keys) {
        const auto resolved = co_await store.read_resolved_key(bounded, key);
        if (resolved) continue;
        core_.log.write(LogLevel::warning, "cannot resolve an interrupted write before closing",
                        {{"error", resolved.error().to_string()}});
        break;
      }
    }
  }

  /// Samples the progress of all targets. Returns true if any target is worth waiting for.
  asio::awaitable<bool> observe(const Context& context) {
    const GroupStatus status = status_of_copies(core_);
    // Replication from a primary on another node continues without this node.
    if (!status.primary.empty() && !replicas_.find(status.primary)) co_return false;
    bool is_awaited = awaits_replay();
    for (const TargetStatus& target : status.targets) {
      if (goal_ && target.caught_up) goal_->caught_up.insert(target.name);
      confirm_refill(target);
      ProgressWatch& watch = watches_.try_emplace(target.name, now()).first->second;
      const Result<Bytes> bytes = co_await received_bytes(context, target);
      // A node that does not respond shows no progress.
      watch.observe(now(), target, bytes.value_or(watch.bytes()), stall_timeout_of(target));
      progressed_at_ = std::max(progressed_at_, watch.progressed_at());
      if (now() < watch.progressed_at() + allowed_stall(target)) is_awaited = true;
    }
    co_return is_awaited;
  }

  /// Returns true while the primary makes progress with the replay of set-aside writes.
  bool awaits_replay() {
    const group::Member& home = replicas_.home();
    if (!home.awaits_replay() || home.health.health() == Health::unhealthy) return false;
    const std::pair work(home.replica->self().last, home.progress->moved());
    if (std::exchange(replay_work_, work) != work) replayed_at_ = now();
    const bool is_failing = std::ranges::any_of(
        replicas_.failures().persistent(),
        [&](const auto& failure) { return failure.activity.subject == home.name(); });
    return !is_failing && now() < replayed_at_ + kCallStallTimeout;
  }

  /// Advances the next health check of a refilled store. Only that check declares the store
  /// complete.
  void confirm_refill(const TargetStatus& target) {
    const auto member = replicas_.find(target.name);
    if (!member || target.tasks > 0 || (*member)->replica->trust().incomplete().empty()) return;
    if (rechecked_.insert(target.name).second) (*member)->replica->report_failure();
  }

  Task<Bytes> received_bytes(const Context& context, const TargetStatus& target) const {
    const auto member = replicas_.find(target.name);
    if (member) co_return (*member)->progress->moved();
    const auto& remotes = replicas_.options().remote;
    const auto remote = std::ranges::find(remotes, target.name, &replica::Peer::name);
    if (remote == remotes.end() || target.caught_up || is_out_of_service(target)) {
      co_return fail(Code::unavailable, "the store receives no copies");
    }
    const Context bounded = context.with_timeout(kRemoteQueryTimeout);
    co_return co_await (*remote)->copied_bytes(bounded);
  }

  /// A store that throttles fails its health checks, but has only asked godwit to retry later.
  [[nodiscard]] bool is_out_of_service(const TargetStatus& store) const {
    if (store.state == State::paused || store.state == State::failed) return true;
    if (store.health != Health::unhealthy) return false;
    const auto member = replicas_.find(store.name);
    return !member || !(*member)->health.is_throttled();
  }

  /// Returns how long `target` is awaited after its last progress.
  [[nodiscard]] Duration allowed_stall(const TargetStatus& target) const {
    if (target.caught_up || target.state == State::paused) return {};
    if (lacks_only_later_writes(target)) return {};
    // Other nodes may never stop writing, so only the writes before the close are awaited.
    const bool has_older_writes = target.lag > Duration() && target.lag < now() - last_call_at_;
    if (has_older_writes && !replicas_.options().remote.empty()) return {};
    if (is_out_of_service(target) || target.is_full) {
      return target.active > 0 ? kUnhealthyStallTimeout : Duration();
    }
    if (is_blocked(target)) return kStatusDelay;
    return stall_timeout_of(target);
  }

  /// Returns true if `target` only lacks dead letters, or writes of stores that are out of service.
  [[nodiscard]] bool is_blocked(const TargetStatus& target) const {
    if (target.active > 0) return false;
    const std::vector<TargetStatus> stores = core_.stores->status().targets;
    const auto is_out = [this](const TargetStatus& store) { return is_out_of_service(store); };
    if (target.dead_letters == 0 && std::ranges::none_of(stores, is_out)) return false;
    const auto member = replicas_.find(target.name);
    if (!member)
      return target.lag == Duration() ||
             (target.dead_letters > 0 && target.tasks <= target.dead_letters);
    const auto may_yield_work = [&](const TargetStatus& store) {
      if (is_out_of_service(store)) return false;
      const auto local = replicas_.find(store.name);
      if (store.health == Health::unknown || (local && !is_scanned(replicas_, **local)))
        return true;
      return std::ranges::any_of(replicas_.followers_of(**member), [&](const auto* follower) {
        const replica::Peer& source = follower->peer();
        if (source.name() != store.name) return false;
        return source.uncommitted_writes() > 0 || !follower->has_tried_up_to(source.self().last);
      });
    };
    return std::ranges::none_of(stores, may_yield_work);
  }

  [[nodiscard]] Duration stall_timeout_of(const TargetStatus& target) const {
    const Duration timeout = replicas_.role_of(target.name).sync_timeout;
    return timeout > Duration::zero() ? timeout : kDefaultStallTimeout;
  }
  [[nodiscard]] std::uint64_t writes() const { return core_.routed->metrics().writes_to_primary; }
  [[nodiscard]] MonoTime now() const { return core_.world.mono_now(); }

  const Callers callers_;
  Core& core_;
  const group::ReplicaSet& replicas_ = core_.stores->replicas();
  std::map<std::string, ProgressWatch> watches_;
  std::set<std::string> resolved_;   ///< see `resolve_interrupted_writes`
  std::set<std::string> rechecked_;  ///< see `confirm_refill`
  MonoTime progressed_at_ = now();   ///< the last progress of any target
  MonoTime last_call_at_ = now();    ///< the callers have made no write since this time
  std::uint64_t writes_at_last_call_ = writes();
  std::optional<Goal> goal_;
  std::pair<catalog::FeedPosition, Bytes> replay_work_;
  MonoTime replayed_at_ = now();  ///< when `replay_work_` last changed
};

/// Counts the `keys` that an abandoned write can still change in `store`. A late copy of the
/// current version changes nothing. Such a copy remains whenever an owner closes during that copy.
asio::awaitable<std::uint64_t> count_changeable_keys(const Context& context,
                                                     replica::Replica& store, const OwnKeys& keys) {
  const replica::ReplicaCore& core = store.cuts().core();
  replica::ExposedKeys exposed = core.exposed;
  std::uint64_t count = 0;
  for (const std::string& key : exposed.keys()) {
    if (!keys.contains(key)) continue;
    const auto state = co_await store.catalog().find(context, key);
    if (!state) {
      ++count;
      continue;
    }
    const auto current = core.winner(state->record.versions);
    // Reduce the key's abandoned writes to the current version, and see if that removes any.
    const std::string abandoned = exposed.encode(key);
    exposed.add(key, current ? current->dot : replica::kNoObject, MonoTime::max());
    exposed.forget_before(key, MonoTime::max());
    if (exposed.encode(key) != abandoned) ++count;
  }
  co_return count;
}

asio::awaitable<std::uint64_t> count_writes_in_doubt(const Context& context, Core& core,
                                                     const OwnKeys& keys) {
  std::uint64_t count = count_unanswered_writes(core, keys);
  const std::vector<group::Member*> members = core.stores->replicas().members();
  for (group::Member* const member : members)
    count += co_await count_changeable_keys(context, *member->replica, keys);
  co_return count;
}

std::vector<TargetBacklog> backlogs_of(const GroupStatus& status) {
  std::vector<TargetBacklog> backlogs;
  for (const TargetStatus& target : status.targets) {
    if (target.caught_up) continue;
    std::string cause = target.why_failed.empty() ? target.last_error : target.why_failed;
    if (cause.empty()) cause = status.primary_error;
    if (target.state == State::paused) cause = "replication is paused";
    backlogs.push_back({.target = target.name,
                        .tasks = target.tasks,
                        .dead_letters = target.dead_letters,
                        .cause = std::move(cause)});
  }
  return backlogs;
}

}  // namespace

asio::awaitable<void> drain(const Context& context, Core& core) {
  Drain waiting(core, {});
  co_await waiting.run(context);
}

asio::awaitable<CloseReport> drain_and_report(const Context& context, Core& core, Callers callers) {
  const OwnKeys* const keys = callers.keys;
  Drain waiting(core, std::move(callers));
  co_await waiting.run(context);
  const Context bounded = core.background.with_timeout(kCallStallTimeout);
  Result<void> committed;
  if (bounded.check()) committed = co_await commit_catalogs(bounded, core);
  if (!committed) {
    core.log.write(LogLevel::warning, "cannot count the latest writes before closing",
                   {{"error", committed.error().to_string()}});
  }
  GroupStatus status = status_of_copies(core);
  std::erase_if(status.targets, std::bind_front(&Drain::lacks_only_later_writes, &waiting));
  CloseReport report{.in_doubt = status.in_doubt, .backlogs = backlogs_of(status)};
  if (keys != nullptr) report.in_doubt = co_await count_writes_in_doubt(bounded, core, *keys);
  report.drained = report.in_doubt == 0 && report.backlogs.empty();
  co_return report;
}

std::uint64_t count_unanswered_writes(Core& core, const OwnKeys& keys) {
  std::uint64_t count = 0;
  for (const group::Member* const member : core.stores->replicas().members()) {
    const replica::ReplicaStatus store = member->replica->status();
    const auto is_own = [&, id = member->replica->self().id](const auto& write) {
      const std::optional<catalog::Dot>& version = write.second.stored_dot;
      const bool is_copy = version && *version != replica::kNoObject && version->replica != id;
      return !is_copy && keys.contains(write.first);
    };
    // The pending writes include those in flight.
    const auto own = static_cast<std::size_t>(std::ranges::count_if(store.pending, is_own));
    count += std::min(own, store.in_doubt);
  }
  return count;
}

}  // namespace godwit::node

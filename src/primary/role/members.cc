#include "primary/role/members.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "group/ping.h"
#include "primary/role/tombstones.h"
#include "primary/role/write_fence.h"

namespace godwit::primary {
namespace {

/// Intervals between checks of the targets, which send no signal: while a working store is entering
/// or leaving the in-sync set, and otherwise.
constexpr Duration kBusyMembersInterval = std::chrono::milliseconds(50);
constexpr Duration kIdleMembersInterval = std::chrono::milliseconds(500);
/// Less than the silence that even a manual failover waits for.
constexpr Duration kMaxSilenceForLeases = std::chrono::milliseconds(750);
/// Lower limit of `max_failover_lag`, where it limits an absence or a round of catching up.
constexpr Duration kMinLagLimit = std::chrono::seconds(10);
/// A store whose last round of catching up took no longer may be required for commits.
constexpr Duration kShortRound = std::chrono::seconds(2);

const char* describe_change(Standing from, Standing to) {
  if (to == Standing::joining) return "a store is joining the group";
  if (to == Standing::behind) return "a store is behind, and cannot take over automatically";
  return from == Standing::joining ? "a store has joined the group" : "a store is in sync again";
}

/// Returns the stores that may lack commits, and must therefore move from cut to cut: those that
/// are catching up, and those that no write waits for. Without `degrade`, commits count on a
/// returning store at once, and cannot wait for its whole backlog.
std::vector<std::string> cut_followers(const LocalNode& node, const std::string& primary) {
  ReplicaSet& replicas = node.group.replicas();
  const group::GroupOptions& options = replicas.options();
  std::vector<std::string> stores;
  if (options.mode == Mode::async) return stores;  // all targets follow cuts
  for (const auto& [store, seat] : replicas.roster().seats) {
    const bool is_awaited = store == primary || deletes_need_spares(node) ||
                            may_acknowledge(replicas, store, primary, options.mode);
    const bool is_needed =
        seat.is_counted && options.on_insufficient_acks == OnInsufficientAcks::fail;
    if (!is_awaited || (seat.standing != Standing::in_sync && !is_needed)) stores.push_back(store);
  }
  return stores;
}

StoreNames without(StoreNames stores, const StoreNames& omitted) {
  std::erase_if(stores, [&](const std::string& store) { return omitted.contains(store); });
  return stores;
}

/// Returns the time of the oldest change of `primary` that a reader at `applied` lacks, if known.
std::optional<WallTime> oldest_unread(const catalog::ReplicaState& primary,
                                      catalog::FeedPosition applied) {
  for (const auto& [reader, position] : primary.missing) {
    if (catalog::position_of(primary.read_by, reader) == applied)
      return HybridTime{position}.wall();
  }
  return std::nullopt;
}

/// Returns true if the last failover has given up the writes that no in-sync store holds.
bool accepts_loss(const GroupState& state, Mode mode) {
  return mode == Mode::async || state.forced_epoch == state.epoch;
}

/// In a goal, the entry of this ID is a position in the primary's change feed. No replica has the
/// ID, so no store holds such a goal.
constexpr catalog::ReplicaId kFeedPositionEntry = 0;

/// Returns true if this process began with an empty disk, and `primary` may hold commits that the
/// dumped catalogs omit. Only the change feed is certain to list them, after the primary's scan.
bool may_find_commits(const LocalNode& node, const Member& primary) {
  return node.group.options().mode != Mode::async && node.group.dumps().is_due() &&
         primary.claimed_epoch != 0;
}

/// Returns true if `goal` names a position in the change feed of `primary` that `store` has
/// reached.
bool has_reached_position(ReplicaSet& replicas, const Member& primary, const std::string& store,
                          const catalog::VersionVector& goal) {
  const catalog::FeedPosition end = goal.of(kFeedPositionEntry);
  if (end == 0) return false;
  const auto target = replicas.find(store);
  return !target || replicas.follower(**target, *primary.replica).has_all_up_to(end);
}

}  // namespace

bool is_lost(const ReplicaSet& replicas, const PrimaryLease& lease, const replica::Peer& target) {
  return replicas.is_unavailable(target) || !lease.node_of(target.name()).is_reachable;
}

std::size_t available_voters(const ReplicaSet& replicas, const PrimaryLease& lease,
                             const group::Voters& voters) {
  const auto works = [&](const replica::Peer* target) {
    return !is_lost(replicas, lease, *target);
  };
  return static_cast<std::size_t>(std::ranges::count_if(voters.targets, works));
}

Members::Members(const LocalNode& node, const PrimaryLease& lease, Takeover& takeover)
    : node_(node), lease_(lease), takeover_(takeover) {
  for (const replica::Peer* const peer : replicas_.peers()) desired_.insert(peer->name());
  replicas_.roster().keeper = this;
  publish();
}

void Members::set_desired(const std::string& store, bool is_desired) {
  if (is_desired) desired_.insert(store);
  if (!is_desired) desired_.erase(store);
  publish();
}

void Members::publish() {
  if (progress_.epoch != state_.epoch) progress_ = {.epoch = state_.epoch};
  const auto is_in_sync = [this](const auto& entry) {
    return state_.member(entry.first).is_in_sync();
  };
  std::erase_if(progress_.admitted, is_in_sync);
  std::erase_if(progress_.retiring, std::not_fn(is_in_sync));

  group::Roster& roster = replicas_.roster();
  roster.requires_all = !node_.role.is_verified() && local_primary() != nullptr;
  roster.is_taking_over = std::ranges::any_of(state_.members, &MemberState::is_unmerged) ||
                          (state_.is_forced && !accepts_loss(state_, replicas_.options().mode));
  const group::Roster::Seats before = std::exchange(roster.seats, {});
  StoreNames stores = desired_;
  for (const MemberState& member : state_.members) stores.insert(member.name);
  for (const std::string& store : stores) {
    const MemberState& member = state_.member(store);
    const bool is_counted = member.is_in_sync() ? !progress_.retiring.contains(store)
                                                : progress_.admitted.contains(store) ||
                                                      (roster.requires_all && !member.is_paused);
    roster.seats[store] = {.standing = member.standing,
                           .is_leaving = member.is_leaving || !desired_.contains(store),
                           .is_former = member.is_former,
                           .is_counted = is_counted};
    const auto old = before.find(store);
    if (old == before.end() || old->second.standing == member.standing || !state_.has(store))
      continue;
    replicas_.options().log->write(
        LogLevel::info, describe_change(old->second.standing, member.standing), {{"store", store}});
  }
  replica::Roles roles = replicas_.roles();
  roles.cut_followers = cut_followers(node_, state_.primary);
  if (roles.is_known) replicas_.set_roles(roles);
}

asio::awaitable<void> Members::run(Context context) {
  while (context.check()) {
    const Result<void> advanced = co_await advance(context);
    if (context.check())
      replicas_.failures().record({"record a change of the members", ""}, advanced);
    const bool has_candidates = local_primary() != nullptr && !candidates().empty();
    const bool delays_deletes =
        state_.inherits_commits && local_primary() != nullptr && deletes_need_spares(node_);
    const bool is_busy =
        has_candidates || delays_deletes || !progress_.retiring.empty() || progress_.inherited;
    co_await node_.role.sleep(context,
                              is_busy && advanced ? kBusyMembersInterval : kIdleMembersInterval);
  }
}

Task<void> Members::advance(const Context& context) {
  GODWIT_CO_TRY(const KeyLocks::Held held, co_await changing_.acquire(context, ""));
  const Member* const primary = local_primary();
  if (primary == nullptr || !node_.role.is_verified()) co_return Result<void>();
  // Nothing may be given up while the recorded members are uncertain.
  if (progress_.is_in_doubt) co_return co_await record(context, [this] { return state_; });
  observe(*primary);
  admit(*primary);
  publish();
  co_return co_await record(context, [this] { return next_state(); });
}

Task<void> Members::drop(const Context& context, const StoreNames& targets) {
  const std::uint32_t epoch = state_.epoch;
  Member* const primary = lease_.locate_primary().local;
  if (primary == nullptr) co_return fail(primary_changed());
  // A target that cannot copy from a failing primary must stay eligible to replace that primary.
  const auto is_to_blame = [this](const std::string& store) { return is_lost(store); };
  if (!std::ranges::all_of(targets, is_to_blame)) {
    GODWIT_CO_CHECK(co_await group::ping(context, *primary, node_.failover.check_timeout));
    GODWIT_CO_CHECK(
        co_await group::probe_download(context, *primary, node_.failover.check_timeout));
  }
  GODWIT_CO_TRY(const KeyLocks::Held held, co_await changing_.acquire(context, ""));
  if (epoch != state_.epoch) co_return fail(primary_changed());
  // Stores that this node's config omits cannot acknowledge anything.
  StoreNames dropped = targets;
  for (const MemberState& member : state_.members) {
    if (replicas_.peer(member.name) == nullptr) dropped.insert(member.name);
  }
  const auto next = [&] {
    GroupState state = state_;
    remove(state, dropped);
    return state;
  };
  GODWIT_CO_CHECK(co_await record(context, next));
  node_.world.mark("a write drops the targets that fail it");
  for (const std::string& store : dropped) {
    progress_.admitted.erase(store);
    progress_.catching_up.erase(store);
  }
  publish();
  co_return Result<void>();
}

Task<void> Members::drop_all(const Context& context) {
  // A deposed primary finds no target to drop, but its successor lacks the write.
  if (lease_.locate_primary().local == nullptr) co_return fail(primary_changed());
  // Name every target, because more of them can enter the set before `drop` has its lock.
  StoreNames targets;
  bool is_needed = false;
  for (const auto& [store, seat] : replicas_.roster().seats) {
    if (!votes(store)) continue;
    targets.insert(store);
    is_needed = is_needed || seat.is_counted || seat.standing == Standing::in_sync;
  }
  if (!is_needed) co_return Result<void>();
  co_return co_await drop(context, targets);
}

bool Members::would_failover_find(
    const std::function<bool(const replica::Peer&)>& has_writes) const {
  const StoreNames targets = in_sync(state_);
  const auto holders = std::ranges::count_if(targets, [&](const std::string& store) {
    const replica::Peer* const peer = replicas_.peer(store);
    return peer != nullptr && has_writes(*peer);
  });
  // An empty set proves nothing, because a store can enter it with a goal that omits the writes.
  return holders > 0 && std::cmp_greater_equal(holders, std::min(wanted(), targets.size()));
}

/// Replaces the state by `next()`, which is evaluated again if the state changes concurrently.
/// Afterwards, no earlier change can take effect any more. REQUIRES: `changing_` is locked.
Task<void> Members::record(const Context& context, const std::function<GroupState()>& next) {
  GODWIT_ASSERT(changing_.held(""));
  const std::uint32_t epoch = state_.epoch;
  const auto is_uncertain = [this] { return progress_.is_in_doubt || !node_.role.is_verified(); };
  if (!is_uncertain() && next() == state_) co_return Result<void>();
  if (const Duration left = revoke_read_leases(next()); left > Duration::zero()) {
    node_.world.mark("a change of the members waits for a read lease");
    GODWIT_CO_CHECK(co_await context.sleep(left));
  }
  const PrimaryRole::Edit edit = [&](GroupState& state) -> Result<void> {
    if (state.epoch != epoch) return fail(primary_changed());
    state = next();
    assert_legal_step(state);
    if (revoke_read_leases(state) > Duration::zero())
      return fail(Error(Code::unavailable, "a target still holds a read lease").with(Retry::later));
    // The offer was made for the previous members.
    if (state.members != state_.members) state.successor.clear();
    if (is_uncertain()) ++state.changes;
    return {};
  };
  const Context limited = context.with_timeout(patience_with(node_.role.coordinator()));
  progress_.is_recording = true;
  Result<void> changed = co_await node_.role.change(limited, edit);
  progress_.is_recording = false;
  if (epoch != state_.epoch) co_return fail(primary_changed());
  if (changed || changed.error().outcome() != Outcome::not_applied)
    progress_.is_in_doubt = !changed;
  co_return changed;
}

/// Asserts the rules by which the in-sync set of `next` may differ from the recorded set.
void Members::assert_legal_step(const GroupState& next) const {
  const StoreNames recorded = in_sync(state_);
  const StoreNames entering = without(in_sync(next), recorded);
  const StoreNames leaving = without(recorded, in_sync(next));
  GODWIT_ASSERT(entering.empty() || leaving.empty());
  // A store enters as a spare, or after new commits have begun to require the store.
  for (const std::string& store : entering)
    GODWIT_ASSERT(recorded.size() >= wanted() || progress_.admitted.contains(store));
  for (const std::string& store : leaving) GODWIT_ASSERT(next.member(store).is_behind());
}

// Read leases.

bool Members::is_required(const GroupState& state, const std::string& store) const {
  const StoreNames targets = in_sync(state);
  return replicas_.options().mode != Mode::async && targets.contains(store) &&
         targets.size() <= wanted();
}

bool Members::grant_read_lease(const std::string& store) {
  const MonoTime now = node_.world.mono_now();
  const bool is_settled = local_primary() != nullptr && node_.role.is_verified() &&
                          !progress_.is_in_doubt && !progress_.is_recording;
  if (!is_settled || !is_required(state_, store) || !takeover_.unmerged().empty()) return false;
  // Writes would have to wait for the lease of a store that is about to be dropped.
  if (is_lost(store) || lease_.node_of(store).is_stopping) return false;
  // A store that has gone silent may be about to take over, and would not know of the lease.
  const auto is_silent = [&](const std::string& target) {
    return !are_siblings(replicas_, target, state_.primary) &&
           now - lease_.node_of(target).clock.arrival > kMaxSilenceForLeases;
  };
  if (std::ranges::any_of(in_sync(state_), is_silent)) return false;
  // Commits of old changes do not require a store in initial sync.
  if (!replicas_.peer(store)->has_synced()) return false;
  ReadLease& lease = progress_.read_leases[store];
  // A write can time out before the lease expires. The next write must not wait all over again.
  if (lease.is_revoked && now < lease.until + kReadLeasePeriod) return false;
  lease = {.until = now + kReadLeasePeriod};
  return true;
}

/// Stops renewing the leases of the stores that `next` does not require, and returns the time until
/// those leases have expired.
Duration Members::revoke_read_leases(const GroupState& next) {
  const MonoTime now = node_.world.mono_now();
  Duration left{};
  for (auto& [store, lease] : progress_.read_leases) {
    if (is_required(next, store)) continue;
    lease.is_revoked = true;
    left = std::max(left, lease.until - now);
  }
  if (replicas_.options().mode == Mode::async || replicas_.options().remote.empty()) return left;
  // A store that has not answered this process may hold a lease of the previous one.
  for (const std::string& store : without(in_sync(state_), in_sync(next))) {
    if (replicas_.peer(store) == nullptr || !lease_.node_of(store).knows_epoch)
      left = std::max(left, node_.role.since() + kReadLeasePeriod - now);
  }
  return left;
}

// Facts about the stores.

const Member* Members::local_primary() const {
  return state_.epoch == 0 || node_.role.hold() ? nullptr : lease_.locate_primary().local;
}

/// Returns the number of acknowledgements that a commit asks for.
std::size_t Members::wanted() const {
  const group::GroupOptions& options = replicas_.options();
  if (options.mode == Mode::sync) return kMaxTargets;
  return options.mode == Mode::semi_sync ? options.min_sync_replicas : 1;
}

bool Members::votes(const std::string& store) const {
  return may_acknowledge(replicas_, store, state_.primary, replicas_.options().mode);
}

/// Returns the in-sync targets that vote.
StoreNames Members::in_sync(const GroupState& state) const {
  StoreNames stores;
  for (const MemberState& member : state.members) {
    if (member.is_in_sync() && member.name != state.primary && votes(member.name))
      stores.insert(member.name);
  }
  return stores;
}

bool Members::is_lost(const replica::Peer& target) const {
  return primary::is_lost(replicas_, lease_, target);
}

bool Members::is_lost(const std::string& store) const {
  const replica::Peer* const peer = replicas_.peer(store);
  return peer == nullptr || is_lost(*peer);
}

/// Returns true if the acknowledged writes that `store` lacks span more than `max_failover_lag`.
/// Unlike their age, that span does not grow while the primary is idle or down.
bool Members::lags(const std::string& store) const {
  // In the other modes, a write that an in-sync target lacks is unacknowledged, or has its copies.
  const replica::Peer* const peer = replicas_.peer(store);
  if (replicas_.options().mode != Mode::async || peer == nullptr) return false;
  // A store in initial sync is not promoted anyway.
  if (!peer->has_synced() && !is_lost(*peer)) return false;
  const Member& primary = replicas_.home();
  const catalog::ReplicaState& own = primary.replica->self();
  const catalog::FeedPosition applied = group::applied_position(replicas_, primary, *peer);
  if (applied >= own.last) return false;
  // A store that has never reported a position lacks at least the writes of this process.
  const WallTime started = node_.world.wall_now() - (node_.world.mono_now() - node_.role.since());
  const WallTime oldest = oldest_unread(own, applied).value_or(started);
  return HybridTime{own.last}.wall() - oldest > node_.failover.max_lag;
}

bool Members::holds(const std::string& store, const std::optional<Goal>& goal) const {
  const replica::Peer* const peer = replicas_.peer(store);
  return goal && peer != nullptr && peer->self().id != 0 && peer->self().clock.covers(goal->writes);
}

/// Returns true if `stores` would be a valid in-sync set for the writes of `goal`.
bool Members::do_enough_hold(const StoreNames& stores, const std::optional<Goal>& goal) const {
  const auto holders =
      std::ranges::count_if(stores, [&](const std::string& store) { return holds(store, goal); });
  return goal && std::cmp_greater_equal(holders, std::min(wanted(), stores.size()));
}

/// Returns true if the primary has every write of `store`, so that no rollback is pending.
bool Members::is_merged(const std::string& store) const {
  return std::ranges::count(takeover_.unmerged(), store, &replica::Peer::name) == 0;
}

/// Returns the next value of GroupState::may_lack_commits.
bool Members::may_lack_commits() const {
  const auto is_expected_back = [this](const MemberState& member) {
    return (member.is_former || member.is_unmerged) && desired_.contains(member.name);
  };
  // The removal of a former primary proves nothing about its writes.
  if (std::ranges::none_of(state_.members, is_expected_back)) return state_.may_lack_commits;
  const Member* const primary = local_primary();
  if (primary == nullptr || primary->lacks_keys || takeover_.is_forced()) return true;
  const auto is_awaited = [this](const MemberState& member) {
    // A target that the takeover has given up may still have acknowledged a protection.
    const bool may_be_given_up =
        !member.is_former && accepts_loss(state_, replicas_.options().mode);
    return (member.is_unmerged || may_be_given_up) && !is_merged(member.name);
  };
  return state_.may_lack_commits && std::ranges::any_of(state_.members, is_awaited);
}

/// Returns true if `store` is complete and lags little, and all in-sync nodes know the store.
bool Members::has_caught_up(const std::string& store) const {
  const auto goal = progress_.catching_up.find(store);
  if (goal == progress_.catching_up.end() || !holds(store, goal->second)) return false;
  if (!replicas_.peer(store)->has_synced() || !is_merged(store) || lags(store)) return false;
  if (const auto local = replicas_.find(store); local && (*local)->is_excluded) return false;
  if (state_.member(store).is_behind()) return true;
  return std::ranges::all_of(replicas_.options().remote, [&](const replica::RemoteReplica* other) {
    const bool is_exempt =
        !state_.member(other->name()).is_in_sync() || !desired_.contains(other->name());
    return is_exempt || other->report().stores.contains(store);
  });
}

/// Returns the working stores that should enter the in-sync set, ordered by their lag.
std::vector<std::string> Members::candidates() const {
  std::vector<std::string> stores;
  std::ranges::copy_if(desired_, std::back_inserter(stores), [this](const std::string& store) {
    return !state_.member(store).is_in_sync() && !is_lost(store);
  });
  const catalog::VersionVector& all = replicas_.home().replica->self().clock;
  std::ranges::stable_sort(stores, {}, [&](const std::string& store) {
    return replicas_.peer(store)->self().clock.lacks_of(all);
  });
  return stores;
}

/// Returns the in-sync targets that should leave the set.
StoreNames Members::unwanted() const {
  const group::GroupOptions& options = replicas_.options();
  const StoreNames all = in_sync(state_);
  const auto count = [this](const auto& stores, auto condition) {
    return static_cast<std::size_t>(std::ranges::count_if(stores, [&](const std::string& store) {
      return votes(store) && !are_siblings(replicas_, store, state_.primary) && condition(store);
    }));
  };
  const auto works = [this](const std::string& store) { return !is_lost(store); };
  const std::size_t working = count(all, works);
  const std::size_t staying =
      count(all, [&](const auto& store) { return works(store) && desired_.contains(store); });
  // A leaving store waits for as many replacements as the config provides.
  const std::size_t to_keep = std::min(options.mode == Mode::sync ? 1 : wanted(),
                                       count(desired_, [](const auto&) { return true; }));
  const bool may_degrade =
      options.mode != Mode::async && options.on_insufficient_acks == OnInsufficientAcks::degrade;
  const bool has_substitutes = options.mode == Mode::semi_sync && working < wanted() &&
                               working + count(candidates(), works) >= wanted();
  const MonoTime long_ago = node_.world.mono_now() - std::max(node_.failover.max_lag, kMinLagLimit);
  // While a lost target is in sync, each request waits for the coordinator (PrimaryLease::confirm).
  const MonoTime now = node_.world.mono_now();
  const bool delays_requests = (may_degrade || options.mode == Mode::async) &&
                               !lease_.is_confirmed(now) &&
                               node_.role.coordinator().latency() > node_.failover.check_timeout;

  const bool delays_deletes = working >= wanted() && deletes_need_spares(node_);

  StoreNames stores;
  for (const std::string& store : all) {
    const replica::Peer* const peer = replicas_.peer(store);
    const auto lost = progress_.lost.find(store);
    bool is_unwanted = !desired_.contains(store) && (staying >= to_keep || !works(store));
    if (lags(store) || (peer != nullptr && peer->self().is_paused)) is_unwanted = true;
    if (lost != progress_.lost.end()) {
      if (delays_deletes) is_unwanted = true;
      if (has_substitutes && !may_degrade) is_unwanted = true;
      if (delays_requests && lost->second <= now - kMinLagLimit) is_unwanted = true;
      if (lost->second <= long_ago && (may_degrade || working >= wanted())) is_unwanted = true;
    }
    if (is_unwanted) stores.insert(store);
  }
  return stores;
}

// The steps that change only this node's progress.

/// Tracks which stores are lost or are catching up, and stops counting the unwanted spares.
void Members::observe(const Member& primary) {
  const MonoTime now = node_.world.mono_now();
  const Goal begun{begun_writes(primary), now};
  for (const MemberState& member : state_.members) {
    if (is_lost(member.name)) {
      progress_.lost.try_emplace(member.name, now);
    } else {
      progress_.lost.erase(member.name);
    }
  }

  const std::vector<std::string> entering = candidates();
  const auto has_given_up = [&](const auto& entry) {
    return std::ranges::count(entering, entry.first) == 0;
  };
  std::erase_if(progress_.catching_up, has_given_up);
  std::erase_if(progress_.admitted, has_given_up);
  // An upload that is still running must not delay the admission.
  const Goal finished{primary.replica->self().clock, now};
  for (const std::string& store : entering) {
    // The goal must include the rollbacks, because a takeover trusts every row of an in-sync store.
    // For the same reason, it must include the keys that the landing sets aside.
    if (primary.is_landing() || (state_.may_diverge(store) && !is_merged(store))) continue;
    Goal first = finished;
    if (may_find_commits(node_, primary) && store != primary.name()) {
      if (!primary.replica->readiness().is_known) continue;
      first.writes.raise({.replica = kFeedPositionEntry, .counter = primary.replica->self().last});
    }
    Goal& goal = progress_.catching_up.try_emplace(store, std::move(first)).first->second;
    if (has_reached_position(replicas_, primary, store, goal.writes)) goal = finished;
    // After a long round, the writes that were made meanwhile need another round.
    // The first commits will wait for that round, so continue for as long as the rounds get
    // shorter.
    const Duration round = now - goal.since;
    const bool is_shrinking = round > kShortRound && round < goal.previous_round / 4 * 3 &&
                              !progress_.admitted.contains(store);
    const bool was_long = is_shrinking || round > std::max(node_.failover.max_lag, kMinLagLimit);
    if (was_long && holds(store, goal)) goal = {finished.writes, now, round};
  }

  const StoreNames leaving = unwanted();
  const bool are_spares = without(in_sync(state_), leaving).size() >= wanted();
  std::erase_if(progress_.retiring,
                [&](const auto& entry) { return !are_spares || !leaving.contains(entry.first); });
  if (are_spares) {
    for (const std::string& store : leaving) progress_.retiring.try_emplace(store);
  }

  if (!takeover_.has_commits()) return;
  for (auto* const changes : {&progress_.admitted, &progress_.retiring}) {
    for (auto& [store, goal] : *changes) {
      if (!goal) goal = begun;
    }
  }
  if (!state_.inherits_commits) progress_.inherited.reset();
  if (state_.inherits_commits && !progress_.inherited) progress_.inherited = begun;
}

/// Requires candidates for new commits, as long as the in-sync set is too small for the mode.
void Members::admit(const Member& primary) {
  const group::GroupOptions& options = replicas_.options();
  // A failed primary commits nothing, and an admitted store would leave its last complete cut.
  const bool must_replicate = !replicas_.is_unavailable(*primary.replica) &&
                              options.mode != Mode::async &&
                              options.on_insufficient_acks == OnInsufficientAcks::fail;
  for (const std::string& store : candidates()) {
    if (in_sync(state_).size() + progress_.admitted.size() >= wanted()) return;
    // Without `degrade`, the promised copies come before the latency of a store that lags.
    const bool is_urgent =
        must_replicate &&
        (options.mode == Mode::semi_sync || (state_.member(store).is_behind() && is_merged(store)));
    if (!votes(store) || progress_.admitted.contains(store) || !(is_urgent || has_caught_up(store)))
      continue;
    // Reads of the writes that are committed by now must not wait for the store.
    std::ignore = node_.group.writes().commits().committed_position(primary);
    node_.world.mark("a returning store is required for new commits");
    progress_.admitted.try_emplace(store);
  }
}

// The steps that change the group's state.

GroupState Members::next_state() const {
  GroupState state = state_;
  state.is_forced = !takeover_.unmerged().empty() && takeover_.is_forced();
  state.may_lack_commits = may_lack_commits();
  if (do_enough_hold(in_sync(state), progress_.inherited)) state.inherits_commits = false;
  for (const std::string& store : desired_) std::ignore = state.edit(store);
  for (MemberState& member : state.members) {
    member.is_leaving = !desired_.contains(member.name) && member.name != state.primary;
    const bool is_given_up = member.is_behind() && accepts_loss(state, replicas_.options().mode);
    if (is_given_up || is_merged(member.name)) member.is_unmerged = false;
  }

  // Stores enter and leave in separate changes, because each rule assumes the recorded set.
  const StoreNames leaving = unwanted();
  const StoreNames staying = without(in_sync(state), leaving);
  const auto is_released = [&](const std::string& store) {
    const auto retiring = progress_.retiring.find(store);
    return retiring != progress_.retiring.end() && do_enough_hold(staying, retiring->second);
  };
  if (staying.size() < wanted()) {
    remove(state, leaving);
  } else if (std::ranges::all_of(leaving, is_released)) {
    for (const std::string& store : leaving) state.edit(store).standing = Standing::behind;
  }
  if (in_sync(state) == in_sync(state_)) add_entries(state);

  std::erase_if(state.members, [this](const MemberState& member) {
    if (!member.is_leaving || (state_.member(member.name).is_in_sync() && votes(member.name)))
      return false;
    // A failover must consult a sibling, or a store that is behind, while commits are inherited.
    const bool is_sibling = are_siblings(replicas_, member.name, state_.primary);
    if (state_.inherits_commits && (member.is_behind() || is_sibling)) return false;
    // The store may have the only copy of the primary's holes.
    const bool has_holes = replicas_.peer(state_.primary)->self().holes > 0;
    return is_lost(member.name) || (is_merged(member.name) && !has_holes);
  });
  return state;
}

/// Records the stores as in sync that are ready for it.
void Members::add_entries(GroupState& state) const {
  const bool is_full = in_sync(state).size() >= wanted();
  for (const std::string& store : candidates()) {
    const auto admitted = progress_.admitted.find(store);
    const bool holds_commits =
        admitted != progress_.admitted.end() && holds(store, admitted->second);
    if (!has_caught_up(store) || !(holds_commits || is_full || !votes(store))) continue;
    MemberState& member = state.edit(store);
    member.standing = Standing::in_sync;
    member.is_former = false;
  }
}

/// Records `stores` as behind, unless enough targets remain. If the set had spares, no remaining
/// store is known to hold every commit, so all stores have to enter the set again.
void Members::remove(GroupState& state, const StoreNames& stores) const {
  const StoreNames all = in_sync(state);
  StoreNames rest = without(all, stores);
  std::erase_if(rest,
                [this](const std::string& store) { return progress_.retiring.contains(store); });
  if (rest.size() >= wanted()) return;
  for (const std::string& store : all) {
    if (stores.contains(store) || all.size() > wanted())
      state.edit(store).standing = Standing::behind;
  }
}

}  // namespace godwit::primary

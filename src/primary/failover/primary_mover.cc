#include "primary/failover/primary_mover.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>

#include "group/catch_up.h"
#include "group/follower.h"
#include "group/status_reporter.h"
#include "primary/role/promotion.h"
#include "replica/format/cut_record.h"

namespace godwit::primary {
namespace {

/// Maximum number of keys per page of the primary's change feed.
constexpr std::size_t kFeedPageSize = 1000;
/// A report does not list the keys at risk if the candidate's initial sync lacks more than this.
constexpr std::uint64_t kMaxUncopiedToList = 1000;
/// Nor does it if the candidate has more unread keys than this, because all writes wait meanwhile.
constexpr std::size_t kMaxUnreadToList = 5000;
/// How long a failover waits for the cancelled writes to the old primary to end.
constexpr Duration kAbandonTimeout = std::chrono::milliseconds(500);
/// Polling interval while waiting for catalog commits. Some awaited events cause no commit: a write
/// of unknown outcome being resolved, or a target reporting its ID.
constexpr Duration kRecheckInterval = std::chrono::milliseconds(50);
/// How long a switchover delays new large writes before it lets them pass a slow upload.
constexpr Duration kLargeWritePause = std::chrono::seconds(4);
/// How long an automatic failover reuses the success or the failure of a candidate's probe.
constexpr Duration kProofLifetime = std::chrono::seconds(10);
constexpr Duration kFailedProofLifetime = std::chrono::seconds(1);

/// Waits for the next commit of a local `primary`, but at most for kRecheckInterval.
Task<void> wait_for_progress(const Context& context, PrimaryLocation primary) {
  if (primary.local == nullptr) return context.sleep(kRecheckInterval);
  return primary.local->replica->wait_for_commit(context, kRecheckInterval);
}

/// Waits until `target` has finished its initial sync and has everything that the primary has now.
Task<void> until_caught_up(const Context& context, PrimaryLocation primary,
                           const replica::Peer& target) {
  replica::Peer& source = primary.peer();
  GODWIT_CO_TRY(const auto feed, co_await source.read_feed(context, catalog::kEndOfFeed, 1));
  const auto is_complete = [&] { return target.self().stage != catalog::SyncStage::copying; };
  while (!is_complete() ||
         catalog::position_of(source.self().read_by, target.self().id) < feed.end) {
    const Result<void> waited = co_await wait_for_progress(context, primary);
    if (waited) continue;
    if (!is_complete()) {
      co_return fail(Error(waited.error().code(),
                           fmt::format("'{}' has not caught up (initial sync): nothing was changed",
                                       target.name()))
                         .with_hint("`godwit status` shows the progress of the sync"));
    }
    co_return fail(
        Error(waited.error().code(),
              fmt::format("'{}' has not caught up ({} writes): nothing was changed", target.name(),
                          target.self().clock.lacks_of(source.self().clock)))
            .with_hint("try again when the target's lag is small, or allow more time"));
  }
  co_return Result<void>();
}

/// Announces the switchover to the node of `store`, which then delays new streamed writes. Waits
/// until the node has forwarded its current streams, or is unreachable, but not beyond `latest`.
asio::awaitable<void> await_forwarded_streams(Context context, PrimaryLease& lease,
                                              std::string store, MonoTime latest) {
  if (!lease.node_of(store).knows_epoch) co_return;
  while (context.world().mono_now() < latest) {
    co_await lease.refresh(context, store);
    if (!lease.node_of(store).forwards_streams) co_return;
    if (!co_await context.sleep(kRecheckInterval)) co_return;
  }
}

/// Calls `await_forwarded_streams` for all other nodes concurrently.
asio::awaitable<void> await_forwarding_nodes(const Context& context, PrimaryLease& lease,
                                             const ReplicaSet& replicas, MonoTime latest) {
  TaskGroup nodes(context.world().executor());
  for (const replica::RemoteReplica* const remote : replicas.options().remote) {
    nodes.spawn(await_forwarded_streams(context, lease, remote->name(), latest));
  }
  if (nodes.running() > 0) co_await nodes.join();
}

/// Waits for a moment without large writes, and interrupts the uploads that outlast `deadline`.
///
/// New large writes pause meanwhile. If a pause does not suffice, they are admitted until the slow
/// uploads have ended, and then pause again. An idle upload therefore delays no other key for long.
Task<void> drain_uploads(const Context& context, PrimaryRole& role, PrimaryLease& lease,
                         const ReplicaSet& replicas, MonoTime deadline) {
  World& world = context.world();
  const Context patient = context.with_deadline(deadline);
  while (true) {
    const bool is_last = world.mono_now() + 2 * kLargeWritePause >= deadline;
    const MonoTime end = is_last ? deadline : world.mono_now() + kLargeWritePause;
    co_await await_forwarding_nodes(patient, lease, replicas, end);
    if (is_last) break;
    const Context pause = context.with_deadline(end);
    Result<void> drained = pause.check();
    if (drained) drained = co_await role.until_no_large_writes(pause);
    if (drained) break;
    GODWIT_CO_CHECK(co_await role.admit_large_writes(context, deadline - kLargeWritePause));
  }
  const Duration left = std::max(deadline - world.mono_now(), Duration());
  co_return co_await role.drain_large_writes(context, left);
}

/// Like `drain_uploads`, but pauses new large writes only once, and fails at `deadline`.
Task<void> await_uploads(const Context& context, PrimaryRole& role, PrimaryLease& lease,
                         const ReplicaSet& replicas, MonoTime deadline) {
  const Context limited = context.with_deadline(deadline);
  co_await await_forwarding_nodes(limited, lease, replicas, deadline);
  GODWIT_CO_CHECK(limited.check());
  GODWIT_CO_CHECK(co_await role.until_no_large_writes(limited));
  co_return co_await role.drain_large_writes(limited, Duration());  // finds nothing to interrupt
}

/// Returns the keys that `target` has not yet read from the primary's change feed, and the keys
/// being written, each with the time of its change. Stops after more than kMaxUnreadToList keys.
Task<std::map<std::string, HybridTime>> unread_by(const Context& context, replica::Replica& primary,
                                                  const replica::Peer& target, HybridTime now) {
  std::map<std::string, HybridTime> keys;
  for (const auto& [key, write] : primary.status().pending) keys[key] = now;
  catalog::FeedPage page{.end = catalog::position_of(primary.self().read_by, target.self().id)};
  while (!page.is_last && keys.size() <= kMaxUnreadToList) {
    GODWIT_CO_TRY(page, co_await primary.read_feed(context, page.end, kFeedPageSize));
    for (const auto& entry : page.offers) keys[entry.key] = HybridTime{entry.position};
  }
  co_return keys;
}

/// Adds the holes of `target` to `keys`, until these are more than kMaxUnreadToList.
Task<void> add_holes_of(const Context& context, const replica::Replica& target,
                        std::map<std::string, HybridTime>& keys) {
  for (std::string after; target.self().holes > 0 && keys.size() <= kMaxUnreadToList;) {
    GODWIT_CO_TRY(const std::vector<catalog::HoleRow> rows, co_await target.holes(context, after));
    if (rows.empty()) break;
    for (const catalog::HoleRow& row : rows) {
      if (!row.entry.record.versions.empty())
        keys.try_emplace(row.key, HybridTime{row.entry.position});
    }
    after = rows.back().key;
  }
  co_return Result<void>();
}

/// Returns true if `store` responds and holds the key's versions in `record`, or newer ones.
asio::awaitable<bool> has_applied(const Context& context, replica::Peer& store,
                                  const std::string& key, const catalog::Record& record) {
  const auto entry = co_await store.read_key(context, key);
  co_return entry && entry->stored.gap == catalog::Gap::none && !is_news(record, entry->record);
}

/// Returns true if both stores follow cuts, and the last cut of `store` is the newer one.
bool has_newer_cut(const replica::Peer& store, const replica::Peer& other) {
  const auto& ours = store.self().cut.timeline;
  const auto& theirs = other.self().cut.timeline;
  return ours && theirs && std::tie(ours->epoch, ours->end) > std::tie(theirs->epoch, theirs->end);
}

/// Predicts what Landing and Takeover do after a failover.
struct Succession {
  std::vector<replica::Peer*> suppliers;  ///< the other stores whose writes the successor copies
  /// The store that has the cut to land on, or null if nothing is set aside.
  const replica::Peer* cut_holder = nullptr;
  std::uint32_t epoch = 0;  ///< that the failover ends

  /// Returns true if `record`, which the primary changed at `changed`, is ahead of the cut.
  [[nodiscard]] bool sets_aside(const std::string& key, const catalog::Record& record,
                                HybridTime changed) const {
    if (cut_holder == nullptr) return false;
    auto cut = cut_holder->self().cut.timeline;
    if (!cut || (cut->epoch == epoch && changed <= HybridTime{cut->end})) return false;
    cut->writes.join(cut_holder->self().clock);  // another node reports only the cut's end
    return std::ranges::any_of(record.versions, [&](const catalog::Version& version) {
      return replica::is_ahead_of(*cut, key, version);
    });
  }
};

Succession succession_of(replica::Peer& to, const ReplicaSet& replicas, const GroupState& state,
                         const StoreNames& unreachable) {
  Succession succession{.epoch = state.epoch};
  GroupState next = state;
  // Another node may have promoted `to` in the meantime.
  if (to.name() != state.primary) record_promotion(replicas, next, to.name(), MoveKind::failover);
  replica::Peer* newest = &to;
  bool lands_on_cut = to.self().cut.timeline.has_value();
  for (replica::Peer* const store : replicas.peers()) {
    const std::string& name = store->name();
    if (store == &to || unreachable.contains(name)) continue;
    if (!next.member(name).is_in_sync()) continue;
    if (has_newer_cut(*store, *newest)) newest = store;
    if (store->self().cut.timeline) continue;
    succession.suppliers.push_back(store);
    lands_on_cut = false;
  }
  if (!lands_on_cut) return succession;
  if (newest != &to) succession.suppliers.push_back(newest);
  succession.cut_holder = newest;
  return succession;
}

/// Returns true if `record` is a delete, and the deleted version remains once `to` has copied from
/// the suppliers. A store that has never held that version looks as if it had applied the delete.
asio::awaitable<bool> undoes_delete(const Context& context, replica::Peer& to,
                                    const Succession& succession, const std::string& key,
                                    const catalog::Record& record) {
  if (!record.versions.empty() || succession.suppliers.empty()) co_return false;
  catalog::Record merged;
  std::vector<replica::Peer*> stores = succession.suppliers;
  stores.push_back(&to);
  for (replica::Peer* const store : stores) {
    if (const auto entry = co_await store->read_key(context, key))
      merged = join(merged, entry->record);
  }
  co_return is_news(record, merged);
}

/// Returns true if `store` lacks only tentative writes of `key`, which need a target to succeed.
asio::awaitable<bool> lacks_only_tentative(const Context& context, replica::Replica& primary,
                                           replica::Peer& store, const std::string& key) {
  const auto& pending = primary.status().pending;
  const auto write = pending.find(key);
  if (write != pending.end() && write->second.firmness != catalog::Firmness::tentative)
    co_return false;
  const auto own = co_await primary.read_key(context, key);
  const auto theirs = co_await store.read_key(context, key);
  if (!own || !theirs || theirs->stored.gap != catalog::Gap::none) co_return false;
  if (!is_news(own->record, theirs->record)) co_return true;
  co_return own->own && own->own->is_tentative() && theirs->record.context.covers(own->own->base);
}

/// Returns true if `to` and the reachable targets hold every tentative write that has succeeded.
bool are_commits_reachable(const GroupState& state, const std::string& to,
                           const StoreNames& unreachable) {
  const auto is_in_sync = [&](const std::string& store) {
    return state.member(store).is_in_sync();
  };
  return !state.may_lack_commits && !state.inherits_commits && is_in_sync(to) &&
         std::ranges::none_of(unreachable, is_in_sync);
}

}  // namespace

Task<MoveReport> PrimaryMover::move(const Context& context, const MoveOptions& options) {
  GODWIT_CO_CHECK(replicas_.check_membership());
  // Only a manual switchover or failover is forwarded: the protocol does not carry `automatic`.
  if (!options.automatic) co_await lease_.refresh(context, role_.primary());
  OtherNode* const node = lease_.locate_primary().remote;
  if (node != nullptr && !options.automatic) {
    Result<void> usable = check_remote_primary();
    if (usable) {
      auto moved = co_await node->move_primary(context, role_.state(), options);
      co_await lease_.refresh(context, node->replica().name());
      co_return moved;
    }
    if (options.kind == MoveKind::switchover) {
      co_return fail(std::move(usable).error().with_hint(
          "`godwit failover` does not need the current primary"));
    }
  }
  const bool may_fail_back = failback_ == Failback::automatic &&
                             std::ranges::any_of(role_.state().members, &MemberState::is_displaced);
  if (may_fail_back && options.kind == MoveKind::switchover && options.to == role_.primary())
    co_return co_await keep_primary(context, options);
  if (options.dry_run) co_return co_await move_locally(context, options);
  if (const auto error = lease_.coordinator_error()) {
    co_return fail(Error(Code::unavailable, "the coordinator is unreachable: " + error->to_string())
                       .caused_by(*error));
  }
  if (!options.automatic) GODWIT_CO_CHECK(co_await await_automatic_move(context));
  if (options.automatic && waiting_operators_ > 0) {
    co_return fail(
        Error(Code::precondition_failed, "an operator is moving the primary").with(Retry::later));
  }
  if (role_.is_reconfiguring()) {
    co_return fail(Code::precondition_failed, "another switchover or failover is in progress");
  }
  role_.begin_reconfiguration();
  is_moving_automatically_ = options.automatic;
  auto moved = co_await move_locally(context, options);
  is_moving_automatically_ = false;
  if (moved) on_moved_(*moved);
  role_.end_reconfiguration();
  co_return moved;
}

/// Records that an operator wants the current primary, `options.to`, to stay.
Task<MoveReport> PrimaryMover::keep_primary(const Context& context, const MoveOptions& options) {
  const PrimaryRole::Edit keep = [&options](GroupState& state) -> Result<void> {
    if (state.primary != options.to) return already_promoted(state.primary);
    state.cancel_failback();
    return {};
  };
  if (!options.dry_run) GODWIT_CO_CHECK(co_await role_.change(context, keep));
  co_return MoveReport{.from = options.to, .to = options.to, .epoch = role_.epoch()};
}

/// Waits for the end of an automatic attempt, which repeats for as long as no target is eligible.
Task<void> PrimaryMover::await_automatic_move(const Context& context) {
  const std::uint32_t epoch = role_.epoch();
  ++waiting_operators_;
  Result<void> waited = co_await role_.availability().wait_until(
      context, [this] { return !is_moving_automatically_; });
  --waiting_operators_;
  GODWIT_CO_CHECK(std::move(waited));
  if (epoch != role_.epoch()) co_return already_promoted(role_.primary());
  co_return Result<void>();
}

/// Checks that the primary's node is able to perform the switchover or failover itself.
Result<void> PrimaryMover::check_remote_primary() const {
  GODWIT_CHECK(lease_.check_serving());
  if (lease_.node_of(role_.primary()).can_use_coordinator) return {};
  return fail(Code::unavailable,
              fmt::format("the primary {} cannot use the coordinator", role_.primary()));
}

/// Performs the switchover or failover on this node. The caller must unblock writes afterwards.
Task<MoveReport> PrimaryMover::move_locally(const Context& context, const MoveOptions& options) {
  const bool is_failover = options.kind == MoveKind::failover;
  MoveReport report{.from = role_.primary(),
                    .epoch = role_.epoch() + 1,
                    .kind = options.kind,
                    .automatic = options.automatic};
  const StoreNames unreachable = co_await lease_.unreachable_targets(context, options);
  if (role_.epoch() + 1 != report.epoch) co_return already_promoted(role_.primary());
  const std::vector<MemberState> members = role_.state().members;
  if (options.automatic) {
    if (unreachable.size() == replicas_.peers().size() - 1) {
      co_return fail(Code::unavailable, "no target is reachable either");
    }
    GODWIT_CO_CHECK(lease_.check_quorum(unreachable, ""));
  }
  GODWIT_CO_TRY(replica::Peer* const to, co_await choose_candidate(context, options, unreachable));
  if (role_.epoch() + 1 != report.epoch) co_return already_promoted(role_.primary());
  // Another target can have become unreachable during the probes.
  if (options.automatic) GODWIT_CO_CHECK(lease_.check_quorum(unreachable, to->name()));
  report.to = to->name();
  if (is_failover) {
    const replica::Peer* const holder =
        succession_of(*to, replicas_, role_.state(), unreachable).cut_holder;
    if (holder != nullptr) report.last_cut = group::time_of_cut(holder->self().cut);
    report.is_torn = to->self().cut.is_torn;
  }
  if (options.dry_run) {
    GODWIT_CO_CHECK(co_await find_at_risk(context, *to, unreachable, report));
    // A switchover would wait for the missing writes, so none are at risk.
    if (!is_failover) report.at_risk.clear();
    co_return report;
  }
  if (node_.may_move) {
    GODWIT_CO_CHECK(co_await node_.may_move(context, report.from, report.to, options));
    if (role_.epoch() + 1 != report.epoch) co_return already_promoted(role_.primary());
    if (!objection_to(*to, options, unreachable).empty()) co_return members_changed();
  }
  if (is_failover && lease_.locate_primary().local != nullptr) {
    role_.abandon_primary();
    // A write may be stuck on a slow client. After a timeout, its key is reported as possibly lost.
    std::ignore = co_await role_.block_writes(context.with_timeout(kAbandonTimeout));
  }
  if (is_failover) GODWIT_CO_CHECK(co_await find_at_risk(context, *to, unreachable, report));
  if (!is_failover) GODWIT_CO_CHECK(co_await drain_to(context, options, *to));
  if (role_.epoch() + 1 != report.epoch) co_return already_promoted(role_.primary());
  if (options.automatic && role_.state().members != members) co_return members_changed();
  // The other nodes disconnect from a store that has left. PrimaryRole::move checks this again.
  const bool has_left = std::ranges::count(members, report.to, &MemberState::name) > 0 &&
                        !role_.state().has(report.to);
  if (has_left && !replicas_.options().remote.empty()) co_return members_changed();
  // A primary sends no heartbeats to a node that has left, and does not renew its lease for it.
  const auto is_listed = [this](const Member* store) { return role_.state().has(store->name()); };
  if (options.automatic && lease_.locate_primary().remote != nullptr &&
      std::ranges::none_of(replicas_.members(), is_listed))
    co_return fail(Code::precondition_failed, "this node's store is not a member of the group");
  GODWIT_ASSERT(is_failover || role_.blocks_writes());
  incidents_.expect_move(report);
  Result<void> promoted = co_await lease_.promote(context, report.to, options);
  incidents_.expect_move({});
  GODWIT_CO_CHECK(std::move(promoted));
  co_return report;
}

/// Returns `options.to`, or if that is empty the best eligible target that can write.
Task<replica::Peer*> PrimaryMover::choose_candidate(const Context& context,
                                                    const MoveOptions& options,
                                                    const StoreNames& unreachable) {
  if (!options.to.empty()) {
    replica::Peer* const wanted = replicas_.peer(options.to);
    if (wanted == nullptr) co_return std::unexpected(replicas_.find(options.to).error());
    const std::string objection = objection_to(*wanted, options, unreachable);
    if (objection.empty()) co_return wanted;
    co_return fail(Error(Code::precondition_failed, fmt::format("'{}' {}", options.to, objection))
                       .with_hint("`godwit status` shows each store"));
  }
  // A full store still serves reads and deletes, but is no better than a primary that is full.
  const bool may_be_full = !options.automatic || lease_.is_primary_lost();
  const auto holds_commits = [this](const replica::Peer& store) {
    return role_.state().member(store.name()).is_in_sync() &&
           !group::sync_progress_of(replicas_, store);
  };
  replica::Peer* full = nullptr;
  std::vector<std::string> objections;
  for (replica::Peer* const store : ranked_targets(unreachable)) {
    if (full != nullptr && !holds_commits(*store)) break;
    std::string objection = objection_to(*store, options, unreachable);
    if (objection.empty()) {
      const Result<void> written = co_await probe(context, store->name(), options);
      if (written) co_return store;
      if (written.error().code() == Code::no_space && may_be_full && full == nullptr) full = store;
      objection = "cannot write: " + written.error().message();
    }
    objections.push_back(fmt::format("{} {}", store->name(), objection));
  }
  if (full != nullptr) co_return full;
  co_return fail(
      Error(Code::unavailable,
            fmt::format("no target can become primary: {}", fmt::join(objections, "; ")))
          .with_hint(
              "`godwit status` shows each store; `godwit targets resume NAME` ends a pause"));
}

/// Returns the targets, with the most complete and up-to-date first. Priority breaks ties.
std::vector<replica::Peer*> PrimaryMover::ranked_targets(const StoreNames& unreachable) const {
  std::vector<replica::Peer*> stores = replicas_.peers();
  catalog::VersionVector all_writes;
  for (const replica::Peer* const store : stores) all_writes.join(store->self().clock);
  std::ranges::sort(stores, {}, [&](const replica::Peer* store) {
    const auto newer_cuts = std::ranges::count_if(
        replicas_.peers(),
        [store](const replica::Peer* other) { return has_newer_cut(*other, *store); });
    return std::tuple(group::sync_progress_of(replicas_, *store).has_value(),
                      !role_.state().member(store->name()).is_in_sync(),
                      !lease_.check_quorum(unreachable, store->name()), store->self().cut.is_torn,
                      newer_cuts, store->self().clock.lacks_of(all_writes),
                      replicas_.role_of(store->name()).priority, store->name());
  });
  std::erase(stores, replicas_.peer(role_.primary()));
  return stores;
}

/// Runs LocalNode::probe_candidate on the node of `candidate`.
Task<void> PrimaryMover::probe(const Context& context, const std::string& candidate,
                               const MoveOptions& options) {
  Proof& proof = proofs_[candidate];
  if (options.automatic && proof.epoch == role_.epoch() && node_.world.mono_now() < proof.expires)
    co_return proof.result;
  if (OtherNode* const other = lease_.node_of(candidate).remote) {
    const Context limited = context.with_timeout(replicas_.options().health_check_timeout);
    proof.result = co_await other->probe_candidate(limited);
  } else {
    GODWIT_CO_TRY(Member* const member, replicas_.find(candidate));
    proof.result = co_await node_.probe_candidate(context, *member);
  }
  proof.epoch = role_.epoch();
  proof.expires = node_.world.mono_now() + (proof.result ? kProofLifetime : kFailedProofLifetime);
  co_return proof.result;
}

/// Returns why `target` cannot become the primary, or an empty string if it can.
std::string PrimaryMover::objection_to(const replica::Peer& target, const MoveOptions& options,
                                       const StoreNames& unreachable) const {
  if (target.name() == role_.primary()) return "is the primary already";
  if (replicas_.role_of(target.name()).is_read_replica) return "is a read replica";
  const MemberState& state = role_.state().member(target.name());
  if (target.self().is_paused || state.is_paused) return "is paused";
  if (unreachable.contains(target.name())) return "is unreachable";
  const auto member = replicas_.find(target.name());
  // Some nodes may not know a store that joins or leaves, so such a store is the last resort.
  const auto is_alternative = [&](const MemberState& other) {
    return other.name != role_.primary() && other.is_in_sync() && !other.is_leaving &&
           !replicas_.role_of(other.name).is_read_replica &&
           !are_siblings(replicas_, other.name, role_.primary());
  };
  if (std::ranges::any_of(role_.state().members, is_alternative)) {
    if (state.is_leaving) return "is leaving the group";
    if (state.standing == Standing::joining && !replicas_.options().remote.empty())
      return "is still joining the group";
  }
  if (member && (*member)->health.health() == Health::unhealthy) return "is not healthy";
  const NodeView node = lease_.node_of(target.name());
  if (!node.can_use_coordinator) return "cannot use the coordinator";
  if (node.is_stopping) return "is stopping";
  if (!options.automatic) return "";
  if (options.kind == MoveKind::failover &&
      are_siblings(replicas_, target.name(), role_.primary())) {
    if (node.remote != nullptr) return "is at the lost primary's node";
    if (replicas_.options().mode != Mode::sync)
      return "is at the primary's node, and may lack acknowledged writes";
  }
  // A former primary cannot know how many writes its successor has acknowledged without it.
  if (state.is_former) return "has not caught up since it was replaced";
  if (state.is_behind()) return "is behind: it may lack acknowledged writes";
  if (target.self().cut.is_torn) return "is torn: it has applied deletes ahead of earlier writes";
  const bool is_complete = target.self().id != 0 && !group::sync_progress_of(replicas_, target);
  if (!is_complete || !state.is_in_sync()) return "is still syncing";
  if (!lease_.check_quorum(unreachable, target.name()))
    return "cannot reach another target that may hold acknowledged writes";
  return "";
}

/// Blocks writes once `to` has nearly caught up, and returns when it has all writes.
Task<void> PrimaryMover::drain_to(const Context& context, const MoveOptions& options,
                                  replica::Peer& to) {
  const PrimaryLocation primary = lease_.locate_primary();
  const auto still_in_flight = [](const Error& error) {
    return fail(Error(error.code(), "a write is still in flight: nothing was changed")
                    .with_hint("try again, or allow more time"));
  };
  // Large uploads and the backlog can take a long time, so do not block other calls yet.
  World& world = context.world();
  const MonoTime deadline = world.mono_now() + options.patience;
  const auto drain = options.automatic ? await_uploads : drain_uploads;
  Result<void> drained = co_await drain(context, role_, lease_, replicas_, deadline);
  if (!drained) co_return still_in_flight(drained.error());
  // The uploads may have used up the patience, so allow a little time to copy the last of them.
  const Duration extra = std::min<Duration>(options.patience, std::chrono::seconds(5));
  Context limited = context.with_deadline(std::max(deadline, world.mono_now() + extra));
  GODWIT_CO_CHECK(co_await until_caught_up(limited, primary, to));
  GODWIT_CO_CHECK(co_await until_merged(limited, to));
  if (replicas_.options().diverged_writes == DivergedWrites::replay)
    GODWIT_CO_CHECK(co_await until_caught_up(limited, primary, to));
  // `choose_candidate` has probed any other target. Only an operator may choose a full one.
  if (!options.to.empty()) {
    const Result<void> written = co_await probe(context, to.name(), options);
    if (!written && (options.automatic || written.error().code() != Code::no_space)) {
      co_return fail(Error(Code::precondition_failed,
                           fmt::format("'{}' cannot write ({}): nothing was changed", to.name(),
                                       written.error().message()))
                         .caused_by(written.error()));
    }
  }
  catalog::FeedPosition sent = 0;
  co_await send_parts(limited, to, sent);

  limited = context.with_timeout(options.patience);
  drained = co_await role_.block_writes(limited);
  while (drained && primary.peer().uncommitted_writes() > 0) {
    drained = co_await wait_for_progress(limited, primary);
  }
  if (!drained) co_return still_in_flight(drained.error());
  co_await send_parts(limited.with_timeout(extra / 2), to, sent);
  co_return co_await until_caught_up(limited, primary, to);
}

/// Sends the parts of open uploads, so that the uploads outlive the old primary. After an error,
/// the completion of an upload fetches the remaining parts from that store.
asio::awaitable<void> PrimaryMover::send_parts(Context context, const replica::Peer& to,
                                               catalog::FeedPosition& sent) {
  const Member* const primary = lease_.locate_primary().local;
  if (primary == nullptr) co_return;
  replicas_.failures().report({"hand over the parts of uploads", to.name()},
                              co_await writes_.send_parts(context, *primary, to, sent));
}

/// Waits until the primary has accepted or rolled back all that `to` holds from earlier epochs.
/// Otherwise failed writes would take effect. Does not wait for the objects that the primary cannot
/// store. REQUIRES: `to` has caught up, which can move its own versions into their histories.
Task<void> PrimaryMover::until_merged(const Context& context, replica::Peer& to) const {
  const Member* const primary = lease_.locate_primary().local;
  if (primary == nullptr || role_.epoch() == catalog::kFirstEpoch) co_return Result<void>();
  GODWIT_CO_TRY(const auto feed, co_await to.read_feed(context, catalog::kEndOfFeed, 1));
  const group::Follower& follower = replicas_.follower(*primary, to);
  const auto is_merged = [&] {
    if (primary->awaits_replay()) return false;
    const group::ReplicationQueue& queue = follower.queue();
    if (!queue.empty() && queue.size() == queue.dead_letter_count())
      return follower.has_tried_up_to(feed.end);
    // `to` can finish this primary's takeover only if it reaches the stores with the commits.
    if (role_.state().inherits_commits && !lease_.check_quorum({}, to.name())) return false;
    return !role_.state().member(to.name()).is_former && follower.has_all_up_to(feed.end);
  };
  while (!is_merged()) {
    const Result<void> waited = co_await context.sleep(kRecheckInterval);
    if (waited) continue;
    co_return fail(
        Error(waited.error().code(),
              fmt::format("'{}' has not caught up (after a failover): nothing was changed",
                          to.name()))
            .with_hint("try again when `godwit status` shows the store as in sync"));
  }
  co_return Result<void>();
}

/// Adds to `report` the writes that `to` lacks or would set aside, and that no target can supply.
Task<void> PrimaryMover::find_at_risk(const Context& context, replica::Peer& to,
                                      const StoreNames& unreachable, MoveReport& report) const {
  const PrimaryLocation location = lease_.locate_primary();
  report.sync = group::sync_progress_of(replicas_, to);
  const std::uint64_t uncopied =
      report.sync ? report.sync->total_objects - report.sync->objects : 0;
  // A single daemon needs data_dir for the failover itself, so it waits for a catalog there.
  bool is_catalog_lost = !replicas_.options().remote.empty() && detector_.is_catalog_suspect();
  if (!is_catalog_lost && location.local != nullptr &&
      location.local->replica->has_remote_catalog()) {
    const Context brief = context.with_timeout(kAbandonTimeout);
    is_catalog_lost = !co_await location.local->replica->probe_catalog(brief);
  }
  const Member* const local = replicas_.find(to.name()).value_or(nullptr);
  OtherNode* const node = lease_.node_of(to.name()).remote;
  const std::uint64_t holes = node != nullptr ? node->replica().report().holes : to.self().holes;
  const bool may_list = location.remote == nullptr && (local != nullptr || holes == 0) &&
                        !is_catalog_lost && uncopied <= kMaxUncopiedToList;
  std::map<std::string, HybridTime> unread;
  if (may_list) {
    const HybridTime now = replicas_.clock().last();
    GODWIT_CO_TRY(unread, co_await unread_by(context, *location.local->replica, to, now));
    if (local != nullptr) GODWIT_CO_CHECK(co_await add_holes_of(context, *local->replica, unread));
  }
  if (!may_list || unread.size() > kMaxUnreadToList) {
    // Only the failed catalog lists the keys that `to` lacks, or they are too many, so count them.
    report.lacking =
        holes + std::max(uncopied, to.self().clock.lacks_of(location.peer().self().clock));
    report.exact = false;
    co_return Result<void>();
  }
  replica::Replica& primary = *location.local->replica;
  const Succession succession = succession_of(to, replicas_, role_.state(), unreachable);
  const Context limited = context.with_deadline(lease_.query_deadline());
  const Mode mode = replicas_.options().mode;
  const bool has_commits = mode != Mode::async && !report.sync &&
                           may_acknowledge(replicas_, to.name(), role_.primary(), mode) &&
                           are_commits_reachable(role_.state(), to.name(), unreachable);
  for (const auto& [key, changed] : unread) {
    if (!catalog::kind_of(key).is_user_data) continue;
    GODWIT_CO_TRY(const auto record,
                  co_await primary.record_of(context, key, replica::Pending::included));
    bool is_undone = succession.sets_aside(key, record, changed);
    if (!is_undone) is_undone = co_await undoes_delete(limited, to, succession, key, record);
    bool is_safe = false;
    if (!is_undone) is_safe = co_await has_applied(limited, to, key, record);
    if (is_safe) continue;
    ++report.lacking;
    for (replica::Peer* const other : succession.suppliers) {
      if (!is_safe && !is_undone) is_safe = co_await has_applied(limited, *other, key, record);
    }
    if (is_safe) continue;
    if (has_commits) is_safe = co_await lacks_only_tentative(limited, primary, to, key);
    if (is_safe) {
      --report.lacking;  // the request has not succeeded, so nothing is missing
      continue;
    }
    const auto* const last = chosen(ConflictPolicy::last_write_wins, record.versions);
    const catalog::Version removal{.dot = {}, .time = changed};
    const catalog::Version& version = last == nullptr ? removal : *last;
    report.at_risk.push_back({.key = key,
                              .version = replica::public_version(version, primary.region()),
                              .removal = last == nullptr});
  }
  report.backfilled = report.lacking - report.at_risk.size();
  report.lacking = std::max(report.lacking, uncopied);
  report.exact = !report.sync && (report.at_risk.empty() || limited.check().has_value());
  co_return Result<void>();
}

}  // namespace godwit::primary

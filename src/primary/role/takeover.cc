#include "primary/role/takeover.h"

#include <algorithm>
#include <array>
#include <tuple>
#include <utility>

#include "replica/format/bucket_record.h"
#include "replica/format/cut_record.h"
#include "replica/format/upload_state.h"

namespace godwit::primary {
namespace {

/// How long a listing or the deletion of a bucket waits for the primary to catch up.
constexpr Duration kMaxCatchUpTime = std::chrono::seconds(5);

constexpr Duration kSourceTimeout = std::chrono::seconds(1);
/// Minimum interval between polls of a store that the new primary has yet to catch up with.
constexpr Duration kPollInterval = std::chrono::milliseconds(20);

bool may_hold_commits(const MemberState& member) {
  return member.is_in_sync() || member.is_unmerged;
}

/// Returns the error of a request that had to wait for a query or a copy, which has failed with
/// `cause`. The request has not begun, and its client is never to blame.
std::unexpected<Error> cannot_begin(Error cause) {
  constexpr std::array kClientErrors{Code::invalid_argument,    Code::not_found,
                                     Code::precondition_failed, Code::permission_denied,
                                     Code::unsupported,         Code::limit_exceeded};
  if (std::ranges::count(kClientErrors, cause.code()) == 0)
    return fail(std::move(cause).with(Outcome::not_applied));
  return fail(
      Error(Code::unavailable, "the new primary cannot update the key: " + cause.to_string())
          .caused_by(cause));
}

}  // namespace

/// Returns true if the current epoch was claimed from markers that showed `peer` as behind.
bool Takeover::was_behind(const replica::Peer& peer) const {
  return std::ranges::count(replicas_.roles().outdated, peer.name()) > 0;
}

bool Takeover::merges(const Member& primary, const replica::Peer& peer) const {
  if (primary.lacks_keys) return true;
  // A rollback would void the deletes of the other run, which no replay repeats.
  if (primary.claimed_epoch == role_.epoch() && replicas_.options().merges_diverged_writes())
    return true;
  // A node that starts without its peers also compares its catalog, which is then intact.
  const bool is_outdated = primary.replica->trust().copy() || !primary.replica->self().may_vote;
  return primary.replica->readiness().is_rebuilding && is_outdated &&
         !(was_behind(peer) && primary.is_marked_complete());
}

Task<void> Takeover::rebuild_key(const Context& context, const std::string& key) const {
  const std::vector<Member*> members = replicas_.members();
  for (Member* const member : members) {
    replica::Replica& store = *member->replica;
    const bool is_needed =
        !store.is_target() || (supplies(store, key) && !replicas_.is_unavailable(store));
    if (is_needed && !store.readiness().is_known)
      GODWIT_CO_CHECK(co_await store.reconcile(context, key));
  }
  co_return Result<void>();
}

/// Returns the stores that the primary must catch up with (sources), reset in each new epoch. A
/// store added during an epoch is not a source, because it has acknowledged no earlier write.
std::deque<Takeover::Source>& Takeover::sources() {
  if (std::exchange(epoch_, role_.epoch()) == role_.epoch()) return sources_;
  fetched_settings_.clear();
  lacks_source_ = std::ranges::any_of(role_.state().members, [this](const MemberState& member) {
    return may_hold_commits(member) && replicas_.peer(member.name) == nullptr;
  });
  const bool is_primary_remote = lease_.locate_primary().remote != nullptr;
  for (replica::Peer* const peer : replicas_.peers()) add_source(peer);
  // An unreachable store with a new catalog looks emptied, but a complete primary that continues
  // from the markers can lack only the commits of unmerged stores.
  const Member* const primary = replicas_.find(role_.primary()).value_or(nullptr);
  const bool is_recalled = primary != nullptr && primary->claimed_epoch == epoch_ && epoch_ != 0 &&
                           primary->is_marked_complete() && replicas_.options().mode != Mode::async;
  for (Source& source : sources_) {
    const bool is_caught_up = is_primary_remote || source.peer->name() == role_.primary();
    source = {.peer = source.peer, .member = source.member, .is_caught_up = is_caught_up};
    const MemberState& member = role_.state().member(source.peer->name());
    source.is_required =
        !is_removed(source) && (is_recalled ? member.is_unmerged : may_hold_commits(member));
    // Version IDs sort by time, so this epoch's writes must be later than the former primary's. A
    // clock that is ahead by more than max_clock_drift is ignored.
    if (!is_primary_remote && member.is_former) {
      std::ignore =
          replicas_.clock().observe(lease_.node_of(source.peer->name()).time, world_.wall_now());
    }
  }
  return sources_;
}

void Takeover::add_source(replica::Peer* peer) {
  if (std::ranges::count(sources_, peer, &Source::peer) > 0) return;
  sources_.push_back({.peer = peer, .member = replicas_.find(peer->name()).value_or(nullptr)});
}

bool Takeover::is_removed(const Source& source) const {
  if (source.member != nullptr) return source.member->is_removed;
  return std::ranges::count(replicas_.options().remote, source.peer) == 0;
}

/// Returns true if the store `source` may hold an acknowledged write missing from the primary.
bool Takeover::is_pending(const Source& source) const {
  if (source.is_caught_up || is_removed(source)) return false;
  if (!role_.state().member(source.peer->name()).is_former) return true;
  // A short job must see the writes of the run that it merges, but never depends on their store.
  const Member* const former = source.member;
  if (former == nullptr || former->claimed_epoch != role_.epoch()) return false;
  return replicas_.options().merges_diverged_writes() &&
         former->replica->trust().identity().is_reached() &&
         !replicas_.is_unavailable(*source.peer) &&
         world_.mono_now() < role_.since() + kMaxCatchUpTime;
}

/// Returns true if a former primary may have acknowledged writes without a target that is in sync.
bool Takeover::acknowledges_alone() const {
  return replicas_.options().mode == Mode::async || role_.state().is_forced;
}

bool Takeover::is_queried(const Source& source) const {
  return is_pending(source) && lease_.node_of(source.peer->name()).is_reachable;
}

/// Returns true if no other store can have a write that the primary lacks.
bool Takeover::is_done() {
  if (!landing_.is_done()) return false;
  return std::ranges::none_of(sources(), [this](const Source& source) {
    // Skip a node that has never responded (ID 0), because none of its changes are queued here.
    return is_queried(source) || (is_pending(source) && source.peer->self().id != 0);
  });
}

std::vector<const replica::Peer*> Takeover::unqueried() {
  std::vector<const replica::Peer*> peers;
  for (const Source& source : sources()) {
    if (!source.is_caught_up && !is_removed(source) && !is_queried(source))
      peers.push_back(source.peer);
  }
  return peers;
}

std::vector<replica::Peer*> Takeover::unmerged() {
  std::vector<replica::Peer*> peers;
  for (const Source& source : sources()) {
    if (!source.is_caught_up && !is_removed(source)) peers.push_back(source.peer);
  }
  return peers;
}

bool Takeover::is_forced() {
  if (role_.state().is_forced) return true;
  // A target that was removed or emptied may have held the only other copy of a write.
  const auto is_lost = [this](const Source& source) {
    return source.is_required &&
           (source.goal.is_partial || (is_removed(source) && !source.is_caught_up));
  };
  return role_.epoch() > catalog::kFirstEpoch && has_store_behind() &&
         (std::ranges::any_of(sources(), is_lost) || lacks_source_);
}

bool Takeover::has_commits() {
  if (role_.state().inherits_commits && !landing_.is_done()) return false;
  const auto is_awaited = [this](const Source& source) {
    return is_queried(source) && !replicas_.is_unavailable(*source.peer);
  };
  return !role_.state().inherits_commits || std::ranges::none_of(sources(), is_awaited);
}

bool Takeover::has_store_behind() const {
  return std::ranges::any_of(role_.state().members, &MemberState::is_behind);
}

/// Returns true if the group's state includes what `peer` has of `key` from earlier epochs.
bool Takeover::supplies(const replica::Peer& peer, const std::string& key) const {
  const GroupState& state = role_.state();
  const MemberState& member = state.member(peer.name());
  // A store whose catalog is being rebuilt can offer old rows even after it has rejoined.
  if (was_behind(peer) && !member.is_unmerged) return false;
  if (replicas_.options().mode != Mode::async)
    return member.is_in_sync() || (member.is_unmerged && state.forced_epoch != state.epoch);
  // After a failover, only Landing takes from a target that follows cuts.
  return member.is_in_sync() &&
         (!member.is_unmerged || landing_.relies_on(peer) || replica::overtakes_cuts({.key = key}));
}

/// Returns true if `entry` is from an earlier epoch, and `source` does not supply such changes.
bool Takeover::is_leftover(const Member& primary, const Source& source,
                           const catalog::FeedEntry& entry) const {
  return predates(entry.record, role_.epoch()) && !merges(primary, *source.peer) &&
         !supplies(*source.peer, entry.key);
}

std::vector<replica::Peer*> Takeover::sources_of(const std::string& key) {
  std::vector<replica::Peer*> peers = unmerged();
  std::erase_if(peers, [&](const replica::Peer* peer) { return !supplies(*peer, key); });
  return peers;
}

bool Takeover::takes(const replica::Peer& peer, const catalog::FeedEntry& row,
                     const catalog::VersionVector& seen) {
  if (!supplies(peer, row.key)) return false;
  // A target of the other modes may still finish a copy, or find commits in a scan of its store.
  if (std::ranges::count(unmerged(), &peer) == 0) return !row.own && may_be_committed(row);
  // A former primary supplies the commits that it had inherited. Its own commits are at a target.
  const bool is_own = row.own && role_.state().member(peer.name()).is_former &&
                      !predates(row.record, role_.epoch() - 1);
  return !is_own || !seen.covers(row.own->base);
}

bool Takeover::may_be_committed(const catalog::FeedEntry& row) const {
  return replicas_.options().mode != Mode::async &&
         !predates(row.record, role_.state().forced_epoch);
}

/// Waits a few seconds until the primary has tried to copy the sources' changes below `prefix`.
Task<void> Takeover::until_copied(const Context& context, const Member& primary,
                                  const std::string& prefix) {
  const auto is_awaited = [&](const Source& source) {
    if (source.member == &primary) return false;  // `primary` was replaced during the call
    if (!is_queried(source) || source.peer->self().is_paused) return false;
    // Without G1, the writes in a failed store stay hidden like those of a former primary.
    if (acknowledges_alone() && replicas_.is_unavailable(*source.peer)) return false;
    // A new store has only what the group's first primary has sent, and its scan can take hours.
    const bool is_new =
        source.member != nullptr && source.member->replica->readiness().is_in_first_scan;
    if (is_new && role_.epoch() == catalog::kFirstEpoch) return false;
    if (source.goal.feed == 0) return true;
    const group::Follower& follower = replicas_.follower(primary, *source.peer);
    if (follower.has_tried_up_to(source.goal.end)) return false;
    return !follower.has_read(std::max(source.goal.end, source.peer->self().last)) ||
           follower.queue().awaits(prefix);
  };
  const Context limited = context.with_timeout(kMaxCatchUpTime);
  while (std::ranges::any_of(sources(), is_awaited)) {
    if (co_await advanced_.wait(limited, world_.mono_now() + kPollInterval)) continue;
    if (context.cancel().cancelled()) co_return context.check();
    co_return fail(
        Error(Code::unavailable, "the new primary is still copying the other stores' writes")
            .with(Retry::later));
  }
  co_return Result<void>();
}

Task<void> Takeover::ensure_range(const Context& context, const Member& primary,
                                  const ListOptions& range) {
  if (!landing_.is_done())
    GODWIT_CO_CHECK(co_await landing_.ensure_range(context, primary, range.prefix));
  const Context limited = context.with_deadline(role_.since() + kMaxCatchUpTime);
  while (!is_done() && limited.check()) {
    // Poll, because nothing signals when a silent node times out and counts as unreachable.
    std::ignore = co_await advanced_.wait(limited, world_.mono_now() + kPollInterval);
  }
  // Late records reach their readers as changes, and a restart or an initial sync hides no write.
  const bool has_objects = catalog::kind_of(range.prefix).is_user_data ||
                           range.prefix.starts_with(replica::kHistoryKeys);
  if (has_objects && !primary.lacks_keys && role_.epoch() > catalog::kFirstEpoch) {
    std::string prefix = range.prefix.substr(0, range.prefix.find('\0'));
    if (prefix.starts_with(replica::kHistoryKeys)) prefix.erase(0, replica::kHistoryKeys.size());
    GODWIT_CO_CHECK(co_await until_copied(context, primary, prefix));
  }
  GODWIT_CO_CHECK(co_await primary.replica->until(context, replica::Ready::open));
  const auto is_rebuilding = [this](const Source& source) {
    const Member* const member = source.member;
    return is_pending(source) && member != nullptr && member->replica->readiness().is_rebuilding &&
           member->health.health() != Health::unhealthy;
  };
  if (std::ranges::none_of(sources(), is_rebuilding)) co_return Result<void>();
  co_return fail(Code::unavailable, "data_dir was lost, and the stores are still being compared");
}

/// If a source's catalog was lost, rebuilds the catalog entry of `key` from the source's store.
Task<void> Takeover::reconcile_if_renewed(const Context& context, const Member& primary,
                                          const Source& source, const std::string& key) const {
  const Member* const member = source.member;
  if (!is_pending(source) || member == nullptr) co_return Result<void>();
  // The primary's first health check reveals whether this node's catalogs were lost, so wait.
  GODWIT_CO_CHECK(co_await primary.replica->until(context, replica::Ready::open));
  const auto is_unchecked = [member] { return member->health.health() == Health::unknown; };
  if (!member->replica->readiness().is_rebuilding || !is_unchecked()) co_return Result<void>();
  auto reconciled = co_await member->replica->reconcile(context, key);
  // Skip a store that turned out to be unreachable.
  co_return is_unchecked() ? reconciled : Result<void>();
}

/// Asks the store `source` for its versions of `key`. Returns nullopt if the primary has caught up
/// with `source`, or if `source` is unreachable and no change of `key` from it is queued here.
Task<std::optional<catalog::FeedEntry>> Takeover::query(const Context& context,
                                                        const Member& primary, const Source& source,
                                                        const std::string& key) const {
  if (source.member == &primary) co_return std::nullopt;  // `primary` was replaced during the call
  Result<void> reconciled = co_await reconcile_if_renewed(context, primary, source, key);
  if (!reconciled) co_return cannot_begin(std::move(reconciled).error());
  while (is_queried(source)) {
    const MonoTime begun = world_.mono_now();
    const Context limited = context.with_timeout(kSourceTimeout);
    // A node that does not know this epoch could acknowledge another write after its response.
    Result<catalog::FeedEntry> entry =
        fail(Error(Code::unavailable, source.peer->name() + " has not learned of the new primary")
                 .with(Retry::later));
    if (lease_.node_of(source.peer->name()).knows_epoch) {
      entry = co_await source.peer->read_key(limited, key);
    }
    if (entry) co_return *std::move(entry);
    std::ignore = co_await world_.sleep_until(begun + kPollInterval, context.cancel());
    if (entry.error().retry() == Retry::later && context.check()) continue;
    co_return cannot_begin(std::move(entry).error());
  }
  const catalog::FeedEntry* const queued =
      is_pending(source) ? replicas_.follower(primary, *source.peer).queue().find(key) : nullptr;
  if (queued == nullptr) co_return std::nullopt;
  co_return *queued;
}

Task<std::vector<catalog::Version>> Takeover::ensure_key(const Context& context,
                                                         const Member& primary,
                                                         const std::string& key, Bytes max_size) {
  if (!landing_.is_done()) {
    Result<void> landed = co_await landing_.ensure_key(context, primary, key);
    if (!landed) co_return cannot_begin(std::move(landed).error());
  }
  std::vector<catalog::Version> skipped;
  if (is_done()) co_return skipped;
  const std::deque<Source> snapshot = sources();
  for (const Source& source : snapshot) {
    GODWIT_CO_TRY(const auto entry, co_await query(context, primary, source, key));
    if (!entry) continue;
    // A read does not wait for the rollback of a change that is certainly void.
    const bool may_stand_in = may_be_committed(*entry) && replicas_.roster().is_taking_over;
    if (is_leftover(primary, source, *entry) && !may_stand_in) continue;
    auto fetched = co_await fetch_from(context, primary, source, *entry, max_size, skipped);
    // The dumped catalog of an unreachable store offers versions that no store can supply. They
    // stay hidden until that store returns, like those of a former primary.
    const Member* const member = source.member;
    if (!fetched && member != nullptr && member->claimed_epoch == role_.epoch() &&
        replicas_.options().merges_diverged_writes() &&
        !member->replica->trust().identity().is_reached()) {
      replicas_.failures().report({"merge a write of an earlier run", member->name()}, fetched);
      continue;
    }
    if (!fetched) co_return cannot_begin(std::move(fetched).error());
  }
  co_return skipped;
}

/// Implements `ensure_key` for `entry`, the state of the key at `source`.
Task<void> Takeover::fetch_from(const Context& context, const Member& primary, const Source& source,
                                const catalog::FeedEntry& entry, Bytes max_size,
                                std::vector<catalog::Version>& skipped) {
  const std::string& key = entry.key;
  group::Follower& follower = replicas_.follower(primary, *source.peer);
  GODWIT_CO_TRY(const bool is_versioned, co_await primary.replica->is_versioned(context, key));
  if (is_versioned && is_queried(source) && !primary.lacks_keys) {
    const Context limited = context.with_timeout(kSourceTimeout);
    GODWIT_CO_CHECK(co_await follower.replicate_history(context, limited, key));
  }
  GODWIT_CO_TRY(const auto own,
                co_await primary.replica->record_of(context, key, replica::Pending::left_out));
  // Apply a delete even if the primary has no such object: a copy of the object may be in flight.
  const bool is_removal = entry.position != 0 && entry.record.versions.empty();
  if (!is_removal && !is_news(entry.record, own)) co_return Result<void>();
  if (!is_removal && primary.lacks_keys && own.versions.empty() && entry.stored.size > max_size) {
    skipped.insert(skipped.end(), entry.record.versions.begin(), entry.record.versions.end());
    co_return Result<void>();
  }
  world_.mark("a new primary fetches a key ahead of the feed");
  co_return co_await follower.replicate_now(context, entry);
}

/// Fetches the settings of the bucket of `write`. If the key has versions, also fetches those that
/// `write` depends on, which for older versions and locks means waiting for all changes.
Task<void> Takeover::fetch_history(const Context& context, const Member& primary,
                                   const group::ClientWrite& write) {
  const std::string& key = write.key;
  constexpr std::size_t kMaxRememberedSettings = 10'000;
  const std::uint32_t epoch = role_.epoch();
  std::vector<std::string> settings = replica::policy_keys_of(key);
  if (!write.options.bucket.empty()) settings.push_back(replica::bucket_key(write.options.bucket));
  for (const std::string& setting : settings) {
    if (fetched_settings_.contains(setting)) continue;
    GODWIT_CO_CHECK(co_await ensure_key(context, primary, setting));
    if (fetched_settings_.size() == kMaxRememberedSettings) fetched_settings_.clear();
    if (epoch == role_.epoch()) fetched_settings_.insert(setting);
  }
  GODWIT_CO_TRY(const bool is_versioned, co_await primary.replica->is_versioned(context, key));
  if (!is_versioned && !needs_history(write.operation)) co_return Result<void>();
  GODWIT_CO_CHECK(co_await ensure_key(context, primary, key));
  const auto is_awaited = [this](const Source& source) {
    return is_queried(source) && !source.peer->self().is_paused;
  };
  while (is_versioned && needs_history(write.operation) &&
         std::ranges::any_of(sources(), is_awaited)) {
    GODWIT_CO_CHECK(co_await advanced_.wait(context, world_.mono_now() + kPollInterval));
  }
  co_return Result<void>();
}

Task<void> Takeover::ensure_write(const Context& context, const Member& primary,
                                  group::ClientWrite& write) {
  if (!landing_.is_done()) {
    Result<void> landed = co_await landing_.ensure_write(context, primary, write);
    if (!landed) co_return cannot_begin(std::move(landed).error());
  }
  if (is_done()) co_return Result<void>();
  const std::string& key = write.key;
  if (replica::is_any<replica::CreateBucket, replica::DeleteBucket>(write.operation)) {
    const std::string record = replica::bucket_key(key.substr(0, key.find('/')));
    GODWIT_CO_CHECK(co_await ensure_key(context, primary, record));
    // The folder's own object also makes the bucket exist, and its delete may have been delayed.
    GODWIT_CO_CHECK(co_await ensure_key(context, primary, key));
    co_return co_await until_copied(context, primary, key);
  }
  if (write.upload() != nullptr) {
    const std::string record = replica::upload_record_key(write.upload()->id);
    GODWIT_CO_CHECK(co_await ensure_key(context, primary, record));
  }
  GODWIT_CO_CHECK(co_await fetch_history(context, primary, write));
  if (write.options.expected || write.options.replay) {
    GODWIT_CO_CHECK(co_await ensure_key(context, primary, key));
    co_return Result<void>();
  }
  const std::deque<Source> snapshot = sources();
  for (const Source& source : snapshot) {
    GODWIT_CO_TRY(const auto entry, co_await query(context, primary, source, key));
    // The epoch suffices against a leftover, which must still be set aside.
    if (!entry || is_leftover(primary, source, *entry)) continue;
    write.replaced.join(entry->record.context);
    for (const catalog::Version& version : entry->record.versions) {
      std::ignore = replicas_.clock().observe(version.time, world_.wall_now());
    }
  }
  co_return Result<void>();
}

asio::awaitable<void> Takeover::run(Context context) {
  TaskGroup landing(world_.executor());
  landing.spawn(landing_.run(context));
  while (context.check()) {
    for (std::size_t i = 0; i < sources().size(); ++i) {
      // After an error, the next round retries.
      std::ignore = co_await advance(context, sources_[i]);
      advanced_.notify_all();
    }
    const bool is_busy =
        std::ranges::any_of(sources(), [this](const Source& source) { return is_queried(source); });
    co_await role_.sleep(context, is_busy ? kPollInterval : kSourceTimeout);
  }
  co_await landing.join();
}

/// Once the primary has all of the source's changes, marks the source caught up.
Task<void> Takeover::advance(const Context& context, Source& source) {
  const std::uint32_t epoch = role_.epoch();
  replica::Peer& peer = *source.peer;
  const catalog::ReplicaId feed = peer.self().id;
  if (epoch_ != epoch || source.is_caught_up || feed == 0) co_return Result<void>();
  // A store's change feed may omit objects until the store has passed its first health check.
  const Member* const member = source.member;
  const bool is_unusable =
      is_removed(source) || (member != nullptr && member->health.health() == Health::unknown);
  if (is_unusable) co_return Result<void>();
  const Context limited = context.with_timeout(kSourceTimeout);
  if (source.goal.feed != feed) source.begun.reset();
  if (source.goal.feed != feed || !source.has_finished()) {
    // Until a node learns of this epoch, it may still acknowledge writes of the former primary.
    if (!lease_.node_of(peer.name()).knows_epoch) co_return Result<void>();
    GODWIT_CO_TRY(const auto end, co_await peer.read_feed(limited, catalog::kEndOfFeed, 1));
    if (epoch != role_.epoch()) co_return Result<void>();
    const bool is_rebuilt = member != nullptr && member->is_marked_complete() &&
                            member->replica->readiness().is_scanned;
    source.goal = {.feed = feed,
                   .end = end.end,
                   .clock = end.clock,
                   .is_partial = !peer.has_synced() && !is_rebuilt};
  }
  GODWIT_CO_TRY(const Member* const primary, replicas_.find(role_.primary()));
  if (!replicas_.follower(*primary, peer).has_all_up_to(source.goal.end)) co_return Result<void>();
  // `sync` writes will wait for a former primary, and its catalog can outlive the store.
  const bool is_former = role_.state().member(peer.name()).is_former;
  if (is_former) {
    if (!co_await is_working(limited, peer)) co_return Result<void>();
  }
  if (epoch != role_.epoch()) co_return Result<void>();
  if (is_former && !source.begun) source.begun = peer.self().counter;
  source.is_caught_up = source.has_finished();
  co_return Result<void>();
}

/// Returns true if the store `peer` passed its last health check, and also responds now.
asio::awaitable<bool> Takeover::is_working(const Context& context, const replica::Peer& peer) {
  if (replicas_.is_unavailable(peer)) co_return false;
  const MoveOptions only_peer{.to = peer.name(), .automatic = true};
  const StoreNames unreachable = co_await lease_.unreachable_targets(context, only_peer);
  co_return !unreachable.contains(peer.name());
}

}  // namespace godwit::primary

#include "primary/role/landing.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "primary/role/members.h"
#include "primary/role/write_fence.h"
#include "replica/format/bucket_record.h"
#include "replica/format/cut_record.h"
#include "world/window.h"

namespace godwit::primary {
namespace {

constexpr Duration kLandingPollInterval = std::chrono::milliseconds(20);
constexpr Duration kLandingRetryDelay = std::chrono::milliseconds(500);
constexpr Duration kDonorTimeout = std::chrono::seconds(2);
/// How long a request waits for the landing before its client is told to retry.
constexpr Duration kMaxLandingWait = std::chrono::seconds(15);
/// How long after a promotion a reachable node may fail to report the state of its store.
constexpr Duration kDonorReportPatience = std::chrono::seconds(30);
constexpr std::size_t kLandingPageSize = 1000;

/// Returns true if `record` has a version that clients can see, and that `timeline` lacks.
bool has_version_ahead(const catalog::Timeline& timeline, const std::string& key,
                       const catalog::Record& record) {
  return std::ranges::any_of(record.versions, [&](const catalog::Version& version) {
    const bool is_visible = catalog::kind_of(key).is_user_data || !version.label().empty();
    return is_visible && replica::is_ahead_of(timeline, key, version);
  });
}

/// Extends `timeline` by each writer's next writes, as long as the store has all of them. A cut
/// that only adds keys is recorded late, so that a lost catalog has usually known such writes as
/// complete.
Task<void> extend_by_stamps(const Context& context, replica::Replica& store,
                            catalog::Timeline& timeline) {
  GODWIT_CO_CHECK(co_await store.until(context, replica::Ready::known));
  std::vector<catalog::Dot> ahead;
  for (catalog::FeedPage page; !page.is_last;) {
    GODWIT_CO_TRY(page, co_await store.read_feed(context, page.end, kLandingPageSize));
    for (const catalog::FeedEntry& row : page.offers) {
      for (const catalog::Version& version : row.record.versions) {
        // A later primary's writes follow a state that this store may not have reached.
        const bool is_same_epoch = version.epoch == std::max(timeline.epoch, catalog::kFirstEpoch);
        if (is_same_epoch && !timeline.includes(version.dot)) ahead.push_back(version.dot);
      }
    }
  }
  std::ranges::sort(ahead);
  if (!std::ranges::includes(ahead, timeline.unfinished)) co_return Result<void>();
  timeline.unfinished.clear();
  for (const catalog::Dot& write : ahead) {
    if (write.counter == timeline.writes.of(write.replica) + 1) timeline.writes.raise(write);
  }
  co_return Result<void>();
}

/// Returns true if `store` holds a write of its own clients that `donor` has neither copied nor
/// seen rolled back. A timeline cannot tell, because one rollback makes it include all earlier
/// writes.
Task<bool> has_diverged_from(const Context& context, replica::Replica& store,
                             replica::Peer& donor) {
  const catalog::VersionVector known = donor.self().clock;
  if (known.of(store.self().id) >= store.self().counter) co_return false;
  for (catalog::FeedPage page; !page.is_last;) {
    GODWIT_CO_TRY(page, co_await store.read_feed(context, page.end, kLandingPageSize));
    for (const catalog::FeedEntry& row : page.offers) {
      if (!row.own || known.covers(row.own->id) || replica::overtakes_cuts(row)) continue;
      const Context bounded = context.with_timeout(kDonorTimeout);
      GODWIT_CO_TRY(const catalog::FeedEntry theirs, co_await donor.read_key(bounded, row.key));
      if (!theirs.record.context.covers(row.own->id)) co_return true;
    }
  }
  co_return false;
}

}  // namespace

bool Landing::is_done() const {
  const Member* const primary = lease_.locate_primary().local;
  return primary == nullptr || (!primary->is_landing() && primary->replica->trust().is_open());
}

bool Landing::has_plan(const Member& primary) const {
  return plan_.epoch == role_.epoch() && plan_.replica == primary.replica->self().id;
}

/// Returns false if the landing may give up the changes of `store`.
bool Landing::is_available(const replica::Peer& store) const {
  if (replicas_.peer(store.name()) == nullptr) return false;
  if (!is_lost(replicas_, lease_, store)) return true;
  // The failover has counted on every store whose node answers heartbeats. After a partition, the
  // poll for the store's report can recover seconds later, so its failure proves no loss.
  const NodeView node = lease_.node_of(store.name());
  const bool awaits_report = node.remote != nullptr && node.is_reachable &&
                             !store.last_error().empty() && !store.self().is_paused;
  return awaits_report && node.clock.arrival < role_.since() + kDonorReportPatience;
}

asio::awaitable<void> Landing::run(Context context) {
  while (context.check()) {
    Member* const primary = lease_.locate_primary().local;
    const bool is_due = primary != nullptr && primary->is_landing();
    if (!is_due || !lease_.check_serving()) {
      const Duration pause = is_done() ? kLandingRetryDelay : kLandingPollInterval;
      co_await role_.sleep(context, pause);
      continue;
    }
    const CancelScope until_abandoned(context, role_.abandoned());
    const Result<void> landed = co_await land(until_abandoned.context(), *primary);
    error_ = landed ? std::nullopt : std::optional(landed.error());
    if (landed || !has_plan(*primary)) primary->donors.clear();
    replicas_.wake_followers();
    role_.availability().notify_all();
    if (landed || !context.check()) continue;
    replicas_.failures().report({"return to the last complete cut", primary->name()}, landed);
    co_await role_.sleep(context, kLandingRetryDelay);
  }
}

Task<Landing::Plan> Landing::make_plan(const Context& context, const Member& primary) {
  const catalog::CutState cut = primary.replica->self().cut;
  Plan plan{role_.epoch(), primary.replica->self().id, *cut.timeline, *cut.timeline};
  std::multimap<std::pair<std::uint32_t, catalog::FeedPosition>, replica::Peer*, std::greater<>>
      donors;
  for (replica::Peer* const store : replicas_.peers()) {
    if (store == primary.replica.get() || !role_.state().member(store->name()).is_in_sync())
      continue;
    // The store may hold the only other copy of a protection, so wait for as long as it works.
    Result<replica::LastCut> theirs = fail(Code::unavailable, "the store is unavailable");
    while (!theirs && is_available(*store) && plan.epoch == role_.epoch()) {
      const Context bounded = context.with_timeout(kDonorTimeout);
      // Until the store's report arrives, the first protection would record the store as behind.
      if (store->last_error().empty()) theirs = co_await store->last_cut(bounded, plan.epoch);
      if (!theirs) GODWIT_CO_CHECK(co_await context.sleep(kLandingPollInterval));
    }
    if (theirs && theirs->is_open_ended) plan.complete = store;
    if (!theirs || !theirs->timeline || plan.own.includes(*theirs->timeline)) continue;
    // An operator can promote a former primary whose lost writes have not been rolled back.
    if (role_.state().forced_epoch == plan.epoch && theirs->timeline->epoch > plan.own.epoch &&
        !primary.replica->cuts().core().options.replays_diverged_writes) {
      GODWIT_CO_TRY(const bool has_diverged,
                    co_await has_diverged_from(context, *primary.replica, *store));
      if (has_diverged) continue;
    }
    plan.newest.join(*theirs->timeline);
    donors.emplace(std::pair(theirs->timeline->epoch, theirs->timeline->end), store);
  }
  for (const auto& [end, donor] : donors) plan.donors.push_back(donor);
  // This store was promoted before it learned that it may stream again. The failover gives up no
  // commit, so the keys that are ahead stay, as they do at any in-sync target of these modes.
  const auto& state = role_.state();
  const bool keeps_commits = replicas_.options().mode != Mode::async && state.inherits_commits &&
                             !state.is_forced && state.forced_epoch != state.epoch;
  if (keeps_commits && !cut.is_rebuilt && plan.complete == nullptr)
    plan.complete = primary.replica.get();
  // Requests wait for this scan, which only matters if keys are set aside.
  if (cut.is_rebuilt && plan.complete == nullptr &&
      !primary.replica->cuts().core().options.replays_diverged_writes)
    GODWIT_CO_CHECK(co_await extend_by_stamps(context, *primary.replica, plan.newest));
  co_return plan;
}

Task<void> Landing::land(const Context& context, Member& primary) {
  replica::Cuts& cuts = primary.replica->cuts();
  // A switchover has waited until this store had every write.
  if (role_.epoch() > catalog::kFirstEpoch && !role_.state().inherits_commits &&
      !cuts.state().is_rebuilt)
    co_return co_await cuts.end(context, *primary.replica);
  if (!has_plan(primary)) {
    GODWIT_CO_CHECK(co_await cuts.begin_landing(context));
    if (!primary.is_landing()) co_return Result<void>();
    GODWIT_CO_TRY(plan_, co_await make_plan(context, primary));
    primary.donors = {plan_.donors.begin(), plan_.donors.end()};
    replicas_.wake_followers();
    role_.availability().notify_all();
  }
  GODWIT_CO_CHECK(co_await cuts.finish(context));
  for (replica::Peer* const donor : plan_.donors)
    GODWIT_CO_CHECK(co_await until_copied(context, primary, *donor));
  GODWIT_CO_CHECK(co_await set_aside_all(context, primary));
  if (!has_plan(primary)) co_return fail(primary_changed());
  const bool asks_other = plan_.complete != nullptr && is_available(*plan_.complete);
  replica::Peer& source = asks_other ? *plan_.complete : *primary.replica;
  co_return co_await cuts.end(context, source);
}

/// Waits until the primary has the changes of `donor`, or `donor` is lost.
Task<void> Landing::until_copied(const Context& context, const Member& primary,
                                 replica::Peer& donor) {
  if (!is_available(donor)) co_return Result<void>();
  context.world().mark("a new primary copies the newer cut of another target");
  const Context bounded = context.with_timeout(kDonorTimeout);
  GODWIT_CO_TRY(const auto feed, co_await donor.read_feed(bounded, catalog::kEndOfFeed, 1));
  const group::Follower& follower = replicas_.follower(primary, donor);
  while (has_plan(primary) && is_available(donor) && !follower.has_tried_up_to(feed.end))
    GODWIT_CO_CHECK(co_await context.sleep(kLandingPollInterval));
  co_return Result<void>();
}

Task<void> Landing::set_aside_all(const Context& context, const Member& primary) {
  replica::Replica& store = *primary.replica;
  // A copy that the promotion has interrupted may have taken effect.
  std::vector<std::string> keys;
  for (const auto& [key, write] : store.status().pending) {
    if (has_version_ahead(plan_.newest, key, write.change)) keys.push_back(key);
  }
  std::ranges::sort(keys);
  Window window(context.world());
  const auto set_aside_one = [&](std::size_t i) { return set_aside(context, primary, keys[i]); };
  for (catalog::FeedPage page{.end = store.self().cut.ahead_after}; !page.is_last; keys.clear()) {
    GODWIT_CO_TRY(page, co_await store.read_feed(context, page.end, kLandingPageSize));
    for (const catalog::FeedEntry& row : page.offers) {
      if (has_version_ahead(plan_.newest, row.key, row.record)) keys.push_back(row.key);
    }
    GODWIT_CO_CHECK(co_await window.for_each(keys.size(), set_aside_one));
  }
  co_return Result<void>();
}

Task<void> Landing::set_aside(const Context& context, const Member& primary, std::string key) {
  if (!has_plan(primary)) co_return fail(primary_changed());
  if (plan_.complete != nullptr || !primary.is_landing()) co_return Result<void>();
  // A replay would only write the key again.
  if (primary.replica->cuts().core().options.replays_diverged_writes) co_return Result<void>();
  const Plan plan = plan_;
  GODWIT_CO_TRY(const catalog::KeyState own,
                co_await primary.replica->committed_state(context, key));
  if (!has_version_ahead(plan.newest, key, own.record) &&
      !has_version_ahead(plan.newest, key, own.change))
    co_return Result<void>();
  // The key may have an earlier version in the newest cut, which this store has skipped.
  std::optional<catalog::FeedEntry> earlier;
  if (!plan.donors.empty() && is_available(*plan.donors.front())) {
    const Context bounded = context.with_timeout(kDonorTimeout);
    GODWIT_CO_TRY(earlier, co_await plan.donors.front()->read_key(bounded, key));
    if (!has_version_ahead(plan.own, key, earlier->record) ||
        has_version_ahead(plan.newest, key, earlier->record))
      earlier.reset();
  }
  const auto* const before = earlier ? &*earlier : nullptr;
  co_return co_await primary.replica->cuts().set_aside(context, key, plan.newest, before);
}

Task<void> Landing::until(const Context& context, const Member& primary, Stage stage) {
  GODWIT_CO_CHECK(co_await primary.replica->until(context, replica::Ready::open));
  const Context limited = context.with_timeout(kMaxLandingWait);
  const auto has_arrived = [&] {
    return !primary.is_landing() || (stage == Stage::planned && has_plan(primary));
  };
  Result<void> arrived;
  if (!has_arrived()) arrived = co_await role_.availability().wait_until(limited, has_arrived);
  if (arrived) co_return primary.replica->is_target() ? fail(primary_changed()) : Result<void>();
  if (context.cancel().cancelled()) co_return context.check();
  const std::string cause = error_ ? ": " + error_->message() : "";
  co_return fail(Error(Code::unavailable,
                       "the new primary is still returning to its last complete cut" + cause)
                     .with(Retry::later)
                     .with(Outcome::not_applied));
}

Task<void> Landing::ensure_key(const Context& context, const Member& primary,
                               const std::string& key) {
  GODWIT_CO_CHECK(co_await until(context, primary, Stage::planned));
  if (!primary.is_landing()) co_return Result<void>();
  const std::string client_key(catalog::client_key_of(key));
  GODWIT_CO_CHECK(co_await primary.replica->cuts().finish_key(context, client_key));
  for (replica::Peer* const donor : std::vector(plan_.donors)) {
    if (!is_available(*donor)) continue;
    group::Follower& follower = replicas_.follower(primary, *donor);
    const Context query = context.with_timeout(kDonorTimeout);
    GODWIT_CO_TRY(const catalog::FeedEntry row, co_await donor->read_key(query, client_key));
    GODWIT_CO_CHECK(co_await follower.replicate_history(context, query, client_key));
    if (row.position != 0) GODWIT_CO_CHECK(co_await follower.replicate_now(context, row));
  }
  const std::string history = replica::version_key(client_key, "");
  std::set<std::string> keys{client_key};
  for (const auto& [pending, write] : primary.replica->status().pending) {
    if (pending.starts_with(history)) keys.insert(pending);
  }
  for (std::string after;;) {
    GODWIT_CO_TRY(const auto rows, co_await primary.replica->rows(context, history, after));
    if (rows.empty()) break;
    for (const catalog::CatalogRow& row : rows) {
      if (has_version_ahead(plan_.newest, row.key, row.entry.record)) keys.insert(row.key);
    }
    after = rows.back().key;
  }
  for (const std::string& each : keys) GODWIT_CO_CHECK(co_await set_aside(context, primary, each));
  co_return co_await primary.replica->drain(context);
}

Task<void> Landing::ensure_write(const Context& context, const Member& primary,
                                 const group::ClientWrite& write) {
  if (!replica::is_any<replica::Put, replica::Delete>(write.operation))
    co_return co_await until(context, primary, Stage::landed);
  GODWIT_CO_CHECK(co_await ensure_key(context, primary, write.key));
  if (plan_.donors.empty()) co_return Result<void>();
  std::vector<std::string> settings = replica::policy_keys_of(write.key);
  if (!write.options.bucket.empty()) settings.push_back(replica::bucket_key(write.options.bucket));
  for (const std::string& setting : settings)
    GODWIT_CO_CHECK(co_await ensure_key(context, primary, setting));
  co_return Result<void>();
}

Task<void> Landing::ensure_range(const Context& context, const Member& primary,
                                 const std::string& prefix) {
  GODWIT_CO_CHECK(co_await until(context, primary, Stage::planned));
  if (catalog::kind_of(prefix).has_value_in_catalog && plan_.donors.empty())
    co_return Result<void>();
  co_return co_await until(context, primary, Stage::landed);
}

}  // namespace godwit::primary

#include "group/cut_follower.h"

#include <algorithm>
#include <utility>

namespace godwit::group {
namespace {

using replica::Admission;

/// While pushes arrive from other nodes, how long the newest changes in a feed wait for their push.
/// The push and the page leave the peer together, and the page must not start a needless download.
constexpr Duration kPushGrace = std::chrono::milliseconds(50);
/// Unless a write waits, cuts write one record per interval on average, after a short burst.
constexpr Duration kRecordInterval = std::chrono::seconds(1);
constexpr int kRecordBurst = 5;
/// How long after a voided cut the primary is asked to keep replaced bodies.
constexpr Duration kKeepingTime = std::chrono::minutes(10);
/// Interval between checks of conditions that send no signal.
constexpr Duration kCutPollInterval = std::chrono::milliseconds(100);
constexpr Duration kCutRetryDelay = std::chrono::seconds(1);
/// How long a store must be full before it gives up its consistent state to free space.
constexpr Duration kFullStorePatience = std::chrono::seconds(3);
/// How long a target waits for the changes of another target before it reads them again.
constexpr Duration kWatchTimeout = std::chrono::seconds(10);

void complete_contexts(catalog::FeedPage& page) {
  for (catalog::FeedEntry& offer : page.offers)
    offer.record.context = seen(offer.record, page.clock);
}

/// Returns true if a target whose row is `own` will never need another target's `offer` again.
bool may_pass_over(const catalog::FeedEntry& offer, const catalog::KeyState& own) {
  if (is_news(offer.record, own.record)) return false;
  if (is_delete(offer)) return own.record.context.covers(offer.record.context);
  // A put that a later epoch hides is no news, but the primary must still set it aside. The page's
  // version vector omits such a put while an earlier write is in doubt.
  const auto is_seen = [&own](const catalog::Dot& put) { return own.record.context.covers(put); };
  if (!std::ranges::all_of(offer.record.versions, is_seen, &catalog::Version::dot)) return false;
  // A joining store can have an object whose tombstone is gone. The primary repeats the delete when
  // it reads the offer, which this target must still be able to do if it is promoted first.
  return own.position != 0;
}

/// Returns true if `error` proves that a copy did not fail because its source was replaced.
bool is_unrelated_to_source(const Error& error) {
  return error.code() == Code::no_space || error.code() == Code::throttled ||
         error.code() == Code::cancelled || error.code() == Code::timed_out;
}

/// Returns false for a full catalog, which deleting objects early would not help.
bool is_store_full(const replica::ReplicaCore& core, const Error& error) {
  return error.code() == Code::no_space && core.is_own(error);
}

/// Returns true if the feed of `store` has a change from before `epoch` beyond the position
/// `after`.
Task<bool> has_older_change(const Context& context, replica::Replica& store,
                            catalog::FeedPosition after, std::uint32_t epoch) {
  const auto is_older = [epoch](const catalog::FeedEntry& row) {
    return predates(row.record, epoch) && !replica::overtakes_cuts(row);
  };
  for (catalog::FeedPage page{.end = after}; !page.is_last;) {
    GODWIT_CO_TRY(page, co_await store.read_feed(context, page.end, kFeedPageSize));
    if (std::ranges::any_of(page.offers, is_older)) co_return true;
  }
  co_return false;
}

}  // namespace

bool CutFollower::is_listed_in(const std::vector<std::string>& stores) const {
  return core_.options.mode == Mode::async || std::ranges::count(stores, member_.name()) > 0;
}

catalog::FeedPosition CutFollower::saved_position() const {
  return catalog::position_of(member_.replica->self().read_from, peer_.self().id);
}

CutFollower::Way CutFollower::wanted_way() const {
  if (!core_.is_target()) return Way::stream;
  const bool has_timeline = cuts_.state().timeline.has_value();
  // Only the peer knows the member's current standing, so nothing changes before its first page.
  const bool is_listed = core_.options.mode == Mode::async ||
                         (listed_epoch_ == core_.roles.epoch ? is_listed_ : has_timeline);
  const bool follows_cuts = is_listed && (has_timeline || member_.replica->has_synced());
  if (peer_.name() != core_.roles.primary)
    return follows_cuts || has_timeline ? Way::watch : Way::stream;
  return follows_cuts && !is_making_room_ ? Way::cuts : Way::stream;
}

bool CutFollower::must_prepare() const {
  if (way_ != wanted_way()) return true;
  const catalog::CutState& state = cuts_.state();
  if (way_ == Way::cuts) {
    const bool was_imported =
        !state.timeline || (state.is_sealed && cut_.phase != Phase::completing);
    return !is_prepared_ || epoch_ != core_.roles.epoch || reader_ != member_.replica->self().id ||
           was_imported;
  }
  return peer_.name() == core_.roles.primary &&
         (state.timeline || (state.is_torn && !is_making_room_));
}

Task<void> CutFollower::prepare(const Context& context) {
  ++generation_;
  is_prepared_ = false;
  way_ = wanted_way();
  epoch_ = core_.roles.epoch;
  reader_ = member_.replica->self().id;
  cut_ = {};
  awaited_ = 0;
  Result<void> prepared;
  if (peer_.name() == core_.roles.primary) {
    member_.voided_cuts = 0;
    if (way_ == Way::cuts) {
      prepared = co_await cuts_.begin(context, peer_);
    } else if (must_prepare()) {
      auto ending = is_making_room_ ? cuts_.tear(context) : cuts_.end(context, peer_);
      prepared = co_await std::move(ending);
    }
  }
  if (!prepared) cut_.error = prepared.error();
  if (!prepared && is_store_full(core_, prepared.error()) && cuts_.state().is_sealed)
    is_making_room_ = true;
  own_end_ = member_.replica->self().last;
  is_prepared_ = prepared.has_value();
  changed_.notify_all();
  co_return prepared;
}

// Reading the feed.

Task<catalog::FeedPage> CutFollower::read_feed(const Context& context,
                                               catalog::FeedPosition after) {
  const std::uint32_t epoch = core_.roles.epoch;
  replica::CutRequest request{
      .reader = reader_, .from = saved_position(), .after = after, .max_rows = kFeedPageSize};
  if (core_.world.mono_now() < keeps_until_) request.keeping = replica::Keeping::in_memory;
  if (member_.voided_cuts >= 2) request.keeping = replica::Keeping::in_store;
  const bool may_close =
      is_active() && cut_.phase == Phase::reading && after != catalog::kEndOfFeed;
  auto reading =
      may_close ? peer_.read_cut(context, request) : peer_.read_feed(context, after, kFeedPageSize);
  GODWIT_CO_TRY(catalog::FeedPage page, co_await std::move(reading));
  listed_epoch_ = epoch;
  // A peer following cuts offers keys ahead of the last cut, and may report an outdated standing
  // for the member. Without a timeline, the member could never set such keys aside.
  const bool may_be_ahead = peer_.name() != core_.roles.primary &&
                            std::ranges::count(page.cut_followers, peer_.name()) > 0;
  is_listed_ = is_listed_in(page.cut_followers) || may_be_ahead;
  complete_contexts(page);
  co_return page;
}

Task<std::optional<catalog::FeedPage>> CutFollower::read(const Context& context,
                                                         catalog::FeedPosition after) {
  is_reading_ = true;
  auto reading = is_active() ? read_for_cut(context, after) : read_feed(context, after);
  Result<catalog::FeedPage> page = co_await std::move(reading);
  is_reading_ = false;
  changed_.notify_all();
  if (!page) co_return std::unexpected(std::move(page).error());
  if (way_ == Way::watch) {
    const Context bounded = context.with_timeout(kWatchTimeout);
    const Result<void> arrived = co_await until_arrived(bounded, *page);
    if (!bounded.check()) co_return std::nullopt;
    GODWIT_CO_CHECK(arrived);
    page->offers.clear();
  }
  if (way_ == Way::stream && page->is_last &&
      member_.replica->has_push_traffic(core_.world.mono_now()))
    GODWIT_CO_CHECK(co_await context.sleep(kPushGrace));
  if (!must_prepare()) co_return *std::move(page);
  is_prepared_ = false;
  co_return std::nullopt;
}

Task<catalog::FeedPage> CutFollower::read_for_cut(const Context& context,
                                                  catalog::FeedPosition after) {
  if (core_.world.mono_now() < next_read_)
    GODWIT_CO_CHECK(co_await core_.world.sleep_until(next_read_, context.cancel()));
  if (must_prepare()) co_return catalog::FeedPage{.end = after};
  const bool is_ahead = cut_.phase != Phase::reading;
  const catalog::ReplicaState& self = member_.replica->self();
  const catalog::FeedPosition ahead_after = self.last;
  // The first cut of an epoch must include the primary's answer to this store's own changes.
  bool is_answered = self.cut.timeline->epoch == epoch_ || epoch_ == catalog::kFirstEpoch;
  const catalog::FeedPosition judged = catalog::position_of(self.read_by, peer_.self().id);
  if (!is_answered && !is_ahead && judged >= own_end_) {
    // A merge can have moved such a change to the end of the feed.
    GODWIT_CO_TRY(const bool has_moved,
                  co_await has_older_change(context, *member_.replica, judged, epoch_));
    is_answered = !has_moved;
  }
  GODWIT_CO_TRY(catalog::FeedPage page, co_await read_feed(context, after));
  if (must_prepare()) co_return page;
  GODWIT_CO_CHECK(queue_.check_page(page, after));
  const bool is_empty = page.offers.empty();
  if (!is_empty && !cut_.oldest) cut_.oldest = page.offers.front().position;
  if (!is_empty && is_ahead && !cut_.oldest_ahead) cut_.oldest_ahead = page.offers.front().position;

  // Even the delete of an absent key must wait, because it would defeat the version of a cut.
  std::vector<catalog::FeedEntry> deletes;
  std::vector<catalog::FeedEntry> others;
  std::vector<std::string> keys;
  for (catalog::FeedEntry& offer : page.offers) {
    keys.push_back(offer.key);
    const bool must_wait = is_delete(offer) && !replica::overtakes_cuts(offer);
    // An older version is useless without its key, and would take the link from the open cut.
    const bool is_history = catalog::kind_of(offer.key).is_in_history;
    if (is_ahead && (must_wait || is_history || queue_.find(offer.key) != nullptr)) {
      cut_.skipped = std::min(cut_.skipped, offer.position);
      // No primary keeps what another program replaces. By the next retry of the old version, that
      // program may have replaced this version too.
      const bool is_external =
          replica::overtakes_cuts(offer) && catalog::kind_of(offer.key).is_user_data;
      if (is_external && queue_.failure_of(offer.key) != nullptr)
        cut_.min_end = std::max(cut_.min_end, offer.position);
    } else {
      (must_wait ? deletes : others).push_back(std::move(offer));
    }
  }
  if (!others.empty() && !member_.replica->readiness().is_in_first_scan) {
    GODWIT_CO_TRY(others, co_await member_.replica->applier().apply_metadata_only(
                              context, std::move(others)));
  }
  for (const auto& [key, position] : std::exchange(cut_.copied_during_read, {})) {
    if (!is_ahead && std::ranges::count(keys, key) > 0)
      cut_.min_end = std::max(cut_.min_end, position);
  }
  page.offers = std::move(others);
  std::ranges::move(deletes, std::back_inserter(page.offers));
  std::ranges::sort(page.offers, {}, &catalog::FeedEntry::position);
  if (is_ahead || !page.is_last) co_return page;

  const bool closes = is_answered && page.timeline && page.timeline->epoch == epoch_;
  const bool is_idle = is_empty && page.end <= saved_position();
  if (!closes || (is_idle && !is_listed_in(core_.roles.cut_followers)))
    next_read_ = core_.world.mono_now() + kCutPollInterval;
  if (!closes) co_return page;
  cut_.phase = Phase::closed;
  cut_.timeline = *page.timeline;
  cut_.clock = page.clock;
  cut_.ahead_after = ahead_after;
  co_return page;
}

/// Waits until the member has all changes of `page`, unless it must be prepared again first.
Task<void> CutFollower::until_arrived(const Context& context, const catalog::FeedPage& page) {
  replica::Replica& replica = *member_.replica;
  for (auto offer = page.offers.begin(); !must_prepare();) {
    bool has_arrived = replica.self().clock.covers(page.clock);
    if (has_arrived && offer == page.offers.end()) break;
    if (has_arrived) {
      const catalog::VersionVector clock = replica.self().clock;  // must not be newer than the row
      GODWIT_CO_TRY(auto own, co_await replica.committed_state(context, offer->key));
      own.record.context = seen(own.record, clock);
      has_arrived = may_pass_over(*offer, own);
    }
    if (has_arrived) ++offer;
    if (!has_arrived) GODWIT_CO_CHECK(co_await replica.wait_for_commit(context, kCutRetryDelay));
  }
  co_return Result<void>();
}

bool CutFollower::wants_page(catalog::FeedPosition read_position) const {
  if (cut_.phase != Phase::reading) return false;
  const catalog::ReplicaState& self = member_.replica->self();
  return saved_position() < std::max(read_position, awaited_) ||
         self.cut.timeline->epoch != epoch_ || self.cut.is_rebuilt ||
         !self.clock.covers(peer_.self().clock) || !is_listed_in(core_.roles.cut_followers);
}

// Copying the changes.

Task<replica::Applied> CutFollower::admit(const Context& context, const catalog::FeedEntry& offer,
                                          const Error* failure) {
  const std::uint64_t generation = generation_;
  const bool is_ahead = cut_.phase != Phase::reading && offer.position > cut_.timeline.end;
  const Admission admission = is_ahead ? Admission::ahead : Admission::in_cut;
  const auto is_current = [&] { return generation == generation_ && !must_prepare(); };
  if (!is_current()) co_return fail(Code::cancelled, "the cut was abandoned");
  auto admitted = co_await cuts_.admit(context, peer_, offer, admission, failure);
  catalog::FeedPosition replaced_at = 0;
  if (!admitted && !is_unrelated_to_source(admitted.error()) &&
      member_.health.health() == Health::healthy) {
    const auto latest = co_await peer_.read_key(context, offer.key);
    if (latest && latest->record.versions != offer.record.versions) replaced_at = latest->position;
    // The body may have been replaced in the middle of the copy, and be kept under another name.
    if (replaced_at != 0 && is_current() && !is_ahead && !replica::is_not_found(admitted))
      admitted = co_await cuts_.admit(context, peer_, offer, admission);
  }
  if (!admitted && is_store_full(core_, admitted.error()) && !cut_.full_since)
    cut_.full_since = core_.world.mono_now();
  if (admitted && *admitted) co_return **std::move(admitted);
  if (!admitted && replaced_at == 0) co_return std::unexpected(std::move(admitted).error());
  const catalog::FeedEntry* const queued = queue_.find(offer.key);
  const bool is_latest =
      generation == generation_ && queued != nullptr && queued->position == offer.position;
  if (is_latest && is_ahead) cut_.skipped = std::min(cut_.skipped, offer.position);
  if (is_latest && !is_ahead) cut_.min_end = std::max(cut_.min_end, replaced_at);
  co_return replica::Applied();
}

bool CutFollower::defers(const catalog::FeedEntry& change) const {
  if (replica::overtakes_cuts(change)) return false;
  return wanted_way() != Way::stream || core_.defers(change);
}

Task<void> CutFollower::ask_standing(const Context& context) {
  if (core_.options.mode != Mode::async)
    GODWIT_CO_CHECK(co_await read_feed(context, catalog::kEndOfFeed));
  callbacks_.wake();
  co_return Result<void>();
}

Task<bool> CutFollower::expedite(const Context& context, const catalog::FeedEntry& change) {
  if (is_listed_in(change.cut_followers) != (wanted_way() != Way::stream))
    GODWIT_CO_CHECK(co_await ask_standing(context));
  const catalog::FeedEntry* const queued = queue_.find(change.key);
  const bool is_new = !is_delete(change) && saved_position() < change.position;
  // A copy must not defeat an earlier version that the open cut needs.
  if (is_new && is_active() && !must_prepare() &&
      (queued == nullptr || queued->position == change.position)) {
    if (is_reading_) cut_.copied_during_read.emplace(change.key, change.position);
    const auto copied = co_await cuts_.admit(context, peer_, change, Admission::ahead);
    if (copied && *copied) {
      callbacks_.on_applied(change, **copied);
      co_return true;
    }
    // Otherwise the queue copies the key, and reports any error.
  }
  co_return co_await until_cut(context, change.key, change.position);
}

Task<bool> CutFollower::commit_push(const Context& context, const replica::Push& push) {
  catalog::FeedPosition position = push.entry.position;
  if (push.history && !push.history->offers.empty())
    position = std::max(position, push.history->end);
  if (push.history && !push.history->is_last) {
    GODWIT_CO_TRY(const catalog::FeedPage feed, co_await read_feed(context, catalog::kEndOfFeed));
    position = feed.end;
  }
  GODWIT_CO_TRY(bool is_in_cut, co_await expedite(context, push.entry));
  if (is_in_cut) {
    GODWIT_CO_TRY(is_in_cut, co_await until_cut(context, push.entry.key, position));
  }
  if (is_in_cut) GODWIT_CO_CHECK(co_await cuts_.record(context));
  co_return is_in_cut;
}

/// Waits for a complete cut with the change of `key` at `position`, and hastens that cut. Returns
/// false if the member has stopped following cuts.
Task<bool> CutFollower::until_cut(const Context& context, const std::string& key,
                                  catalog::FeedPosition position) {
  const std::uint32_t epoch = core_.roles.epoch;
  while (true) {
    if (epoch != core_.roles.epoch || member_.is_paused() || member_.is_removed ||
        member_.is_stopping)
      co_return fail(Code::unavailable, member_.name() + " has stopped following " + peer_.name());
    if (!must_prepare()) {
      if (way_ == Way::stream) co_return false;
      // Before the epoch's first cut, the position also counts the keys that are ahead.
      const bool has_cut = way_ == Way::watch || cuts_.state().timeline->epoch == epoch;
      if (has_cut && saved_position() >= position) co_return true;
    }
    const ReplicationQueue::Failure* const failure = queue_.failure_of(key);
    if (failure != nullptr && (failure->dead_since || failure->lacks_space))
      co_return fail(Error(failure->error));
    if (std::exchange(awaited_, std::max(awaited_, position)) < position) changed_.notify_all();
    callbacks_.wake();
    GODWIT_CO_CHECK(co_await changed_.wait(context, core_.world.mono_now() + kCutPollInterval));
  }
}

// Completing the cut.

void CutFollower::advance(const Context& context, TaskGroup& tasks,
                          catalog::FeedPosition& read_position) {
  watch_space();
  if (cut_.phase == Phase::complete) cut_ = {.skipped = cut_.skipped, .oldest = cut_.oldest_ahead};
  if (cut_.phase == Phase::closed) {
    const catalog::FeedPosition end = cut_.timeline.end;
    if (cut_.min_end > end) {
      core_.world.mark("a replaced body voids a cut");
      ++member_.voided_cuts;
      keeps_until_ = core_.world.mono_now() + kKeepingTime;
    }
    // A later change may free space, or replace the version that cannot be copied.
    const bool is_stuck = cut_.skipped != catalog::kEndOfFeed &&
                          (queue_.is_store_full() || queue_.dead_letter_count() > 0);
    if (cut_.min_end > end || cut_.skipped <= end || is_stuck) {
      cut_.phase = Phase::reading;
      cut_.oldest_ahead.reset();
    } else if (queue_.oldest().value_or(catalog::kEndOfFeed) > end) {
      cut_.phase = Phase::completing;
      tasks.spawn(complete(context));
    }
  }
  if (cut_.phase == Phase::reading)
    read_position = std::min(read_position, std::exchange(cut_.skipped, catalog::kEndOfFeed) - 1);
}

/// Gives up on cuts if the store stays full, and deletes or overwrites are waiting.
void CutFollower::watch_space() {
  const bool is_full = (queue_.is_store_full() && cut_.full_since) ||
                       (cut_.error && is_store_full(core_, *cut_.error));
  if (!is_full) return cut_.full_since.reset();
  const MonoTime now = core_.world.mono_now();
  if (!cut_.full_since) cut_.full_since = now;
  const bool may_free_space = cuts_.needs_record() || queue_.is_blocked_by_full_store();
  if (may_free_space && now - *cut_.full_since >= kFullStorePatience) is_making_room_ = true;
}

asio::awaitable<void> CutFollower::complete(Context context) {
  const std::function<bool()> is_current = [this, generation = generation_] {
    return generation == generation_ && !must_prepare() && callbacks_.is_valid();
  };
  if (cuts_.needs_record())
    next_cut_ = std::max(next_cut_, core_.world.mono_now() - kRecordBurst * kRecordInterval) +
                kRecordInterval;
  next_cut_ = std::min(next_cut_, core_.world.mono_now() + kRecordInterval);
  const std::uint64_t generation = generation_;
  while (true) {
    const Result<void> committed = co_await commit(context, is_current);
    if (!is_current() || !context.check()) break;
    cut_.error = committed ? std::nullopt : std::optional(committed.error());
    if (committed) {
      member_.voided_cuts = 0;
      cut_.oldest = cut_.oldest_ahead;
      break;
    }
    core_.report("complete a cut", committed);
    member_.replica->report_failure();
    callbacks_.wake();
    std::ignore = co_await context.sleep(kCutRetryDelay);  // the next attempt notices a stop
  }
  changed_.notify_all();
  callbacks_.wake();
  if (is_current() && core_.world.mono_now() < next_cut_) {
    const Context pause = context.with_deadline(next_cut_);
    std::ignore =
        co_await changed_.wait_until(pause, [this] { return awaited_ > saved_position(); });
  }
  if (is_current()) {
    cut_.phase = Phase::complete;
  } else if (generation == generation_) {
    is_prepared_ = false;
  }
  callbacks_.wake();
}

Task<void> CutFollower::commit(const Context& context, const std::function<bool()>& is_current) {
  if (!is_current()) co_return fail(Code::cancelled, "the cut was abandoned");
  replica::Applier& applier = member_.replica->applier();
  const catalog::VersionVector clock = cut_.clock;
  const replica::FeedProgress progress{reader_, peer_.self().id, cut_.timeline.end, &clock,
                                       applier.lost_results()};
  if (!cuts_.state().is_sealed)
    GODWIT_CO_CHECK(co_await cuts_.seal(context, cut_.timeline, cut_.ahead_after, is_current));
  GODWIT_CO_CHECK(co_await cuts_.finish(context, callbacks_.on_applied));
  // A store that was torn meanwhile has dropped the cut instead of applying it.
  if (!is_current()) co_return fail(Code::cancelled, "the cut was abandoned");
  co_return co_await applier.save_progress(progress);
}

}  // namespace godwit::group

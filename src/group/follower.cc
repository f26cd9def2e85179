#include "group/follower.h"

#include <algorithm>
#include <array>
#include <utility>

#include "replica/copy/fetcher.h"

namespace godwit::group {
namespace {

/// Minimum size of the window. Copies share the catalog's commits, and a few slow keys must not
/// block the others.
constexpr std::size_t kMinCopyWindow = 64;
/// Maximum number of concurrent `replicate_now` calls, which copy a key ahead of the queue.
constexpr std::size_t kMaxUrgent = 1000;
/// Delay before retrying after a failed request to the peer or the local store.
constexpr Duration kFailurePause = std::chrono::seconds(1);
/// Base timeout for copying one key; the transfer time at kMinBytesPerSecond is added. A large copy
/// that times out resumes in the next attempt. The transport aborts stalled transfers much sooner.
constexpr Duration kKeyTimeout = std::chrono::minutes(10);
constexpr Bytes kMinBytesPerSecond = 16 * kKiB;
/// Interval for saving the position in the peer's change feed while the queue never drains.
constexpr Duration kSaveInterval = std::chrono::seconds(1);
/// Minimum interval between reads that reach the end of the peer's change feed, to batch writes:
/// each read costs an fsync on both nodes. The first write after an idle period is not delayed.
constexpr Duration kMinPageInterval = std::chrono::milliseconds(10);
/// Initial retry delay of `replicate_now`. Doubles with each attempt.
constexpr Duration kFirstRetryDelay = std::chrono::milliseconds(1);

bool was_replaced(const Result<void>& applied) {
  return !applied && applied.error().code() == Code::not_found;
}

bool covers_clock_of(const Member& member, const replica::Peer& peer) {
  return member.replica->self().clock.covers(peer.self().clock);
}

/// Returns the position in the change feed of `peer` that is saved in the catalog of `member`.
catalog::FeedPosition saved_position(const Member& member, const replica::Peer& peer) {
  return catalog::position_of(member.replica->self().read_from, peer.self().id);
}

Duration age_of(catalog::FeedPosition position, WallTime now) {
  return std::max(now - HybridTime{position}.wall(), Duration::zero());
}

/// Decides whether the key or a store is to blame for a failed copy from `peer` to `member`.
asio::awaitable<Fault> classify(const Context& context, const Member& member,
                                const replica::Peer& peer, const ReplicationQueue::Attempt& attempt,
                                const Error& error) {
  // Errors that do not count against the key. not_found means that the peer is overwriting the key.
  constexpr std::array kStoreFaults{Code::not_found, Code::cancelled, Code::throttled,
                                    Code::no_space};
  if (std::ranges::find(kStoreFaults, error.code()) != kStoreFaults.end()) co_return Fault::store;
  if (member.health.health() != Health::healthy) co_return Fault::store;
  // The primary is about to commit or to undo the write.
  if (error.reason() == Reason::key_rejected) co_return Fault::key;
  const bool is_transient = error.retry() == Retry::later;
  Store& store = member.replica->store();
  if (replica::is_rejection(store, error)) co_return Fault::rejected;
  if (error.where().store != store.identity().url) {
    co_return is_transient ? Fault::store : Fault::permanent;
  }
  if (!attempt.has_failed) member.replica->report_failure();
  if (is_transient && member.replica->status().in_doubt > 0) co_return Fault::store;
  // If the store responds to a HEAD of the key, the failure is specific to the key.
  const Context bounded = context.with_timeout(kFailurePause);
  const auto head = co_await head_if_exists(bounded, store, attempt.offer.key);
  if (!head) member.replica->report_failure();
  if (!head || !peer.last_error().empty()) co_return Fault::store;
  co_return is_transient ? Fault::key : Fault::permanent;
}

/// Returns true if a write has failed outside all stores, and so in the catalog.
bool is_failed_commit(const Error& error) {
  return error.where().store.empty() && error.outcome() == Outcome::unknown;
}

/// Returns true if `attempt` was the last one that its key gets, and a hole may take its place.
/// A refusal that concerns only this key has left a hole already.
bool is_hopeless(const Member& member, const ReplicationQueue& queue,
                 const ReplicationQueue::Attempt& attempt, const Error& error, Fault fault) {
  const std::string& key = attempt.offer.key;
  if (fault == Fault::store || replica::is_refusal(error) || catalog::is_protection(key))
    return false;
  if (error.reason() == Reason::key_rejected || queue.find(key) == nullptr) return false;
  const ReplicationQueue::Failure* const failure = queue.failure_of(key);
  return fault != Fault::key ||
         (failure == nullptr ? 0 : failure->key_failures) + 1 >= member.limits.attempts;
}

Context context_for_copy(const Context& context, const catalog::FeedEntry& offer) {
  return context.with_timeout(kKeyTimeout +
                              std::chrono::seconds(offer.stored.size / kMinBytesPerSecond));
}

/// Returns true if another target may have committed a write that precedes `push`, and that
/// `replica` lacks.
bool may_lack_commit_before(replica::Replica& replica, const replica::Push& push) {
  const replica::ReplicaCore& core = replica.cuts().core();
  return core.options.mode == Mode::semi_sync && core.peers.size() > 1 &&
         replica.self().clock.of(push.write.replica) + 1 < push.write.counter;
}

/// Returns true if `offer` would replace a version that is not in the history of `replica`.
Task<bool> replaces_unkept_version(const Context& context, replica::Replica& replica,
                                   const catalog::FeedEntry& offer) {
  constexpr auto kFinished = replica::Pending::left_out;
  GODWIT_CO_TRY(const auto own, co_await replica.record_of(context, offer.key, kFinished));
  const auto current = replica.cuts().core().winner(own.versions);
  if (!current || !is_news(offer.record, own)) co_return false;
  const std::string older = replica::version_key(offer.key, replica::version_id(*current));
  GODWIT_CO_TRY(const auto kept, co_await replica.record_of(context, older, kFinished));
  co_return kept.versions.empty();  // NOLINT(*-standalone-empty): co_return uses the result
}

/// Returns true if applying `offer` has brought new data into the store. A store can delete
/// objects, and move versions to or from a history, while all uploads to the store hang.
bool has_received_data(const catalog::FeedEntry& offer, const replica::Applied& applied) {
  return applied.bytes > 0 && std::ranges::none_of(offer.record.versions, replica::is_moved);
}

/// Counts a push as pending until destruction. A push can end without a write to the store, for
/// example if it repeats an earlier push. While the store is writing, its end is therefore no
/// progress; only new data in the store is (`Follower::record_result`).
class WatchedPush {
 public:
  WatchedPush(World& world, Member& member)
      : member_(member), entry_(std::in_place, world, member.pushes) {}
  WatchedPush(WatchedPush&&) = delete;
  ~WatchedPush() {
    const MonoTime last_progress = member_.pushes.ended_at;
    entry_.reset();
    if (member_.progress->is_writing()) member_.pushes.ended_at = last_progress;
  }

 private:
  Member& member_;
  std::optional<PendingPushes::Entry> entry_;
};

/// Updates the statistics of `member` and emits the events for an applied change.
void count_applied(Member& member, Events& events, WallTime now, const catalog::FeedEntry& offer,
                   const replica::Applied& applied) {
  if (applied.has_lost) {
    ++member.counts.conflicts;
    events.emit({.type = EventType::conflict_detected,
                 .target = member.name(),
                 .key = offer.key,
                 .message = "this store's write lost a conflict; see `godwit review`"});
  }
  if (applied.hole) {
    ++member.counts.failed;
    events.emit(
        {.type = EventType::write_failed,
         .target = member.name(),
         .key = offer.key,
         .message = "the write has left a hole and will be retried: " + applied.hole->to_string()});
  }
  if (!applied.has_changed_store) return;
  member.counts.bytes += applied.bytes;
  ++member.counts.replicated;
  const Duration age = now - HybridTime{offer.position}.wall();
  member.counts.replication_time.add(std::max(age, Duration::zero()));
  events.emit({.type = EventType::write_replicated, .target = member.name(), .key = offer.key});
}

/// Returns true if `error` may mean that `member` has begun to follow cuts during the copy of
/// `entry`, although commits count on the member by now. That beginning can wait for a whole scan.
bool has_met_outdated_cut(const Member& member, const catalog::FeedEntry& entry,
                          const Error& error) {
  const replica::ReplicaCore& core = member.replica->cuts().core();
  return error.code() == Code::unavailable && error.where().store.empty() &&
         core.options.mode != Mode::async && core.defers(entry) &&
         std::ranges::count(entry.cut_followers, member.name()) == 0;
}

}  // namespace

Follower::Follower(World& world, Member& member, replica::Peer& peer, Events& events,
                   FailureLog& failures, BusyTime& copy_time, const Arbiter& arbiter)
    : world_(world),
      member_(member),
      peer_(peer),
      events_(events),
      failures_(failures),
      copy_time_(copy_time),
      arbiter_(arbiter),
      queue_(member.part_size, member.limits),
      window_(world, kMinCopyWindow),
      cuts_(member, peer, queue_,
            {[this] { wake(); }, std::bind_front(&Follower::record_result, this),
             [this] { return is_feed_valid(); }}),
      wakeup_(world.executor()),
      tasks_(world.executor()) {}

asio::awaitable<void> Follower::run(Context context) {
  tasks_.spawn(listen(context));
  while (context.check()) {
    if (is_paused() || peer_.self().id == 0) {
      co_await wakeup_.wait();
      continue;
    }
    if (!is_feed_valid() || (is_provisional_ && !member_.replica->readiness().is_in_first_scan))
      begin_feed();
    if (cuts_.must_prepare()) {
      begin_feed();
      const Result<void> prepared = co_await cuts_.prepare(context);
      if (prepared || !context.check() || prepared.error().code() == Code::cancelled) continue;
      failures_.report({"follow the changes of " + peer_.name(), member_.name()}, prepared);
      member_.replica->report_failure();
      std::ignore = co_await context.sleep(kFailurePause);
      continue;
    }
    if (cuts_.is_active()) cuts_.advance(context, tasks_, read_position_);
    if (cuts_.must_prepare()) continue;
    // Each worker dequeues a key before `spawn` returns, so this loop terminates.
    while (may_start()) tasks_.spawn(work(context));
    if (!is_freeing_space_ && should_free_space()) tasks_.spawn(free_space(context));
    Result<void> done;
    if (should_save()) {
      done = co_await save(context);
    } else if (should_read()) {
      done = co_await read_page(context);
    } else {
      const bool is_due_later = queue_.has_failures() || is_provisional_;
      if (is_due_later && !std::exchange(has_retry_timer_, true))
        tasks_.spawn(wake_for_retry(context));
      co_await wakeup_.wait();
    }
    if (done || !context.check()) continue;  // a stop interrupts the work, which is no failure
    // `read_page` has waited in vain for the end of a first scan.
    if (!is_provisional_ && !cuts_.is_active() && member_.replica->readiness().is_in_first_scan) {
      begin_feed();
      is_provisional_ = true;
      continue;
    }
    failures_.report({"follow the changes of " + peer_.name(), member_.name()}, done);
    (void)co_await context.sleep(kFailurePause);
  }
  co_await tasks_.join();
}

void Follower::wake() {
  wakeup_.notify_all();
  progressed_.notify_all();
}

/// Wakes the main loop, `run`, whenever the peer's state changes.
asio::awaitable<void> Follower::listen(Context context) {
  bool was_reachable = true;
  while (context.check()) {
    co_await peer_.changed();
    // The peer may have restarted, and does not store the reported position durably.
    const bool is_reachable = peer_.last_error().empty();
    if (is_reachable && !was_reachable) acknowledged_position_ = {};
    was_reachable = is_reachable;
    wake();
  }
}

/// Wakes `run` when a failed key may be due for a retry, or the first scan may have ended.
asio::awaitable<void> Follower::wake_for_retry(Context context) {
  (void)co_await context.sleep(
      std::clamp(member_.limits.retry_delay, kMinPageInterval, kFailurePause));
  has_retry_timer_ = false;
  wakeup_.notify_all();
}

/// One of several concurrent workers. Replicates queued keys until no key is ready to start.
asio::awaitable<void> Follower::work(Context context) {
  copy_time_.begin(world_.mono_now());
  while (context.check() && !is_paused() && may_start()) {
    const std::optional<ReplicationQueue::Attempt> attempt = queue_.start(world_.mono_now());
    if (!attempt) break;
    const Window::Slot slot = window_.begin(attempt->offer.stored.size);
    Result<void> applied = co_await apply(context, *attempt);
    Fault fault = Fault::store;
    if (!applied) fault = co_await classify(context, member_, peer_, *attempt, applied.error());
    if (!applied && cuts_.is_active() && is_failed_commit(applied.error())) fault = Fault::store;
    // A dead letter would block every later cut, so it becomes a hole.
    if (!applied && cuts_.is_active() &&
        is_hopeless(member_, queue_, *attempt, applied.error(), fault)) {
      if (co_await cuts_.admit(context, attempt->offer, &applied.error())) applied = {};
      if (applied) member_.dead_letters.erase(attempt->offer.key);
    }
    if (applied) {
      queue_.finish(*attempt);
      if (!queue_.has_failures()) last_error_.reset();
    } else {
      // During an outage, the bodies would only use up the memory of the healthy stores.
      if (fault == Fault::store) applier_.kept_bodies().expire(MonoTime::max());
      record_failure(*attempt, applied.error(), fault);
    }
    window_.end(slot, applied);
    wake();
  }
  copy_time_.end(world_.mono_now());
}

Task<void> Follower::apply(const Context& context, const ReplicationQueue::Attempt& attempt) {
  if (cuts_.is_active()) {
    const Context bounded = context_for_copy(context, attempt.offer);
    const Result<replica::Applied> admitted = co_await cuts_.admit(bounded, attempt.offer);
    record_result(attempt.offer, admitted);
    GODWIT_CO_CHECK(admitted);
    co_return Result<void>();
  }
  if (!attempt.has_failed) {
    const Result<void> applied = co_await apply(context, attempt.offer);
    if (!was_replaced(applied)) co_return applied;
    // The key was overwritten in the meantime, so fetch its current state.
  }
  GODWIT_CO_TRY(const catalog::FeedEntry entry,
                co_await peer_.read_key(context, attempt.offer.key));
  if (cuts_.defers(entry)) {
    GODWIT_CO_CHECK(co_await cuts_.ask_standing(context));
    co_return fail(Code::cancelled, "the change must wait for its cut");
  }
  co_return co_await apply(context, entry);
}

void Follower::record_failure(const ReplicationQueue::Attempt& attempt, const Error& error,
                              Fault fault) {
  queue_.fail(attempt, error, fault, world_.mono_now());
  if (queue_.failure_of(attempt.offer.key) == nullptr) return;  // the queue has been cleared
  if (error.code() != Code::not_found || attempt.has_failed) {
    last_error_ = error;
    failures_.report({"replicate a write yet", member_.name()}, Result<void>(fail(Error(error))));
  }
  const ReplicationQueue::Failure* const failure = queue_.failure_of(attempt.offer.key);
  const bool is_dead = failure != nullptr && failure->dead_since;
  if (!is_dead || !member_.dead_letters.insert(attempt.offer.key).second) return;
  const bool is_refused_here =
      replica::is_refusal(error) && error.where().store == member_.replica->store().identity().url;
  if (is_refused_here && member_.lacks_protection())
    member_.health.record_write(fail(Error(error)));
  ++member_.counts.failed;
  events_.emit(
      {.type = EventType::write_failed,
       .target = member_.name(),
       .key = attempt.offer.key,
       .message = "the write is now a dead letter and will be retried: " + error.to_string()});
}

bool Follower::has_all() const {
  return queue_.empty() && position() >= peer_.self().last && covers_clock_of(member_, peer_);
}

bool Follower::has_all_up_to(catalog::FeedPosition end) const {
  if (!is_reading()) return saved_position(member_, peer_) >= end;
  return (queue_.empty() ? last_end_ : applied_end_) >= end;
}

bool Follower::has_read(catalog::FeedPosition position) const {
  return (is_feed_valid() && !is_provisional_ ? read_position_ : saved_position(member_, peer_)) >=
         position;
}

bool Follower::has_tried_up_to(catalog::FeedPosition end) const {
  const bool is_cut_stuck = cuts_.is_active() && queue_.dead_letter_count() > 0;
  if (is_cut_stuck && has_read(end) && queue_.has_tried_up_to(end)) return true;
  if (!is_reading()) return saved_position(member_, peer_) >= end;
  return last_end_ >= end && queue_.has_tried_up_to(end);
}

Task<void> Follower::replicate_key(const Context& context, const std::string& key) {
  GODWIT_CO_TRY(const catalog::FeedEntry entry, co_await peer_.read_key(context, key));
  co_return co_await replicate_now(context, entry);
}

Task<void> Follower::retry(const Context& context, const std::string& key) {
  if (cuts_.is_active()) queue_.retry(key);  // only the queue copies the changes of a cut
  GODWIT_CO_CHECK(co_await replicate_key(context, key));
  queue_.retry(key);
  wake();
  co_return Result<void>();
}

void Follower::set_retired(bool is_retired) {
  if (std::exchange(is_retired_, is_retired) == is_retired) return;
  begin_feed();
  feed_id_ = 0;
  wake();
}

/// Returns true if a queued key may start. A bandwidth limit also limits the concurrent copies, so
/// that each copy is fast enough for its timeout.
bool Follower::may_start() const {
  constexpr Bytes kMinCopies = 2;
  const std::optional<Bytes> limit = applier_.bandwidth().limit();
  const bool is_saturated = limit && member_.replica->is_target() &&
                            queue_.active() >= std::max(kMinCopies, *limit / kMinBytesPerSecond);
  return !is_saturated && !cuts_.must_prepare() && window_.has_room() &&
         queue_.may_start(world_.mono_now());
}

/// Returns true if the peer's change feed has unread entries and a page should be read now.
bool Follower::should_read() const {
  // A window that has grown would run empty during the round trip for the next page.
  const std::size_t ahead = std::max(window_.size(), kMinCopyWindow) - kMinCopyWindow;
  if (read_position_ < peer_.self().last) return queue_.wants_more(world_.mono_now(), ahead);
  if (cuts_.is_active()) return cuts_.wants_page(read_position_);
  return !is_provisional_ && queue_.empty() && !covers_clock_of(member_, peer_);
}

/// Returns true if only deletes that the queue has no room for can make the queue advance.
bool Follower::should_free_space() const {
  return !is_paused() && !cuts_.is_active() && queue_.is_blocked_by_full_store() &&
         std::max(deletes_end_, read_position_) < peer_.self().last;
}

/// Returns true if there is progress that should now be saved or reported to the peer.
bool Follower::should_save() const {
  const bool is_end = pending_end_ && position() >= pending_end_->position;
  const ReaderPosition reader{member_.replica->self().id, position()};
  const bool is_due = queue_.empty() || world_.mono_now() >= next_save_;
  const catalog::FeedPosition saved = saved_position(member_, peer_);
  return is_end || (is_due && (reader.second > saved || reader != acknowledged_position_));
}

Duration Follower::lag(WallTime now) const {
  if (const auto oldest = cuts_.oldest()) return age_of(*oldest, now);
  if (const auto oldest = queue_.oldest()) return age_of(*oldest, now);
  const catalog::FeedPosition last = peer_.self().last;
  if (position() >= last) return {};
  const catalog::FeedPosition first =
      catalog::position_of(peer_.self().missing, member_.replica->self().id);
  return age_of(first != 0 ? first : last, now);
}

std::uint64_t Follower::backlog() const {
  const std::uint64_t missing = member_.replica->self().clock.lacks_of(peer_.self().clock);
  return std::max<std::uint64_t>(missing, queue_.size());
}

/// Returns the position in the peer's change feed up to which all changes are applied.
catalog::FeedPosition Follower::position() const {
  if (!is_reading()) return saved_position(member_, peer_);
  const auto oldest = queue_.oldest();
  return oldest ? *oldest - 1 : read_position_;
}

/// Returns false if the queue and the positions are invalid until the next `begin_feed`.
bool Follower::is_feed_valid() const {
  return feed_id_ == peer_.self().id && lost_results_ == applier_.lost_results();
}

/// Starts reading the peer's change feed, from the beginning if the peer has a new replica ID.
void Follower::begin_feed() {
  feed_id_ = peer_.self().id;
  lost_results_ = applier_.lost_results();
  read_position_ = last_end_ = applied_end_ = deletes_end_ = saved_position(member_, peer_);
  // The queue no longer counts a key as dead while a retry is pending, but the member still does.
  std::erase_if(member_.dead_letters,
                [this](const std::string& key) { return queue_.failure_of(key) != nullptr; });
  queue_.clear();
  cuts_.reset();
  last_error_.reset();
  pending_end_.reset();
  is_provisional_ = false;
  // Resend our change feed position to the peer: the last report before a restart may be lost.
  acknowledged_position_ = {};
}

Task<void> Follower::read_page(const Context& context) {
  if (world_.mono_now() < next_page_) {
    GODWIT_CO_CHECK(co_await world_.sleep_until(next_page_, context.cancel()));
  }
  const catalog::ReplicaId peer = feed_id_;
  const MonoTime begun = world_.mono_now();
  GODWIT_CO_TRY(auto next, co_await cuts_.read(context, read_position_));
  if (!next) co_return Result<void>();
  catalog::FeedPage& page = *next;
  if (page.is_last) next_page_ = begun + kMinPageInterval;
  for (const catalog::FeedEntry& offer : page.offers) {
    // The delete of an object that never arrived bypasses the queue, but must end its dead letter.
    if (is_delete(offer) && queue_.failure_of(offer.key) != nullptr) queue_.retry(offer.key);
  }
  if (!is_provisional_ && !cuts_.is_active()) {
    GODWIT_CO_TRY(page.offers,
                  co_await applier_.apply_metadata_only(context, std::move(page.offers)));
  }
  if (peer != peer_.self().id || peer != feed_id_) co_return Result<void>();
  GODWIT_CO_CHECK(queue_.check_page(page, read_position_));
  for (catalog::FeedEntry& offer : page.offers) queue_.add(std::move(offer));
  read_position_ = page.end;
  if (page.is_last) last_end_ = page.end;
  // Keep an earlier catch-up goal until it is met: under constant writes, the end keeps moving.
  if (page.is_last && !pending_end_ && !is_provisional_ && !cuts_.is_active())
    pending_end_ = {.position = page.end, .clock = std::move(page.clock)};
  progressed_.notify_all();
  co_return Result<void>();
}

asio::awaitable<void> Follower::free_space(Context context) {
  is_freeing_space_ = true;
  while (should_free_space()) {
    const Result<void> applied = co_await apply_later_deletes(context);
    failures_.report({"replicate a delete yet", member_.name()}, applied);
    if (!co_await context.sleep(applied ? kMinPageInterval : kFailurePause)) break;
  }
  is_freeing_space_ = false;
}

/// Applies the deletes in the next page of the feed beyond the queue. The queue receives the same
/// deletes later, which then have no effect, and retries those that failed here.
Task<void> Follower::apply_later_deletes(const Context& context) {
  const catalog::ReplicaId peer = feed_id_;
  const catalog::FeedPosition after = std::max(deletes_end_, read_position_);
  GODWIT_CO_TRY(catalog::FeedPage page, co_await peer_.read_feed(context, after, kFeedPageSize));
  Result<void> last_failure;
  bool has_freed_space = false;
  for (catalog::FeedEntry& offer : page.offers) {
    if (!is_delete(offer)) continue;
    if (peer != peer_.self().id || !should_free_space()) co_return last_failure;
    offer.record.context = seen(offer.record, page.clock);
    Result<void> applied = co_await apply(context, offer);
    has_freed_space = has_freed_space || applied;
    if (!applied) last_failure = std::move(applied);
  }
  // If every delete has failed, the store is probably unreachable, so read the page again.
  if (peer == feed_id_ && (has_freed_space || last_failure)) deletes_end_ = page.end;
  co_return last_failure;
}

/// Saves the position in the peer's change feed and reports it to the peer. Saving comes first,
/// because the report lets the peer garbage-collect the tombstones before that position.
Task<void> Follower::save(const Context& context) {
  const catalog::ReplicaId peer = feed_id_;
  const ReaderPosition reader{member_.replica->self().id, position()};
  const bool is_end = pending_end_ && reader.second >= pending_end_->position;
  next_save_ = world_.mono_now() + kSaveInterval;
  if (is_end || reader.second > saved_position(member_, peer_)) {
    const catalog::VersionVector* const clock = is_end ? &pending_end_->clock : nullptr;
    const replica::FeedProgress progress{.reader = reader.first,
                                         .feed = peer,
                                         .position = reader.second,
                                         .clock = clock,
                                         .lost_results = lost_results_};
    // Neither the saved position nor the version vector may cover a change that is still queued.
    GODWIT_ASSERT(queue_.empty() || progress.position < queue_.oldest());
    GODWIT_ASSERT(queue_.empty() || clock == nullptr || pending_end_->position < queue_.oldest());
    GODWIT_CO_CHECK(co_await applier_.save_progress(progress));
    if (!is_reading()) co_return Result<void>();
    if (is_end && !queue_.is_store_full()) cuts_.record_caught_up();
    if (is_end) applied_end_ = std::exchange(pending_end_, std::nullopt)->position;
    progressed_.notify_all();
  }
  GODWIT_CO_CHECK(co_await peer_.acknowledge_feed(context, reader.first, reader.second));
  acknowledged_position_ = reader;
  next_save_ = world_.mono_now() + kSaveInterval;  // on a slow link, leave time for reading
  co_return Result<void>();
}

Task<void> Follower::replicate_history(const Context& context, const Context& query,
                                       const std::string& key,
                                       std::optional<catalog::FeedPage> page) {
  GODWIT_CO_TRY(const auto rows,
                co_await applier_.missing_history(query, peer_, key, std::move(page)));
  for (const catalog::FeedEntry& row : rows) GODWIT_CO_CHECK(co_await replicate_now(context, row));
  co_return Result<void>();
}

Task<replica::Holding> Follower::accept(const Context& context, const replica::Push& push) {
  const WatchedPush pending(world_, member_);
  if (cuts_.defers(push.entry)) {
    if (push.object && !push.object->is_upload() &&
        push.object->body.size() == push.entry.stored.size)
      applier_.kept_bodies().add(push.entry.key, push.write, {push.object}, world_.mono_now());
    GODWIT_CO_TRY(const bool is_committed, co_await cuts_.commit_push(context, push));
    if (is_committed) co_return co_await applier_.holding_of(context, push);
  }
  if (push.history)
    GODWIT_CO_CHECK(co_await replicate_history(context, context, push.entry.key, push.history));
  // A push omits the committed history, which may so far have reached only another target.
  if (push.history && may_lack_commit_before(*member_.replica, push)) {
    GODWIT_CO_TRY(const bool needs_history,
                  co_await replaces_unkept_version(context, *member_.replica, push.entry));
    if (needs_history)
      GODWIT_CO_CHECK(co_await replicate_history(context, context, push.entry.key));
  }
  const replica::PushInbox::Listed listed(applier_.pushes(), push);
  GODWIT_CO_CHECK(co_await replicate_now(context, push.entry, replica::KeyHistory::applied));
  GODWIT_CO_TRY(const replica::Holding holding, co_await applier_.holding_of(context, push));
  // The store may have begun to follow cuts meanwhile, and must never set this write aside.
  if (cuts_.defers(push.entry)) GODWIT_CO_CHECK(co_await cuts_.commit_push(context, push));
  co_return holding;
}

Task<void> Follower::replicate_now(const Context& context, const catalog::FeedEntry& entry,
                                   replica::KeyHistory history) {
  if (cuts_.defers(entry)) {
    GODWIT_CO_TRY(const bool is_copied, co_await cuts_.expedite(context, entry));
    if (is_copied) co_return Result<void>();
  }
  if (urgent_calls_ >= kMaxUrgent) {
    co_return fail(Code::limit_exceeded,
                   member_.name() + " already has too many urgent writes queued");
  }
  ++urgent_calls_;
  auto applied = co_await apply(context, entry, history);
  if (!applied && has_met_outdated_cut(member_, entry, applied.error())) {
    world_.mark("a copy for a commit waits until its store has left the cuts");
    const Result<bool> is_copied = co_await cuts_.expedite(context, entry);
    if (is_copied) applied = {};
    if (is_copied && !*is_copied) applied = co_await apply(context, entry, history);
  }
  // If a later write replaced the version during the copy, copying that write is sufficient.
  catalog::FeedPosition tried = entry.position;
  for (Duration pause = kFirstRetryDelay; !applied; pause *= 2) {
    const auto slept = co_await context.sleep(pause);
    const auto latest = co_await peer_.read_key(context, entry.key);
    const bool has_changed = latest && latest->position != tried;
    if (latest && cuts_.defers(*latest)) break;
    if (!slept || !latest || !(has_changed || was_replaced(applied))) break;
    tried = latest->position;
    applied = co_await apply(context, *latest);
  }
  GODWIT_ASSERT(urgent_calls_ > 0);
  --urgent_calls_;
  if (!was_replaced(applied)) co_return applied;
  // Return unavailable, because a client would take not_found to mean that no object exists.
  co_return fail(Error(Code::unavailable, "the object was replaced while it was copied: " +
                                              applied.error().to_string())
                     .caused_by(applied.error()));
}

Task<void> Follower::apply(const Context& context, const catalog::FeedEntry& offer,
                           replica::KeyHistory history) {
  if (member_.is_stopping || is_retired_) {
    co_return fail(Code::unavailable, member_.name() + " is stopping");
  }
  const Context bounded = context_for_copy(context, offer);
  const bool is_from_donor = member_.lands_with(peer_);
  if (is_from_donor) history = replica::KeyHistory::judged;
  const bool needs_verdict = arbiter_ && !is_from_donor && applier_.needs_verdict(offer);
  auto applying = needs_verdict ? arbiter_(bounded, member_, peer_, offer)
                                : applier_.apply(bounded, peer_, offer, history);
  const auto applied = co_await std::move(applying);
  record_result(offer, applied);
  GODWIT_CO_CHECK(applied);
  co_return Result<void>();
}

void Follower::record_result(const catalog::FeedEntry& offer,
                             const Result<replica::Applied>& applied) {
  if (applied && member_.progress->is_writing() && has_received_data(offer, *applied))
    member_.pushes.ended_at = world_.mono_now();
  // The statistics omit godwit's internal keys, and keys that another follower has already copied.
  const bool is_client_key = catalog::kind_of(offer.key).is_user_data;
  const bool was_tried = !applied || applied->has_changed_store || applied->hole;
  if (is_client_key && was_tried) ++member_.counts.attempts;
  if (!applied) {
    // A sealed cut cannot do without a protection, which is never a hole.
    const bool blocks_cut = member_.replica->self().cut.is_sealed &&
                            catalog::is_protection(offer.key) &&
                            replica::is_refusal(applied.error());
    if (blocks_cut && member_.dead_letters.insert(offer.key).second)
      member_.health.record_write(fail(Error(applied.error())));
    return;
  }
  member_.dead_letters.erase(offer.key);
  if (is_client_key) count_applied(member_, events_, world_.wall_now(), offer, *applied);
}

}  // namespace godwit::group

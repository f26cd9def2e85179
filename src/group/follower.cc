#include "group/follower.h"

#include <algorithm>
#include <array>
#include <utility>

namespace godwit::group {
namespace {

/// Maximum number of keys per feed page.
constexpr std::size_t kFeedPageSize = 1000;
/// Maximum number of concurrent `replicate_now` calls.
constexpr std::size_t kMaxUrgent = 1000;
/// Delay after a failure.
constexpr Duration kPause = std::chrono::seconds(1);
/// Timeout per key, plus the transfer time at the rate kMinBytesPerSecond. A large object that
/// times out resumes in the next attempt. The transport aborts stalled transfers much sooner.
constexpr Duration kKeyTimeout = std::chrono::minutes(10);
constexpr Bytes kMinBytesPerSecond = 16 * kKiB;  // bytes per second
/// Interval for saving the feed position while the window never drains.
constexpr Duration kSave = std::chrono::seconds(1);
/// Minimum interval between two pages that reach the end of the feed. Each page costs an fsync on
/// both sides, however few keys it has. A write after an idle period is not delayed.
constexpr Duration kBetweenPages = std::chrono::milliseconds(10);
/// Initial retry delay of `replicate_now`. Doubles with each attempt.
constexpr Duration kFirstPause = std::chrono::milliseconds(1);

bool is_gone(const Result<void>& taken) {
  return !taken && taken.error().code() == Code::not_found;
}

Duration age_of(catalog::FeedPosition position, WallTime now) {
  return std::max(now - HybridTime{position}.wall(), Duration::zero());
}

}  // namespace

Task<bool> has_news(const Member& store, const Member& other, const std::string& key) {
  using replica::Pending;
  GODWIT_CO_TRY(const auto there, co_await other.replica->record_of(key, Pending::left_out));
  GODWIT_CO_TRY(const auto offer, co_await store.replica->record_of(key, Pending::included));
  co_return is_news(offer, there);
}

Follower::Follower(World& world, Member& member, replica::Peer& peer, Events& events,
                   BusyTime& moving)
    : world_(world),
      member_(member),
      peer_(peer),
      events_(events),
      moving_(moving),
      window_(member.part_size, member.limits),
      news_(world.executor()),
      tasks_(world.executor()) {}

asio::awaitable<void> Follower::run(Context context) {
  tasks_.spawn(listen(context));
  while (context.check()) {
    if (is_paused() || peer_.self().id == 0) {
      co_await news_.wait();
      continue;
    }
    if (of_ != peer_.self().id) begin_feed();
    // Each worker takes a key before `spawn` returns, so this loop terminates.
    while (window_.may_begin(world_.mono_now())) tasks_.spawn(work(context));
    Result<void> done;
    if (has_progress()) {
      done = co_await save(context);
    } else if (has_news()) {
      done = co_await read_on(context);
    } else {
      const bool is_due_later = window_.has_failures() && !std::exchange(is_reminded_, true);
      if (is_due_later) tasks_.spawn(remind(context));
      co_await news_.wait();
    }
    if (!done) (void)co_await context.sleep(kPause);
  }
  co_await tasks_.join();
}

/// Wakes `run` whenever the peer changes.
asio::awaitable<void> Follower::listen(Context context) {
  while (context.check()) {
    co_await peer_.changed();
    news_.notify_all();
  }
}

/// Wakes `run` when a failed key may be due for a retry.
asio::awaitable<void> Follower::remind(Context context) {
  (void)co_await context.sleep(std::clamp(member_.limits.retry_delay, kBetweenPages, kPause));
  is_reminded_ = false;
  news_.notify_all();
}

/// One of several concurrent workers. Applies keys until none may start.
asio::awaitable<void> Follower::work(Context context) {
  moving_.begin(world_.mono_now());
  while (context.check() && !is_paused()) {
    const std::optional<ReplicationQueue::Turn> turn = window_.begin(world_.mono_now());
    if (!turn) break;
    const Result<void> applied = co_await apply(context, *turn);
    if (applied) {
      window_.end(*turn);
      if (!window_.has_failures()) trouble_.reset();
    } else {
      const Fault fault = co_await fault_of(context, *turn, applied.error());
      note_failure(*turn, applied.error(), fault);
    }
    news_.notify_all();
  }
  moving_.end(world_.mono_now());
}

Task<void> Follower::apply(const Context& context, const ReplicationQueue::Turn& turn) {
  if (!turn.has_failed) {
    const Result<void> applied = co_await apply(context, turn.offer);
    if (!is_gone(applied)) co_return applied;
    // The key was overwritten in the meantime, so fetch its current state.
  }
  GODWIT_CO_TRY(const catalog::FeedEntry known, co_await peer_.read_key(context, turn.offer.key));
  co_return co_await apply(context, known);
}

asio::awaitable<Fault> Follower::fault_of(const Context& context,
                                          const ReplicationQueue::Turn& turn,
                                          const Error& error) const {
  // not_found means that the key keeps being overwritten. That can stop at any time.
  constexpr std::array kOfStore{Code::not_found, Code::cancelled, Code::throttled, Code::no_space};
  if (std::ranges::find(kOfStore, error.code()) != kOfStore.end()) co_return Fault::of_store;
  if (member_.health.health() != Health::healthy) co_return Fault::of_store;
  const bool may_pass = error.retry() == Retry::later;
  Store& store = member_.replica->store();
  if (error.where().store != store.identity().url) {
    co_return may_pass ? Fault::of_store : Fault::lasting;
  }
  if (!turn.has_failed) member_.replica->note_failure();
  if (may_pass && member_.replica->status().in_doubt > 0) co_return Fault::of_store;
  // If the store responds to a HEAD of the key, the failure is specific to the key.
  const Context patient = context.with_timeout(kPause);
  const auto there = co_await look(patient, store, turn.offer.key);
  if (!there) member_.replica->note_failure();
  if (!there || !peer_.trouble().empty()) co_return Fault::of_store;
  co_return may_pass ? Fault::of_key : Fault::lasting;
}

void Follower::note_failure(const ReplicationQueue::Turn& turn, const Error& error, Fault fault) {
  window_.fail(turn, error, fault, world_.mono_now());
  if (error.code() != Code::not_found || turn.has_failed) trouble_ = error;
  const ReplicationQueue::Failure* const failure = window_.failure_of(turn.offer.key);
  const bool is_dead = failure != nullptr && failure->dead_since;
  if (!is_dead || !member_.dead_letters.insert(turn.offer.key).second) return;
  ++member_.counts.failed;
  events_.emit(
      {.type = EventType::write_failed,
       .target = member_.name(),
       .key = turn.offer.key,
       .message = "the write is now a dead letter and will be retried: " + error.to_string()});
}

bool Follower::has_all() const {
  return window_.empty() && position() >= peer_.self().last && knows_clock();
}

bool Follower::has_all_up_to(catalog::FeedPosition end) const {
  if (of_ != peer_.self().id) return saved() >= end;
  return (window_.empty() ? last_end_ : applied_end_) >= end;
}

bool Follower::has_read(catalog::FeedPosition position) const {
  return (of_ == peer_.self().id ? read_ : saved()) >= position;
}

bool Follower::has_tried_up_to(catalog::FeedPosition end) const {
  if (of_ != peer_.self().id) return saved() >= end;
  return last_end_ >= end && window_.has_tried_up_to(end);
}

Task<void> Follower::retry(const Context& context, const std::string& key) {
  GODWIT_CO_TRY(const catalog::FeedEntry known, co_await peer_.read_key(context, key));
  GODWIT_CO_CHECK(co_await replicate_now(context, known));
  window_.retry(key);
  wake();
  co_return Result<void>();
}

void Follower::set_retired(bool is_retired) {
  is_retired_ = is_retired;
  of_ = 0;
  clear();
  trouble_.reset();
  wake();
}

void Follower::clear() {
  for (const ReplicationQueue::DeadLetter& each : window_.dead_letters()) {
    member_.dead_letters.erase(each.offer.key);
  }
  window_.clear();
}

bool Follower::knows_clock() const {
  return member_.replica->self().clock.covers(peer_.self().clock);
}

/// Returns true if the feed has unread changes and the next page should be read now.
bool Follower::has_news() const {
  if (read_ < peer_.self().last) return window_.wants_more(world_.mono_now());
  return window_.empty() && !knows_clock();
}

/// Returns true if there is progress that should now be saved or reported to the peer.
bool Follower::has_progress() const {
  const bool is_end = end_ && position() >= end_->position;
  const Reader now{member_.replica->self().id, position()};
  const bool is_due = window_.empty() || world_.mono_now() >= next_save_;
  return is_end || (is_due && (now.second > saved() || now != acknowledged_position_));
}

Duration Follower::lag(WallTime now) const {
  if (const auto oldest = window_.oldest()) return age_of(*oldest, now);
  const catalog::FeedPosition last = peer_.self().last;
  if (position() >= last) return {};
  const catalog::FeedPosition first =
      catalog::position_of(peer_.self().missing, member_.replica->self().id);
  return age_of(first != 0 ? first : last, now);
}

std::uint64_t Follower::waiting() const {
  const std::uint64_t lacks = member_.replica->self().clock.lacks_of(peer_.self().clock);
  return std::max<std::uint64_t>(lacks, window_.size());
}

/// Returns the feed position that is saved in the catalog.
catalog::FeedPosition Follower::saved() const {
  return catalog::position_of(member_.replica->self().read_from, peer_.self().id);
}

/// Returns the feed position up to which all changes are applied.
catalog::FeedPosition Follower::position() const {
  if (of_ != peer_.self().id) return saved();
  const auto oldest = window_.oldest();
  return oldest ? *oldest - 1 : read_;
}

/// Starts reading the feed of the peer's current ID. The feed of a new ID is read from the start.
void Follower::begin_feed() {
  of_ = peer_.self().id;
  read_ = last_end_ = applied_end_ = saved();
  clear();
  end_.reset();
  // Report the position again, because the last report before a restart may have been lost.
  acknowledged_position_ = {};
}

Task<void> Follower::read_on(const Context& context) {
  if (world_.mono_now() < next_page_) {
    GODWIT_CO_CHECK(co_await world_.sleep_until(next_page_, context.cancel()));
  }
  const catalog::ReplicaId peer = of_;
  const MonoTime begun = world_.mono_now();
  GODWIT_CO_TRY(catalog::Page page, co_await peer_.read_feed(context, read_, kFeedPageSize));
  if (page.is_last) next_page_ = begun + kBetweenPages;
  for (catalog::FeedEntry& each : page.offers) each.record.context = seen(each.record, page.clock);
  GODWIT_CO_TRY(page.offers, co_await member_.replica->applier().apply_metadata_only(
                                 context, std::move(page.offers)));
  if (peer != peer_.self().id || peer != of_) co_return Result<void>();
  for (catalog::FeedEntry& each : page.offers) window_.add(std::move(each));
  read_ = page.end;
  if (page.is_last) last_end_ = page.end;
  // Keep an earlier end: under constant writes, the latest end would never be reached.
  if (page.is_last && !end_) end_ = {.position = page.end, .clock = std::move(page.clock)};
  co_return Result<void>();
}

/// Saves the feed position and reports it to the peer. The position must be durable first, because
/// the peer may then collect tombstones.
Task<void> Follower::save(const Context& context) {
  const catalog::ReplicaId peer = of_;
  const Reader now{member_.replica->self().id, position()};
  const bool is_end = end_ && now.second >= end_->position;
  next_save_ = world_.mono_now() + kSave;
  if (is_end || now.second > saved()) {
    const catalog::Clock* const clock = is_end ? &end_->clock : nullptr;
    const replica::FeedProgress progress{
        .reader = now.first, .feed = peer, .position = now.second, .clock = clock};
    GODWIT_CO_CHECK(co_await member_.replica->applier().save_progress(progress));
    if (is_end) applied_end_ = std::exchange(end_, std::nullopt)->position;
  }
  GODWIT_CO_CHECK(co_await peer_.note_read(context, now.first, now.second));
  acknowledged_position_ = now;
  co_return Result<void>();
}

Task<void> Follower::replicate_now(const Context& context, const catalog::FeedEntry& known) {
  if (urgent_ >= kMaxUrgent) {
    co_return fail(Code::limit_exceeded,
                   member_.name() + " already has too many urgent writes queued");
  }
  ++urgent_;
  auto taken = co_await apply(context, known);
  // If a later write replaced the version during the copy, copying that write is sufficient.
  catalog::FeedPosition tried = known.position;
  for (Duration pause = kFirstPause; !taken; pause *= 2) {
    const auto slept = co_await context.sleep(pause);
    const auto now = co_await peer_.read_key(context, known.key);
    const bool is_other = now && now->position != tried;
    if (!slept || !now || !(is_other || is_gone(taken))) break;
    tried = now->position;
    taken = co_await apply(context, *now);
  }
  --urgent_;
  if (!is_gone(taken)) co_return taken;
  // A reader would take not_found to mean that the object does not exist.
  co_return fail(Code::unavailable,
                 "the object was replaced while it was copied: " + taken.error().to_string());
}

Task<void> Follower::apply(const Context& context, const catalog::FeedEntry& offer) {
  if (member_.is_stopping || is_retired_) {
    co_return fail(Code::unavailable, member_.name() + " is stopping");
  }
  const auto moving = std::chrono::seconds(offer.stored.size / kMinBytesPerSecond);
  const Context patient = context.with_timeout(kKeyTimeout + moving);
  const auto applied = co_await member_.replica->applier().apply(patient, peer_, offer);
  // Do not count retained versions, or keys that another follower has already copied.
  const bool is_of_client = !offer.key.starts_with(kOwnKeys);
  const bool was_tried = !applied || applied->is_shown || !applied->refusal.empty();
  if (is_of_client && was_tried) ++member_.counts.attempts;
  if (!applied) co_return std::unexpected(applied.error());
  member_.dead_letters.erase(offer.key);
  if (is_of_client) note_applied(offer, *applied);
  co_return Result<void>();
}

void Follower::note_applied(const catalog::FeedEntry& offer, const replica::Applied& applied) {
  if (applied.has_lost) {
    ++member_.counts.conflicts;
    events_.emit({.type = EventType::conflict_detected,
                  .target = member_.name(),
                  .key = offer.key,
                  .message = "this store's write lost a conflict; see `godwit review`"});
  }
  if (!applied.refusal.empty()) {
    ++member_.counts.failed;
    events_.emit({.type = EventType::write_failed,
                  .target = member_.name(),
                  .key = offer.key,
                  .message = "the store cannot hold the object: " + applied.refusal});
  }
  if (!applied.is_shown) return;
  member_.counts.bytes += applied.bytes;
  ++member_.counts.replicated;
  const Duration age = world_.wall_now() - HybridTime{offer.position}.wall();
  member_.counts.replication_time.add(std::max(age, Duration::zero()));
  events_.emit({.type = EventType::write_replicated, .target = member_.name(), .key = offer.key});
}

}  // namespace godwit::group

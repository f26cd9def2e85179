#include "replication/target_watch.h"

#include <algorithm>
#include <utility>

#include "replication/versioned.h"

namespace godwit::replication {
namespace {

/// How often a target that cannot be reached is asked whether it is back.
constexpr Duration kProbeWhenDown = std::chrono::seconds(2);
/// After what time one that answers again is asked for its second good answer.
constexpr Duration kProbeOnceMore = std::chrono::milliseconds(500);
/// With so many deliveries that no marker proves, one is put soon.
constexpr std::size_t kManyUnproven = 10'000;
/// How often is looked at what waits for a target to which nothing is delivered.
constexpr Duration kLookAtBacklog = std::chrono::seconds(1);

/// How often dead letters are tried again, and how many.
constexpr Duration kTryDeadLetters = std::chrono::minutes(1);
constexpr std::size_t kMostDeadLetters = 1000;

bool may_pass(Code code) {
  return code == Code::unavailable || code == Code::timed_out || code == Code::throttled ||
         code == Code::permission_denied || code == Code::no_space;
}

}  // namespace

asio::awaitable<void> TargetWatch::run() {
  while (!context_.cancel().cancelled()) {
    const MonoTime begun = engine_.world.mono_now();
    const bool well = co_await probe(engine_.config.health_check_timeout);
    const bool is_marked = target_.is_served() && engine_.markers.of(target_.config.name);
    if (well && is_marked && !writer_.has_tried_conditions()) {
      const Context patient = context_.with_timeout(engine_.config.health_check_timeout);
      co_await writer_.try_conditions(patient);
    }
    if (context_.cancel().cancelled()) co_return;
    if (well) {
      target_.detector.success();
      target_.round_trip.add(engine_.world.mono_now() - begun);
    } else {
      target_.detector.failure();
    }
    note_health();
    note_progress();
    if (well) co_await try_dead_letters();
    co_await watch_backlog(well);
  }
}

/// Those whose reason may have passed: an outage of a part of the store, permissions, a quota. The
/// others wait for a person.
asio::awaitable<void> TargetWatch::try_dead_letters() {
  const MonoTime now = engine_.world.mono_now();
  if (now < try_again_) co_return;
  try_again_ = now + kTryDeadLetters;
  const std::string& name = target_.config.name;
  const auto backlog = engine_.journal.backlog(name);
  if (!backlog || backlog->dead == 0) co_return;
  const auto letters = co_await engine_.journal.dead_letters(name, "", kMostDeadLetters);
  auto* queue = engine_.journal.target(name);
  if (!letters || queue == nullptr) co_return;
  for (const journal::DeadLetter& letter : *letters) {
    if (!may_pass(letter.code)) continue;
    engine_.world.mark("a dead letter is tried again");
    queue->redrive(letter.task.write.key);
  }
}

/// Until the next probe, which comes sooner when deliveries find an outage meanwhile. They look
/// after the backlog too, but a target that is paused, or down, gets none.
/// `well`: what the last probe said.
asio::awaitable<void> TargetWatch::watch_backlog(bool well) {
  const MonoTime probed = engine_.world.mono_now();
  const auto jitter = 896 + engine_.world.random() % 256;
  while (!context_.cancel().cancelled()) {
    note_lag();
    note_progress();  // one that was resumed may lack nothing
    const MonoTime next = probed + until_next_probe(well) * jitter / 1024;
    if (engine_.world.mono_now() >= next) co_return;
    co_await engine_.activity.rest(context_, kLookAtBacklog, next);
  }
}

Duration TargetWatch::until_next_probe(bool well) const {
  const Duration at_leisure = engine_.config.health_check_interval;
  const Detector& seen = target_.detector;
  if (seen.is_recovering()) return std::min(kProbeOnceMore, at_leisure);
  const auto* queue = engine_.journal.target(target_.config.name);
  const bool has_many = queue != nullptr && queue->deliveries().size() >= kManyUnproven;
  if (well && has_many) return std::min(kLookAtBacklog, at_leisure);
  const bool down = !well || seen.health() == Health::unhealthy || target_.state == State::failed;
  return down ? std::min(kProbeWhenDown, at_leisure) : at_leisure;
}

asio::awaitable<bool> TargetWatch::probe(Duration patience) {
  const Context patient = context_.with_timeout(patience);
  const Result<void> answered = co_await meet(patient);
  if (!answered) target_.note_outage(answered.error().message());
  co_return answered.has_value();
}

/// Whether the target answers, and as the one that it should be: it is marked as ours where it is
/// not, given up where it is somebody else's, and compared as a whole where it does not show the
/// last marker.
Task<void> TargetWatch::meet(const Context& context) {
  GODWIT_CO_CHECK(co_await find_place(context));
  const std::string& name = target_.config.name;
  const auto known = engine_.markers.of(name);
  GODWIT_CO_TRY(const auto marker, co_await read_marker(context, *target_.store));
  // Only a primary that is marked may mark others: see claim_primary.
  if (!engine_.primary_is_marked) co_return Result<void>();
  const std::string why = why_not_ours(marker);
  const bool is_ours = why.empty() && !(marker && hear(engine_, *marker));
  const Continuity continuity = judge_marker(known, marker);
  if (is_ours && continuity == Continuity::set_back) GODWIT_CO_CHECK(co_await compare_anew());
  give_up(why);
  if (!is_ours) co_return Result<void>();
  const bool knows_epoch = marker && marker->epoch >= engine_.epoch;
  const bool knows_us = marker && marker->holder == engine_.holder;
  const bool knows_primary = marker && marker->of_primary >= engine_.marker_of_primary();
  const bool knows_all = knows_epoch && knows_us && knows_primary;
  if (knows_all && continuity == Continuity::same && is_proven(known, *marker)) {
    co_return Result<void>();
  }
  const auto marked = co_await mark(context, marker);
  // One that is full answers all the same, and hears of the rest later.
  if (knows_epoch) co_return Result<void>();
  co_return marked;
}

/// The marker that was read back proves all that was delivered, and that no older one may land.
bool TargetWatch::is_proven(const std::optional<LastMarker>& known, const Marker& there) {
  auto* queue = engine_.journal.target(target_.config.name);
  if (queue == nullptr || !known) return true;
  if (there.number == known->sent) queue->prove(marked_);
  const bool has_all = queue->deliveries().size() == 0 && known->shown == known->sent;
  return has_all || !target_.takes_deliveries();
}

Task<void> TargetWatch::mark(const Context& context, const std::optional<Marker>& there) {
  GODWIT_CO_TRY(const std::uint64_t deliveries, co_await check_last_delivery(context));
  const Marker ours = engine_.marker_of(target_.config.name);
  GODWIT_CO_CHECK(co_await put_next_marker(context, engine_.markers, *target_.store, ours, there));
  marked_ = deliveries;
  co_return Result<void>();
}

/// The directory is another one than it was. A copy of it, with a marker of ours, takes its place
/// when nothing is on its way any more, and is compared; anything else may be what lies beneath a
/// disk that is not mounted, and nothing is written there. Failure: unavailable.
Task<void> TargetWatch::find_place(const Context& context) {
  MountPoint* const place = target_.store->mount_point();
  const std::string& name = target_.config.name;
  const auto known = engine_.markers.of(name);
  if (place == nullptr || !known || known->place.empty()) co_return Result<void>();
  const auto there = co_await place->name(context);
  if (there && *there == known->place) co_return Result<void>();
  if (!there && there.error().code() != Code::unavailable) {
    co_return std::unexpected(there.error());
  }
  const std::string url = target_.store->identity().url;
  const auto other = fail(
      Error(Code::unavailable, url + " leads to another directory than it did, or to none")
          .with_hint("mount its disk; a new disk is filled when the target is removed and added "
                     "again"));
  if (!there || target_.active > 0 || target_.takes_deliveries()) co_return other;
  place->bind(*there);
  const auto marker = co_await read_marker(context, *target_.store);
  const bool is_copy = marker && *marker && why_not_ours(*marker).empty();
  if (is_copy && co_await compare_anew()) {
    engine_.world.mark("a copy takes the place of a target");
    co_return co_await engine_.markers.move(name, *there);
  }
  place->bind(known->place);
  co_return other;
}

/// How many deliveries the next marker proves, once it is read back. If the target does not have
/// the last one any more, its service has failed over to a copy that is behind: then all are made
/// again that no marker has proven.
Task<std::uint64_t> TargetWatch::check_last_delivery(const Context& context) {
  const std::string& name = target_.config.name;
  auto* queue = engine_.journal.target(name);
  const journal::Delivery* const found = queue != nullptr ? queue->deliveries().last() : nullptr;
  if (found == nullptr || !target_.takes_deliveries()) co_return marked_;
  const journal::Delivery last = *found;
  const std::uint64_t deliveries = queue->deliveries().count();
  GODWIT_CO_TRY(const auto there, co_await look(context, *target_.store, last.task.write.key));
  const bool has_removed =
      last.task.write.change == journal::Change::remove || last.version == Version{};
  const bool is_there = there ? version_of(*there) >= last.version : has_removed;
  queue = engine_.journal.target(name);
  if (!is_there && queue != nullptr) {
    engine_.world.mark("a target has forgotten its last delivery");
    queue->deliver_unproven();
  }
  co_return deliveries;
}

std::string TargetWatch::why_not_ours(const std::optional<Marker>& marker) const {
  const std::string& name = target_.config.name;
  if (marker) {
    const auto ours = check_owner(*marker, engine_.config.name, name, *target_.store);
    return ours ? "" : ours.error().message();
  }
  if (!engine_.deposed.contains(name)) return "";
  // What only it had would be taken for removed, were another place filled in its stead.
  return "it was primary, and has no marker any more: it was emptied, or is not the place that it "
         "was (to fill it anew, remove it and add it again)";
}

/// A store of somebody else is not written to, until it is ours again.
void TargetWatch::give_up(const std::string& why) {
  target_.why_failed = why;
  const bool failed = target_.state == State::failed;
  if (failed == !why.empty() || (!failed && !target_.is_served())) return;
  target_.state = failed ? State::syncing : State::failed;
  engine_.changed.notify_all();
}

/// It was emptied, or set back to what it was some time ago. Durable when this returns.
Task<void> TargetWatch::compare_anew() {
  auto* queue = engine_.journal.target(target_.config.name);
  if (queue == nullptr) co_return Result<void>();
  queue->deliver_unproven();
  if (engine_.deposed.contains(target_.config.name)) co_return Result<void>();
  engine_.compare_anew(*queue);
  co_return co_await engine_.journal.flush();
}

asio::awaitable<bool> TargetWatch::takes_writes() {
  constexpr Duration kFresh = std::chrono::seconds(1);
  while (is_asking_) co_await engine_.changed.wait();
  if (engine_.world.mono_now() < ask_again_) co_return took_write_;
  is_asking_ = true;
  took_write_ = co_await take_one();
  is_asking_ = false;
  ask_again_ = engine_.world.mono_now() + kFresh;
  engine_.changed.notify_all();
  co_return took_write_;
}

asio::awaitable<bool> TargetWatch::take_one() {
  // A worker waits for it.
  const Duration patience = engine_.config.failover.check_timeout;
  const bool well = co_await probe(patience);
  if (!well || !engine_.primary_is_marked || !target_.takes_deliveries()) co_return well;
  const Context context = context_.with_timeout(patience);
  const Marker ours = engine_.marker_of(target_.config.name);
  const std::optional<Marker> there;  // the probe has seen that it is ours
  co_return (co_await put_next_marker(context, engine_.markers, *target_.store, ours, there))
      .has_value();
}

asio::awaitable<bool> TargetWatch::primary_answers() const {
  const Context context = context_.with_timeout(engine_.config.health_check_timeout);
  co_return (co_await read_marker(context, *engine_.primary)).has_value();
}

void TargetWatch::note_health() {
  const Health now = target_.detector.health();
  if (now == std::exchange(target_.told, now)) return;
  if (now == Health::unhealthy && target_.state == State::active) target_.state = State::syncing;
  if (now == Health::healthy) {
    target_.last_error.clear();
    emit(EventType::target_healthy);
  }
  if (now == Health::degraded) emit(EventType::target_degraded, target_.last_error);
  if (now == Health::unhealthy) {
    emit(EventType::target_unhealthy, target_.last_error);
    // Its probes are due soon, though nobody may have written for long.
    engine_.activity.note();
  }
  engine_.changed.notify_all();
}

void TargetWatch::note_progress() {
  if (target_.state != State::syncing || target_.detector.health() == Health::unhealthy) return;
  const auto backlog = engine_.journal.backlog(target_.config.name);
  if (!backlog || backlog->resync) return;
  const WallTime latest = engine_.world.wall_now() - engine_.config.max_replication_lag;
  if (backlog->oldest && *backlog->oldest < latest) return;
  target_.state = State::active;
  engine_.changed.notify_all();
}

void TargetWatch::note_lag() {
  const auto backlog = engine_.journal.backlog(target_.config.name);
  if (!backlog) return;
  const Duration lag = engine_.lag_of(target_.config.name);
  const Duration most = engine_.config.alerts.lag.value_or(engine_.config.max_replication_lag);
  const auto count = [](Duration duration) { return static_cast<std::uint64_t>(duration.count()); };
  if (lag_alarm_.rings(count(lag), count(most))) {
    emit(EventType::lag_exceeded, format_duration(lag));
  }
  if (queue_alarm_.rings(backlog->tasks, engine_.config.alerts.queue)) {
    emit(EventType::queue_exceeded, std::to_string(backlog->tasks) + " wait");
  }
}

void TargetWatch::emit(EventType type, std::string message) {
  engine_.events.emit({.type = type, .target = target_.config.name, .message = std::move(message)});
}

}  // namespace godwit::replication

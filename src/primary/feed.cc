#include "primary/feed.h"

#include "replica/decide/attributes.h"
#include "world/for_each.h"

namespace godwit::log {
namespace {

using namespace std::chrono_literals;

/// A target that is further behind jumps.
constexpr Bytes kMaxQueuedBytes = 64 * kMiB;
/// A short message keeps a narrow link from delaying the next entry.
constexpr Bytes kMessageSize = 256 * kKiB;
constexpr std::size_t kMaxMessagesInFlight = 32;
/// How long a commit waits for an entry to travel with.
constexpr Duration kNewsDelay = 10ms;
constexpr Duration kDistrust = 2s;
constexpr Duration kSampleInterval = 100ms;
constexpr std::size_t kMaxSamples = 10'000;
/// A target whose lag has once been this short counts as caught up.
constexpr Duration kCaughtUp = 2s;

Bytes size_of(const Shipment& shipment) {
  Bytes size = shipment.entry.ByteSizeLong();
  for (const Shipment::Inline& body : shipment.bodies) size += body.bytes.size();
  return size;
}

/// Stands between an upload's stream and the target, and notices a target that takes no data.
class UploadWatch final : public Body {
 public:
  UploadWatch(World& world, transfer::PrefetchedBody& bytes, Duration patience)
      : world_(world), bytes_(bytes), patience_(patience), taken_(bytes.begun.size()) {
    if (bytes.is_stream()) source_ = std::exchange(bytes.rest.body, this);
    if (bytes.rest.origin) taken_ = bytes.rest.origin->range.size;
  }
  ~UploadWatch() override {
    if (source_ != nullptr) bytes_.rest.body = source_;
  }

  Task<std::size_t> read(MutableByteSpan into) override {
    idle_since_.reset();  // A slow client is not the target's fault.
    Result<std::size_t> count = co_await source_->read(into);
    idle_since_ = world_.mono_now();
    taken_ += count.value_or(0);
    co_return count;
  }

  [[nodiscard]] bool has_stalled() const {
    // The target may still be sending its buffers to a distant store.
    constexpr Bytes kMaxBuffered = 64 * kMiB;
    constexpr Bytes kMinBytesPerSecond = 256 * kKiB;
    const std::chrono::seconds sending(std::min(taken_, kMaxBuffered) / kMinBytesPerSecond);
    return idle_since_ && world_.mono_now() - *idle_since_ >= patience_ + sending;
  }

  asio::awaitable<void> cancel_if_stalled(Context context, CancelSource& upload,
                                          std::function<bool()> is_futile) {
    while (co_await context.sleep(100ms)) {
      if (has_stalled() || is_futile()) upload.cancel();
    }
  }

 private:
  World& world_;
  transfer::PrefetchedBody& bytes_;
  const Duration patience_;
  Body* source_ = nullptr;
  Bytes taken_;
  std::optional<MonoTime> idle_since_ = world_.mono_now();
};

}  // namespace

Feed::Feed(World& world, Parts parts, const Term& term, const Position& previous)
    : world_(world),
      parts_(std::move(parts)),
      term_(term),
      epoch_(term.first.epoch),
      before_queue_(previous),
      last_index_(std::max(term.first.index, previous.index)),
      samples_{{last_index_, world.mono_now()}},
      last_progress_(world.mono_now()) {}

void Feed::ship(const format::Entry& entry, std::span<StagedBody> bodies) {
  constexpr Bytes kOverhead = kKiB;
  const MonoTime now = world_.mono_now();
  last_index_ = entry.position().index();
  pending_.add(entry, now);
  if (samples_.empty()) last_progress_ = now;
  if (samples_.empty() ||
      (now - samples_.back().time >= kSampleInterval && samples_.size() < kMaxSamples))
    samples_.push_back({last_index_, now});

  Queued& queued = queue_.emplace_back(Queued{{entry}});
  queued.shipment.entry.set_is_received(true);
  for (StagedBody& body : bodies) {
    if (auto own = body.copies.extract(target().name())) {
      queued.copies.push_back(std::move(own.mapped()));
    } else if (body.is_inline()) {
      queued.shipment.bodies.push_back({body.location, body.inline_bytes});
    }
  }
  queued_bytes_ += queued.memory = kOverhead + size_of(queued.shipment);
  if (phase_ != Phase::away) note_wants(queued);
  if (changed_during_jump_) {
    for (const format::Row& row : entry.rows())
      (*changed_during_jump_)[id_of(row)] = stamped(row, entry);
  }
  while (queued_bytes_ > kMaxQueuedBytes) drop_oldest();
  changed_.notify_all();
}

void Feed::drop_oldest() {
  before_queue_ = from_message(queue_.front().shipment.entry.position());
  queued_bytes_ -= queue_.front().memory;
  queue_.pop_front();
  if (sent_) sent_ = *sent_ > 0 ? std::optional(*sent_ - 1) : std::nullopt;
}

/// An entry that brings its bodies matters only because it may replace a wanted body.
void Feed::note_wants(const Queued& queued) {
  const format::Entry& entry = queued.shipment.entry;
  const bool brings_body = !queued.copies.empty() || !queued.shipment.bodies.empty();
  if (brings_body && !wants_.contains(entry.bucket())) return;
  Wants& wants = wants_[entry.bucket()];
  wants.last_index = entry.position().index();
  for (const format::Row& row : entry.rows()) {
    if (row.has_body() && !row.is_body_optional()) {
      wants.bodies[id_of(row)] = {wants.last_index, row.body().id()};
    } else {
      wants.bodies.erase(id_of(row));
    }
  }
  if (wants.goal == 0) renew_goals(/*renews_all=*/false);
}

/// Replaces the goals that the target has reached by the shipped state. The goal "" stands for all
/// buckets, whose goals are therefore renewed together if the target has missed one.
void Feed::renew_goals(bool renews_all) {
  if (renews_all && !wants_.empty()) wants_[""].last_index = last_index_;
  for (auto& [bucket, wants] : wants_) {
    if (wants.goal > 0 && !has(wants.goal, bucket) && !renews_all) continue;
    std::erase_if(wants.bodies, [&](const auto& each) { return has(each.second.index, bucket); });
    std::vector<std::shared_ptr<void>> pins;
    for (const auto& [row, body] : wants.bodies) pins.push_back(primary().installer().pin(body.id));
    wants.pins = std::move(pins);
    wants.goal = wants.last_index;
    if (!wants.bodies.empty() || renews_all) report_news();
  }
  std::erase_if(wants_, [this](const auto& each) { return has(each.second.goal, each.first); });
}

void Feed::report_news() {
  if (news_due_ != kNoDeadline) return;
  news_due_ = world_.mono_now() + kNewsDelay;
  changed_.notify_all();
}

void Feed::update(std::uint64_t commit, bool is_awaited,
                  const std::vector<std::uint64_t>& abandoned) {
  if (std::exchange(commit_, commit) != commit) report_news();
  if (std::exchange(abandoned_, abandoned) != abandoned) report_news();
  if (!std::exchange(is_awaited_, is_awaited) && is_awaited) {
    news_due_ = world_.mono_now();
    changed_.notify_all();
  }
  if (!target().is_available()) presence_.cancel();
  if (phase_ == Phase::away && target().is_available()) changed_.notify_all();
  const FollowerState before = std::exchange(state_, target().state());
  if (state_.failed_bodies > before.failed_bodies)
    distrusted_until_ = world_.mono_now() + kDistrust;
  if (state_.fetched != before.fetched || state_.ahead != before.ahead)
    last_progress_ = world_.mono_now();
  if (state_.complete.epoch == epoch_ && state_.complete.index > complete_index_) {
    complete_index_ = state_.complete.index;
    completed_at_ = last_progress_ = world_.mono_now();
    while (samples_.size() > 1 && samples_[1].index <= complete_index_ + 1) samples_.pop_front();
    if (complete_index_ >= last_index_) samples_.clear();
    pending_.drop_through(complete_index_);
    if (!sent_) changed_.notify_all();
  }
  if (phase_ <= Phase::joining) return;
  if (state_.session != SessionId{epoch_, sessions_}) session_.cancel();
  while (sent_ > 0U && queue_.front().shipment.entry.position().index() <= complete_index_)
    drop_oldest();
  renew_goals(state_.missed_goals != before.missed_goals);
  if (is_stuck_for(target().options().sync_timeout)) {
    phase_ = Phase::catching_up;
  } else if (complete_index_ > 0 && lag() <= kCaughtUp) {
    phase_ = Phase::in_sync;
  }
}

bool Feed::has(std::uint64_t index, const std::string& bucket) const {
  if (complete_index_ >= index) return true;
  const auto ahead = state_.ahead.find(bucket);
  return ahead != state_.ahead.end() && ahead->second.epoch == epoch_ &&
         ahead->second.index >= index;
}

std::uint64_t Feed::backlog() const {
  if (complete_index_ > 0) return last_index_ - complete_index_;
  const bool is_related = primary().journal().received().contains(state_.complete);
  return is_related ? last_index_ - state_.complete.index : last_index_ - term_.first.index + 1;
}

Duration Feed::lag() const {
  return samples_.empty() ? Duration() : world_.mono_now() - samples_.front().time;
}

bool Feed::is_stuck_for(Duration time) const {
  return !samples_.empty() && world_.mono_now() - last_progress_ >= time;
}

bool Feed::is_in_sync() const {
  return phase_ == Phase::in_sync && target().is_available() && !is_distrusted();
}

bool Feed::is_catching_up() const {
  return phase_ == Phase::catching_up && target().is_available() && !is_filling() &&
         lag() > kCaughtUp && !is_stuck_for(kCaughtUp);
}

std::uint64_t Feed::holes() const {
  const std::uint64_t own = target().report().holes;
  return own == 0 ? 0 : own - std::min(own, parts_.primary.report().holes);
}

bool Feed::is_promising() const {
  const bool has_returned = phase_ == Phase::away && presence_.token().cancelled();
  return !stop_.token().cancelled() && (target().is_available() || target().is_opening()) &&
         (has_returned || !is_stuck_for(target().options().sync_timeout));
}

void Feed::require_short_lag() {
  if (phase_ == Phase::in_sync && lag() > kCaughtUp + 1s) phase_ = Phase::catching_up;
}

void Feed::distrust() {
  distrusted_until_ = world_.mono_now() + kDistrust;
  parts_.on_change();
}

Task<std::shared_ptr<void>> Feed::stage(const Context& context, const Destination& to,
                                        transfer::PrefetchedBody& bytes,
                                        std::function<bool()> is_futile) {
  const Staging body{epoch_, next_ticket_++, to.key, to.metadata, to.id, to.is_current};
  tickets_.insert(body.ticket);
  std::shared_ptr<void> handle(this, [ticket = body.ticket](Feed* feed) {
    feed->tickets_.erase(ticket);
    feed->report_news();
  });
  const CancelScope while_present(context, presence_.token());
  CancelSource has_ended(while_present.context().cancel());
  const Context watched = context.with_cancel(has_ended.token());
  UploadWatch watch(world_, bytes, target().options().sync_timeout);
  TaskGroup watching(world_.executor());
  watching.spawn(watch.cancel_if_stalled(watched, has_ended, std::move(is_futile)));
  if (uploads_++ == 0) last_upload_ = world_.mono_now();
  const Result<void> staged = co_await target().target().stage(watched, body, bytes);
  --uploads_;
  if (staged) last_upload_ = world_.mono_now();
  has_ended.cancel();
  co_await watching.join();
  if (!staged && watch.has_stalled())
    co_return fail(Code::timed_out, "the target has taken no data for `sync_timeout`");
  GODWIT_CO_CHECK(staged);
  co_return handle;
}

Task<void> Feed::await_install(const Context& context, const std::string& key,
                               std::uint64_t index) const {
  const CancelScope while_present(context, presence_.token());
  const Position entry{epoch_, index};
  co_return co_await target().target().await_install(while_present.context(), key, entry);
}

asio::awaitable<void> Feed::run(Context in_epoch) {
  const CancelScope until_stopped(in_epoch, stop_.token());
  const Context& context = until_stopped.context();
  TaskGroup adoption(world_.executor());
  adoption.spawn(await_adoption(context));
  presence_.cancel();
  const auto is_available = [this] { return target().is_available(); };
  for (Duration pause{}; co_await changed_.wait_until(context, is_available);) {
    if (!context.check()) break;
    const MonoTime begun = world_.mono_now();
    if (presence_.token().cancelled()) {
      presence_ = CancelSource(context.cancel());
      last_progress_ = begun;
    }
    session_ = CancelSource(presence_.token());
    phase_ = Phase::joining;
    const Result<void> followed = co_await follow(context.with_cancel(session_.token()));
    phase_ = Phase::away;
    sent_.reset();
    jump_.clear();
    jumped_to_ = 0;
    wants_.clear();
    parts_.on_change();
    parts_.failures.report({"replicate", target().name()}, followed);
    // One lost message must not delay the commits, and a lasting error must not cause a storm.
    pause = world_.mono_now() - begun > 1s ? 0ms : std::clamp<Duration>(2 * pause, 20ms, 1s);
    std::ignore = co_await context.sleep(pause);
  }
  co_await adoption.join();
  parts_.failures.forget(target().name());
  queue_.clear();
}

asio::awaitable<void> Feed::await_adoption(Context context) {
  if (!co_await primary().importer().wait_until_adopted(context)) co_return;
  if (!context.check()) co_return;
  adopted_ = last_index_;
  report_news();
}

/// Runs one session. Returns success if the target has to jump.
Task<void> Feed::follow(const Context& context) {
  const Join join{{epoch_, ++sessions_}, primary().importer().is_adopting()};
  GODWIT_CO_TRY(const LogState log, co_await target().target().join(context, join));
  if (log.promised != epoch_) {
    parts_.on_superseded();
    co_return fail(Code::unavailable, "the store has seen a later epoch");
  }
  // The store may have been restored.
  complete_index_ = log.complete.epoch == epoch_ ? log.complete.index : 0;
  pending_.drop_through(complete_index_);
  if (samples_.empty() && complete_index_ < last_index_)
    samples_.push_back({complete_index_ + 1, last_progress_ = world_.mono_now()});
  const Position end = log.received().end();
  if (end == before_queue_ || (end.epoch == epoch_ && end > before_queue_)) {
    sent_ = end.index - before_queue_.index;
    for (const Queued& queued : queue_) note_wants(queued);
    renew_goals(/*renews_all=*/true);
  } else {
    GODWIT_CO_CHECK(co_await jump(context));
  }
  phase_ = Phase::catching_up;
  messages_ = 0;
  news_due_ = world_.mono_now();
  parts_.on_change();
  co_return co_await send_messages(context);
}

// Rows change during the comparison, so the entries of that period complete the result.
Task<void> Feed::jump(const Context& context) {
  changed_during_jump_ = unapplied_rows(primary().journal());
  const RowPage header{.session = {epoch_, sessions_},
                       .history = primary().journal().received().messages(),
                       .last_unproven = term_.last_unproven,
                       .replays = term_.replays};
  auto differences = co_await compare_rows(context, primary(), target().target(), header,
                                           [this] { last_progress_ = world_.mono_now(); });
  Result<void> result = differences ? Result<void>() : fail(differences.error());
  if (differences) result = co_await hand_over(context, differences->set_aside);
  RowMap rows = *std::exchange(changed_during_jump_, std::nullopt);
  GODWIT_CO_CHECK(result);

  if (differences->replaces_rows) world_.mark("a jump replaces rows");
  rows.merge(differences->changes);
  while (!queue_.empty()) drop_oldest();
  const EpochEnds& history = primary().journal().received();
  before_queue_ = history.end();
  jumped_to_ = before_queue_.index;
  sent_ = 0;
  wants_.clear();
  const bool is_filling = target().state().is_filling;
  for (Delivery& piece : jump_to(history, std::move(rows))) {
    Queued queued{{std::move(piece.entry)}};
    if (!is_filling) note_wants(queued);
    jump_.push_back(std::move(queued.shipment));
  }
  renew_goals(/*renews_all=*/true);
  co_return Result<void>();
}

/// Appends the rows that keep the target's diverged writes. The jump includes those rows, so the
/// bodies stay where they are, and the other stores fetch them later.
Task<void> Feed::hand_over(const Context& context, std::span<const format::Row> items) {
  constexpr std::size_t kConcurrentItems = 32;
  if (items.empty()) co_return Result<void>();
  world_.mark("a target's diverged writes are set aside");
  const auto add = [&](std::size_t i) { return parts_.primary.keep_for_review(context, items[i]); };
  GODWIT_CO_CHECK(co_await for_each_index(world_, items.size(), kConcurrentItems, add));
  // The jump ends the divergence, so a crash must not lose these rows afterwards.
  co_return co_await primary().journal().secure(context);
}

bool Feed::has_room() const {
  return in_flight_ < kMaxMessagesInFlight && bytes_in_flight_ < window_;
}

Task<void> Feed::send_messages(const Context& context) {
  Result<void> outcome;
  TaskGroup calls(world_.executor());
  // The queue can overflow during a large jump. Finishing the jump keeps the next jump small.
  while (context.check() && (sent_ || complete_index_ < jumped_to_)) {
    const bool has_entries = !jump_.empty() || (sent_ && *sent_ < queue_.size());
    if (has_room() && (has_entries || news_due_ <= world_.mono_now())) {
      calls.spawn(send(context, next_message(), outcome));
    } else {
      std::ignore = co_await changed_.wait(context, has_room() ? news_due_ : kNoDeadline);
    }
  }
  session_.cancel();
  co_await calls.join();
  co_return outcome;
}

Append Feed::next_message() {
  Append message{.session = {epoch_, sessions_},
                 .number = ++messages_,
                 .commit = commit_,
                 .is_awaited = is_awaited_,
                 .adopted = adopted_,
                 .next_ticket = next_ticket_,
                 .live_tickets = {tickets_.begin(), tickets_.end()},
                 .abandoned = abandoned_};
  for (const auto& [bucket, wants] : wants_) message.goals[bucket] = wants.goal;
  news_due_ = kNoDeadline;
  if (!jump_.empty()) {
    message.entries.push_back(std::move(jump_.front()));
    jump_.pop_front();
    return message;
  }
  for (Bytes size = 0;
       size < std::min(kMessageSize, window_ / 2) && sent_ && *sent_ < queue_.size(); ++*sent_) {
    message.entries.push_back(queue_[*sent_].shipment);
    size += queue_[*sent_].memory;
  }
  return message;
}

/// Ends the session after an error, and keeps the first one in `outcome`.
asio::awaitable<void> Feed::send(Context context, Append message, Result<void>& outcome) {
  Bytes size = 0;
  for (const Shipment& shipment : message.entries) size += size_of(shipment);
  const bool is_piece = !message.entries.empty() && message.entries.back().entry.continues();
  const std::uint64_t last =
      message.entries.empty() || is_piece ? 0 : message.entries.back().entry.position().index();
  ++in_flight_;
  const Bytes load = bytes_in_flight_ += size;
  const MonoTime begun = world_.mono_now();
  Result<void> sent = co_await target().target().append(context, std::move(message));
  const bool was_full = !has_room();
  --in_flight_;
  bytes_in_flight_ -= size;
  window_ = sent ? next_window(window_, load, world_.mono_now() - begun)
                 : std::min(window_, kInitialWindow);
  if (sent && is_piece) last_progress_ = world_.mono_now();
  if (was_full) changed_.notify_all();
  if (sent && last > received_index()) {
    received_index_ = last;
    parts_.on_change();
  }
  if (sent || !context.check()) co_return;
  outcome = std::move(sent);
  session_.cancel();
}

std::uint64_t FeedReport::pending_writes() const {
  std::uint64_t own = feed_.pending_.own_entries();
  const EpochEnds& history = feed_.primary().journal().received();
  // Each epoch begins with an entry of its own.
  if (feed_.complete_index_ == 0 && !history.contains(feed_.state_.complete)) {
    ++own;
  } else if (feed_.complete_index_ == 0) {
    for (const format::Position& end : history.messages())
      own += from_message(end).epoch > feed_.state_.complete.epoch ? 1 : 0;
  }
  return feed_.backlog() - std::min(feed_.backlog(), own);
}

Duration FeedReport::write_lag() const {
  const bool may_lack_earlier_writes = feed_.complete_index_ < feed_.pending_.dropped() &&
                                       (pending_writes() > 0 || !feed_.is_backlog_known());
  return may_lack_earlier_writes ? feed_.lag() : feed_.pending_.age(feed_.world_.mono_now());
}

std::optional<std::vector<WriteAtRisk>> FeedReport::lacking_writes() const {
  if (feed_.complete_index_ == 0 || feed_.complete_index_ < feed_.before_queue_.index)
    return std::nullopt;
  std::vector<WriteAtRisk> writes;
  for (const Feed::Queued& queued : feed_.queue_) {
    const format::Entry& entry = queued.shipment.entry;
    if (feed_.has(entry.position().index(), entry.bucket())) continue;
    const auto row = std::ranges::find_if(entry.rows(), is_users_change);
    if (row == entry.rows().end()) continue;
    const auto object = std::ranges::find(entry.rows(), format::OBJECT, &format::Row::table);
    const format::Row change = stamped(object == entry.rows().end() ? *row : *object, entry);
    writes.push_back({change.key(),
                      version_of(change, feed_.parts_.primary.options().replica.region),
                      change.is_tombstone()});
  }
  return writes;
}

}  // namespace godwit::log

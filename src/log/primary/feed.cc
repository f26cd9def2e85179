#include "log/primary/feed.h"

#include "log/decide/attributes.h"
#include "world/for_each.h"

namespace godwit::log {
namespace {

using namespace std::chrono_literals;

/// A target that is further behind jumps.
constexpr Bytes kMaxUnsentBytes = 64 * kMiB;
constexpr std::size_t kConcurrentCopies = 32;
constexpr Duration kSampleInterval = 100ms;
constexpr std::size_t kMaxSamples = 10'000;
/// A target whose lag has once been this short counts as caught up.
constexpr Duration kCaughtUp = 2s;

Bytes memory_of(const Delivery& delivery) {
  constexpr Bytes kOverhead = kKiB;
  Bytes size = kOverhead + delivery.entry.ByteSizeLong();
  for (const StagedBody& body : delivery.bodies) size += body.inline_bytes.size();
  return size;
}

}  // namespace

Feed::Feed(World& world, Parts parts, const Term& term)
    : world_(world),
      parts_(std::move(parts)),
      term_(term),
      epoch_(term.first.epoch),
      last_index_(term.first.index),
      samples_{{last_index_, world.mono_now()}},
      last_progress_(world.mono_now()) {}

void Feed::ship(const format::Entry& entry, std::span<StagedBody> bodies) {
  const MonoTime now = world_.mono_now();
  last_index_ = entry.position().index();
  if (samples_.empty()) last_progress_ = now;
  if (samples_.empty() ||
      (now - samples_.back().time >= kSampleInterval && samples_.size() < kMaxSamples))
    samples_.push_back({last_index_, now});

  Delivery& delivery = unsent_.emplace_back(Delivery{entry});
  delivery.entry.set_is_received(true);
  for (StagedBody& body : bodies) {
    const auto own = std::ranges::find(body.copies, &parts_.target.store(), &StagedBody::store);
    if (own != body.copies.end()) {
      delivery.bodies.push_back(std::move(*own));
    } else if (body.is_inline()) {
      delivery.bodies.push_back({body.body, body.etag, body.location, body.inline_bytes});
    }
  }
  unsent_bytes_ += memory_of(delivery);
  if (!expected_ || unsent_bytes_ > kMaxUnsentBytes) drop_unsent();
  changed_.notify_all();
}

void Feed::drop_unsent() {
  unsent_.clear();
  unsent_bytes_ = 0;
  expected_.reset();
}

void Feed::update(std::uint64_t commit, bool is_awaited) {
  commit_ = commit;
  if (!parts_.target.is_available()) session_.cancel();
  if (phase_ == Phase::away && parts_.target.is_available()) changed_.notify_all();
  if (parts_.target.replica() == nullptr) return;
  if (const Position complete = journal().complete();
      complete.epoch == epoch_ && complete.index > complete_index_) {
    complete_index_ = complete.index;
    last_progress_ = world_.mono_now();
    while (samples_.size() > 1 && samples_[1].index <= complete_index_ + 1) samples_.pop_front();
    if (complete_index_ >= last_index_) samples_.clear();
  }
  if (phase_ <= Phase::joining) return;
  journal().commit(commit);
  parts_.target.replica()->run().set_lazy(!is_awaited);
  if (is_stuck_for(parts_.target.options().sync_timeout)) {
    phase_ = Phase::catching_up;
  } else if (complete_index_ > 0 && lag() <= kCaughtUp) {
    phase_ = Phase::in_sync;
  }
}

std::uint64_t Feed::backlog() const {
  if (complete_index_ > 0 || parts_.target.replica() == nullptr)
    return complete_index_ > 0 ? last_index_ - complete_index_ : 1;
  const Position complete = journal().complete();
  const EpochEnds& history = primary().journal().received();
  return last_index_ - (history.contains(complete) ? complete.index : 0);
}

Duration Feed::lag() const {
  return samples_.empty() ? Duration() : world_.mono_now() - samples_.front().time;
}

bool Feed::is_stuck_for(Duration time) const {
  return !samples_.empty() && world_.mono_now() - last_progress_ >= time;
}

bool Feed::is_in_sync() const {
  return phase_ == Phase::in_sync && parts_.target.is_available() && !is_distrusted();
}

bool Feed::is_promising() const {
  const Member& target = parts_.target;
  const bool has_returned = phase_ == Phase::away;
  return (target.is_available() || target.is_opening()) &&
         (has_returned || !is_stuck_for(target.options().sync_timeout));
}

void Feed::distrust() {
  distrusted_until_ = world_.mono_now() + 2s;
  parts_.on_change();
}

Task<StagedBody> Feed::stage(const Context& context, const Destination& to,
                             transfer::PrefetchedBody& bytes) {
  const CancelScope while_following(context, session_.token());
  GODWIT_CO_TRY(StagedBody body,
                co_await parts_.target.replica()->stage(while_following.context(), to, bytes));
  counts_.bytes += body.body.size();
  co_return body;
}

asio::awaitable<void> Feed::run(Context context) {
  const auto is_available = [this] { return parts_.target.is_available(); };
  while (co_await changed_.wait_until(context, is_available) && context.check()) {
    session_ = CancelSource(context.cancel());
    phase_ = Phase::joining;
    has_joined_ = true;
    last_progress_ = world_.mono_now();
    const Result<void> followed = co_await follow(context.with_cancel(session_.token()));
    phase_ = Phase::away;
    journal().commit(0);
    parts_.on_change();
    parts_.failures.report({"replicate", parts_.target.name()}, followed);
    if (!followed && !session_.token().cancelled()) std::ignore = co_await context.sleep(1s);
  }
  parts_.failures.forget(parts_.target.name());
  drop_unsent();
}

/// Returns success if the target has to jump.
Task<void> Feed::follow(const Context& context) {
  GODWIT_CO_TRY(const bool has_promised, co_await parts_.target.promise(context, epoch_));
  if (!has_promised) {
    parts_.on_superseded();
    co_return fail(Code::unavailable, "the store has seen a later epoch");
  }
  if (journal().received().empty() || primary().importer().is_adopting()) {
    format::Notes change;
    change.set_is_filling(true);
    // A store that has joined before an adoption has all rows, but few of the bodies.
    if (!parts_.target.is_filling()) GODWIT_CO_CHECK(journal().note(change));
  }
  if (expected_ != journal().received().end()) GODWIT_CO_CHECK(co_await jump(context));
  phase_ = Phase::catching_up;
  last_progress_ = world_.mono_now();
  has_new_entries_ = true;
  parts_.on_change();

  TaskGroup helpers(world_.executor());
  helpers.spawn(copy_bodies(context));
  helpers.spawn(watch_filling(context));
  const Result<void> sent = co_await send_entries(context);
  session_.cancel();
  co_await helpers.join();
  co_return sent;
}

// Rows change during the comparison, so the entries of that period complete the result.
Task<void> Feed::jump(const Context& context) {
  GODWIT_CO_CHECK(co_await journal().flush(context));
  drop_unsent();
  expected_.emplace();
  RowMap later = primary().journal().unapplied_rows();
  auto differences = co_await compare_rows(context, primary(), *parts_.target.replica());
  Result<void> result =
      differences ? co_await hand_over(context, differences->replaced) : fail(differences.error());
  if (result && !expected_)
    result = fail(Code::throttled, "the primary writes too fast for a jump");
  for (const Delivery& delivery : unsent_) {
    for (const format::Row& row : delivery.entry.rows())
      later[id_of(row)] = stamped(row, delivery.entry);
  }
  drop_unsent();
  GODWIT_CO_CHECK(result);

  if (!differences->replaced.empty()) world_.mark("a jump replaces rows");
  later.merge(differences->changes);
  const EpochEnds& history = primary().journal().received();
  expected_ = history.end();
  std::vector<Delivery> pieces = jump_to(history, std::move(later));
  GODWIT_CO_CHECK(co_await journal().receive(context, pieces));
  if (!parts_.target.is_filling()) co_return Result<void>();
  for (const format::Row& row : journal().awaited_rows()) {
    if (is_committed(row)) journal().excuse(row.body().id());
  }
  journal().advance();
  co_return Result<void>();
}

/// Appends the rows that keep the target's diverged writes. The jump includes those rows, so the
/// bodies stay where they are, and the other stores fetch them later.
Task<void> Feed::hand_over(const Context& context, std::span<const format::Row> replaced) {
  GODWIT_CO_TRY(const auto theirs, co_await parts_.target.read_record(context));
  const EpochEnds& history = primary().journal().received();
  const EpochEnds common = history.common_with(journal().received());
  const auto has_body = [](const format::Row& row) { return row.has_body(); };
  if (common.empty() && std::ranges::any_of(replaced, has_body)) {
    co_return fail(Error(Code::precondition_failed, "the store's log is unrelated to the primary's")
                       .with_hint("empty the store whose data is not wanted, and its catalog"));
  }
  const std::uint64_t last_unproven =
      std::max(term_.last_unproven, theirs ? theirs->last_unproven() : 0);
  const Divergence divergence{common, !common.empty() && last_unproven <= common.end().epoch.number,
                              term_.replays};
  std::vector<format::Row> rows;
  for (const format::Row& row : replaced) {
    if (history.contains(from_message(row.changed_at()))) continue;
    if (OptionalRow kept = set_aside(row, divergence)) rows.push_back(*std::move(kept));
  }
  GODWIT_CO_CHECK(co_await bind_to_buckets(context, *parts_.target.replica(), rows));
  if (!rows.empty()) world_.mark("a target's diverged writes are set aside");
  const auto add = [&](std::size_t i) -> Task<void> {
    GODWIT_CO_TRY(const auto body,
                  co_await primary().catalog().locate(context, rows[i].body().id()));
    if (body) co_return Result<void>();  // A body is in at most one row.
    co_return co_await primary().sequencer().submit(
        context, [&row = rows[i]](Draft& draft) { return put_if_absent(draft, row); });
  };
  GODWIT_CO_CHECK(co_await for_each_index(world_, rows.size(), kConcurrentCopies, add));
  // The jump ends the divergence, so a crash must not lose these rows afterwards.
  Journal& own = primary().journal();
  const Position last = own.received().end();
  co_return co_await own.wait_until(context,
                                    [&] { return rows.empty() || own.complete() >= last; });
}

bool Feed::is_committed(const format::Row& row) const {
  const Position change = from_message(row.changed_at());
  return change.epoch != epoch_ || change.index <= commit_;
}

Task<void> Feed::send_entries(const Context& context) {
  constexpr Bytes kBatchSize = 4 * kMiB;
  const auto has_work = [this] { return !unsent_.empty() || !expected_; };
  while (true) {
    GODWIT_CO_CHECK(co_await changed_.wait_until(context, has_work));
    while (!parts_.target.replica()->run().admit()) GODWIT_CO_CHECK(co_await context.sleep(50ms));
    GODWIT_CO_CHECK(context.check());
    if (!expected_) co_return Result<void>();
    std::vector<Delivery> batch;
    for (Bytes size = 0; size < kBatchSize && !unsent_.empty(); unsent_.pop_front()) {
      const Bytes memory = memory_of(batch.emplace_back(std::move(unsent_.front())));
      size += memory;
      unsent_bytes_ -= memory;
      expected_ = from_message(batch.back().entry.position());
    }
    if (batch.empty()) continue;
    GODWIT_CO_CHECK(co_await journal().receive(context, batch));
    has_new_entries_ = true;
    received_.notify_all();
  }
}

asio::awaitable<void> Feed::copy_bodies(Context context) {
  while (co_await received_.wait_until(context, [this] { return has_new_entries_; }) &&
         context.check()) {
    has_new_entries_ = false;
    const std::vector<format::Row> goal = journal().awaited_rows();
    std::vector<std::shared_ptr<void>> pins;
    for (const format::Row& row : goal)
      pins.push_back(primary().installer().pin(owner_of(row), row.body().id()));
    MonoTime next_advance = world_.mono_now() + 2 * kSampleInterval;
    Result<void> outcome;
    const auto copy = [&](std::size_t i) -> Task<void> {
      const Result<void> copied = co_await copy_body(context, goal[i]);
      if (copied) pins[i].reset();
      if (!copied && gives_up(goal[i], copied.error())) journal().excuse(goal[i].body().id());
      copied ? void(last_progress_ = world_.mono_now()) : void(outcome = copied);
      if (world_.mono_now() >= next_advance) {
        journal().advance();
        next_advance = world_.mono_now() + 2 * kSampleInterval;
      }
      co_return context.check();
    };
    std::ignore = co_await for_each_index(world_, goal.size(), kConcurrentCopies, copy);
    journal().advance();
    parts_.failures.record({"copy objects", parts_.target.name()}, outcome);
    if (outcome) failed_copies_.clear();
    if (outcome) continue;
    has_new_entries_ = true;
    std::ignore = co_await context.sleep(outcome.error().code() == Code::not_found ? 100ms : 1s);
  }
}

Task<void> Feed::copy_body(const Context& context, const format::Row& row) {
  ++counts_.attempts;
  Member& target = parts_.target;
  const format::Body& body = row.body();
  Result<GetResult> found = co_await target.others().open(context, body, std::nullopt);
  // The primary's verdict counts, so that a store that never returns cannot block the commits.
  if (!found) found = co_await primary().open_body(context, body, std::nullopt);
  GODWIT_CO_TRY(const GetResult source, std::move(found));
  const bool fits_one_put = body.size() <= target.store().capabilities().max_put_size;
  // A copy that is repeated makes no progress, however many bytes it moves.
  const bool is_first = !failed_copies_.contains(body.id());
  ObservedBody observed(*source.body, [&] {
    if (is_first) last_progress_ = world_.mono_now();
  });
  const transfer::Incoming incoming{.body = &observed,
                                    .size = body.size(),
                                    .s3_etag = true,
                                    .may_buffer = body.size() <= kMiB || !fits_one_put};
  GODWIT_CO_TRY(transfer::PrefetchedBody bytes, co_await transfer::prefetch_body(incoming));
  const Metadata metadata = metadata_of(row.attributes());
  const Destination to{row.key(), metadata, body.id(), row.table() == format::OBJECT};
  GODWIT_CO_TRY(StagedBody staged, co_await target.replica()->stage(context, to, bytes));
  counts_.bytes += body.size();
  journal().add_body(std::move(staged));
  co_return Result<void>();
}

/// Returns true if the body of `row` becomes a hole, because its copies keep failing while both
/// stores work. The target's installer keeps trying.
bool Feed::gives_up(const format::Row& row, const Error& error) {
  constexpr int kMaxAttempts = 8;
  const Code code = error.code();
  int& failures = failed_copies_[row.body().id()];
  if (code == Code::no_space || code == Code::throttled || code == Code::cancelled) return false;
  for (Member* const member : {&parts_.primary, &parts_.target}) {
    if (!member->is_available()) return false;
    if (code != Code::not_found) member->check_soon();
  }
  return ++failures >= kMaxAttempts && is_committed(row);
}

/// Ends the initial sync once the target has every body that any store has.
asio::awaitable<void> Feed::watch_filling(Context context) {
  Replica& replica = *parts_.target.replica();
  if (!parts_.target.is_filling() || !co_await primary().importer().wait_until_adopted(context))
    co_return;
  const Position adopted{epoch_, last_index_};
  const std::string counter(kMissingUsage);
  for (Duration pause = 10ms; co_await context.sleep(pause);
       pause = std::min<Duration>(2 * pause, 1s)) {
    const bool has_rows = journal().applied().contains(adopted);
    const Result<catalog::Usage> missing = co_await replica.catalog().usage(context, counter);
    if (!missing) continue;
    missing_ = *missing;
    const auto lost = std::ranges::count_if(replica.installer().refusals(), [](const auto& each) {
      return each.second.error.code() == Code::corrupted;
    });
    if (!has_rows || std::cmp_greater(missing_.objects, lost)) continue;
    format::Notes change;
    change.set_is_filling(false);
    parts_.failures.report({"end the initial sync", parts_.target.name()}, journal().note(change));
    co_return parts_.on_change();
  }
}

}  // namespace godwit::log

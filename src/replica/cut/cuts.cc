#include "replica/cut/cuts.h"

#include <limits>
#include <utility>

namespace godwit::replica {
namespace {

const std::string kStateLock;

/// Gives a store without a timeline the timeline of the writes that it holds or is copying.
Result<void> close_timeline(catalog::ReplicaId primary, catalog::CatalogTables& tables,
                            catalog::RowBatch& /*changes*/) {
  const catalog::ReplicaState& self = tables.self();
  catalog::Timeline timeline{.writes = self.seen_in_records,
                             .end = catalog::position_of(self.read_from, primary)};
  timeline.writes.join(self.clock);
  for (const auto& [key, intent] : tables.intents()) timeline.writes.raise(intent.stored_dot);
  tables.set_cut({.timeline = std::move(timeline),
                  .ahead_after = self.last,
                  .is_recorded = false,
                  .is_torn = self.cut.is_torn});
  return {};
}

std::unexpected<Error> cut_abandoned() { return fail(Code::cancelled, "the cut was abandoned"); }

}  // namespace

/// A call that `interrupt` cancels and waits for.
class Cuts::Activity {
 public:
  Activity(Cuts& cuts, const Context& context)
      : cuts_(cuts), scope_(context, cuts.interrupted_.token()) {
    ++cuts_.activities_;
  }
  Activity(Activity&&) = delete;
  ~Activity() {
    --cuts_.activities_;
    cuts_.activity_ended_.notify_all();
  }
  [[nodiscard]] const Context& context() const { return scope_.context(); }

 private:
  Cuts& cuts_;
  CancelScope scope_;
};

/// Excludes other changes of the CutState.
Task<KeyLocks::Held> Cuts::lock(const Context& context) {
  GODWIT_CO_CHECK(co_await trust_.until_open(context));
  co_return co_await state_lock_.acquire(context, kStateLock);
}

Task<KeyLocks::Held> Cuts::interrupt(const Context& context) {
  std::exchange(interrupted_, CancelSource()).cancel();
  GODWIT_CO_CHECK(
      co_await activity_ended_.wait_until(context, [this] { return activities_ == 0; }));
  co_return co_await lock(context);
}

Task<void> Cuts::begin(const Context& context, Peer& primary) {
  // Every object that a restored catalog has yet to find would be ahead of a new timeline.
  GODWIT_CO_CHECK(co_await trust_.until_open(context));
  if (!state().timeline) GODWIT_CO_CHECK(co_await trust_.until_known(context));
  GODWIT_CO_TRY(const Held locked, co_await interrupt(context));
  if (!core_.is_target()) co_return cut_abandoned();
  const Activity activity(*this, context);
  GODWIT_CO_CHECK(co_await apply_sealed(activity.context()));
  // A crash in `drop_cut` can leave changes whose bodies are gone.
  if (!state().timeline) GODWIT_CO_CHECK(co_await held_.drop_all(activity.context()));
  GODWIT_CO_CHECK(co_await held_.drop_outdated(activity.context(), primary));
  if (!core_.is_target()) co_return cut_abandoned();
  if (!state().timeline)
    GODWIT_CO_CHECK(co_await core_.catalog.write(std::bind_front(close_timeline, primary.self().id),
                                                 kv::Durability::now));
  // Before its first cut, the store may have no record at all.
  if (state().is_recorded || state().timeline->epoch != 0) co_return Result<void>();
  co_return co_await log_.record_or_remove(activity.context(), state());
}

Task<void> Cuts::end(const Context& context, Peer& primary) {
  const std::uint32_t epoch = core_.roles.epoch;
  GODWIT_CO_TRY(const Held locked, co_await interrupt(context));
  const Activity activity(*this, context);
  GODWIT_CO_CHECK(co_await apply_sealed(activity.context()));
  GODWIT_CO_CHECK(co_await held_.drop_outdated(activity.context(), primary));
  if (epoch != core_.roles.epoch) co_return cut_abandoned();
  co_return co_await drop_cut(activity.context(), {});
}

Task<void> Cuts::tear(const Context& context) {
  GODWIT_CO_TRY(const Held locked, co_await interrupt(context));
  core_.world.mark("a full store gives up its cut");
  co_return co_await drop_cut(context, {.is_torn = true});
}

Task<void> Cuts::drop_cut(const Context& context, catalog::CutState next) {
  GODWIT_CO_CHECK(co_await log_.record_or_remove(context, std::move(next)));
  GODWIT_CO_CHECK(co_await held_.drop_all(context));
  core_.report("delete the bodies of a cut", co_await log_.sweep(context));
  co_return Result<void>();
}

Task<std::optional<Applied>> Cuts::admit(const Context& context, Peer& primary,
                                         const catalog::FeedEntry& offer, Admission admission,
                                         const Error* failure) {
  if (primary.name() != core_.roles.primary) co_return cut_abandoned();
  if (admission == Admission::in_cut && state().is_sealed) co_return cut_abandoned();
  const Activity activity(*this, context);
  co_return co_await held_.admit(activity.context(), primary, offer, admission, failure);
}

Task<void> Cuts::seal(const Context& context, catalog::Timeline timeline,
                      catalog::FeedPosition ahead_after, std::function<bool()> is_complete) {
  GODWIT_CO_TRY(const Held locked, co_await lock(context));
  if (intents_.uncommitted() > 0) GODWIT_CO_CHECK(co_await core_.catalog.drain(context));
  if (!is_complete() || !state().timeline) co_return cut_abandoned();
  // The store keeps objects whose writes a primary with a rebuilt catalog has forgotten.
  catalog::VersionVector earlier;
  for (const catalog::Dot& dot : state().timeline->writes.dots()) {
    if (dot.counter != catalog::Timeline::kOpenEnd) earlier.raise(dot);
  }
  timeline.writes.join(earlier);
  const bool is_same = timeline.writes == state().timeline->writes &&
                       timeline.unfinished == state().timeline->unfinished;
  const catalog::CutState next{.timeline = std::move(timeline),
                               .ahead_after = ahead_after,
                               .is_sealed = !held_.is_empty(),
                               .is_recorded = is_same && state().is_recorded};
  if (needs_record() || state().is_torn) co_return co_await log_.record(context, next);
  co_return co_await log_.save(next, kv::Durability::later);
}

Task<void> Cuts::finish(const Context& context, OnApplied on_applied) {
  const Activity activity(*this, context);
  GODWIT_CO_TRY(const Held locked, co_await lock(activity.context()));
  co_return co_await apply_sealed(activity.context(), std::move(on_applied));
}

Task<void> Cuts::apply_sealed(const Context& context, OnApplied on_applied) {
  if (!state().is_sealed) co_return Result<void>();
  GODWIT_CO_CHECK(co_await held_.apply_all(context, on_applied));
  catalog::CutState finished = state();
  finished.is_sealed = false;
  GODWIT_CO_CHECK(co_await log_.save(std::move(finished)));
  core_.report("delete the bodies of a cut", co_await log_.sweep(context));
  co_return Result<void>();
}

Task<void> Cuts::record(const Context& context) {
  if (state().is_recorded) co_return Result<void>();
  GODWIT_CO_TRY(const Held locked, co_await lock(context));
  if (state().is_recorded) co_return Result<void>();
  co_return co_await log_.record(context, state());
}

Task<void> Cuts::maintain(const Context& context) {
  if (!core_.roles.has_primary) co_return co_await record(context);
  // A store that was emptied or restored has no record, or an old one.
  if (trust_.copy() && !trust_.is_renewed()) log_.doubt_record_until(core_.world.mono_now());
  // Once an operator has promoted a torn store, its state is the group's state.
  const auto is_torn_primary = [this] {
    return state().is_torn && !state().timeline && !core_.is_target();
  };
  if (!(log_.is_record_due() || is_torn_primary()) || state_lock_.held(kStateLock))
    co_return Result<void>();
  GODWIT_CO_TRY(const Held locked, co_await lock(context));
  const catalog::CutState recorded = is_torn_primary() ? catalog::CutState() : state();
  co_return co_await log_.record(context, recorded);
}

Task<void> Cuts::import_record(const Context& context) {
  std::exchange(interrupted_, CancelSource()).cancel();
  GODWIT_CO_TRY(const Held locked, co_await state_lock_.acquire(context, kStateLock));
  co_return co_await log_.import_record(context);
}

Task<void> Cuts::begin_landing(const Context& context) {
  GODWIT_CO_TRY(const Held locked, co_await interrupt(context));
  if (!state().timeline) co_return Result<void>();
  if (state().is_sealed)
    GODWIT_CO_CHECK(co_await held_.apply_below(context, std::string(catalog::kSystemKeys), {}));
  catalog::CutState next = state();
  next.timeline->writes.raise({core_.catalog.self().id, catalog::Timeline::kOpenEnd});
  if (next == state()) co_return Result<void>();
  co_return co_await log_.record_or_remove(context, std::move(next));
}

Task<void> Cuts::finish_key(const Context& context, const std::string& key) {
  if (!state().is_sealed) co_return Result<void>();
  GODWIT_CO_CHECK(co_await held_.apply_below(context, version_key(key, ""), {}));
  co_return co_await held_.apply(context, key, {});
}

Task<void> Cuts::set_aside(const Context& context, const std::string& key,
                           const catalog::Timeline& timeline, const catalog::FeedEntry* earlier) {
  GODWIT_CO_TRY(const Held held, co_await core_.locks.acquire(context, key));
  Result<void> resolved = co_await intents_.resolve(context, held);
  if (!resolved && is_refusal(resolved.error()))
    resolved = co_await intents_.give_up(context, held);
  GODWIT_CO_CHECK(resolved);
  GODWIT_CO_TRY(const catalog::Entry row, co_await core_.catalog.find_latest(context, key));
  const auto version = core_.winner(row.record.versions);
  if (!version || !is_ahead_of(timeline, key, *version)) co_return Result<void>();
  core_.world.mark("a promoted store sets aside a key that is ahead of its cut");
  LocalWrite write{
      .guard = [this](WriteStage) { return core_.is_target() ? cut_abandoned() : Result<void>(); },
      .firmness = catalog::Firmness::firm,
      .may_leave_hole = true};
  // A write that only hides the version makes the store that has its data archive it.
  if (row.stored.is_hole() && version->epoch < core_.roles.epoch) write.merged.emplace();

  write.origin_epoch = 0;  // no client has changed the key, so a replay may write it
  const catalog::FeedEntry ahead{key, row.record, row.position, row.stored};
  const Fetcher::Source own = Fetcher::Source::of(self_, ahead);
  Result<void> done = co_await applier_.set_aside(context, ahead, Acknowledged::possibly, own);
  const bool is_archived = done.has_value();
  if (done && earlier != nullptr) {
    const catalog::Version previous = *core_.winner(earlier->record.versions);
    write.time = previous.time;
    write.content = content_of_copy(previous, Label::of(previous));
    Fetcher::CopyRequest request{key, previous, key, {}};
    const IntentLog::Send send = [&](const catalog::Intent& intent) {
      request.stamp = intents_.stamp(intent);
      return fetcher_.fetch(context, request, kHoleSource);
    };
    co_return co_await holes_.copy(context, held, write, send, earlier->stored.size);
  }
  if (done) {
    auto removed = co_await intents_.remove(context, held, write);
    if (!removed) done = std::unexpected(std::move(removed).error());
  }
  if (done || !(is_refusal(done.error()) || done.error().code() == Code::no_space)) co_return done;
  // One key must not block the promotion. The hole hides the object until a retry succeeds.
  const auto leftover = is_archived ? std::nullopt : std::optional(kUnarchivedLeftover);
  co_return co_await holes_.write(context, held, write, 0, done.error().to_string(), leftover);
}

}  // namespace godwit::replica

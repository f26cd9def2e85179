#include "replica/checkpointer.h"

#include <numeric>

namespace godwit::log {
namespace {

/// Opening a store takes a request per segment, unless the segments share files.
constexpr std::size_t kSegmentsInObjects = 128;
constexpr std::size_t kSegmentsInFiles = 16'384;
constexpr Bytes kMaxGrowth = 16 * kMiB;
constexpr Duration kRenewalInterval = std::chrono::hours(24);
constexpr Duration kFirstRetry = std::chrono::seconds(10);
constexpr int kMaxDeltas = 16;
constexpr std::size_t kMinMergeLimit = 64'000;
/// Bounds the memory for the keys of the deltas.
constexpr std::size_t kMaxDeltaKeys = 500'000;

Bytes size_of(const format::Layer& layer) {
  return std::reduce(layer.part_sizes().begin(), layer.part_sizes().end());
}

/// A process may end before the first renewal, so the age of the inherited log counts too.
Duration time_until_renewal(World& world, const Tail& tail) {
  constexpr Duration kMaxAge = std::chrono::days(7);
  if (tail.is_fallback) return {};
  if (tail.checkpoint.renewed() == 0) return kRenewalInterval;  // The log is being rewritten.
  const WallTime due = WallTime(Duration(tail.checkpoint.renewed())) + kMaxAge;
  return std::clamp<Duration>(due - world.wall_now(), {}, kRenewalInterval);
}

}  // namespace

Checkpointer::Checkpointer(World& world, Parts parts, const OpenedLog& log,
                           std::optional<std::size_t> interval)
    : world_(world),
      parts_(parts),
      interval_(
          interval.value_or(parts.objects.has_files() ? kSegmentsInFiles : kSegmentsInObjects)),
      newest_(log.tail.checkpoint),
      renewed_(newest_.renewed()),
      next_renewal_(world.mono_now() + time_until_renewal(world, log.tail)),
      writer_(world) {
  if (log.origin == CatalogOrigin::loaded) changes_[from_message(newest_.place())];
  for (const format::Segment& segment : log.tail.segments) {
    if (from_message(segment.place()) <= from_message(log.tail.checkpoint.place())) continue;
    ++inherited_.segments;
    inherited_.entries += static_cast<std::size_t>(segment.entries_size());
    inherited_.bytes += segment.ByteSizeLong();
    for (const format::InlineBody& body : segment.inline_bodies()) inherited_.bytes += body.size();
  }
}

Journal::Growth Checkpointer::growth() const {
  const Journal::Growth own = parts_.journal.growth();
  return {inherited_.segments + own.segments - covered_.segments,
          inherited_.bytes + own.bytes - covered_.bytes,
          inherited_.entries + own.entries - covered_.entries};
}

bool Checkpointer::is_due(Journal::Growth added) const {
  return added.segments >= interval_ || added.bytes >= kMaxGrowth ||
         world_.mono_now() >= next_retry_;
}

void Checkpointer::notify() {
  if (is_due(growth())) became_due_.notify_all();
}

asio::awaitable<void> Checkpointer::run(Context context) {
  constexpr Duration kPauseAfterFailure = std::chrono::seconds(10);
  // A checkpoint can fail at its very end, and only a success clears that failure.
  for (Result<void> written; context.check();) {
    const bool renews = world_.mono_now() >= next_renewal_;
    if (!renews && !is_due(growth()) && written) {
      std::ignore = co_await became_due_.wait(context, std::min(next_renewal_, next_retry_));
      continue;
    }
    if (renews) {
      written = co_await renew(context);
    } else {
      written = co_await write_if_due(context);
    }
    if (renews && written) next_renewal_ = world_.mono_now() + kRenewalInterval;
    parts_.failures.record({"write a checkpoint", parts_.objects.store().identity().url}, written);
    if (!written) std::ignore = co_await context.sleep(kPauseAfterFailure);
  }
}

/// A checkpoint ends the checks of the earlier segments, and so would hide a restore of the store.
Task<void> Checkpointer::check_log(const Context& context) {
  GODWIT_CO_TRY(const bool is_intact,
                co_await parts_.run.is_intact(context, Run::Check::before_checkpoint));
  if (is_intact) co_return Result<void>();
  has_lost_objects_ = true;
  co_return fail(Code::corrupted, "the store has lost a part of its log");
}

Task<void> Checkpointer::write_if_due(const Context& context, Journal::Growth limit) {
  GODWIT_CO_TRY(const KeyLocks::Held turn, co_await writer_.acquire(context, {}));
  const Journal::Growth added = growth();
  if (!is_due(added) && added.segments < limit.segments && added.bytes < limit.bytes &&
      added.entries < limit.entries)
    co_return Result<void>();
  GODWIT_CO_CHECK(co_await check_log(context));
  GODWIT_CO_CHECK(co_await gather_changes(context));
  const Layers bases = choose_bases();
  if (is_worth_extending(bases)) co_return co_await write_delta(context, bases);
  co_return co_await write_full(context);
}

Task<void> Checkpointer::renew(const Context& context) {
  GODWIT_CO_TRY(const KeyLocks::Held turn, co_await writer_.acquire(context, {}));
  const WallTime begun = world_.wall_now();
  GODWIT_CO_CHECK(co_await check_log(context));
  GODWIT_CO_CHECK(co_await write_full(context));  // This one becomes the fallback.
  renewed_ = Duration(begun.time_since_epoch()).count();
  co_return co_await write_full(context);
}

Task<void> Checkpointer::rewrite_log(const Context& context) {
  GODWIT_CO_TRY(const KeyLocks::Held turn, co_await writer_.acquire(context, {}));
  changes_.clear();
  renewed_ = Duration(world_.wall_now().time_since_epoch()).count();
  co_return co_await write_full(context, Remains::kept);
}

Task<void> Checkpointer::gather_changes(const Context& context) {
  GODWIT_CO_TRY(ChangedKeys changed, co_await parts_.catalog.take_changes(context));
  if (!changes_.empty()) changes_.rbegin()->second.merge(changed);
  co_return Result<void>();
}

bool Checkpointer::knows_changes_since(const format::Place& checkpoint) const {
  return changes_.contains(from_message(checkpoint));
}

/// Counts a key once for each interval in which the key has changed.
std::size_t Checkpointer::count_changes_since(const format::Place& checkpoint) const {
  std::size_t count = 0;
  for (auto at = changes_.find(from_message(checkpoint)); at != changes_.end(); ++at)
    count += at->second.size();
  return count;
}

std::vector<std::string> Checkpointer::changes_since(const format::Place& checkpoint) const {
  std::vector<std::string> keys;
  for (auto at = changes_.find(from_message(checkpoint)); at != changes_.end(); ++at)
    keys.insert(keys.end(), at->second.begin(), at->second.end());
  std::ranges::sort(keys);
  keys.erase(std::ranges::unique(keys).begin(), keys.end());
  return keys;
}

void Checkpointer::forget_old_changes() {
  const auto is_base = [](const format::Manifest& checkpoint, const Place& place) {
    return std::ranges::any_of(checkpoint.layers(), [&place](const format::Layer& layer) {
      return from_message(layer.place()) == place;
    });
  };
  for (; !changes_.empty(); changes_.erase(changes_.begin())) {
    const Place& oldest = changes_.begin()->first;
    if (oldest == unfinished_) break;
    const bool is_useful = is_base(newest_, oldest) || (fallback_ && is_base(*fallback_, oldest));
    if (is_useful && count_changes_since(to_message(oldest)) <= kMaxDeltaKeys) break;
  }
}

bool Checkpointer::can_extend_fallback() const {
  return fallback_ && knows_changes_since(fallback_->place());
}

/// Returns the layers below the next delta, or none if no delta is possible.
Checkpointer::Layers Checkpointer::choose_bases() const {
  Layers bases = can_extend_fallback() ? fallback_->layers() : newest_.layers();
  const auto below_top = [&bases](int depth) { return bases[bases.size() - 1 - depth]; };
  if (bases.empty() || !knows_changes_since(below_top(0).place())) return {};
  // No segment goes while a delta is being written, so a merged delta should take under a second.
  const std::uint64_t max_merged = std::max<std::uint64_t>(kMinMergeLimit, bases[0].records() / 32);
  while (bases.size() > 1 && knows_changes_since(below_top(1).place()) &&
         below_top(0).records() <= 2 * count_changes_since(below_top(0).place()) &&
         count_changes_since(below_top(1).place()) <= max_merged)
    bases.RemoveLast();
  return bases;
}

bool Checkpointer::is_worth_extending(const Layers& bases) const {
  if (bases.empty() || bases.size() > kMaxDeltas) return false;
  if (!can_extend_fallback() && newest_.log_size() + growth().bytes >= size_of(bases[0]))
    return false;
  std::uint64_t in_deltas = count_changes_since(bases.rbegin()->place());
  for (int i = 1; i < bases.size(); ++i) in_deltas += bases[i].records();
  return in_deltas <= bases[0].records() / 4;
}

/// Describes the applied state, before any row is read.
Task<Checkpointer::Attempt> Checkpointer::begin(const Context& context) {
  Attempt attempt{.covered = parts_.journal.growth()};
  format::Manifest& manifest = attempt.manifest;
  manifest.set_log_size(growth().bytes);
  manifest.set_renewed(renewed_);
  parts_.journal.describe(manifest);
  manifest.set_first_unlisted_spare(parts_.bodies.first_unrecorded());
  Place first = from_message(manifest.replay_from());
  GODWIT_CO_TRY(const auto pending, co_await parts_.catalog.pending(context));
  for (const format::Location& body : pending) {
    if (body.has_spare_segment()) first = std::min(first, from_message(body.spare_segment()));
  }
  *manifest.mutable_keep_from() = to_message(first);
  GODWIT_CO_CHECK(co_await gather_changes(context));
  GODWIT_CO_CHECK(co_await parts_.run.begin_checkpoint(context, manifest));
  changes_[from_message(manifest.place())];
  co_return attempt;
}

Task<void> Checkpointer::write_delta(const Context& context, Layers bases) {
  GODWIT_CO_TRY(Attempt attempt, co_await begin(context));
  attempt.keeps_fallback = !newest_.layers().empty() && from_message(bases[0].place()) ==
                                                            from_message(newest_.layers(0).place());
  context.world().mark(attempt.keeps_fallback ? "a delta extends the newest checkpoint"
                                              : "a delta extends the fallback");
  const format::Place base = bases.rbegin()->place();
  std::vector<std::string> keys =
      co_await run_blocking(context.world(), [&] { return changes_since(base); });
  *attempt.manifest.mutable_layers() = std::move(bases);
  const BlockSource rows = [&] { return parts_.catalog.dump(context, keys); };
  GODWIT_CO_CHECK(co_await write_layer(context, parts_.objects, attempt.manifest, rows));
  co_return co_await finish(context, std::move(attempt), Remains::deleted);
}

// A large layer takes long, so deltas continue between its blocks, and let the segments go. The
// layer then needs a delta of its own.
Task<void> Checkpointer::write_full(const Context& context, Remains remains) {
  GODWIT_CO_TRY(Attempt attempt, co_await begin(context));
  unfinished_ = from_message(attempt.manifest.place());
  std::size_t deltas = 0;
  const auto add_delta = [&]() -> Task<void> {
    Layers bases = can_extend_fallback() ? choose_bases() : Layers();
    if (bases.empty()) co_return Result<void>();
    ++deltas;
    co_return co_await write_delta(context, std::move(bases));
  };
  std::string cursor;
  const BlockSource rows = [&]() -> Task<format::Block> {
    const Journal::Growth now = parts_.journal.growth();
    const Journal::Growth since = deltas > 0 ? covered_ : attempt.covered;
    if (is_due({now.segments - since.segments, now.bytes - since.bytes}))
      GODWIT_CO_CHECK(co_await add_delta());
    co_return co_await parts_.catalog.dump(context, cursor);
  };
  Result<void> written = co_await write_layer(context, parts_.objects, attempt.manifest, rows);
  // The newest layers stay, and should be the same as at the beginning.
  if (written && deltas % 2 == 1) written = co_await add_delta();
  if (written && deltas > 0) {
    context.world().mark("deltas interrupt a full layer");
    written = co_await write_delta(context, attempt.manifest.layers());
  } else if (written) {
    written = co_await finish(context, std::move(attempt), remains);
  }
  unfinished_.reset();
  co_return written;
}

Task<void> Checkpointer::finish(const Context& context, Attempt attempt, Remains remains) {
  format::Manifest& manifest = attempt.manifest;
  if (attempt.keeps_fallback) manifest.set_log_size(manifest.log_size() + newest_.log_size());
  GODWIT_CO_CHECK(co_await parts_.run.end_checkpoint(context, manifest));
  fallback_.reset();
  newest_ = manifest;
  if (remains == Remains::kept) gapless_until_ = from_message(manifest.place());
  inherited_ = {};
  covered_ = attempt.covered;
  GODWIT_CO_CHECK(co_await parts_.catalog.set_checkpoint(context, manifest));
  has_lost_objects_ &= remains == Remains::deleted;
  if (remains == Remains::kept) co_return Result<void>();

  const auto collected =
      co_await collect(context, parts_.objects, manifest, unfinished_, &gapless_until_);
  if (collected) fallback_ = *collected;
  // Writes can cause many checkpoints, so the pause grows with the time, and not with their number.
  const MonoTime now = world_.mono_now();
  failing_since_ = collected ? kNoDeadline : std::min(failing_since_, now);
  next_retry_ = collected ? kNoDeadline
                          : now + std::clamp(now - failing_since_, kFirstRetry, kRenewalInterval);
  became_due_.notify_all();
  // Unless the old fallback stays, the previous checkpoint should have become the fallback.
  has_lost_objects_ |=
      collected ? !fallback_ && !attempt.keeps_fallback : is_unusable(collected.error());
  parts_.failures.record({"delete old parts of the log", parts_.objects.store().identity().url},
                         collected);
  forget_old_changes();
  co_return Result<void>();
}

}  // namespace godwit::log

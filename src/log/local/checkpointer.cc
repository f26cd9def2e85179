#include "log/local/checkpointer.h"

#include <numeric>

namespace godwit::log {
namespace {

/// Opening a store takes a request per segment, unless the segments share files.
constexpr std::size_t kSegmentsInObjects = 64;
constexpr std::size_t kSegmentsInFiles = 16'384;
constexpr int kMaxDeltas = 8;
/// Bounds the memory for the keys of the deltas.
constexpr std::size_t kMaxDeltaKeys = 500'000;

Bytes size_of(const format::Layer& layer) {
  return std::reduce(layer.part_sizes().begin(), layer.part_sizes().end());
}

}  // namespace

Checkpointer::Checkpointer(World& world, Parts parts, const OpenedLog& log,
                           std::optional<std::size_t> interval)
    : parts_(parts),
      interval_(
          interval.value_or(parts.objects.has_files() ? kSegmentsInFiles : kSegmentsInObjects)),
      newest_(log.tail.checkpoint),
      writer_(world) {
  if (log.origin == CatalogOrigin::loaded) changes_[from_message(newest_.place())];
  for (const format::Segment& segment : log.tail.segments) {
    if (from_message(segment.place()) <= from_message(log.tail.checkpoint.place())) continue;
    ++inherited_.segments;
    inherited_.bytes += segment.ByteSizeLong();
    for (const format::InlineBody& body : segment.inline_bodies()) inherited_.bytes += body.size();
  }
}

Journal::Growth Checkpointer::growth() const {
  const Journal::Growth own = parts_.journal.growth();
  return {inherited_.segments + own.segments - covered_.segments,
          inherited_.bytes + own.bytes - covered_.bytes};
}

bool Checkpointer::is_due() const {
  return growth().segments >= interval_ || growth().bytes >= 16 * kMiB;
}

void Checkpointer::notify() {
  if (is_due()) became_due_.notify_all();
}

asio::awaitable<void> Checkpointer::run(Context context) {
  constexpr Duration kPauseAfterFailure = std::chrono::seconds(10);
  constexpr Duration kRenewalInterval = std::chrono::hours(24);
  World& world = context.world();
  for (MonoTime renewal = world.mono_now() + kRenewalInterval; context.check();) {
    const bool renews = world.mono_now() >= renewal;
    if (!renews && !is_due()) {
      std::ignore = co_await became_due_.wait(context, renewal);
      continue;
    }
    const Result<void> written = co_await (renews ? renew(context) : write_if_due(context));
    if (renews && written) renewal = world.mono_now() + kRenewalInterval;
    parts_.failures.record({"write a checkpoint", parts_.objects.store().identity().url}, written);
    if (!written) std::ignore = co_await context.sleep(kPauseAfterFailure);
  }
}

Task<void> Checkpointer::write_if_due(const Context& context) {
  GODWIT_CO_TRY(const KeyLocks::Held turn, co_await writer_.acquire(context, {}));
  if (is_due()) GODWIT_CO_CHECK(co_await write(context, Kind::any));
  co_return Result<void>();
}

Task<void> Checkpointer::renew(const Context& context) {
  GODWIT_CO_TRY(const KeyLocks::Held turn, co_await writer_.acquire(context, {}));
  GODWIT_CO_CHECK(co_await write(context, Kind::full));  // This one becomes the fallback.
  co_return co_await write(context, Kind::full);
}

Task<void> Checkpointer::rewrite_log(const Context& context) {
  GODWIT_CO_TRY(const KeyLocks::Held turn, co_await writer_.acquire(context, {}));
  co_return co_await write(context, Kind::rewrite);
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
    const bool is_useful = is_base(newest_, oldest) || (fallback_ && is_base(*fallback_, oldest));
    if (is_useful && count_changes_since(to_message(oldest)) <= kMaxDeltaKeys) break;
  }
}

bool Checkpointer::can_extend_fallback() const {
  return fallback_ && knows_changes_since(fallback_->place());
}

/// Returns the layers below the next delta, or none if the next layer should be full.
Checkpointer::Layers Checkpointer::choose_bases() const {
  Layers bases = can_extend_fallback() ? fallback_->layers() : newest_.layers();
  const auto below_top = [&bases](int depth) { return bases[bases.size() - 1 - depth]; };
  if (bases.empty() || !knows_changes_since(below_top(0).place())) return {};
  if (!can_extend_fallback() && newest_.log_size() + growth().bytes >= size_of(bases[0])) return {};
  while (bases.size() > 1 && knows_changes_since(below_top(1).place()) &&
         below_top(0).records() <= 2 * count_changes_since(below_top(0).place()))
    bases.RemoveLast();

  std::uint64_t in_deltas = count_changes_since(below_top(0).place());
  for (int i = 1; i < bases.size(); ++i) in_deltas += bases[i].records();
  // No segment goes while a full layer is being written, so two of those should not be adjacent.
  const std::uint64_t limit = bases[0].records() / (newest_.layers_size() == 1 ? 2 : 4);
  return bases.size() <= kMaxDeltas && in_deltas <= limit ? bases : Layers();
}

/// Describes the applied state, before any row is read.
Task<format::Manifest> Checkpointer::begin_manifest(const Context& context) {
  format::Manifest manifest;
  parts_.journal.describe(manifest);
  manifest.set_first_unlisted_spare(parts_.bodies.first_unrecorded());
  Place first = from_message(manifest.replay_from());
  GODWIT_CO_TRY(const auto pending, co_await parts_.catalog.pending(context));
  for (const format::Location& body : pending) {
    if (body.has_spare_segment()) first = std::min(first, from_message(body.spare_segment()));
  }
  *manifest.mutable_keep_from() = to_message(first);
  co_return manifest;
}

Task<void> Checkpointer::write(const Context& context, Kind kind) {
  const Journal::Growth covered = parts_.journal.growth();
  const Bytes log_growth = growth().bytes;
  GODWIT_CO_TRY(format::Manifest manifest, co_await begin_manifest(context));
  GODWIT_CO_TRY(ChangedKeys changed, co_await parts_.catalog.take_changes(context));
  if (kind == Kind::rewrite) changes_.clear();
  if (!changes_.empty()) changes_.rbegin()->second.merge(changed);
  forget_old_changes();

  if (kind == Kind::any) *manifest.mutable_layers() = choose_bases();
  const bool is_delta = !manifest.layers().empty();
  const bool keeps_fallback = is_delta && !can_extend_fallback();
  manifest.set_log_size(log_growth + (keeps_fallback ? newest_.log_size() : 0));
  std::vector<std::string> keys;
  if (is_delta) {
    context.world().mark(keeps_fallback ? "a delta extends the newest checkpoint"
                                        : "a delta extends the fallback");
    const format::Place& base = manifest.layers().rbegin()->place();
    keys = co_await run_blocking(context.world(), [&] { return changes_since(base); });
  }
  std::string cursor;
  const BlockSource rows = [&] {
    return is_delta ? parts_.catalog.dump(context, keys) : parts_.catalog.dump(context, cursor);
  };
  GODWIT_CO_TRY(manifest, co_await parts_.run.checkpoint(context, manifest, rows));
  fallback_.reset();
  newest_ = manifest;
  changes_[from_message(manifest.place())];
  inherited_ = {};
  covered_ = covered;
  GODWIT_CO_CHECK(co_await parts_.catalog.set_checkpoint(context, manifest));
  // The remains of a damaged log are no fallback, but may help an operator for a while.
  Result<std::optional<format::Manifest>> collected;
  if (kind != Kind::rewrite) collected = co_await collect(context, parts_.objects, manifest);
  if (collected) fallback_ = *collected;
  // Unless the old fallback stays, the previous checkpoint should have become the fallback.
  const bool has_lost = collected ? !*collected && !keeps_fallback : is_unusable(collected.error());
  has_lost_objects_ = kind != Kind::rewrite && (has_lost_objects_ || has_lost);
  parts_.failures.record({"delete old parts of the log", parts_.objects.store().identity().url},
                         collected);
  co_return Result<void>();
}

}  // namespace godwit::log

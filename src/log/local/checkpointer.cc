#include "log/local/checkpointer.h"

namespace godwit::log {
namespace {

/// Opening a store takes a request per segment, unless the segments share files.
constexpr std::size_t kSegmentsInObjects = 64;
constexpr std::size_t kSegmentsInFiles = 16'384;
constexpr std::uint32_t kMaxDeltas = 8;
/// Bounds the memory for the keys of the deltas.
constexpr std::size_t kMaxDeltaKeys = 500'000;

}  // namespace

Checkpointer::Checkpointer(World& world, Parts parts, const OpenedLog& log,
                           std::optional<std::size_t> interval)
    : parts_(parts),
      interval_(
          interval.value_or(parts.objects.has_files() ? kSegmentsInFiles : kSegmentsInObjects)),
      chain_{{log.tail.checkpoint}},
      writer_(world) {
  if (log.origin == CatalogOrigin::loaded) unwritten_.emplace();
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
  if (is_due()) GODWIT_CO_CHECK(co_await write(context, next_kind()));
  co_return Result<void>();
}

Task<void> Checkpointer::renew(const Context& context) {
  GODWIT_CO_TRY(const KeyLocks::Held turn, co_await writer_.acquire(context, {}));
  co_return co_await write(context, Kind::full);
}

Task<void> Checkpointer::rewrite_log(const Context& context) {
  GODWIT_CO_TRY(const KeyLocks::Held turn, co_await writer_.acquire(context, {}));
  co_return co_await write(context, Kind::rewrite);
}

Checkpointer::Kind Checkpointer::next_kind() const {
  const format::Manifest& last = chain_.back().manifest;
  std::size_t keys = 0;
  for (const Base& base : chain_) keys += base.keys ? base.keys->size() : 0;
  const bool has_outgrown = last.log_size() + growth().bytes >= last.full_size() / 2;
  const bool is_too_long = last.depth() >= kMaxDeltas || keys > kMaxDeltaKeys;
  return !unwritten_ || has_outgrown || is_too_long ? Kind::full : Kind::delta;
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
  const Bytes log_size = chain_.back().manifest.log_size() + growth().bytes;
  GODWIT_CO_TRY(format::Manifest manifest, co_await begin_manifest(context));
  GODWIT_CO_TRY(ChangedKeys changed, co_await parts_.catalog.take_changes(context));
  if (kind != Kind::delta) unwritten_.reset();

  std::size_t bases = 0;
  std::vector<std::string> keys;
  if (kind == Kind::delta) {
    unwritten_->merge(changed);
    const auto is_small = [this](const Base& base) {
      return base.keys && base.keys->size() <= 2 * unwritten_->size();
    };
    for (bases = chain_.size(); is_small(chain_[bases - 1]); --bases)
      unwritten_->insert(chain_[bases - 1].keys->begin(), chain_[bases - 1].keys->end());
    const format::Manifest& base = chain_[bases - 1].manifest;
    *manifest.mutable_base() = base.place();
    manifest.set_depth(base.depth() + 1);
    manifest.set_full_size(base.full_size());
    manifest.set_log_size(log_size);
    keys.assign(unwritten_->begin(), unwritten_->end());
  }
  std::string cursor;
  const BlockSource rows = [&] {
    return kind == Kind::delta ? parts_.catalog.dump(context, keys)
                               : parts_.catalog.dump(context, cursor);
  };
  GODWIT_CO_TRY(manifest, co_await parts_.run.checkpoint(context, manifest, rows));
  chain_.resize(bases);
  chain_.push_back({manifest, std::exchange(unwritten_, ChangedKeys())});
  inherited_ = {};
  covered_ = covered;
  GODWIT_CO_CHECK(co_await parts_.catalog.set_checkpoint(context, manifest));
  // The remains of a damaged log are no fallback, but may help an operator for a while.
  Result<void> collected;
  if (kind != Kind::rewrite) collected = co_await collect(context, parts_.objects, manifest);
  has_lost_base_ = !collected && is_unusable(collected.error());
  parts_.failures.record({"delete old parts of the log", parts_.objects.store().identity().url},
                         collected);
  co_return Result<void>();
}

}  // namespace godwit::log

#include "replica/log/checkpoints.h"

#include <algorithm>
#include <ranges>
#include <set>
#include <utility>

#include "replica/log/frame.h"
#include "replica/log/run.h"

namespace godwit::log {
namespace {

/// A part ends with the first block that takes it beyond this size.
constexpr Bytes kPartSize = 16 * kMiB;
constexpr Bytes kMaxPartSize = kPartSize + kMaxSegmentSize;

/// A seal must outlive the time for which a displaced process trusts its last check.
constexpr Duration kSealLifetime = 10 * kSealCheckLifetime;

bool is_manifest(const ListedObject& object) { return object.key == manifest_key(object.place); }

Task<void> write_verified(const Context& context, LogObjects& objects, const std::string& key,
                          std::string_view bytes) {
  GODWIT_CO_CHECK(co_await objects.write(context, key, bytes));
  GODWIT_CO_TRY(const std::string found, co_await objects.read(context, key, bytes.size()));
  if (found != bytes) co_return fail(Code::corrupted, "the store has damaged a new checkpoint");
  co_return Result<void>();
}

using Keys = std::set<std::string>;

Keys parts_of(const format::Manifest& manifest) {
  Keys parts;
  for (const format::Layer& layer : manifest.layers()) {
    for (std::size_t part = 0; std::cmp_less(part, layer.part_sizes_size()); ++part)
      parts.insert(part_key(from_message(layer.place()), part));
  }
  return parts;
}

bool has_parts(std::span<const ListedObject> listed, const format::Manifest& manifest) {
  Keys absent = parts_of(manifest);
  for (const ListedObject& object : listed) absent.erase(object.key);
  return absent.empty();
}

/// Two checkpoints that share any layer also share their first.
bool shares_layers(const format::Manifest& one, const format::Manifest& other) {
  return !one.layers().empty() && !other.layers().empty() &&
         from_message(one.layers(0).place()) == from_message(other.layers(0).place());
}

/// Returns the last checkpoint before `newest` that can replace `newest`.
Task<std::optional<format::Manifest>> find_fallback(const Context& context, LogObjects& objects,
                                                    std::span<const ListedObject> listed,
                                                    const format::Manifest& newest) {
  for (const ListedObject& object : std::views::reverse(listed)) {
    if (object.place >= from_message(newest.place()) || !is_manifest(object)) continue;
    auto manifest = co_await read_manifest(context, objects, object.place);
    if (manifest && !shares_layers(*manifest, newest) && has_parts(listed, *manifest))
      co_return *std::move(manifest);
    if (!manifest && !is_unusable(manifest.error())) co_return fail(std::move(manifest).error());
  }
  co_return std::nullopt;
}

}  // namespace

Task<void> create_log(const Context& context, LogObjects& objects) {
  format::Manifest first;
  *first.mutable_replay_from() = to_message(Place().next());
  first.set_renewed(Duration(context.world().wall_now().time_since_epoch()).count());
  co_return co_await write_manifest(context, objects, first);
}

Task<std::vector<Place>> list_checkpoints(const Context& context, LogObjects& objects) {
  GODWIT_CO_TRY(const auto listed, co_await objects.list(context, kCheckpointKeys));
  std::vector<Place> places;
  for (const ListedObject& object : std::views::reverse(listed)) {
    if (is_manifest(object)) places.push_back(object.place);
  }
  co_return places;
}

Task<format::Manifest> read_manifest(const Context& context, LogObjects& objects,
                                     const Place& place) {
  GODWIT_CO_TRY(const std::string bytes,
                co_await objects.read(context, manifest_key(place), kMaxSegmentSize));
  co_return decode_manifest(bytes, place);
}

Task<void> read_rows(const Context& context, LogObjects& objects, const format::Manifest& manifest,
                     const BlockSink& sink) {
  for (const format::Layer& layer : manifest.layers()) {
    const Place place = from_message(layer.place());
    std::size_t part = 0;
    for (const Bytes size : layer.part_sizes()) {
      GODWIT_CO_TRY(const std::string bytes,
                    co_await objects.read(context, part_key(place, part++), kMaxPartSize));
      if (bytes.size() != size)
        co_return fail(Code::corrupted, "the log is damaged: a checkpoint is truncated");
      for (std::string_view rest = bytes; !rest.empty();) {
        GODWIT_CO_TRY(format::Block block, co_await run_blocking(context.world(), [&] {
                        return take_block(rest, place.run);
                      }));
        GODWIT_CO_CHECK(co_await sink(std::move(block)));
      }
    }
  }
  co_return Result<void>();
}

Task<void> write_layer(const Context& context, LogObjects& objects, format::Manifest& manifest,
                       const BlockSource& source) {
  const Place place = from_message(manifest.place());
  format::Layer& layer = *manifest.add_layers();
  *layer.mutable_place() = manifest.place();
  std::string part;
  for (bool has_more = true; has_more;) {
    GODWIT_CO_TRY(const format::Block block, co_await source());
    const int records = block.rows_size() + block.locations_size() + block.forgotten_size();
    has_more = records > 0;
    layer.set_records(layer.records() + static_cast<std::uint64_t>(records));
    if (has_more)
      part +=
          co_await run_blocking(context.world(), [&] { return encode_block(block, place.run); });
    if (has_more ? part.size() < kPartSize : part.empty()) continue;
    const std::string key = part_key(place, static_cast<std::size_t>(layer.part_sizes_size()));
    GODWIT_CO_CHECK(co_await write_verified(context, objects, key, part));
    layer.add_part_sizes(std::exchange(part, {}).size());
  }
  co_return Result<void>();
}

Task<void> write_manifest(const Context& context, LogObjects& objects,
                          const format::Manifest& manifest) {
  co_return co_await write_verified(context, objects, manifest_key(from_message(manifest.place())),
                                    encode_manifest(manifest));
}

Task<std::optional<format::Manifest>> collect(const Context& context, LogObjects& objects,
                                              const format::Manifest& newest,
                                              std::optional<Place> unfinished,
                                              Place* gapless_until) {
  const Place own = from_message(newest.place());
  GODWIT_CO_TRY(const auto checkpoints, co_await objects.list(context, kCheckpointKeys));
  const auto written = std::ranges::find(checkpoints, manifest_key(own), &ListedObject::key);
  if (written == checkpoints.end()) co_return std::nullopt;
  if (!has_parts(checkpoints, newest))
    co_return fail(Code::not_found, "the store has lost a part of a checkpoint");
  std::vector<format::Manifest> kept{newest};
  GODWIT_CO_TRY(auto fallback, co_await find_fallback(context, objects, checkpoints, newest));
  if (fallback) kept.push_back(*fallback);

  Keys kept_keys;
  Place first_kept = own;
  for (const format::Manifest& manifest : kept) {
    kept_keys.insert(manifest_key(from_message(manifest.place())));
    kept_keys.merge(parts_of(manifest));
    first_kept = std::min(first_kept, from_message(manifest.replay_from()));
    if (manifest.has_keep_from())
      first_kept = std::min(first_kept, from_message(manifest.keep_from()));
  }
  std::vector<std::string> manifests;
  std::vector<std::string> others;
  for (const ListedObject& object : checkpoints) {
    if (object.place < own && object.place != unfinished && !kept_keys.contains(object.key))
      (is_manifest(object) ? manifests : others).push_back(object.key);
  }
  GODWIT_CO_TRY(first_kept, co_await objects.find_holder(context, first_kept));
  GODWIT_CO_TRY(const auto segments, co_await objects.list(context, kSegmentKeys));
  if (gapless_until != nullptr && !objects.has_files()) {
    if (!has_segments(segments, *gapless_until, own))
      co_return fail(Code::not_found, "the store has lost a part of its log");
    *gapless_until = own;
  }
  for (const ListedObject& object : segments) {
    const bool may_be_recent_seal =
        object.place.run != own.run && object.modified + kSealLifetime > written->modified;
    const bool is_own_claim = object.place == Place{own.run, 0};
    if (object.place < first_kept && !may_be_recent_seal && !is_own_claim)
      others.push_back(object.key);
  }
  // A process that finds its checkpoint relies on all later segments and seals.
  GODWIT_CO_CHECK(co_await objects.remove(context, manifests));
  GODWIT_CO_CHECK(co_await objects.remove(context, others));
  co_return fallback;
}

}  // namespace godwit::log

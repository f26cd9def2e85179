#include "replica/log/reader.h"

#include <fmt/core.h>

#include <ranges>

#include "replica/log/checkpoints.h"
#include "replica/log/frame.h"
#include "replica/log/open_step.h"
#include "world/for_each.h"

namespace godwit::log {

/// The result of following the runs from the checkpoint.
struct LogReader::Walk {
  Tail tail;
  bool is_damaged = false;  ///< A segment after `tail.end` is missing.
};

Task<Tail> LogReader::read(const Context& context) {
  constexpr int kMaxAttempts = 10;
  std::optional<Place> previous_end;
  for (int attempt = 0; attempt < kMaxAttempts; ++attempt) {
    if (!checkpoint_) {
      GODWIT_CO_TRY(checkpoint_, co_await load_checkpoint(context));
    }
    GODWIT_CO_CHECK(co_await fetch_segments(context, from_message(checkpoint_->replay_from())));
    // While the checkpoint exists, no later segment has been collected.
    const std::string key = manifest_key(from_message(checkpoint_->place()));
    GODWIT_CO_TRY(const bool is_current, co_await objects_.exists(context, key));
    if (!is_current) {
      checkpoint_.reset();
      found_.clear();
      continue;
    }
    Walk result = walk();
    if (!result.is_damaged) co_return std::move(result.tail);
    // A listing is not atomic, so it can miss a segment that is being written, but not twice.
    if (std::exchange(previous_end, result.tail.end) == result.tail.end) {
      co_return fail(Code::corrupted, fmt::format("the log is damaged: {} is missing or unreadable",
                                                  segment_key(result.tail.end.next())));
    }
  }
  co_return fail(Code::unavailable,
                 "cannot read the log, because another process keeps changing it");
}

Task<format::Manifest> LogReader::load_checkpoint(const Context& context) {
  const BlockSink sink = [this](format::Block block) { return loader_.add(std::move(block)); };
  std::vector<Place> tried;
  while (true) {
    GODWIT_CO_TRY(std::vector<Place> places, co_await list_checkpoints(context, objects_));
    if (places.empty()) co_return fail(Code::not_found, "the store has no log");
    // Another process can replace all checkpoints while this one reads them.
    if (places == tried)
      co_return fail(Code::corrupted, "the log is damaged: no checkpoint is readable");
    tried = std::move(places);
    for (const Place& place : tried) {
      is_fallback_ = place != tried.front();
      auto manifest = co_await read_manifest(context, objects_, place);
      if (!manifest && !is_unusable(manifest.error())) co_return manifest;
      if (!manifest) continue;
      GODWIT_CO_TRY(const bool needs_rows, co_await loader_.begin(*manifest));
      if (!needs_rows) co_return manifest;
      auto loaded = co_await read_rows(context, objects_, *manifest, sink);
      if (loaded) co_return manifest;
      if (!is_unusable(loaded.error())) co_return fail(std::move(loaded).error());
    }
  }
}

Task<void> LogReader::fetch_segments(const Context& context, const Place& first) {
  constexpr std::size_t kConcurrentReads = 16;
  GODWIT_CO_TRY(const Place holder, co_await objects_.find_holder(context, first));
  GODWIT_CO_TRY(const auto listed, co_await objects_.list(context, kSegmentKeys, holder));
  const auto fetch = [&](std::size_t index) -> Task<void> {
    const auto& [key, place, modified] = listed[index];
    const bool is_known = found_[place] && !objects_.has_files();  // A file may have grown.
    if (is_known || place.number == 0) co_return Result<void>();
    const auto bytes = co_await objects_.read(context, key, kMaxSegmentSize);
    if (!bytes) co_return is_unusable(bytes.error()) ? Result<void>() : fail(bytes.error());
    GODWIT_CO_TRY(std::vector<StoredSegment> segments, decode_segments(*bytes, place));
    for (StoredSegment& stored : segments) {
      const Place own = stored.place();
      if (index + 1 == listed.size() || own < listed[index + 1].place)
        found_[own] = std::move(stored.segment);
    }
    co_return Result<void>();
  };
  co_return co_await for_each_index(context.world(), listed.size(), kConcurrentReads, fetch);
}

/// Without seals, the newest run that has a first segment continues the log, and each first segment
/// says where the preceding run ends. Returns those ends by the following run.
std::map<RunId, Place> LogReader::recorded_ends(const RunId& first) const {
  std::map<RunId, Place> ends;
  std::optional<RunId> wanted;
  for (const auto& [place, segment] : std::views::reverse(found_)) {
    if (place.run <= first) break;
    if (place.number != 1 || !segment || place.run != wanted.value_or(place.run)) continue;
    wanted = (ends[place.run] = from_message(segment->predecessor())).run;
  }
  return ends;
}

LogReader::Walk LogReader::walk() const {
  using Kind = SegmentSummary::Kind;
  const Place first = from_message(checkpoint_->replay_from());
  Walk walk{.tail = {.checkpoint = *checkpoint_,
                     .end = {first.run, first.number - 1},
                     .is_fallback = is_fallback_}};
  Tail& tail = walk.tail;
  const auto ends =
      objects_.fencing() != Fencing::seals ? recorded_ends(first.run) : std::map<RunId, Place>();
  while (true) {
    std::vector<SegmentSummary> summaries;
    for (auto at = found_.upper_bound(tail.end);
         at != found_.end() && at->first.run == tail.end.run; ++at) {
      const auto& [place, segment] = *at;
      const Kind kind = !segment                   ? Kind::damaged
                        : segment->has_successor() ? Kind::seal
                                                   : Kind::intact;
      summaries.push_back({place.number, kind, segment ? segment->last_durable() : 0});
    }
    RunEnd end = find_end(tail.end.number, summaries);
    std::optional<RunId> successor;
    if (const auto recorded = ends.upper_bound(tail.end.run); recorded != ends.end()) {
      // Later segments of this run were not acknowledged, so their state does not matter.
      const Place& last = recorded->second;
      end.is_damaged = last.run != tail.end.run || last.number > end.last || last < tail.end;
      if (!end.is_damaged) end.last = last.number;
      successor = recorded->first;
    }
    while (tail.end.number < end.last)
      tail.segments.push_back(*found_.at(tail.end = tail.end.next()));
    walk.is_damaged = end.is_damaged;
    if (walk.is_damaged) return walk;
    if (const auto seal = found_.find(tail.end.next()); !successor && seal != found_.end()) {
      tail.segments.push_back(*seal->second);
      successor = from_message(seal->second->successor()).run;
    }
    if (!successor) break;
    walk.is_damaged = *successor <= tail.end.run;
    if (walk.is_damaged) return walk;
    tail.end = {*successor, 0};
  }

  walk.is_damaged = tail.end < from_message(checkpoint_->log_end());
  for (const auto& [place, segment] : found_) {
    if (place.run <= tail.end.run) continue;
    if (place.number == 0) tail.later_claims.push_back(place.run);
    // Nothing leads to this run, although it has had a first segment.
    const bool is_seal = segment && segment->has_successor();
    walk.is_damaged |= !is_seal && (place.number == 1 || (segment && segment->last_durable() > 0));
  }
  return walk;
}

}  // namespace godwit::log

#pragma once

#include <cstdint>
#include <span>

// The decisions of opening a store: where its log ends, and the source of the catalog.
namespace godwit::log {

/// An object under the name of a segment.
struct SegmentSummary {
  enum class Kind : std::uint8_t { intact, seal, damaged };
  std::uint64_t number = 0;
  Kind kind = Kind::intact;
  std::uint64_t last_durable = 0;  ///< the last segment that was acknowledged when this was sent
};

struct RunEnd {
  std::uint64_t last = 0;   ///< the last segment before the first gap or the seal
  bool is_damaged = false;  ///< a segment that may have been acknowledged is missing or damaged
};

/// Returns where a run ends. Several segments can be in flight, so a crash can leave a gap. A gap
/// is damage only if a later segment shows that the missing segment was acknowledged.
/// REQUIRES: `segments` are those after the segment `known`, ordered by number.
[[nodiscard]] constexpr RunEnd find_end(std::uint64_t known,
                                        std::span<const SegmentSummary> segments) {
  RunEnd end{.last = known};
  for (const SegmentSummary& segment : segments) {
    const bool is_next = segment.number == end.last + 1;
    if (is_next && segment.kind == SegmentSummary::Kind::seal) break;
    if (is_next && segment.kind == SegmentSummary::Kind::intact) ++end.last;
    if (is_next && segment.kind == SegmentSummary::Kind::damaged) end.is_damaged = true;
    if (segment.last_durable > end.last) end.is_damaged = true;
  }
  return end;
}

enum class LogState : std::uint8_t {
  absent,   ///< The store has no marker, no checkpoint and no segment.
  damaged,  ///< No checkpoint is readable, or an acknowledged segment is missing.
  intact
};

enum class CatalogState : std::uint8_t {
  absent,
  contained,  ///< The log contains the catalog's position.
  ahead,      ///< The catalog's history contains the log's end, as after a restore of the store.
  diverged    ///< Neither holds, because another process has continued the log from earlier on.
};

enum class OpenStep : std::uint8_t {
  replay,   ///< Bring the catalog to the end of the log. A diverged catalog jumps there.
  rewrite,  ///< Rewrite the log from the catalog, and compare the store's listing.
  refill,   ///< Take the rows from another store, as an incomplete store.
  adopt,    ///< Begin a log. A primary imports the objects, and a target compares them.
  refuse    ///< Leave the store to an operator, because its versions and locks are unknown.
};

struct OpenFacts {
  LogState log = LogState::absent;
  CatalogState catalog = CatalogState::absent;
  bool is_in_group = false;       ///< of several stores
  bool has_other_source = false;  ///< another member has a log, in which this store is a target
};

/// Returns how to open a store.
[[nodiscard]] constexpr OpenStep open_step(const OpenFacts& store) {
  const bool is_ahead = store.catalog == CatalogState::ahead;
  // A restored store must not claim the writes whose bodies only the other stores still have.
  if (store.log == LogState::intact && (store.is_in_group || !is_ahead)) return OpenStep::replay;
  if (is_ahead) return OpenStep::rewrite;
  if (store.log == LogState::absent) return OpenStep::adopt;
  return store.has_other_source && store.catalog == CatalogState::absent ? OpenStep::refill
                                                                         : OpenStep::refuse;
}

}  // namespace godwit::log

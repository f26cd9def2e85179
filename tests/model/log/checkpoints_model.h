#pragma once

#include <cstdint>

#include "model/log/search.h"

// The checkpoints and segments of one store, with the real log/open_step.h. See README.md.
namespace godwit::log::model::checkpoints {

/// A planted mistake. The prefix `draft` marks a mistake of the log's first design.
enum class Mutant : std::uint8_t {
  none,
  acknowledges_out_of_order,
  collects_segment_with_inline_body,
  collects_up_to_newest_checkpoint,
  keeps_one_checkpoint,
  trusts_checkpoint_without_reading,
  never_renews_checkpoints,
  takes_gap_for_end,
  takes_every_gap_for_damage,
  appends_to_unlinked_file,
  trusts_log_behind_catalog,
  adopts_store_with_marker,
  keeps_no_reserve,
  puts_use_the_reserve,
  draft_rewrites_log_from_diverged_catalog,
  draft_collects_unapplied_entries
};

/// The maximum number of each event in a history.
struct Budget {
  std::uint8_t writes = 0;
  std::uint8_t bad_writes = 0;           ///< A checkpoint is damaged on its way to the store.
  std::uint8_t damaged_checkpoints = 0;  ///< later, in the store
  std::uint8_t damaged_segments = 0;     ///< that a later segment names as durable
  std::uint8_t periods = 0;  ///< A lifecycle rule deletes the objects of the previous period.
  std::uint8_t wipes = 0;    ///< Another program deletes the log, with or without the marker.
  std::uint8_t restores = 0;
  std::uint8_t fillings = 0;  ///< The store has no space left until a delete.
};

/// Visits every state that `budget` permits, and asks in each what a new process would open, with
/// and without the catalog. Checks that the result has every acknowledged entry, or is refused, and
/// that only damage to segments leads to a refusal. Checks that a full store accepts a delete.
[[nodiscard]] Exploration explore(Budget budget, Mutant mutant = Mutant::none);

}  // namespace godwit::log::model::checkpoints

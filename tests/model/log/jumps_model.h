#pragma once

#include <cstdint>

#include "model/log/search.h"

// Logs that diverge and meet again, with the real log/position.h and log/jump.h. See README.md.
namespace godwit::log::model::jumps {

/// A planted mistake. The prefix `draft` marks a mistake of the log's first design.
enum class Mutant : std::uint8_t {
  none,
  identifies_epoch_by_number,
  omits_rows_of_target,
  omits_rows_of_primary,
  sets_nothing_aside,
  sets_common_writes_aside,
  forgets_horizon_of_primary,
  releases_before_own_log_has_handover,
  replay_gets_new_time,
  replays_no_deletes,
  draft_has_no_tombstones,
  draft_replays_unconditionally
};

/// The maximum number of each event in a history.
struct Budget {
  std::uint8_t stores = 2;
  std::uint8_t writes = 0;
  std::uint8_t epochs = 0;    ///< each begins at any store, which has not heard of the others
  std::uint8_t expiries = 0;  ///< of a tombstone that a member still needs
};

/// Visits every state of an `async` group with automatic replay that `budget` permits. Checks that
/// a jump yields the primary's rows, that no store drops the latest put, and that the latest write
/// wins in the end. After an expiry, that write may await review instead, or be a lost delete.
[[nodiscard]] Exploration explore(Budget budget, Mutant mutant = Mutant::none);

}  // namespace godwit::log::model::jumps

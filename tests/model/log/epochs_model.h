#pragma once

#include <cstdint>

#include "model/log/search.h"

// Commits, named targets and the procedure that begins an epoch, on three stores. See README.md.
namespace godwit::log::model::epochs {

/// A planted mistake. The prefix `draft` marks a mistake of the log's first design.
enum class Mutant : std::uint8_t {
  none,
  commits_without_bodies,
  commits_without_own_append,
  acknowledges_after_promise,
  names_before_requiring,
  names_before_caught_up,
  commits_before_drop_is_recorded,
  promotes_unnamed_target,
  applies_entries_without_bodies,
  swaps_without_comparing,
  keeps_named_targets,
  follows_unrecorded_epoch,
  starts_without_asking,
  draft_names_target_without_promise,
  draft_promises_only_a_number,
  draft_trusts_restored_promise,
  draft_starter_follows_entries_first
};

/// The first state, and how often each event may happen in one history.
struct Budget {
  std::uint8_t named = 0b010;  ///< the synchronous targets of store 0, as a set
  std::uint8_t writes = 0;
  std::uint8_t elections = 0;
  std::uint8_t exchanges = 0;  ///< additions and drops of synchronous targets
  std::uint8_t restores = 0;   ///< of the primary's machine, to an earlier snapshot
};

/// Visits every state within `budget`. Checks that every named target could take over with
/// all commits (G4), and that no epoch and no commit omits an earlier commit (G1).
[[nodiscard]] Exploration explore(Budget budget, Mutant mutant = Mutant::none);

}  // namespace godwit::log::model::epochs

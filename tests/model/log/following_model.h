#pragma once

#include <cstdint>

#include "model/log/search.h"

// A target that follows its primary, with the real log/recovery_point.h. See README.md.
namespace godwit::log::model::following {

/// A planted mistake. The prefix `draft` marks a mistake of the log's first design.
enum class Mutant : std::uint8_t {
  none,
  applies_entries_without_bodies,
  applies_uncommitted_entries,
  collects_bodies_of_unapplied_entries,
  advances_all_buckets_together,
  pins_nothing,
  waits_for_refused_body,
  applies_hole_before_noting_it,
  hole_counts_as_copied,
  hole_keeps_every_replaced_body,
  incomplete_store_vouches,
  completes_with_missing_bodies,
  gives_up_without_asking,
  gives_up_without_review,
  waits_for_external_change,
  drops_body_before_its_successor_arrives,
  inferred_change_keeps_nothing,
  draft_target_chooses_its_goal,
  draft_keeps_only_the_replaced_body
};

/// The maximum number of each event in a history.
struct Budget {
  std::uint8_t writes = 0;
  std::uint8_t external_changes = 0;  ///< also large writes that ask for a weaker mode
  std::uint8_t crashes = 0;           ///< of either process
  std::uint8_t refusals = 0;          ///< The target's store refuses a body until a repair.
  std::uint8_t endless_copies = 0;    ///< A body makes progress, but never arrives.
  std::uint8_t emptyings = 0;         ///< of the target's store
  std::uint8_t damages = 0;           ///< of a current body at the primary
};

/// Visits every state within `budget`. Checks that the target's store alone yields a state
/// with its bodies (G3), that status never overstates, that a pinned goal stays reachable, and that
/// each bucket converges on its own without a needless body.
[[nodiscard]] Exploration explore(Budget budget, Mutant mutant = Mutant::none);

}  // namespace godwit::log::model::following

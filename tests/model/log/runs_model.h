#pragma once

#include <cstdint>

#include "model/log/search.h"

// Processes that take turns at the log of one store with conditional creates. See README.md.
namespace godwit::log::model::runs {

/// A planted mistake. The prefix `draft` marks a mistake of the log's first design.
enum class Mutant : std::uint8_t {
  none,
  opens_without_seal,
  collects_seals_with_segments,
  takes_any_conflict_for_own_retry,
  draft_seal_names_no_successor,
  draft_trusts_seal_without_second_look,
  draft_looks_before_append
};

/// Visits every state of three processes that append `entries` entries in all. A process can freeze
/// for any time between two requests. Checks that the log contains every acknowledged entry.
[[nodiscard]] Exploration explore(std::uint8_t entries, Mutant mutant = Mutant::none);

}  // namespace godwit::log::model::runs

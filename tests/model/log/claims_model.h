#pragma once

#include <cstdint>

#include "model/log/search.h"

// Processes that take turns at the log of a store without conditional writes. See README.md.
namespace godwit::log::model::claims {

/// A planted mistake. The prefix `draft` marks a mistake of the log's first design.
enum class Mutant : std::uint8_t {
  none,
  opens_without_waiting,
  reads_log_before_waiting,
  looks_only_for_higher_numbers,
  checks_lease_before_append,
  oldest_run_wins,
  trusts_closed_run_despite_other_claim,
  draft_acknowledges_beyond_the_seal,
  reads_log_before_revoking,
  revokes_only_the_newest_run,
  opens_below_a_higher_claim,
  trusts_a_revoked_claim
};

/// How an opener stops the earlier processes.
enum class Method : std::uint8_t { waiting, revoking };

/// Visits every state of three processes that append `entries` entries in all. A process can freeze
/// for any time between two requests. Checks that the log contains every acknowledged entry.
[[nodiscard]] Exploration explore(Method method, std::uint8_t entries,
                                  Mutant mutant = Mutant::none);

}  // namespace godwit::log::model::claims

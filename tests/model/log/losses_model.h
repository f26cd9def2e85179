#pragma once

#include <cstdint>

#include "model/log/search.h"

// Applications during an `async` failover with lost writes. See README.md.
namespace godwit::log::model::losses {

/// A planted mistake. The prefix `draft` marks a mistake of the log's first design.
enum class Mutant : std::uint8_t {
  none,
  protection_waits_for_nobody,
  successor_replays_no_protection,
  returning_store_replays_no_protection,
  returning_store_copies_rows,
  accepts_writes_after_a_loss,
  serves_requests_that_have_waited,
  restart_ends_the_refusal,
  planned_stop_leaves_targets_in_sync,
  draft_protection_waits_for_best_target,
  draft_copies_row_that_tightens,
  draft_successor_replays_every_protection
};

/// Visits every state of a primary with two targets and two clients. A backup tool writes a pack
/// and then its index. An administrator deletes a secret, makes the bucket public, narrows that
/// policy, and removes it. Checks that no index lacks its pack, that the secret is never public,
/// that the bucket stays private, and that a planned stop loses nothing.
[[nodiscard]] Exploration explore(Mutant mutant = Mutant::none);

}  // namespace godwit::log::model::losses

#pragma once

#include <cstdint>

#include "model/log/search.h"

// Jobs with empty disks that reach different stores, with the real log/start_plan.h. See README.md.
namespace godwit::log::model::jobs {

enum class Mode : std::uint8_t {
  semi_sync,  ///< A commit needs any two of three stores.
  degrade     ///< A commit needs the stores that the log names, which can be one store.
};

/// A planted mistake. The prefix `draft` marks a mistake of the log's first design.
enum class Mutant : std::uint8_t {
  none,
  starts_with_too_few_stores,
  commits_inherited_entries_by_counting,
  reads_ignore_promises,
  overlooks_a_reverted_drop,
  trusts_members_despite_a_later_promise,
  draft_promises_only_at_successor,
  draft_ranks_logs_by_received_position,
  draft_ranks_logs_before_sealing,
  draft_reads_without_an_epoch,
  draft_fails_over_during_a_drop
};

/// The maximum number of each event in a history.
struct Budget {
  std::uint8_t epochs = 0;
  std::uint8_t writes = 0;
  std::uint8_t member_changes = 0;
  std::uint8_t overlaps = 0;  ///< A job starts while the previous one still writes.
};

/// Visits every state within `budget`. A job can be killed between any two requests. Checks
/// that no commit and no read omits a write that an earlier job has committed or read (G1).
[[nodiscard]] Exploration explore(Mode mode, Budget budget, Mutant mutant = Mutant::none);

}  // namespace godwit::log::model::jobs

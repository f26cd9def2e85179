#pragma once

#include <cstdint>

#include "model/log/search.h"

// One key in one store, with the real decisions of log/install_step.h. See ../README.md.
namespace godwit::log::model::installer {

enum class StoreKind : std::uint8_t {
  unconditional,
  conditional_create,  ///< honours If-None-Match, but no condition on an overwrite or a delete
  conditional,
  directory  ///< has no late requests, but a power cut can undo any change since the last sync
};

/// A planted mistake. The prefix `draft` marks a mistake of the log's first design.
enum class Mutant : std::uint8_t {
  none,
  overwrites_referenced_body,
  overwrites_unknown_object,
  omits_conditions,
  timeout_leaves_name_settled,
  crash_leaves_name_settled,
  trusts_spare_found_at_start,
  trusts_content_of_copy,
  imports_own_orphan,
  names_file_before_sync,
  releases_body_of_refused_name,
  insists_on_refused_name,
  installs_without_tenure,
  commit_counts_as_installed,
  draft_names_spare_by_body,
  draft_unsettles_only_names_with_entries,
  draft_stages_in_place_by_conditional_create,
  draft_forgets_obsolete_body,
  draft_syncs_only_before_release
};

/// The maximum number of each event in a history.
struct Budget {
  std::uint8_t writes = 0;
  std::uint8_t crashes = 0;
  std::uint8_t timeouts = 0;
  std::uint8_t foreign_writes = 0;
  std::uint8_t refusals = 0;  ///< From then on, the store refuses every change of the key's name.
};

/// Visits every state within `budget`. Checks that no referenced body is lost, that a store
/// with conditions loses no object of another program, and that each state converges without
/// faults.
[[nodiscard]] Exploration explore(StoreKind store, Budget budget, Mutant mutant = Mutant::none);

}  // namespace godwit::log::model::installer

#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/result.h"
#include "cli/service_view.h"
#include "godwit/review.h"

// Formats as text the daemon's object versions and review items (cases an operator must decide).
namespace godwit::cli {

/// Formats a table of items, each with a `group` field, followed by the available actions. Sums up
/// set-aside writes by their folder below `prefix`.
[[nodiscard]] std::string review_view(const ServiceJson& items, const std::string& prefix = {});

/// Selects the items that support `action` and match `names` (IDs or keys; empty means all).
/// Errors: not_found if a name matches nothing; invalid_argument if a named ID does not support the
/// action, the selection mixes kinds, or it would restore two versions of a key.
[[nodiscard]] Result<ServiceJson> choose_items(const ServiceJson& items, ReviewAction action,
                                               const std::vector<std::string>& names);

/// Formats a table of one key's versions.
[[nodiscard]] std::string versions_view(const ServiceJson& versions);

/// Running totals of `godwit restore`, or of its dry run.
struct RestoreCounts {
  bool dry_run = false;
  std::string at = {};  ///< the point in time; empty if a version was named
  std::uint64_t restored = 0;
  std::uint64_t removed = 0;
  std::uint64_t failed = 0;
  Bytes bytes = 0;  ///< total size of the restored objects

  void add(const ServiceJson& step);
};

/// Formats one key's part of a restore: "would restore  KEY  (5 B, written TIME)", or its error.
[[nodiscard]] std::string step_view(const ServiceJson& step, const RestoreCounts& counts);
/// Formats the summary: "restored 2 objects (10 B) as of TIME, removed 1, 1 FAILED".
[[nodiscard]] std::string restore_view(const RestoreCounts& counts);

}  // namespace godwit::cli

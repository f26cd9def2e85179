#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/result.h"
#include "cli/service_view.h"
#include "godwit/review.h"

// The review list and older versions on the command line. Pure: from a daemon's answers to text.
namespace godwit::cli {

/// A table of items, each with its `group`, and below it what can be done about their kinds.
[[nodiscard]] std::string review_view(const ServiceJson& items);

/// Those of `items` that take `action` and that `names` mean, each an id or a key; no names: all.
/// Failure: not_found for a name that means none. invalid_argument for an id that does not take the
/// action, and where it is not clear what is meant: conflicts and removals at once, or two versions
/// of one key to be restored.
[[nodiscard]] Result<ServiceJson> choose_items(const ServiceJson& items, ReviewAction action,
                                               const std::vector<std::string>& names);

/// A table of the versions of one key.
[[nodiscard]] std::string versions_view(const ServiceJson& versions);

/// What a restore has done so far, or would do.
struct RestoreCounts {
  bool dry_run = false;
  std::string at = {};  ///< the time that was meant; "": a version was named
  std::uint64_t restored = 0;
  std::uint64_t removed = 0;
  std::uint64_t failed = 0;
  Bytes bytes = 0;  ///< of what is restored

  void add(const ServiceJson& step);
};

/// "would restore  KEY  (5 B, written TIME)"; with its error where it has failed.
[[nodiscard]] std::string step_view(const ServiceJson& step, const RestoreCounts& counts);
/// "restored 2 objects (10 B) as of TIME, removed 1, 1 FAILED".
[[nodiscard]] std::string restore_view(const RestoreCounts& counts);

}  // namespace godwit::cli

#pragma once

#include <optional>

#include "store/store.h"
#include "transfer/options.h"
#include "transfer/progress.h"

namespace godwit::transfer {

/// The result of comparing two stores. Each key is counted in exactly one class.
struct VerifySummary {
  std::uint64_t total = 0;          ///< keys seen on either side, after filters
  std::uint64_t same = 0;           ///< equal, as far as the requested verification level checks
  std::uint64_t unproven = 0;       ///< same size, but the content could not be compared
  std::uint64_t missing = 0;        ///< only in the source
  std::uint64_t extra = 0;          ///< only in the target
  std::uint64_t different = 0;      ///< size or content differs
  std::uint64_t doubtful = 0;       ///< possibly corrupted by a power loss (listing level only)
  std::uint64_t metadata_only = 0;  ///< only the metadata differs (checksum level and up)
  std::uint64_t unreadable = 0;     ///< one side could not be read; the event has the error
  Bytes bytes_read = 0;
  std::optional<Error> listing_error;
  std::optional<Error> interrupted;
  Duration elapsed{};

  /// Returns true if the run completed and found no problem.
  [[nodiscard]] bool clean() const;
};

/// Compares two stores and reports every difference to `observer`. Changes nothing.
///
/// The `listing` level only lists. `checksum` adds a HEAD per object on each side, and reads the
/// objects without a comparable checksum. `content` reads every object on both sides.
/// Errors: invalid_argument, cancelled. A failed listing is reported in the summary.
[[nodiscard]] Task<VerifySummary> verify(const Context& context, Store& source, Store& target,
                                         const VerifyOptions& options, Observer& observer);

struct RepairSummary {
  VerifySummary found;
  Progress progress;                    ///< the copies and deletes made
  std::optional<Error> delete_refused;  ///< as in SyncSummary
};

/// Verifies, and copies objects that are missing, unreadable, different in content or metadata, or
/// suspect after a power loss. Can delete target-only objects, but never if the source is empty.
[[nodiscard]] Task<RepairSummary> repair(const Context& context, Store& source, Store& target,
                                         const RepairOptions& options, Observer& observer);

}  // namespace godwit::transfer

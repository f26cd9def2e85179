#pragma once

#include <optional>

#include "store/store.h"
#include "transfer/options.h"
#include "transfer/progress.h"

namespace godwit::transfer {

/// The result of a sync. Failures of single objects are counted in `Progress::failed`.
struct SyncSummary {
  Progress progress;
  /// Set if a listing failed. The objects listed so far were copied, and nothing was deleted.
  std::optional<Error> listing_error;
  /// Why target-only objects were not deleted: an empty source, too many deletes or failed copies.
  std::optional<Error> delete_refused;
  /// Set if the run was cancelled or timed out. Another run continues the work.
  std::optional<Error> interrupted;
  Duration elapsed{};
};

/// Makes the target match the source: merge-joins the two listings, copies the objects that differ,
/// and optionally deletes target-only objects at the end (see `Extras`).
///
/// Safe to interrupt and rerun: writes are atomic, and a rerun skips finished objects and resumes
/// multipart copies. Memory use is bounded by the options. Costs one LIST per 1000 keys on each
/// side, a GET and a PUT per copied object, and a HEAD per deleted object.
/// Use only on the event loop thread.
/// Errors before any change: precondition_failed if this machine is already syncing the pair;
/// invalid_argument if the stores overlap.
[[nodiscard]] Task<SyncSummary> sync(const Context& context, Store& source, Store& target,
                                     const SyncOptions& options, Observer& observer);

}  // namespace godwit::transfer

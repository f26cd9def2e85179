#pragma once

#include <functional>
#include <memory>
#include <string>

#include "store/store.h"
#include "transfer/checkpoint.h"
#include "transfer/options.h"
#include "transfer/progress.h"
#include "transfer/slots.h"

namespace godwit::transfer {

/// The source and target of a transfer.
struct StorePair {
  Store& source;
  Store& target;
};

/// Returns true if the target can copy from the source server-side.
[[nodiscard]] bool same_service(const StorePair& stores);

/// A callback that adjusts the PUT options of a copy, given the source version being copied.
using Annotate = std::function<void(const ObjectInfo& source, PutOptions& copy)>;

/// A condition on the target object that a copy replaces (RFC 9110, 13.1).
struct Precondition {
  Condition condition = Condition::none;
  std::string etag;  ///< for Condition::matches
};

/// The limits, counters and settings that all object copies of one sync run share.
struct CopyResources {
  World& world;
  Slots& slots;  ///< concurrency limit; a copy takes more slots for parallel parts
  Progress& progress;
  Observer& observer;
  const Annotate* annotate = nullptr;     ///< if null, copies keep the source's metadata
  BandwidthLimiter* bandwidth = nullptr;  ///< if set, replaces `TransferOptions::bandwidth`
};

/// Copies whole objects from one store to another, using the first method that applies:
/// 1. A multipart copy, if the source is a multipart object, is too large for one PUT, or is large
///    and has no content ETag. Keeps the source's part boundaries and resumes from a checkpoint.
///    Within one service, the parts are copied server-side. If the source is replaced meanwhile,
///    `copy` cuts the parts from one GET instead.
/// 2. A server-side copy, if both stores are on the same service.
/// 3. One GET streamed into one PUT.
/// A copy is verified before it succeeds, by comparing content ETags, or by checking a hash of the
/// transferred data against whichever store has a content ETag. Method 3 cannot check the ETag of
/// a multipart source whose parts have unequal sizes, or a size that the store does not report.
/// Copies may run concurrently on the event loop thread.
class Copier {
 public:
  Copier(StorePair stores, const TransferOptions& options, const CopyResources& resources);
  Copier(Copier&&) = delete;
  ~Copier();

  /// Copies the listed source object `entry` to `target_key` and returns the bytes transferred,
  /// which are also added to `progress.bytes`. Afterwards the target holds either its previous
  /// version or a version that the source had during the call. A single-request server-side copy
  /// ignores `replaced`.
  /// Errors, in addition to the stores' own:
  /// - not_found if the source was deleted, or (retryable) if the upload was aborted externally.
  /// - corrupted if verification failed. A target that verifies before committing stays unchanged.
  /// - precondition_failed if `replaced` is not met.
  [[nodiscard]] Task<Bytes> copy(const Context& context, const ListEntry& entry,
                                 const std::string& target_key, const Precondition& replaced = {});

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace godwit::transfer

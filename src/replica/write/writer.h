#pragma once

#include "replica/copy/version_merger.h"
#include "replica/write/versioned_write.h"

namespace godwit::replica {

/// Executes the operations of clients: lock the key, check the precondition, save the old
/// version, log the write in the catalog, send the write to the store, and log the result.
class Writer {
 public:
  Writer(ReplicaCore& core, StoreTrust& trust, IntentLog& intents, Fetcher& fetcher,
         VersionMerger& merger, Reconciler& reconciler, History& history, Holes& holes)
      : core_(core),
        trust_(trust),
        intents_(intents),
        fetcher_(fetcher),
        merger_(merger),
        reconciler_(reconciler),
        components_{core, trust, intents, fetcher, reconciler, history, holes} {}

  /// Executes `request` durably. The write replaces all locally known versions of its key, and
  /// those that `request.replaced` covers. After an error, a fully buffered body can be reused for
  /// a put to another replica. Errors: also those of the operation and of `transfer::put_body`;
  /// precondition_failed.
  [[nodiscard]] Task<Written> apply(const Context& context, const ClientWrite& request,
                                    const Replication& replication) {
    return request.body() != nullptr ? put(context, request, replication)
                                     : change(context, request, replication);
  }

 private:
  [[nodiscard]] Task<Written> put(const Context& context, const ClientWrite& request,
                                  const Replication& replication);
  [[nodiscard]] Task<Written> change(const Context& context, const ClientWrite& request,
                                     const Replication& replication);
  [[nodiscard]] Task<Held> prepare(const Context& context, const ClientWrite& request);
  [[nodiscard]] Task<void> publish(const Context& context, const Held& held);
  [[nodiscard]] Task<void> archive_current(const Context& context, const Held& held);
  [[nodiscard]] Task<catalog::VersionVector> merge_stored(const Context& context, const Held& held,
                                                          transfer::PrefetchedBody& body,
                                                          Metadata& metadata);
  [[nodiscard]] Task<bool> is_superseded(const Context& context, const Held& held, HybridTime time);

  ReplicaCore& core_;
  StoreTrust& trust_;
  IntentLog& intents_;
  Fetcher& fetcher_;
  VersionMerger& merger_;
  Reconciler& reconciler_;
  const VersionedWrite::Components components_;
};

}  // namespace godwit::replica

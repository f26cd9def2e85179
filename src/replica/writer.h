#pragma once

#include "replica/history.h"
#include "replica/version_merger.h"

namespace godwit::replica {

/// Executes the puts and deletes of clients: lock the key, check the precondition, save the old
/// version, log the write in the catalog, send the write to the store, and log the result.
class Writer {
 public:
  Writer(ReplicaCore& core, StoreTrust& trust, IntentLog& intents, Fetcher& fetcher,
         VersionMerger& merger, Reconciler& reconciler, VersionKeeper& version_keeper)
      : core_(core),
        trust_(trust),
        intents_(intents),
        fetcher_(fetcher),
        merger_(merger),
        reconciler_(reconciler),
        history_{core, trust, intents, fetcher, reconciler, version_keeper} {}

  /// Writes an object durably. Errors: also those of `transfer::put_body`; precondition_failed.
  /// After an error, a fully buffered body can be reused for a put to another replica.
  [[nodiscard]] Task<Written> put(const Context& context, const std::string& key,
                                  const PutRequest& request);
  /// Deletes an object, and succeeds if the key is absent. The delete replaces all locally known
  /// versions and the versions that `replaced` covers. In a bucket with S3 versioning, see
  /// History::execute. Errors: also precondition_failed.
  [[nodiscard]] Task<Written> remove(const Context& context, const std::string& key,
                                     const std::optional<Expected>& expected,
                                     const catalog::VersionVector& replaced, WriteGuard guard,
                                     HistoryWrite options);

 private:
  [[nodiscard]] Task<Held> prepare(const Context& context, const std::string& key,
                                   const std::optional<Expected>& expected, const WriteGuard& guard,
                                   const transfer::Uploaded* upload = nullptr);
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
  const History::Components history_;
};

}  // namespace godwit::replica

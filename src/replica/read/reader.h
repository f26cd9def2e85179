#pragma once

#include "replica/copy/integrity.h"
#include "replica/copy/version_merger.h"
#include "replica/write/applier.h"

namespace godwit::replica {

/// Serves reads. Checks each response of the store against the catalog. On a mismatch, locks the
/// key, makes store and catalog agree, and reads again. Otherwise takes no lock.
class Reader {
 public:
  Reader(ReplicaCore& core, StoreTrust& trust, const IntentLog& intents, const Fetcher& fetcher,
         VersionMerger& merger, Reconciler& reconciler, Applier& applier)
      : core_(core),
        trust_(trust),
        intents_(intents),
        fetcher_(fetcher),
        merger_(merger),
        reconciler_(reconciler),
        applier_(applier) {}

  /// Reads the version that the conflict policy selects. The body verifies its bytes (integrity.h).
  /// A hole is read from another store (hole_reader.h). Errors: also not_found.
  [[nodiscard]] Task<ReadResult> get(const Context& context, const std::string& key,
                                     const GetOptions& options, IfDamaged action);
  /// Like `get`, without the body.
  [[nodiscard]] Task<Head> head(const Context& context, const std::string& key);
  /// Like `head`, but describes the stored object even if `get` would merge several versions, and
  /// does not wait until the store has been checked for a rollback (StoreTrust).
  [[nodiscard]] Task<Head> head_stored(const Context& context, const std::string& key);
  /// Returns this replica's response to a quorum read: the key's versions, checked at the store.
  [[nodiscard]] Task<Vote> vote(const Context& context, const std::string& key);
  /// Returns the next page of kHistoryKeys, which includes every acknowledged write.
  /// Errors: also unavailable while the catalog is being built.
  [[nodiscard]] Task<std::vector<ListEntry>> list_versions(const Context& context,
                                                           const ListOptions& range);

  /// Waits until the catalog's rows include every acknowledged write, except for the keys that this
  /// call returns. Those keys have in-doubt writes, so only `head_stored` knows their state.
  [[nodiscard]] Task<std::set<std::string>> settle_catalog(const Context& context) const;

 private:
  [[nodiscard]] Task<ReadResult> get_system_record(const Context& context, const std::string& key,
                                                   GetOptions options);
  [[nodiscard]] Task<std::optional<catalog::KeyState>> find_hole(const Context& context,
                                                                 const std::string& key);
  [[nodiscard]] Task<ReadResult> read_elsewhere(const Context& context, const std::string& key,
                                                const GetOptions* options, Error error);
  [[nodiscard]] Task<bool> needs_merge(const Context& context, const std::string& key);

  ReplicaCore& core_;
  StoreTrust& trust_;
  const IntentLog& intents_;
  const Fetcher& fetcher_;
  VersionMerger& merger_;
  Reconciler& reconciler_;
  Applier& applier_;
};

}  // namespace godwit::replica

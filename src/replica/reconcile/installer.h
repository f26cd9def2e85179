#pragma once

#include "replica/reconcile/holes.h"
#include "replica/reconcile/importer.h"

namespace godwit::replica {

/// Writes the versions that the catalog lists to the store. Also handles a key that the store
/// rejects, and a version that no store holds any more.
class Installer {
 public:
  Installer(ReplicaCore& core, IntentLog& intents, Fetcher& fetcher, Importer& importer,
            Holes& holes)
      : core_(core), intents_(intents), fetcher_(fetcher), importer_(importer), holes_(holes) {}

  [[nodiscard]] Holes& holes() { return holes_; }

  /// Writes `version` to the store, or deletes the object if `version` is absent, and records the
  /// result. Returns the object's attributes.
  /// REQUIRES: the catalog has durably logged the intent to write `version` (IntentLog).
  [[nodiscard]] Task<catalog::StoredObject> install(const Context& context, const Held& held,
                                                    const std::optional<catalog::Version>& version,
                                                    const transfer::Precondition& replaced,
                                                    const Fetcher::Source& source);
  /// Repairs a key: replaces `object` (null: none) with version `expected`, or deletes if absent.
  /// Leaves a hole if the store refuses that.
  [[nodiscard]] Task<void> restore(const Context& context, const Held& held,
                                   const std::optional<catalog::Version>& expected,
                                   const ObjectInfo* object, const Fetcher::Source& source);

  /// Logs and writes the state that the key's row already describes. The arguments are as for
  /// `install`.
  [[nodiscard]] Task<catalog::StoredObject> reinstall(const Context& context, const Held& held,
                                                      const transfer::Precondition& replaced,
                                                      const Fetcher::Source& source);

  /// Returns the number of objects repaired because they were missing or unexpected.
  [[nodiscard]] std::uint64_t restored() const { return restored_; }
  /// Returns how many of the `restored` objects were missing.
  [[nodiscard]] std::uint64_t put_back() const { return put_back_; }

 private:
  [[nodiscard]] Task<void> replace_lost(const Context& context, const Held& held,
                                        const catalog::Dot& lost, const ObjectInfo* object);
  [[nodiscard]] Task<void> restore_survivor(const Context& context, const Held& held,
                                            const catalog::Version& survivor,
                                            const catalog::Dot& lost, const ObjectInfo* object);
  [[nodiscard]] Task<catalog::StoredObject> copy_from_current(const Context& context,
                                                              const Fetcher::CopyRequest& retained);

  ReplicaCore& core_;
  IntentLog& intents_;
  Fetcher& fetcher_;
  Importer& importer_;
  Holes& holes_;
  std::uint64_t restored_ = 0;
  std::uint64_t put_back_ = 0;
};

}  // namespace godwit::replica

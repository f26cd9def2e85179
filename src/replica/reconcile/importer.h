#pragma once

#include "replica/copy/fetcher.h"
#include "replica/reconcile/intent_log.h"
#include "replica/state/external_changes.h"

namespace godwit::replica {

/// Updates the catalog to match the store, and counts objects that other programs wrote to a target
/// (unmanaged objects). Never writes the key, because such a program may be writing it too.
class Importer {
 public:
  Importer(ReplicaCore& core, IntentLog& intents, Fetcher& fetcher)
      : core_(core), intents_(intents), fetcher_(fetcher), throttle_(core.options.detection) {}

  /// Records another program's write in the catalog, as a write of this replica at `time`.
  [[nodiscard]] Task<void> import_write(const Held& held, const ObjectInfo& object,
                                        HybridTime time);
  /// Records that `object`, which another program wrote, is the current version of `offer`.
  [[nodiscard]] Task<void> adopt(const Held& held, const ObjectInfo& object,
                                 const catalog::Record& offer);
  /// Records `object` as the current version without discarding `previous`, because the object may
  /// come from a backup. The two versions conflict, so the other stores archive `previous`.
  [[nodiscard]] Task<void> import_as_conflict(const Context& context, const Held& held,
                                              const ObjectInfo& object,
                                              const catalog::Version& previous);
  /// Records another program's delete in the catalog, as a delete by this replica.
  [[nodiscard]] Task<void> import_removal(const Held& held);
  /// Records the delete of a process that has left no catalog. See `kInferredOrigin`.
  [[nodiscard]] Task<void> infer_removal(const Held& held);
  /// Records a group write that the catalog lacks, using the write ID in the object's metadata.
  [[nodiscard]] Task<void> import_version(const Context& context, const Held& held,
                                          const ObjectInfo& object, const Stamp& stamp);
  /// Adds the versions in the store's safety copies to an outdated catalog, and exposes their keys
  /// again. A late write may have replaced such a version, or may still do so. Cost: a listing of
  /// the safety copies, and a HEAD for each.
  [[nodiscard]] Task<void> import_safety_copies(const Context& context, SafetyCopies& copies);
  /// Records the object's size and ETag, or the reason for its absence. Changes no versions.
  [[nodiscard]] Task<void> record_stored(const Held& held, catalog::StoredObject stored);
  /// Counts an object that another program wrote to this target and that was not imported.
  void skip_unmanaged();
  /// Counts an unmanaged object that is being adopted or archived.
  void count_resolved_unmanaged();
  /// Records that this replica is no longer the primary. If other programs write to the store, such
  /// writes are still imported until the next scan completes.
  void record_demotion() { is_former_primary_ = core_.options.detection.others_write; }

  /// The state at the start of a scan.
  struct ScanStart {
    MonoTime time;
    bool was_target = false;
    std::uint64_t skipped = 0;
    std::uint64_t resolved = 0;
  };
  [[nodiscard]] ScanStart begin_scan() const;
  /// Records a completed scan, and returns the number of unmanaged objects that the scan found.
  [[nodiscard]] std::uint64_t end_scan(const ScanStart& start, const ScanReport& report);
  /// Returns true if a full scan is due: after a demotion, after a promotion with unmanaged
  /// objects or with change detection, or to recount unmanaged objects.
  [[nodiscard]] bool needs_scan() const;
  /// Returns true if the last count of unmanaged objects (unknown to the group) is current. In a
  /// store filled before joining the group, every object is unmanaged until a peer's change feed
  /// reports its key.
  [[nodiscard]] bool knows_unmanaged() const {
    return core_.catalog.self().may_vote && !is_count_stale_;
  }
  [[nodiscard]] bool has_unmanaged() const { return has_unmanaged_; }
  /// Returns true if other programs' writes to this store are replicated, rather than ignored.
  [[nodiscard]] bool accepts_writes() const {
    return core_.is_source() || is_former_primary_ || core_.is_seeding();
  }
  /// Returns true if a new primary has yet to import the objects that other programs wrote to its
  /// store while it was a target.
  [[nodiscard]] bool awaits_import() const { return accepts_writes() && has_unmanaged_; }
  /// Returns the epoch for another program's write or delete.
  [[nodiscard]] std::uint32_t epoch() const;

  [[nodiscard]] ExternalChanges& throttle() { return throttle_; }
  [[nodiscard]] const ExternalChanges& throttle() const { return throttle_; }

 private:
  enum class IfLosing : std::uint8_t { skip, record };
  [[nodiscard]] Task<bool> take_version(const Context& context, const Held& held,
                                        const ObjectInfo& object, const Stamp& stamp,
                                        IfLosing action);
  [[nodiscard]] Task<void> import_safety_copy(const Context& context, const ObjectInfo& copy);

  ReplicaCore& core_;
  IntentLog& intents_;
  Fetcher& fetcher_;
  ExternalChanges throttle_;
  bool is_former_primary_ = false;  ///< demoted, but still imports external writes
  bool has_unmanaged_ = false;
  bool is_count_stale_ = false;  ///< unmanaged objects were resolved since the last scan began
  std::uint64_t skipped_ = 0;    ///< number of times that an unmanaged object was skipped
  std::uint64_t resolved_ = 0;   ///< number of unmanaged objects adopted or archived
};

}  // namespace godwit::replica

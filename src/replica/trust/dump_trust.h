#pragma once

#include "replica/format/catalog_dump.h"
#include "replica/state/replica_core.h"
#include "replica/trust/identity.h"

namespace godwit::replica {

/// What a process knows about the dump in one store.
enum class OwnDump : std::uint8_t { unread, absent, read };

/// Relates one store to the dumps of its catalog (group/catalog_dumps.h). A store is *sealed* while
/// its marker names a dump, which proves that no process has used the store since that dump.
///
/// Errors of all calls: those of Identity, of the store and of the catalog.
/// Thread safety: engine executor only; no call may overlap another call that uses `identity`.
class DumpTrust {
 public:
  /// Both arguments must outlive this object.
  DumpTrust(const ReplicaCore& core, Identity& identity) : core_(core), identity_(identity) {}

  /// Records from which state the catalog was restored. Call before the marker is first read.
  void set_origin(const StoreSighting& origin, OwnDump own);
  /// Records the result of Identity::check.
  void observe(Continuity continuity);
  /// Records a comparison that has found every object of the catalog.
  void record_comparison();

  /// Returns the dump that the store's marker names, or 0.
  [[nodiscard]] DumpId seal() const { return identity_.dump(); }
  /// Accepts the restored catalog as current, and unseals the store.
  [[nodiscard]] Task<void> resume(const Context& context);
  /// Unseals the store, whose last check has returned `continuity`. Call before the first write.
  [[nodiscard]] Task<void> unseal(const Context& context, Continuity continuity);
  /// Adds the deletes of the store's dump to an outdated catalog that was not restored from it.
  [[nodiscard]] Task<void> import_deletes(const Context& context);
  /// Returns true if a process has used the intact store after the catalog was dumped. That process
  /// has then deleted the objects that the catalog lists and the store lacks.
  [[nodiscard]] bool explains_absence() const { return was_continued_ && sighting_.is_whole; }

  /// Returns the state of the store for the new dump `id`.
  [[nodiscard]] StoreSighting sighting(DumpId id) const;
  /// Reads the marker again. Errors: also precondition_failed if it is no longer this process's.
  [[nodiscard]] Task<void> check_owner(const Context& context);
  /// Seals the store with the dump `id`. REQUIRES: `check_owner` has succeeded; no write follows.
  [[nodiscard]] Task<void> seal_with(const Context& context, DumpId id);

 private:
  void set_own(OwnDump own);

  const ReplicaCore& core_;
  Identity& identity_;
  StoreSighting sighting_;
  OwnDump own_ = OwnDump::unread;
  std::optional<Continuity> continuity_;  ///< absent until the marker has been read
  bool was_continued_ = false;            ///< see `explains_absence`
};

}  // namespace godwit::replica

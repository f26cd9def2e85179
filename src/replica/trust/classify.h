#pragma once

#include <cstdint>
#include <optional>

#include "catalog/rows.h"
#include "godwit/units.h"
#include "replica/format/stamp.h"

/// Classifies an object that does not match the catalog. Pure; Reconciler acts on the result.
namespace godwit::replica {

enum class Finding : std::uint8_t {
  external,           ///< an external write, to be imported as a write of this replica
  unmanaged,          ///< another program's write at a target (non-primary); left untouched
  unknown_write,      ///< a write of the group that the catalog does not know yet
  replaced_write,     ///< a write of the group that has since been overwritten or deleted
  reused_stamp,       ///< has the ID of a replaced write, but appears to be an external write
  backdated,          ///< an external write that is not newer than the expected version
  possibly_external,  ///< an external write or a restored backup; both versions must be kept
  recorded,           ///< the expected version, with a different ETag
  possibly_recorded,  ///< the expected version or an older one; the content must be compared
  removed             ///< an old copy of an object that has since been deleted
};

/// An object found in a store.
struct FoundObject {
  std::optional<Stamp> stamp;  ///< write ID from the metadata; absent if external or lost
  Bytes size = 0;
  WallTime modified{};
};

/// The catalog's state for the object's key, and the settings that affect classification.
struct KeyRecord {
  std::optional<catalog::Version> expected;  ///< the version that the store should hold, if any
  catalog::StoredObject stored;              ///< the recorded attributes of `expected`
  catalog::VersionVector seen;               ///< covers all known writes, current or replaced
  bool is_at_target = false;                 ///< the store is a target: external writes are ignored
  bool others_write = false;                 ///< other programs are expected to write to the store
  bool has_late_writes = true;  ///< the store may still apply a request that was abandoned
};

/// Marks a store whose contents are not the files that the catalog describes, because the store was
/// emptied, restored from a backup or moved to another disk. Its ETags cannot be trusted.
struct RestoredStore {
  /// Objects modified up to this time (by the store's clock) came from the backup. 1970: none did.
  WallTime made{};
};

/// Returns true if `object` is older than the expected version, or has the same time and size, as a
/// file restored from a backup does.
[[nodiscard]] bool is_backdated(const FoundObject& object, const KeyRecord& record);
/// Returns true if `object`, which has an outdated write ID, appears to be a file edited in place.
[[nodiscard]] bool is_edited(const FoundObject& object, const KeyRecord& record);

/// Classifies an object that differs from the catalog. `copy` is set if the store was restored.
[[nodiscard]] Finding classify(const FoundObject& object, const KeyRecord& record,
                               const std::optional<RestoredStore>& copy);

}  // namespace godwit::replica

#pragma once

#include <cstdint>
#include <optional>

#include "catalog/rows.h"
#include "godwit/units.h"
#include "replica/stamp.h"

/// What an object is where a store shows something else than its catalog expects. Pure: what is
/// done about it is in reconcile.cc.
namespace godwit::replica {

enum class Finding : std::uint8_t {
  external,           ///< others have written it: it becomes a write of this replica
  stray,              ///< the same at a target, of a key that the group lacks: it is left alone
  unheard_write,      ///< the group has written it, and the catalog has not heard of that
  replaced_write,     ///< the group has written it, and has replaced or removed it since
  reused_stamp,       ///< it has the stamp of such a write, and others seem to have put it there
  recorded,           ///< the expected version, under another token
  possibly_recorded,  ///< the expected version or an older one: only its content tells
  removed             ///< an old copy of what was removed since
};

/// An object that a store shows.
struct FoundObject {
  std::optional<Stamp> stamp;  ///< absent: others have written it, or its metadata are lost
  Bytes size = 0;
  WallTime modified{};
};

/// What the catalog knows of its key.
struct KeyRecord {
  std::optional<catalog::Version> expected;  ///< what the store should show; absent: nothing
  catalog::StoredObject stored;              ///< of that version
  catalog::Clock seen;                       ///< all writes that are known, or were replaced
  bool is_of_target = false;    ///< another store is the primary: nobody may replace a version here
  bool others_write = false;    ///< Detection::others_write
  bool has_late_writes = true;  ///< what was sent to the store may land after it was given up
};

/// A store whose files are another copy than those that the catalog speaks of: it was emptied,
/// restored, or moved to another disk. Tokens of its objects prove nothing.
struct StoreCopy {
  /// What was changed up to then came with the copy: by the store's clock; 1970: nothing.
  WallTime made{};
};

/// `copy`: absent for a store that is the one that it was.
[[nodiscard]] Finding classify(const FoundObject& object, const KeyRecord& record,
                               const std::optional<StoreCopy>& copy);

}  // namespace godwit::replica

#pragma once

#include "primary/role/primary_lease.h"

namespace godwit::primary {

/// Returns true if the disk with the tombstones may end with this process: the process has
/// continued from the markers, or is to dump its catalogs, as even a group's first program is.
[[nodiscard]] inline bool is_disk_in_doubt(const LocalNode& node) {
  return node.group.replicas().home().claimed_epoch != 0 || node.group.dumps().is_due();
}

/// Returns true if a `semi_sync` delete must reach every in-sync store. Without the tombstone, the
/// next process would take a remaining object for a committed put.
[[nodiscard]] inline bool deletes_need_spares(const LocalNode& node) {
  return node.group.options().mode == Mode::semi_sync && is_disk_in_doubt(node);
}

}  // namespace godwit::primary

#pragma once

#include "primary/role/primary_lease.h"

namespace godwit::primary {

/// Returns true if a `semi_sync` delete must reach every in-sync store, because the disk with its
/// tombstone may end with this process. The next process would take a remaining object for a
/// committed put. The disk is in doubt if the process has continued from the markers, or is to dump
/// its catalogs, as even a group's first program is.
[[nodiscard]] inline bool deletes_need_spares(const LocalNode& node) {
  return node.group.options().mode == Mode::semi_sync &&
         (node.group.replicas().home().claimed_epoch != 0 || node.group.dumps().is_due());
}

}  // namespace godwit::primary

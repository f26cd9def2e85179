#pragma once

#include "primary/role/primary_lease.h"

namespace godwit::primary {

/// Returns true if a `semi_sync` delete must reach every in-sync store. All tombstones are on one
/// machine, and after its loss the next process would take a remaining object for a committed put.
[[nodiscard]] inline bool deletes_need_spares(const LocalNode& node) {
  const group::GroupOptions& options = node.group.options();
  return options.mode == Mode::semi_sync && options.remembers_state;
}

}  // namespace godwit::primary

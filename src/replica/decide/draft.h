#pragma once

#include "godwit/version.h"
#include "replica/log/rows.h"

namespace godwit::log {

/// The inputs of a decision, and the resulting entry.
struct Draft {
  const Rows& rows;  ///< after all earlier entries, committed or not
  WallTime now;
  bool keeps_versions = false;    ///< the group has `keep_versions`
  bool keeps_tombstones = false;  ///< Another store's log can diverge.
  /// Arrives with its position and its time. An entry without rows is not appended.
  format::Entry entry = {};

  [[nodiscard]] HybridTime time() const { return {entry.time()}; }

  void put(format::Row row) {
    row.clear_changed_at();
    *entry.add_rows() = std::move(row);
  }
  void erase(const RowKey& key) { put(tombstone_of(key)); }
};

}  // namespace godwit::log

#pragma once

#include "log/primary/member.h"
#include "log/primary/replay.h"

// The two restoring entries (journal.h), which set a store's rows to another state.
namespace godwit::log {

using RowMap = std::map<RowId, format::Row>;

/// The result of comparing a target's received rows with the primary's applied rows.
struct Differences {
  RowMap changes;  ///< the primary's row or a tombstone, wherever the target may have another
  std::vector<format::Row> replaced;  ///< the target's rows, except rows with awaited bodies
};

/// Reads all rows of both catalogs, while `primary` continues to apply entries. A row that changes
/// meanwhile may appear in either state. REQUIRES: `target` applies nothing during the call.
/// Errors: the catalogs'.
[[nodiscard]] Task<Differences> compare_rows(const Context& context, Replica& primary,
                                             Replica& target);

/// Returns the pieces of the jump that makes `changes`, and ends at the end of `history`.
[[nodiscard]] std::vector<Delivery> jump_to(const EpochEnds& history, RowMap changes);

/// Returns the pieces of the first entry of `epoch`. That entry writes `record`, undoes the
/// unapplied entries of `successor`, and sets their writes aside as `divergence` says, apart from
/// the common point. REQUIRES: the journal has been flushed. Errors: the catalog's.
[[nodiscard]] Task<std::vector<Delivery>> first_entry(const Context& context, Replica& successor,
                                                      const Epoch& epoch,
                                                      const format::EpochRecord& record,
                                                      Divergence divergence);

}  // namespace godwit::log

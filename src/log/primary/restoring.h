#pragma once

#include "log/primary/member.h"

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

/// Returns the rows that keep the target's `replaced` rows that only a diverged log has: review
/// items, unless `is_proven`, and the records that are never undone. The primary's history is
/// `history`, and `common` is the part that the target shares.
[[nodiscard]] std::vector<format::Row> set_aside(std::span<const format::Row> replaced,
                                                 const EpochEnds& history, const EpochEnds& common,
                                                 bool is_proven);

/// Returns the pieces of the first entry of `epoch`. That entry writes `record`, and undoes the
/// unapplied entries of `successor`, whose writes become review items unless `is_proven`.
/// REQUIRES: the journal has been flushed. Errors: the catalog's.
[[nodiscard]] Task<std::vector<Delivery>> first_entry(const Context& context, Replica& successor,
                                                      const Epoch& epoch,
                                                      const format::EpochRecord& record,
                                                      bool is_proven);

/// Returns true if `item`, a row of REVIEW, is a write that a failover has voided.
[[nodiscard]] bool is_set_aside(const format::Row& item);

}  // namespace godwit::log

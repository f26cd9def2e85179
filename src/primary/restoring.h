#pragma once

#include "primary/peer.h"
#include "primary/replay.h"

// The two restoring entries (journal.h), which set a store's rows to another state.
namespace godwit::log {

using RowMap = std::map<RowId, format::Row>;

/// Returns the record in the store's received state, if any. Errors: the catalog's.
[[nodiscard]] Task<std::optional<format::EpochRecord>> read_record(const Context& context,
                                                                   Replica& replica);

/// The result of comparing a target's received rows with the primary's applied rows.
struct Differences {
  RowMap changes;  ///< the primary's row or a tombstone, wherever the target may have another
  std::vector<format::Row> set_aside;
  bool replaces_rows = false;
};

/// Sends a fingerprint of each row to `target`, while `primary` continues to apply entries. A row
/// that changes meanwhile may appear in either state. `page` has the fields that all pages share.
/// Errors: the catalog's; those of Target::compare.
[[nodiscard]] Task<Differences> compare_rows(const Context& context, Replica& primary,
                                             Target& target, RowPage page,
                                             std::function<void()> on_page);

/// The target's side of `compare_rows`.
class RowComparer {
 public:
  /// `last_unproven` is from the target's record. REQUIRES: the journal has been flushed, and
  /// changes no more while this object exists.
  RowComparer(Replica& target, std::uint64_t last_unproven);

  /// Errors: those of Target::compare.
  [[nodiscard]] Task<PageDifferences> compare(const Context& context, const RowPage& page);

 private:
  /// Passes the rows up to the end of `page` to `visit`, while that returns true.
  [[nodiscard]] Task<bool> walk(const Context& context, const RowPage& page,
                                std::function<bool(const format::Row&)> visit);

  Replica& target_;
  const std::uint64_t last_unproven_;
  RowMap unapplied_;               ///< that no page has passed
  std::set<std::string> awaited_;  ///< the IDs of their missing bodies
  std::string cursor_;
  std::deque<format::Row> rows_;  ///< before the cursor
  bool has_ended_ = false;
};

/// Returns the pieces of the jump that makes `changes`, and ends at the end of `history`.
[[nodiscard]] std::vector<Delivery> jump_to(const EpochEnds& history, RowMap changes);

struct FirstEntry {
  std::vector<Delivery> pieces;
  std::vector<format::Row> protections;  ///< are undone, and should be replayed
};

/// Returns the first entry of `epoch`. That entry writes `records`, undoes the unapplied entries of
/// `successor`, and sets their writes aside as `divergence` says, apart from the common point.
/// REQUIRES: the journal has been flushed. Errors: the catalog's.
[[nodiscard]] Task<FirstEntry> first_entry(const Context& context, Replica& successor,
                                           const Epoch& epoch, std::vector<format::Row> records,
                                           Divergence divergence);

}  // namespace godwit::log

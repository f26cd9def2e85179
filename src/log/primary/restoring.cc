#include "log/primary/restoring.h"

#include "log/decide/decide.h"

namespace godwit::log {
namespace {

/// Walks all rows of a catalog.
class RowCursor {
 public:
  explicit RowCursor(Catalog& catalog) : catalog_(catalog) {}

  /// Makes `row` valid.
  Task<void> load(const Context& context) {
    if (next_ < page_.size() || has_ended_) co_return Result<void>();
    GODWIT_CO_CHECK(context.check());
    GODWIT_CO_TRY(page_, co_await catalog_.scan_all(context, cursor_));
    next_ = 0;
    has_ended_ = page_.empty();
    co_return Result<void>();
  }
  [[nodiscard]] bool needs_load() const { return next_ == page_.size() && !has_ended_; }
  /// Returns null at the end.
  [[nodiscard]] const format::Row* row() const { return has_ended_ ? nullptr : &page_[next_]; }
  [[nodiscard]] format::Row take() { return std::move(page_[next_++]); }

 private:
  Catalog& catalog_;
  std::string cursor_;
  std::vector<format::Row> page_;
  std::size_t next_ = 0;
  bool has_ended_ = false;
};

/// Compares the rows of both pages, until either page ends.
void compare_pages(RowCursor& ours, RowCursor& theirs, Differences& found) {
  while (!ours.needs_load() && !theirs.needs_load() &&
         (ours.row() != nullptr || theirs.row() != nullptr)) {
    const auto order = ours.row() == nullptr     ? std::strong_ordering::greater
                       : theirs.row() == nullptr ? std::strong_ordering::less
                                                 : id_of(*ours.row()) <=> id_of(*theirs.row());
    const OptionalRow own = order <= 0 ? OptionalRow(ours.take()) : std::nullopt;
    const OptionalRow other = order >= 0 ? OptionalRow(theirs.take()) : std::nullopt;
    if (own && other && from_message(own->changed_at()) == from_message(other->changed_at()))
      continue;
    found.changes[id_of(own ? *own : *other)] = own ? *own : tombstone_of(RowKey::of(*other));
    if (other) found.replaced.push_back(*other);
  }
}

/// Returns the applied row or a tombstone for each of the `changed` rows.
Task<RowMap> applied_values(const Context& context, Catalog& catalog, const RowMap& changed) {
  co_return co_await catalog.read(context, [&changed](const CatalogRows& rows) -> Result<RowMap> {
    RowMap values;
    for (const auto& [id, row] : changed) {
      GODWIT_TRY(const OptionalRow applied, rows.find(RowKey::of(row)));
      values[id] = applied.value_or(tombstone_of(RowKey::of(row)));
    }
    return values;
  });
}

/// Cuts an entry with the fields of `header` into pieces that fit a segment.
std::vector<Delivery> in_pieces(const format::Entry& header, RowMap rows) {
  constexpr int kMaxRows = 256;
  std::vector<Delivery> pieces;
  pieces.push_back({header});
  Bytes size = 0;
  for (auto& [id, row] : rows) {
    if (pieces.back().entry.rows_size() == kMaxRows || size > kMiB) {
      pieces.back().entry.set_continues(true);
      pieces.push_back({header});
      size = 0;
    }
    size += row.ByteSizeLong();
    *pieces.back().entry.add_rows() = std::move(row);
  }
  return pieces;
}

}  // namespace

Task<Differences> compare_rows(const Context& context, Replica& primary, Replica& target) {
  Differences found;
  RowCursor ours(primary.catalog());
  RowCursor theirs(target.catalog());
  do {
    GODWIT_CO_CHECK(co_await ours.load(context));
    GODWIT_CO_CHECK(co_await theirs.load(context));
    compare_pages(ours, theirs, found);
  } while (ours.needs_load() || theirs.needs_load());

  const RowMap unapplied = target.journal().unapplied_rows();
  GODWIT_CO_TRY(RowMap values, co_await applied_values(context, primary.catalog(), unapplied));
  found.changes.merge(values);
  std::set<std::string> awaited;
  for (const format::Row& row : target.journal().awaited_rows()) awaited.insert(row.body().id());
  for (const auto& [id, row] : unapplied) {
    if (!awaited.contains(row.body().id())) found.replaced.push_back(row);
  }
  co_return found;
}

std::vector<Delivery> jump_to(const EpochEnds& history, RowMap changes) {
  // The parts are long gone, and the target gets each body as a whole.
  for (auto& [id, row] : changes) {
    if (row.has_body()) row.mutable_body()->clear_parts();
  }
  format::Entry header;
  header.set_kind(format::Entry::JUMP);
  header.set_is_received(true);
  *header.mutable_position() = to_message(history.end());
  header.set_time(history.time());
  std::vector<Delivery> pieces = in_pieces(header, std::move(changes));
  history.write_to(*pieces.back().entry.mutable_history());
  return pieces;
}

Task<std::vector<Delivery>> first_entry(const Context& context, Replica& successor,
                                        const Epoch& epoch, const format::EpochRecord& record,
                                        Divergence divergence) {
  const Journal& journal = successor.journal();
  const RowMap unapplied = journal.unapplied_rows();
  GODWIT_CO_TRY(RowMap rows, co_await applied_values(context, successor.catalog(), unapplied));
  divergence.common = journal.applied().common_with(journal.received());
  std::vector<format::Row> added;
  for (const auto& [id, row] : unapplied) {
    if (OptionalRow kept = set_aside(row, divergence)) added.push_back(*std::move(kept));
  }
  GODWIT_CO_CHECK(co_await bind_to_buckets(context, successor, added));
  added.push_back(record_row(std::string(kEpochKey), record.SerializeAsString()));
  for (format::Row& row : added) {
    GODWIT_CO_TRY(const auto body, co_await successor.catalog().locate(context, row.body().id()));
    const bool is_in_use = body && body->role() != format::Location::OBSOLETE;
    if (!is_in_use) rows[id_of(row)] = std::move(row);
  }
  for (auto& [id, row] : rows) row.clear_changed_at();

  format::Entry header;
  if (journal.unapplied() > 0) header.set_kind(format::Entry::EPOCH_START);
  *header.mutable_position() = to_message({epoch, journal.received().end().index + 1});
  HybridClock clock({}, {std::max(journal.received().time(), journal.applied().time())});
  header.set_time(clock.tick(context.world().wall_now()).value);
  co_return in_pieces(header, std::move(rows));
}

}  // namespace godwit::log

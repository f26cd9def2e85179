#include "primary/restoring.h"

#include "base/checksum.h"
#include "base/described.h"
#include "replica/decide/decide.h"

namespace godwit::log {
namespace {

/// Equal rows have equal fingerprints, because a position identifies a change.
std::uint64_t fingerprint_of(const format::Row& row) {
  const Position change = from_message(row.changed_at());
  const Md5Digest digest = md5(as_bytes(pack(static_cast<int>(row.table()), row.key(), row.subkey(),
                                             change.epoch.number, change.epoch.id, change.index)));
  std::uint64_t fingerprint = 0;
  for (const auto byte : std::span(digest).first(sizeof fingerprint))
    fingerprint = fingerprint << 8U | static_cast<std::uint8_t>(byte);
  return fingerprint;
}

bool has_bit(const std::string& bits, std::size_t index) {
  return index / 8 < bits.size() && (static_cast<unsigned char>(bits[index / 8]) >> index % 8 & 1U);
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

Task<std::optional<format::EpochRecord>> read_record(const Context& context, Replica& replica) {
  const RowKey key{format::RECORD, std::string(kEpochKey)};
  const auto unapplied = unapplied_rows(replica.journal());
  GODWIT_CO_TRY(OptionalRow row, co_await replica.catalog().find(context, key));
  if (const auto later = unapplied.find({key.table, key.name()}); later != unapplied.end())
    row = later->second;
  if (!row || row->is_tombstone()) co_return std::nullopt;
  format::EpochRecord record;
  if (record.ParseFromString(row->value())) co_return record;
  co_return fail(Code::corrupted, "the record of the group's epoch is unreadable");
}

Task<Differences> compare_rows(const Context& context, Replica& primary, Target& target,
                               RowPage page, std::function<void()> on_page) {
  Differences found;
  std::string cursor;
  do {
    GODWIT_CO_TRY(std::vector<format::Row> rows,
                  co_await primary.catalog().scan_all(context, cursor));
    page.fingerprints.clear();
    for (const format::Row& row : rows) page.fingerprints.push_back(fingerprint_of(row));
    page.last = rows.empty() ? OptionalRow() : tombstone_of(RowKey::of(rows.back()));
    std::vector<bool> is_held(rows.size());
    for (bool has_more = true; has_more;) {
      GODWIT_CO_TRY(PageDifferences part, co_await target.compare(context, page));
      on_page();
      for (std::size_t i = 0; i < rows.size(); ++i)
        is_held[i] = is_held[i] || has_bit(part.held, i);
      found.replaces_rows |= !part.others.empty();
      for (format::Row& row : part.others) found.changes.try_emplace(id_of(row), row);
      std::ranges::move(part.set_aside, std::back_inserter(found.set_aside));
      has_more = part.has_more;
    }
    for (std::size_t i = 0; i < rows.size(); ++i) {
      if (!is_held[i]) found.changes[id_of(rows[i])] = rows[i];
    }
  } while (page.last);
  co_return found;
}

RowComparer::RowComparer(Replica& target, std::uint64_t last_unproven)
    : target_(target), last_unproven_(last_unproven), unapplied_(unapplied_rows(target.journal())) {
  for (const format::Row& row : target.journal().awaited_rows()) awaited_.insert(row.body().id());
}

/// Returns true if rows of the page remain.
Task<bool> RowComparer::walk(const Context& context, const RowPage& page,
                             std::function<bool(const format::Row&)> visit) {
  const std::optional<RowId> last = page.last.transform(id_of);
  for (bool continues = true;; rows_.pop_front()) {
    if (rows_.empty() && !has_ended_) {
      GODWIT_CO_CHECK(context.check());
      GODWIT_CO_TRY(auto rows, co_await target_.catalog().scan_all(context, cursor_));
      has_ended_ = rows.empty();
      std::ranges::move(rows, std::back_inserter(rows_));
    }
    if (rows_.empty() || (last && id_of(rows_.front()) > *last)) co_return false;
    if (!continues) co_return true;
    continues = visit(rows_.front());
  }
}

Task<PageDifferences> RowComparer::compare(const Context& context, const RowPage& page) {
  constexpr Bytes kMaxResultSize = 4 * kMiB;
  std::unordered_map<std::uint64_t, std::size_t> places;
  for (const std::uint64_t each : page.fingerprints) places.emplace(each, places.size());
  PageDifferences found{.held = std::string(places.size() / 8 + 1, '\0')};
  std::vector<format::Row> replaced;
  Bytes size = 0;
  const auto visit = [&](const format::Row& row) {
    const auto place = places.find(fingerprint_of(row));
    if (place == places.end()) {
      size += replaced.emplace_back(row).ByteSizeLong();
    } else if (unapplied_.empty() || !unapplied_.contains(id_of(row))) {
      char& bits = found.held[place->second / 8];
      bits = static_cast<char>(static_cast<unsigned char>(bits) | 1U << place->second % 8);
    }
    return size < kMaxResultSize;
  };
  GODWIT_CO_TRY(found.has_more, co_await walk(context, page, visit));
  while (!found.has_more && !unapplied_.empty() &&
         (!page.last || unapplied_.begin()->first <= id_of(*page.last))) {
    size += replaced.emplace_back(unapplied_.extract(unapplied_.begin()).mapped()).ByteSizeLong();
    found.has_more = size >= kMaxResultSize;
  }

  const EpochEnds history(page.history);
  const EpochEnds common = history.common_with(target_.journal().received());
  const std::uint64_t last_unproven = std::max(page.last_unproven, last_unproven_);
  const Divergence divergence{common, !common.empty() && last_unproven <= common.end().epoch.number,
                              page.replays};
  for (const format::Row& row : replaced) {
    found.others.push_back(tombstone_of(RowKey::of(row)));
    if (awaited_.contains(row.body().id())) continue;
    if (common.empty() && row.has_body()) {
      co_return fail(
          Error(Code::precondition_failed, "the store's log is unrelated to the primary's")
              .with_hint("empty the store whose data is not wanted, and its catalog"));
    }
    if (history.contains(from_message(row.changed_at()))) continue;
    if (OptionalRow kept = set_aside(row, divergence)) found.set_aside.push_back(*std::move(kept));
  }
  GODWIT_CO_CHECK(co_await bind_to_buckets(context, target_, found.set_aside));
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

Task<FirstEntry> first_entry(const Context& context, Replica& successor, const Epoch& epoch,
                             std::vector<format::Row> records, Divergence divergence) {
  const Journal& journal = successor.journal();
  const RowMap unapplied = unapplied_rows(journal);
  GODWIT_CO_TRY(RowMap rows, co_await applied_values(context, successor.catalog(), unapplied));
  divergence.common = journal.applied().common_with(journal.received());
  std::vector<format::Row> added;
  std::vector<format::Row> protections;
  for (const auto& [id, row] : unapplied) {
    OptionalRow kept = set_aside(row, divergence);
    if (kept) (is_protection(*kept) ? protections : added).push_back(*std::move(kept));
  }
  GODWIT_CO_CHECK(co_await bind_to_buckets(context, successor, added));
  std::ranges::move(records, std::back_inserter(added));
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
  co_return FirstEntry{in_pieces(header, std::move(rows)), std::move(protections)};
}

}  // namespace godwit::log

#include "catalog/tables.h"

#include <algorithm>
#include <utility>

#include "base/described.h"
#include "catalog/migrations.h"

namespace godwit::catalog {
namespace {

/// Upper bound on the size of a change feed row: an 8-byte position plus an object key.
constexpr Bytes kMaxRowSize = 2 * kKiB;
/// A change feed page ends once the values of its system records reach this size.
constexpr Bytes kMaxPageValues = kMiB;

/// No valid write counter or feed position exceeds this value, so none can overflow.
constexpr std::uint64_t kMaxSequenceNumber = std::uint64_t{1} << 63U;

/// Returns the first key after all keys that start with `kind`.
std::string end_of(char kind) { return {static_cast<char>(kind + 1)}; }

/// Adds the object of `entry`, if any, to the totals in `self`.
void add_to_totals(ReplicaState& self, const Entry& entry) {
  if (entry.record.versions.empty()) return;
  ++self.objects;
  self.bytes += entry.stored.size;
}

void subtract_from_totals(ReplicaState& self, const Entry& entry) {
  if (entry.record.versions.empty()) return;
  --self.objects;
  self.bytes -= entry.stored.size;
}

/// Returns the mark of a row after the local write `intent` has replaced `old`.
std::optional<OwnWrite> own_after_write(const Entry& old, const Intent& intent) {
  if (intent.firmness == Firmness::internal) return std::nullopt;
  if (intent.firmness == Firmness::firm) return OwnWrite{*intent.own, *intent.own};
  const bool repeats_delete = old.record.versions.empty() && intent.change.versions.empty();
  if (old.own) return OwnWrite{*intent.own, repeats_delete ? old.own->base : old.own->id};
  return OwnWrite{*intent.own,
                  old.record.versions.empty() ? Dot() : old.record.versions.back().dot};
}

/// Returns `mark`, which belongs to `old`, if its write is still in effect in the merged state
/// `next`. A later epoch replaces a delete as it replaces a put, so a marked row has its write's
/// epoch.
std::optional<OwnWrite> own_after_merge(const Record& old, const std::optional<OwnWrite>& mark,
                                        const Record& next) {
  if (!mark) return std::nullopt;
  const bool is_delete = !holds(old.versions, mark->id);
  const bool remains = is_delete ? next.versions.empty() && !predates(old, epoch_of(next))
                                 : holds(next.versions, mark->id);
  return remains ? mark : std::nullopt;
}

/// Deletes the change feed rows that list `key` at `position`.
void unlist(RowBatch& changes, const std::string& key, FeedPosition position) {
  changes.single_delete(feed_key(position));
  if (kind_of(key).is_in_history)
    changes.single_delete(history_feed_key(client_key_of(key), position));
}

/// Returns rows whose values are object keys, and prefetches the entries of those keys.
Result<std::vector<kv::Row>> scan_index(kv::Database& database, const kv::Range& range) {
  GODWIT_TRY(std::vector<kv::Row> rows, database.scan(range));
  if (!database.is_remote()) return rows;
  std::vector<std::string> entries;
  for (const kv::Row& row : rows) entries.push_back(record_key(row.value));
  GODWIT_CHECK(database.prefetch(entries));
  return rows;
}

Result<std::uint64_t> count_holes(kv::Database& database) {
  std::uint64_t holes = 0;
  const auto count = [&](const kv::Row& row) -> Result<void> {
    GODWIT_TRY(const Entry entry, CatalogTables::find(RowBatch(database), row.key.substr(1)));
    holes += entry.stored.is_hole() ? 1 : 0;
    return {};
  };
  GODWIT_CHECK(for_each_row(database, rows_below(hole_key(""), hole_key("")), count));
  return holes;
}

PendingWrite pending_of(const Intent& intent) {
  PendingWrite pending{.key = intent.key,
                       .stored_dot = intent.stored_dot,
                       .change = intent.change,
                       .expected_object = intent.expected_object,
                       .firmness = intent.firmness};
  if (intent.own) pending.change.context.raise(*intent.own);
  return pending;
}

/// Replaces `before` by `after` in the usage row of `prefix`.
Result<void> change_usage(RowBatch& changes, std::string_view prefix, Usage before, Usage after) {
  if (before == after || prefix.empty()) return {};
  const std::string row_key = usage_key(prefix);
  GODWIT_TRY(const auto row, changes.get(row_key));
  GODWIT_TRY(Usage usage, decode_usage(row));
  // A sum can be younger than its keys, and must not wrap around when they are deleted.
  usage.subtract({before.objects, std::min(before.bytes, usage.bytes)});
  usage.add(after);
  if (usage == Usage()) {
    changes.erase(row_key);
  } else {
    changes.put(row_key, encode(usage));
  }
  return {};
}

}  // namespace

Result<CatalogTables> CatalogTables::load(kv::Database& database, ReplicaId fresh_id) {
  GODWIT_CHECK(migrate(database));
  GODWIT_TRY(const auto row, database.get(kSelfKey));
  ReplicaState self{.id = fresh_id};
  if (row) {
    GODWIT_TRY(self, decode_self(*row));
  }
  if (std::max(self.counter, self.last) > kMaxSequenceNumber)
    return fail(Code::corrupted, "the catalog's write counter or feed position is out of range");
  CatalogTables tables(database, std::move(self));
  const auto load_intent = [&tables](const kv::Row& intent_row) -> Result<void> {
    GODWIT_TRY(Intent intent, decode_intent(intent_row.value));
    const bool is_own = intent.own && intent.own->replica == tables.self_.id;
    if (is_own && (intent.own->counter > tables.self_.counter ||
                   !tables.in_flight_.insert(intent.own->counter).second)) {
      return fail(Code::corrupted, "a pending write in the catalog has an invalid ID");
    }
    tables.last_intent_ = intent.number;
    tables.pending_.push_back(pending_of(intent));
    tables.intents_[intent.key] = std::move(intent);
    return {};
  };
  GODWIT_CHECK(for_each_row(database, {.first = intent_key(0), .end = end_of('i')}, load_intent));
  const auto count_held = [&tables](const kv::Row& /*row*/) {
    ++tables.self_.held;
    return Result<void>();
  };
  GODWIT_CHECK(for_each_row(database, rows_below(held_key(""), ""), count_held));
  GODWIT_TRY(tables.self_.holes, count_holes(database));
  const std::map<ReplicaId, FeedPosition> read_by = tables.self_.read_by;
  for (const auto& [peer, position] : read_by) GODWIT_CHECK(tables.find_first_unread(peer));
  return tables;
}

Result<Intent> CatalogTables::begin(RowBatch& changes, const std::string& key,
                                    std::optional<HybridTime> time,
                                    std::optional<VersionVector> context, std::uint32_t epoch,
                                    StoredObject expected_object, const SharedContent& content,
                                    Firmness firmness, std::optional<std::uint32_t> origin_epoch) {
  GODWIT_TRY(Entry old, find(changes, key));
  epoch = std::max(epoch, epoch_of(old.record));
  if (!context) context = seen(old.record, self_.clock);
  const Dot dot{.replica = self_.id, .counter = ++self_.counter};
  Record change = after_write({}, dot, time, {}, epoch);
  change.context = *std::move(context);
  if (time) change.versions.front().content = content;
  if (origin_epoch && !change.hidden.empty())
    change.hidden.front().time = repeated_delete(*origin_epoch);
  Intent intent{.own = dot,
                .change = std::move(change),
                .stored_dot = time ? dot : Dot(),
                .expected_object = std::move(expected_object),
                .entry = std::move(old),
                .firmness = firmness};
  GODWIT_ASSERT(in_flight_.empty() || *in_flight_.rbegin() < dot.counter);
  in_flight_.insert(dot.counter);
  return open(changes, key, std::move(intent));
}

void CatalogTables::begin_copy(RowBatch& changes, const std::string& key, Record offer,
                               const Dot& stored_dot, const std::optional<OwnWrite>& mark) {
  Intent intent{.own = {}, .change = std::move(offer), .stored_dot = stored_dot, .mark = mark};
  (void)open(changes, key, std::move(intent));
}

const Intent& CatalogTables::open(RowBatch& changes, const std::string& key, Intent intent) {
  GODWIT_ASSERT(!intents_.contains(key));
  intent.key = key;
  intent.number = ++last_intent_;
  changes.put(intent_key(intent.number), encode(intent));
  pending_.push_back(pending_of(intent));
  return intents_[key] = std::move(intent);
}

void CatalogTables::amend(const std::string& key, const Content& checksums) {
  const auto intent = intents_.find(key);
  if (intent == intents_.end() || intent->second.change.versions.empty()) return;
  SharedContent& shared = intent->second.change.versions.front().content;
  Content content = shared ? *shared : Content();
  content.attributes = checksums.attributes;
  content.crc = checksums.crc;
  content.blocks = checksums.blocks;
  shared = std::make_shared<const Content>(std::move(content));
  pending_.push_back(pending_of(intent->second));
}

Result<void> CatalogTables::set_blocks(RowBatch& changes, const std::string& key, const Dot& dot,
                                       const std::string& blocks) {
  const auto set_in = [&](Record& record) {
    const auto version = std::ranges::find(record.versions, dot, &Version::dot);
    if (version == record.versions.end() || !version->content) return false;
    version->content = with_blocks(version->content, blocks);
    return true;
  };
  const auto intent = intents_.find(key);
  if (intent != intents_.end()) {
    set_in(intent->second.change);
    return {};
  }
  GODWIT_TRY(const Entry old, find(changes, key));
  Entry entry = old;
  return set_in(entry.record) ? put_entry(changes, key, old, entry) : Result<void>();
}

Result<void> CatalogTables::finish(RowBatch& changes, const std::string& key,
                                   const std::optional<StoredObject>& stored) {
  auto ended = intents_.extract(key);
  if (ended.empty()) return {};
  const Intent& intent = ended.mapped();
  changes.single_delete(intent_key(intent.number));
  pending_.push_back({key, std::nullopt});
  if (!intent.own) {
    if (!stored) return {};
    GODWIT_CHECK(take(changes, key, intent.change, intent.mark));
    return set_stored(changes, key, *stored);
  }
  GODWIT_ASSERT(intent.own->replica != self_.id || in_flight_.contains(intent.own->counter));
  if (intent.own->replica == self_.id) in_flight_.erase(intent.own->counter);
  // Mark the write ID as seen even if the write failed. No peer knows the ID, so this is safe.
  cover(*intent.own);
  if (!stored) return {};
  return finish_applied(changes, intent, *stored);
}

Result<void> CatalogTables::finish_applied(RowBatch& changes, const Intent& intent,
                                           const StoredObject& stored) {
  Entry old;
  if (intent.entry) {
    old = *intent.entry;
  } else {
    GODWIT_TRY(old, find(changes, intent.key));
  }
  const auto& versions = intent.change.versions;
  const auto time = versions.empty() ? std::nullopt : std::optional(versions.front().time);
  const std::uint32_t epoch = epoch_of(intent.change);
  Record next = after_write(old.record, *intent.own, time, intent.change.context, epoch);
  // A write never lowers the epoch of the row that `begin` has read.
  GODWIT_ASSERT(!intent.entry || !predates(next, epoch_of(old.record)));
  const auto removal = std::ranges::find(next.hidden, *intent.own, &Version::dot);
  if (removal != next.hidden.end() && !intent.change.hidden.empty())
    removal->time = intent.change.hidden.front().time;
  const auto written = std::ranges::find(next.versions, *intent.own, &Version::dot);
  if (written != next.versions.end()) {
    Content content = versions.front().content ? *versions.front().content : Content();
    if (content.etag.empty()) content.etag = stored.etag;
    if (kind_of(intent.key).has_value_in_catalog) content.replaced = intent.change.context;
    written->content = std::make_shared<const Content>(std::move(content));
  }
  return replace(changes, intent.key, old, std::move(next), stored, own_after_write(old, intent));
}

Result<void> CatalogTables::set_stored(RowBatch& changes, const std::string& key,
                                       const StoredObject& stored) {
  GODWIT_TRY(Entry entry, find(changes, key));
  if (entry.position == 0 || entry.stored == stored) return {};
  update_gap(changes, key, entry.stored, stored);
  const Entry old = entry;
  entry.stored = stored;
  return put_entry(changes, key, old, entry);
}

Result<void> CatalogTables::take(RowBatch& changes, const std::string& key, const Record& offer,
                                 const std::optional<OwnWrite>& mark) {
  GODWIT_TRY(const Entry old, find(changes, key));
  Merged merged = merge(old.record, seen(old.record, self_.clock), offer);
  for (const Version& version : offer.versions) cover(version.dot);
  const bool is_news = merged.versions != old.record.versions ||
                       merged.hidden != old.record.hidden || merged.is_stale ||
                       !seen(old.record, self_.clock).covers(offer.context);
  if (!is_news && merged.has_new_content) {
    // The key keeps its feed position, because the other replicas read the same peer's feed.
    Entry entry = old;
    entry.record.versions = std::move(merged.versions);
    return put_entry(changes, key, old, entry);
  }
  if (!is_news) return {};
  Record next{std::move(merged.versions), old.record.context, std::move(merged.hidden)};
  next.context.join(offer.context);
  std::optional<OwnWrite> own = own_after_merge(offer, mark, next);
  if (!own) own = own_after_merge(old.record, old.own, next);
  return replace(changes, key, old, std::move(next), old.stored, own);
}

void CatalogTables::advance(ReplicaId peer, FeedPosition position, const VersionVector* clock) {
  self_.read_from[peer] = position;
  if (clock != nullptr) self_.clock.join(*clock);
}

Result<void> CatalogTables::set_read_by(ReplicaId peer, FeedPosition position) {
  self_.read_by[peer] = position;
  return find_first_unread(peer);
}

/// Records the first change feed position that `peer` has not read. The position is kept until the
/// peer reads further, so that rewriting a key does not reduce the reported lag.
Result<void> CatalogTables::find_first_unread(ReplicaId peer) {
  self_.missing.erase(peer);
  const FeedPosition read_by = self_.read_by[peer];
  if (read_by >= self_.last) return {};
  const kv::Range next{.first = feed_key(read_by + 1), .end = end_of('f'), .max_rows = 1};
  GODWIT_TRY(const auto rows, database_->scan(next));
  // The scan sees only committed rows. If it found none, the unread change is the newest one.
  self_.missing[peer] = rows.empty() ? self_.last : number_of(rows.front().key);
  return {};
}

void CatalogTables::renew(ReplicaId id) {
  self_.id = id;
  self_.counter = 0;
  in_flight_.clear();
}

void CatalogTables::forget(ReplicaId peer) {
  self_.read_from.erase(peer);
  self_.read_by.erase(peer);
  self_.missing.erase(peer);
}

Result<CatalogTables::Collected> CatalogTables::collect(RowBatch& changes,
                                                        const std::vector<ReplicaId>& peers,
                                                        FeedPosition settled, FeedPosition after) {
  FeedPosition read_by_all = self_.last;
  for (const ReplicaId peer : peers)
    read_by_all = std::min(read_by_all, position_of(self_.read_by, peer));
  Collected collected;
  after = std::max(after, collected_until_);
  bool are_all_collected = after == collected_until_;
  if (after >= read_by_all) return collected;
  const kv::Range range{.first = removed_key(after + 1),
                        .end = removed_key(read_by_all + 1),
                        .max_rows = kMaxCollected};
  const auto collect_row = [&](const kv::Row& row) -> Result<bool> {
    const std::string& key = row.value;
    GODWIT_TRY(const Entry entry, find(changes, key));
    const bool is_current = entry.position == number_of(row.key) && entry.record.versions.empty();
    const bool is_idle = !intents_.contains(key) && !entry.stored.is_hole();
    if (!is_current || !is_idle || !self_.clock.covers(entry.record.context)) return false;
    if (!entry.record.hidden.empty() && entry.position > settled) {
      collected.waiting = entry.position;
      return false;
    }
    update_gap(changes, key, entry.stored, {});
    changes.erase(record_key(key));
    unlist(changes, key, entry.position);
    changes.single_delete(row.key);
    return true;
  };
  GODWIT_TRY(const auto rows, scan_index(*database_, range));
  for (const kv::Row& row : rows) {
    GODWIT_TRY(const bool is_collected, collect_row(row));
    are_all_collected = are_all_collected && is_collected;
    if (are_all_collected) collected_until_ = number_of(row.key);
  }
  if (rows.size() == kMaxCollected) collected.next = number_of(rows.back().key);
  return collected;
}

Result<FeedPage> CatalogTables::page(FeedPosition after, std::size_t limit) const {
  FeedPage page{.end = after, .clock = self_.clock};
  const kv::Range range{.first = feed_key(after + 1),
                        .end = end_of('f'),
                        .max_rows = limit,
                        .max_bytes = limit * kMaxRowSize};
  GODWIT_TRY(const auto rows, scan_index(*database_, range));
  const RowBatch none(*database_);
  Bytes values = 0;
  for (const kv::Row& row : rows) {
    if (values >= kMaxPageValues) return page;
    GODWIT_TRY(Entry entry, find(none, row.value));
    for (const Version& version : entry.record.versions) {
      if (!version.content) continue;
      values += version.content->bulk_size();
    }
    page.end = number_of(row.key);
    page.offers.push_back(
        {row.value, std::move(entry.record), page.end, std::move(entry.stored), entry.own});
  }
  page.is_last = rows.size() < limit;
  if (!page.is_last) return page;
  page.end = self_.last;
  if (self_.cut.timeline) return page;  // some rows may be ahead, and others held
  Timeline& timeline =
      page.timeline.emplace(Timeline{.writes = self_.seen_in_records, .end = page.end});
  timeline.writes.join(self_.clock);
  for (const std::uint64_t counter : in_flight_) {
    if (counter <= timeline.writes.of(self_.id)) timeline.unfinished.push_back({self_.id, counter});
  }
  return page;
}

Result<FeedPage> CatalogTables::history_page(const std::string& key, FeedPosition after,
                                             std::size_t limit) const {
  const kv::Range range{.first = history_feed_key(key, after + 1),
                        .end = history_feed_key(key, kEndOfFeed),
                        .max_rows = limit,
                        .max_bytes = 2 * limit * kMaxRowSize};
  GODWIT_TRY(const auto rows, scan_index(*database_, range));
  FeedPage page{.end = after, .is_last = rows.size() < limit};
  const RowBatch none(*database_);
  for (const kv::Row& row : rows) {
    GODWIT_TRY(Entry entry, find(none, row.value));
    entry.record.context.join(self_.clock);
    page.end = entry.position;
    page.offers.push_back(
        {row.value, std::move(entry.record), page.end, std::move(entry.stored), entry.own});
  }
  return page;
}

Result<Entry> CatalogTables::find(const RowBatch& changes, const std::string& key) {
  GODWIT_TRY(const auto row, changes.get(record_key(key)));
  return row ? decode_entry(*row) : Entry{};
}

/// Adds the write ID `dot` to the version vector, which cannot have holes. Local IDs are added up
/// to the oldest write in flight, and a peer's ID only if it is the next in sequence.
void CatalogTables::cover(const Dot& dot) {
  if (dot.replica != self_.id) {
    if (self_.cut.timeline)
      return;  // only a complete cut counts, because the write may be set aside
    if (dot.counter == self_.clock.of(dot.replica) + 1) self_.clock.raise(dot);
    return;
  }
  const std::uint64_t oldest = in_flight_.empty() ? self_.counter + 1 : *in_flight_.begin();
  if (oldest > 1) self_.clock.raise({.replica = self_.id, .counter = oldest - 1});
}

Result<void> CatalogTables::keep(RowBatch& changes, const std::string& key, Record record) {
  GODWIT_TRY(const Entry old, find(changes, key));
  const std::optional<OwnWrite> own = own_after_merge(old.record, old.own, record);
  return replace(changes, key, old, std::move(record), old.stored, own);
}

/// Updates the rows and the count of the external deletes that await review, and counts the holes.
void CatalogTables::update_gap(RowBatch& changes, const std::string& key,
                               const StoredObject& before, const StoredObject& now) {
  if (before.gap == now.gap) return;
  if (before.is_hole()) --self_.holes;
  if (now.is_hole()) ++self_.holes;
  if (before.gap == Gap::held) {
    --self_.held;
    changes.erase(held_key(key));
  } else if (now.gap == Gap::held) {
    ++self_.held;
    changes.put(held_key(key), pack(now_.value));
  }
}

Result<void> CatalogTables::replace(RowBatch& changes, const std::string& key, const Entry& old,
                                    Record record, const StoredObject& stored,
                                    std::optional<OwnWrite> own) {
  if (old.position != 0) {
    unlist(changes, key, old.position);
    if (old.record.versions.empty()) changes.single_delete(removed_key(old.position));
  }
  update_gap(changes, key, old.stored, stored);
  self_.seen_in_records.join(record.context);
  // To save space, omit the write IDs that the replica's version vector already covers.
  VersionVector beyond;
  for (const Dot& dot : record.context.dots()) {
    if (!self_.clock.covers(dot)) beyond.raise(dot);
  }
  self_.last = std::max(self_.last + 1, now_.value);
  for (const auto& [peer, read_by] : self_.read_by) self_.missing.try_emplace(peer, self_.last);
  if (record.versions.empty()) changes.put(removed_key(self_.last), key);
  changes.put(feed_key(self_.last), key);
  if (kind_of(key).is_in_history)
    changes.put(history_feed_key(client_key_of(key), self_.last), key);
  const bool still_exists = !old.record.versions.empty() && !record.versions.empty();
  record.context = std::move(beyond);
  const Entry entry{.record = std::move(record),
                    .position = self_.last,
                    .stored = stored,
                    .exists_since = still_exists ? old.exists_since : self_.last,
                    .own = own};
  return put_entry(changes, key, old, entry);
}

/// Replaces the row `old` with `entry`, and updates all counts in the same batch.
Result<void> CatalogTables::put_entry(RowBatch& changes, const std::string& key, const Entry& old,
                                      const Entry& entry) {
  changes.put(record_key(key), encode(entry));
  if (const auto intent = intents_.find(key); intent != intents_.end())
    intent->second.entry.reset();
  const KeyKind& kind = kind_of(key);
  if (kind.has_value_in_catalog) {
    changed_records_.emplace(key);
    return {};
  }
  if (kind.is_in_history) {
    for (const std::string& row : history_keys(key, old.record)) changes.erase(row);
    for (const std::string& row : history_keys(key, entry.record)) changes.put(row, encode(entry));
  }
  subtract_from_totals(self_, old);
  add_to_totals(self_, entry);
  const Usage before = usage_of(key, old);
  const Usage after = usage_of(key, entry);
  self_.usage.subtract(before);
  self_.usage.add(after);
  const std::string_view segment = first_segment(client_key_of(key));
  for (const std::string_view prefix : overhead_prefixes(key))
    GODWIT_CHECK(change_usage(changes, prefix, overhead_of(key, old), overhead_of(key, entry)));
  return change_usage(changes, segment, before, after);
}

}  // namespace godwit::catalog

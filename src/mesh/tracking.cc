#include "mesh/tracking.h"

#include <fmt/core.h>

#include "codec/codec.h"
#include "primary/serving/listings.h"
#include "replica/decide/attributes.h"
#include "replica/decide/decide.h"
#include "replica/decide/history.h"

namespace godwit::mesh {
namespace {

using format::Row;
using log::Draft;
using log::OptionalRow;
using log::RowKey;

/// Returns false for the rows that describe only their own store.
bool is_shared(format::Table table, std::string_view key) {
  if (table != format::RECORD) return table == format::OBJECT || table == format::PART;
  return key.substr(replica::kSystemKeys.size()).contains('/');
}

RowKey name_of(const std::string& key) { return {log::table_of(key), key}; }

RowKey loser_key(format::Table table, const Sibling& version) {
  return {table, version.row.key(), to_hex(as_bytes(version.row.body().id()))};
}

RowKey change_key(std::uint64_t time, const std::string& key) {
  return {format::CHANGE, fmt::format("{:016x}", time), key};
}

void put_value(Draft& draft, const RowKey& key, std::string value) {
  Row row = log::tombstone_of(key);
  row.set_is_tombstone(false);
  row.set_value(std::move(value));
  draft.put(std::move(row));
}

/// Returns true if the row has existed.
Result<bool> erase_if_present(Draft& draft, const RowKey& key) {
  GODWIT_TRY(const OptionalRow row, draft.rows.find(key));
  if (row) draft.erase(key);
  return row.has_value();
}

/// Returns the part of `row` that all stores share. Other stores get a body as a whole.
Row portable(Row row) {
  row.clear_changed_at();
  row.clear_replaces();
  if (row.has_body()) row.mutable_body()->clear_parts();
  return row;
}

/// Writes the rows of CAUSALITY and CHANGE.
Result<void> save(Draft& draft, KeyVersions state) {
  const std::string key = std::exchange(state.key, {});
  GODWIT_TRY(const OptionalRow old, draft.rows.find({format::CAUSALITY, key}));
  if (old) draft.erase(change_key(old->time(), key));
  put_value(draft, change_key(draft.time().value, key), state.versions.empty() ? "deleted" : "");
  if (!state.versions.empty()) state.versions.front().row.Clear();
  put_value(draft, {format::CAUSALITY, key}, codec::encode(state));
  return {};
}

std::span<const Sibling> losers_of(const KeyVersions& state) {
  return std::span(state.versions).subspan(std::min<std::size_t>(1, state.versions.size()));
}

/// A folder's marker has no data that an operator could miss.
bool needs_review(const std::string& key) {
  return replica::kind_of(key).is_user_data && !key.ends_with('/');
}

/// A write that has been repeated at another store is concurrent with its first attempt.
bool has_same_content(const Row& one, const Row& other) {
  const std::string& etag = one.attributes().etag();
  return !etag.empty() && etag == other.attributes().etag() &&
         one.body().block_checksums() == other.body().block_checksums() &&
         one.body().adopted_etag().empty() &&
         log::metadata_of(one.attributes()) == log::metadata_of(other.attributes());
}

/// Gives the change `row` of the entry its dot. That write replaces every version of the key.
Result<KeyVersions> record_write(Draft& draft, const Rules& rules, Row& row, const Intent& intent,
                                 bool is_inferred) {
  if (intent.time > draft.time())
    return fail(Code::unavailable, "the store has been opened again during the write");
  GODWIT_TRY(const KeyVersions old, read_versions(draft.rows, row.key()));
  KeyVersions next{row.key(), old.context, {}, is_inferred};
  extend(next.context, intent.replaced);
  const bool is_found = draft.entry.kind() == format::Entry::IMPORT && old.context.empty();
  const std::string& writer = is_found || !rules.knows_own_writes ? rules.incarnation : rules.store;
  const auto now = static_cast<std::uint64_t>(Duration(draft.now.time_since_epoch()).count());
  const Dot dot{writer, std::max(now, next.context[writer] + 1)};
  next.context[writer] = dot.counter;
  if (!row.is_tombstone()) {
    const HybridTime found = std::clamp(HybridTime::at(log::modified_of(row)), {1}, draft.time());
    row.set_time((is_found ? found : intent.time.value_or(draft.time())).value);
    row.set_region(rules.region);
    next.versions.push_back({dot, portable(row)});
  }
  for (const Sibling& loser : losers_of(old)) {
    GODWIT_TRY(const bool was_hidden, erase_if_present(draft, loser_key(format::SIBLING, loser)));
    // The merger may have rejected this version, so that no client has seen it.
    if (was_hidden && !intent.includes_siblings && needs_review(old.key) &&
        !has_same_content(loser.row, old.versions.front().row))
      draft.put(log::review_item(loser.row));
  }
  GODWIT_CHECK(save(draft, next));
  return next;
}

/// Returns the last change of each shared row in `entry` that has no row of CAUSALITY yet.
std::map<std::string, Row*> untracked_rows(format::Entry& entry) {
  std::map<std::string, Row*> rows;
  for (Row& row : *entry.mutable_rows()) {
    if (is_shared(row.table(), row.key())) rows[row.key()] = &row;
  }
  for (const Row& row : entry.rows()) {
    if (row.table() == format::CAUSALITY) rows.erase(row.key());
    if (!row.body().parts().empty())
      std::erase_if(rows, [](const auto& each) { return each.second->table() == format::PART; });
  }
  return rows;
}

/// Removes the losers whose review items `draft` deletes, so that none can become current later.
Result<void> track_dropped_items(Draft& draft) {
  std::map<std::string, std::set<std::string>> items;
  for (const Row& row : draft.entry.rows()) {
    if (row.table() == format::REVIEW && row.is_tombstone()) items[row.key()].insert(row.subkey());
  }
  for (const Row& row : draft.entry.rows()) {
    if (row.table() == format::CAUSALITY) items.erase(row.key());
  }
  for (const auto& [key, dropped] : items) {
    GODWIT_TRY(KeyVersions state, read_versions(draft.rows, key));
    if (state.versions.size() < 2) continue;
    const Dot current = state.versions.front().dot;  // A merge may just have promoted the loser.
    const auto is_dropped = [&](const Sibling& version) {
      return version.dot != current && dropped.contains(loser_key(format::REVIEW, version).subkey);
    };
    if (std::erase_if(state.versions, is_dropped) > 0) GODWIT_CHECK(save(draft, state));
  }
  return {};
}

/// Gives `version` the row for its new place among the key's versions.
Result<void> place(Draft& draft, const Rules& rules, const Sibling& version,
                   const Sibling& current) {
  const bool is_current = version.dot == current.dot;
  // A version can return after its tombstone has been dropped, and a body is in at most one row.
  const RowKey kept = RowKey::of(log::retained(version.row, draft.time()));
  const bool is_conflict =
      needs_review(version.row.key()) && !has_same_content(version.row, current.row);
  const bool is_reviewed = rules.policy != ConflictPolicy::merge && is_conflict;
  for (const RowKey& key :
       {loser_key(format::REVIEW, version), loser_key(format::SIBLING, version), kept}) {
    GODWIT_TRY(const OptionalRow row, draft.rows.find(key));
    if (row && row->body().id() == version.row.body().id()) draft.erase(key);
  }
  if (is_current) {
    draft.put(version.row);
  } else if (version.row.has_body()) {
    Row loser = log::review_item(version.row);
    if (!is_reviewed) loser.set_table(format::SIBLING);
    draft.put(std::move(loser));
    if (is_conflict) draft.entry.set_ends_conflict(true);
  }
  return {};
}

}  // namespace

Result<KeyVersions> read_versions(const log::Rows& rows, const std::string& key) {
  GODWIT_TRY(const OptionalRow causality, rows.find({format::CAUSALITY, key}));
  GODWIT_TRY(OptionalRow current, rows.find(name_of(key)));
  KeyVersions state;
  if (causality) {
    GODWIT_TRY(state, codec::decode<KeyVersions>(causality->value()));
  } else if (current) {  // The stores of a former primary agree on the time, and so on this dot.
    state.context[""] = current->time();
    state.versions.push_back({{"", current->time()}, {}});
  }
  if (!current && replica::kind_of(key).is_part) state.versions.clear();  // see `track_later`
  if (state.versions.empty() == current.has_value()) {
    return fail(Error(Code::corrupted, fmt::format("'{}' was changed outside the group", key))
                    .with_hint("empty the store and its catalog, to have them refilled"));
  }
  state.key = key;
  if (current) state.versions.front().row = portable(*std::move(current));
  return state;
}

Result<OptionalRow> find_row_of(const log::Rows& rows, const Sibling& version) {
  for (const RowKey& key : {name_of(version.row.key()), loser_key(format::SIBLING, version),
                            loser_key(format::REVIEW, version)}) {
    GODWIT_TRY(OptionalRow row, rows.find(key));
    if (row && row->body().id() == version.row.body().id()) return row;
  }
  return std::nullopt;
}

Result<std::vector<KeyVersions>> track_write(Draft& draft, const Rules& rules,
                                             const std::string& key, const Intent& intent) {
  GODWIT_TRY(const KeyVersions old, read_versions(draft.rows, key));
  std::map<std::string, Row*> rows = untracked_rows(draft.entry);
  const auto is_later = [&intent](const Sibling& version) {
    return intent.time && version.row.time() >= intent.time->value;
  };
  const bool has_effect = rows.contains(key) || is_news({key, intent.replaced}, old);
  if (!has_effect || std::ranges::any_of(old.versions, is_later)) {
    draft.entry.clear_rows();
    return std::vector{old};
  }
  Row removal = log::tombstone_of(name_of(key));  // of versions that only other stores have
  const auto own = rows.extract(key);
  std::vector<KeyVersions> states;
  GODWIT_TRY(states.emplace_back(),
             record_write(draft, rules, own ? *own.mapped() : removal, intent, false));
  for (const auto& [other, row] : rows) {
    GODWIT_TRY(states.emplace_back(), record_write(draft, rules, *row, {}, false));
  }
  return states;
}

Result<void> track(Draft& draft, const Rules& rules) {
  // Another program has destroyed the body here, so only the other stores can retain that version.
  auto& rows = *draft.entry.mutable_rows();
  const auto retained = std::ranges::find(rows, format::RETAINED, &Row::table);
  const bool is_inferred = draft.entry.kind() == format::Entry::IMPORT && retained != rows.end();
  if (is_inferred) rows.erase(retained);
  for (const auto& [key, row] : untracked_rows(draft.entry))
    GODWIT_CHECK(record_write(draft, rules, *row, {}, is_inferred));
  return track_dropped_items(draft);
}

Result<void> track_later(Draft& draft, const std::string& key) {
  GODWIT_TRY(const OptionalRow causality, draft.rows.find({format::CAUSALITY, key}));
  GODWIT_TRY(const KeyVersions state, read_versions(draft.rows, key));
  const bool is_tracked = causality ? !replica::kind_of(key).is_part : state.versions.empty();
  return is_tracked || !is_shared(log::table_of(key), key) ? Result<void>() : save(draft, state);
}

KeyVersions merged(const KeyVersions& own, const KeyVersions& offer, const Rules& rules,
                   const Fetched& fetched) {
  KeyVersions next = join(own, offer, rules.policy);
  for (const auto& [copy, original] : fetched.repetitions) {
    if (next.lists(original))
      std::erase_if(next.versions, [&](const Sibling& version) { return version.dot == copy; });
  }
  return next;
}

Result<void> decide_merge(Draft& draft, const Rules& rules, const KeyVersions& offer,
                          const Fetched& fetched) {
  GODWIT_TRY(const KeyVersions old, read_versions(draft.rows, offer.key));
  if (!is_news(offer, old)) return {};
  draft.entry.set_is_received(true);
  KeyVersions next = merged(old, offer, rules, fetched);
  for (Sibling& version : next.versions) {
    const std::string& id = version.row.body().id();
    const bool is_new = !old.lists(version.dot);
    const bool is_ready = id.empty() || fetched.staged.contains(id) || fetched.missing.contains(id);
    if (is_new && (!is_ready || version.row.time() > draft.time().value))
      return fail(Code::unavailable, "the key has changed during a merge");
    if (is_new) version.row.set_is_body_optional(fetched.missing.contains(id));
    const bool is_current = &version == &next.versions.front();
    if (is_new || is_current != (version.dot == old.versions.front().dot))
      GODWIT_CHECK(place(draft, rules, version, next.versions.front()));
  }
  for (const Sibling& loser : losers_of(old)) {
    if (!next.lists(loser.dot))
      GODWIT_CHECK(erase_if_present(draft, loser_key(format::SIBLING, loser)));
  }
  if (!old.versions.empty() && !next.lists(old.versions.front().dot)) {
    if (next.versions.empty()) draft.erase(name_of(old.key));
    if ((draft.keeps_versions || offer.is_inferred || fetched.has_hole) &&
        replica::kind_of(old.key).is_user_data)
      draft.put(log::retained(old.versions.front().row, draft.time()));
  }
  return save(draft, std::move(next));
}

Result<void> drop_tombstone(Draft& draft, const Row& change) {
  GODWIT_TRY(const bool is_last, erase_if_present(draft, RowKey::of(change)));
  if (is_last) draft.erase({format::CAUSALITY, change.subkey()});
  return {};
}

}  // namespace godwit::mesh

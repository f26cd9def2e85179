#include "replica/catalog.h"

#include <fmt/core.h>

#include <map>

#include "base/described.h"
#include "base/text.h"
#include "replica/format/version_key.h"

namespace godwit::log {
namespace {

using replica::Usage;

using format::Location;

constexpr char kRows = 'r';
constexpr char kLocations = 'l';
constexpr char kPending = 'p';
constexpr char kUsage = 'u';
constexpr char kEpochs = 'e';
constexpr const char* kSequence = "n";
constexpr const char* kCheckpoint = "c";
constexpr const char* kUnconfirmed = "U";
constexpr Bytes kBlockSize = kMiB;
/// A remote database sends this many rows, even if only the first of them fit into a block.
constexpr std::size_t kBlockRows = 4096;

std::string table_prefix(format::Table table) { return {kRows, static_cast<char>(table)}; }
std::string key_of(const RowKey& row) {
  return concatenated({table_prefix(row.table), row.key, kNul, row.subkey});
}
std::string key_of(const format::Row& row) {
  return concatenated({table_prefix(row.table()), row.key(), kNul, row.subkey()});
}
std::string pending_key(std::string_view key, std::string_view id) {
  return concatenated({{&kPending, 1}, key, kNul, id});
}

bool is_in_final_place(const Location& body) {
  if (body.is_damaged()) return false;
  if (body.role() == Location::CURRENT)
    return body.has_name() && body.spare_case() == Location::SPARE_NOT_SET;
  // For a lost body, nothing can be done either.
  return body.role() == Location::KEPT && !body.has_name() && !body.has_spare_segment() &&
         !body.has_spare_parts() && !body.is_missing();
}

/// Returns true if an entry has named `body` since the caller has read its location.
bool is_revived(const Location& body, const std::optional<Location>& known) {
  return body.role() == Location::OBSOLETE && known && known->role() != Location::OBSOLETE;
}

/// The installer knows only the name of such a body better than the entry.
Location with_name_of(const Location& outdated, Location known) {
  known.set_has_name(outdated.has_name());
  known.set_is_edited(outdated.is_edited());
  if (outdated.is_adopted()) known.set_is_adopted(true);
  if (outdated.has_name()) known.set_store_etag(outdated.store_etag());
  known.set_is_pending(true);
  return known;
}

Usage missing_usage_of(const std::optional<Location>& body) {
  const bool counts = body && body->is_missing() && body->role() != Location::OBSOLETE;
  return counts ? Usage{1, body->size()} : Usage();
}

/// Returns the prefixes whose sums count `row`.
std::vector<std::string> usage_prefixes(const format::Row& row) {
  const std::string_view segment = replica::first_segment(row.key());
  const auto overhead = [](const std::string& key) {
    const std::vector<std::string_view> prefixes = replica::overhead_prefixes(key);
    return std::vector<std::string>(prefixes.begin(), prefixes.end());
  };
  switch (row.table()) {
    case format::OBJECT:
    case format::VERSION:
      if (segment == row.key()) return {};  // A bucket's marker is no object.
      return segment.empty() ? std::vector<std::string>{""}
                             : std::vector<std::string>{"", std::string(segment)};
    case format::RETAINED: return overhead(replica::version_key(row.key(), ""));
    case format::PART: return overhead(row.key());
    case format::EVENT: return {std::string(kEventUsage) + row.key()};
    default: return {};
  }
}

Usage usage_of(const format::Row& row) {
  const format::Table table = row.table();
  const bool counts = table == format::OBJECT || table == format::EVENT;
  return {.objects = counts ? 1U : 0U, .bytes = row.body().size()};
}

std::unexpected<Error> unreadable_value() {
  return fail(Error(Code::corrupted, "the catalog has an unreadable row")
                  .with_hint("delete the data_dir; the store has everything"));
}

template <class Message>
Result<Message> parse_value(std::string_view value) {
  Message message;
  if (message.ParseFromArray(value.data(), static_cast<int>(value.size()))) return message;
  return unreadable_value();
}

template <class Message>
Result<std::optional<Message>> parse_if_present(const std::optional<std::string>& value) {
  if (!value) return std::nullopt;
  return parse_value<Message>(*value);
}

/// Parses the values of all keys below `prefix`.
template <class Message>
Result<std::vector<Message>> read_below(kv::Database& database, const std::string& prefix) {
  std::vector<Message> messages;
  bool is_intact = true;
  const kv::RowVisitor add = [&](std::string_view /*key*/, std::string_view value) {
    is_intact =
        messages.emplace_back().ParseFromArray(value.data(), static_cast<int>(value.size()));
    return kv::WalkStep{.stops = !is_intact};
  };
  GODWIT_CHECK(database.walk(prefix, prefix_upper_bound(prefix), add));
  if (!is_intact) return unreadable_value();
  return messages;
}

/// Adds the value of a row or a location to `block`. An absent value is a delete.
Result<void> add_to(format::Block& block, const std::string& key,
                    std::optional<std::string_view> value) {
  if (key.front() == kLocations && value) {
    GODWIT_TRY(*block.add_locations(), parse_value<Location>(*value));
  } else if (key.front() == kLocations) {
    block.add_forgotten(key.substr(1));
  } else if (value) {
    GODWIT_TRY(*block.add_rows(), parse_value<format::StoredRow>(*value));
  } else {
    const std::size_t end = key.find('\0', 2);
    *block.add_rows()->mutable_row() = tombstone_of(
        {static_cast<format::Table>(key[1]), key.substr(2, end - 2), key.substr(end + 1)});
  }
  return {};
}

/// Returns the pending bodies of `key`, in the order of their IDs.
Result<std::vector<Location>> find_pending(kv::Database& database, PendingKeys& pending,
                                           const std::string& key) {
  if (!pending.is_loaded) {
    const kv::RowVisitor add = [&pending](std::string_view name, std::string_view /*value*/) {
      pending.keys.emplace(name);
      return kv::WalkStep();
    };
    const std::string all{kPending};
    GODWIT_CHECK(database.walk(all, prefix_upper_bound(all), add));
    pending.is_loaded = true;
  }
  const std::string prefix = pending_key(key, "");
  std::vector<Location> bodies;
  for (auto name = pending.keys.lower_bound(prefix);
       name != pending.keys.end() && name->starts_with(prefix); ++name) {
    GODWIT_TRY(const auto value, database.get(*name));
    if (!value) continue;
    GODWIT_TRY(bodies.emplace_back(), parse_value<Location>(*value));
  }
  return bodies;
}

/// Returns true if passing `next` overwrites all that passing `entry` would record.
bool supersedes(const format::Entry& next, const format::Entry& entry) {
  return !next.continues() && entry.kind() != format::Entry::JUMP &&
         from_message(next.position()).epoch == from_message(entry.position()).epoch;
}

/// Returns the database keys that applying `entries` reads.
std::vector<std::string> keys_read_by(std::span<const Committed* const> entries) {
  std::vector<std::string> keys;
  for (const Committed* const piece : entries) {
    for (const format::Row& row : piece->entry.rows()) {
      keys.push_back(key_of(row));
      if (row.has_body()) keys.push_back(kLocations + row.body().id());
    }
  }
  return keys;
}

}  // namespace

std::unexpected<Error> CatalogRows::miss() const {
  has_missed_ = true;
  return fail(Code::unavailable, "not cached");
}

Result<std::optional<std::string>> CatalogRows::get(const std::string& key) const {
  if (source_ == Source::database) return database_.get(key);
  auto cached = database_.get_cached(key);
  if (!cached) return miss();
  return std::move(cached->value);
}

Result<OptionalRow> CatalogRows::find(const RowKey& key) const {
  GODWIT_TRY(const auto value, get(key_of(key)));
  if (!value) return std::nullopt;
  GODWIT_TRY(auto&& stored, parse_value<format::StoredRow>(*value));
  return std::move(*stored.mutable_row());
}

Result<OptionalRow> CatalogRows::first(format::Table table, std::string_view prefix,
                                       std::string_view after) const {
  OptionalRow found;
  GODWIT_CHECK(walk(table, prefix, after, [&found](format::Row& row) {
    found = std::move(row);
    return kv::WalkStep{.stops = true};
  }));
  return found;
}

Result<void> CatalogRows::walk(format::Table table, std::string_view prefix, std::string_view after,
                               const Visitor& visit) const {
  if (source_ == Source::cache) return miss();
  const std::string start = table_prefix(table);
  const std::string below = start + std::string(prefix);
  format::StoredRow stored;
  bool is_intact = true;
  const kv::RowVisitor parse = [&](std::string_view /*key*/, std::string_view value) {
    is_intact = stored.ParseFromArray(value.data(), static_cast<int>(value.size()));
    kv::WalkStep step = is_intact ? visit(*stored.mutable_row()) : kv::WalkStep{.stops = true};
    if (!step.skip_to.empty()) step.skip_to.insert(0, start);
    return step;
  };
  const std::string first = std::max(below, start + std::string(after) + '\0');
  GODWIT_CHECK(database_.walk(first, prefix_upper_bound(below), parse));
  if (!is_intact) return unreadable_value();
  return {};
}

Result<std::optional<Location>> CatalogRows::locate(const std::string& id) const {
  GODWIT_TRY(const auto value, get(kLocations + id));
  return parse_if_present<Location>(value);
}

Result<Usage> CatalogRows::usage(const std::string& prefix) const {
  GODWIT_TRY(const auto value, get(kUsage + prefix));
  Usage usage;
  if (value && !unpack(*value, usage.objects, usage.bytes)) return unreadable_value();
  return usage;
}

/// Reads its own writes, and keeps the sums up to date.
class Catalog::Transaction {
 public:
  explicit Transaction(kv::Database& database) : database_(database) {}

  template <class Message>
  [[nodiscard]] Result<std::optional<Message>> get(std::string_view key) const {
    if (const auto own = changes_.find(key); own != changes_.end())
      return parse_if_present<Message>(own->second);
    GODWIT_TRY(const std::optional<std::string> value, database_.get(key));
    return parse_if_present<Message>(value);
  }

  void set(std::string key, std::optional<std::string> value) {
    changes_.insert_or_assign(std::move(key), std::move(value));
  }

  /// Replaces the location `old`.
  void put(const Location& body, const std::optional<Location>& old) {
    std::string value = body.SerializeAsString();
    // The delete of an absent key would slow the later scans.
    if (body.is_pending() || (old && old->is_pending())) {
      set(pending_key(body.key(), body.id()),
          body.is_pending() ? std::optional(value) : std::nullopt);
    }
    set(kLocations + body.id(), std::move(value));
    if (!body.is_missing() && !(old && old->is_missing())) return;
    Usage& missing = usage_changes_[std::string(kMissingUsage)];
    missing.add(missing_usage_of(body));
    missing.subtract(missing_usage_of(old));
  }

  [[nodiscard]] Result<void> forget(const std::string& id) {
    GODWIT_TRY(const auto body, get<Location>(kLocations + id));
    if (!body) return {};
    usage_changes_[std::string(kMissingUsage)].subtract(missing_usage_of(body));
    set(kLocations + id, std::nullopt);
    set(pending_key(body->key(), id), std::nullopt);
    return {};
  }

  /// Writes or deletes a row, and returns the previous row.
  [[nodiscard]] Result<OptionalRow> replace(const format::StoredRow& stored) {
    const format::Row& row = stored.row();
    std::string key = key_of(row);
    GODWIT_TRY(auto&& old, get<format::StoredRow>(key));
    for (std::string& prefix : usage_prefixes(row)) {
      Usage& change = usage_changes_[std::move(prefix)];
      if (old) change.subtract(usage_of(old->row()));
      if (!row.is_tombstone()) change.add(usage_of(row));
    }
    set(std::move(key),
        row.is_tombstone() ? std::nullopt : std::optional(stored.SerializeAsString()));
    if (!old) return std::nullopt;
    return std::move(*old->mutable_row());
  }

  /// Applies the pieces of one entry. Adds the keys that get pending bodies to `keys`.
  [[nodiscard]] Result<void> apply(std::span<const Committed* const> pieces,
                                   std::vector<std::string>& keys) {
    for (const Committed* const piece : pieces) {
      for (const format::Row& row : piece->entry.rows()) {
        format::StoredRow stored;
        *stored.mutable_row() = stamped(row, piece->entry);
        GODWIT_TRY(const OptionalRow old, replace(stored));
        if (old && old->has_body()) GODWIT_CHECK(assign_role(*old, nullptr, keys));
      }
    }
    // A body can move between two rows, so the new roles come last.
    for (const Committed* const piece : pieces) {
      for (const format::Row& row : piece->entry.rows()) {
        if (row.has_body()) GODWIT_CHECK(assign_role(row, piece, keys));
      }
    }
    return {};
  }

  /// Records that all entries up to `entry` are applied.
  [[nodiscard]] Result<void> pass(const format::Entry& entry) {
    set(kSequence, pack(entry.sequence()));
    if (entry.kind() == format::Entry::JUMP) return set_history(entry.history());
    format::Position end = entry.position();
    end.set_time(entry.time());
    set(epoch_key(end), end.SerializeAsString());
    return {};
  }

  [[nodiscard]] Result<void> set_history(const auto& ends) {
    GODWIT_TRY(const auto old, read_below<format::Position>(database_, {kEpochs}));
    for (const format::Position& end : old) set(epoch_key(end), std::nullopt);
    for (auto& [key, value] : changes_) {
      if (key.front() == kEpochs) value.reset();
    }
    for (const format::Position& end : ends) set(epoch_key(end), end.SerializeAsString());
    return {};
  }

  /// Writes the changes, and adds the keys of the changed rows and locations to `changed`.
  [[nodiscard]] Result<void> commit(kv::Durability durability, ChangedKeys& changed,
                                    PendingKeys& pending) {
    const CatalogRows before(database_, CatalogRows::Source::database);
    for (const auto& [prefix, change] : usage_changes_) {
      if (change == Usage()) continue;
      GODWIT_TRY(Usage sum, before.usage(prefix));
      sum.add(change);
      set(kUsage + prefix,
          sum == Usage() ? std::nullopt : std::optional(pack(sum.objects, sum.bytes)));
    }
    kv::Batch batch;
    for (auto& [key, value] : changes_) {
      if (!is_load && (key.front() == kRows || key.front() == kLocations)) changed.insert(key);
      // A failed write may take effect.
      if (key.front() == kPending && value) pending.keys.insert(key);
      value ? batch.put(key, *std::move(value)) : batch.erase(key);
    }
    if (!batch.empty()) GODWIT_CHECK(database_.write(batch, durability));
    for (const auto& [key, value] : changes_) {
      if (key.front() == kPending && !value) pending.keys.erase(key);
    }
    return {};
  }

  bool is_load = false;

 private:
  [[nodiscard]] static std::string epoch_key(const format::Position& position) {
    return fmt::format("{}{:016x}{:016x}", kEpochs, position.epoch_number(), position.epoch_id());
  }

  /// Returns the location of a body that is new to the catalog.
  [[nodiscard]] static Location first_location(const format::Body& content) {
    Location body;
    body.set_id(content.id());
    body.set_size(content.size());
    if (!content.parts().empty()) *body.mutable_spare_parts()->mutable_parts() = content.parts();
    // Any store may already have an adopted object.
    body.set_is_adopted(!content.adopted_etag().empty());
    body.set_store_etag(content.adopted_etag());
    return body;
  }

  /// Gives the body of `row` the role of that row in `source`, or makes the body obsolete if
  /// `source` is null.
  [[nodiscard]] Result<void> assign_role(const format::Row& row, const Committed* source,
                                         std::vector<std::string>& keys) {
    const format::Body& content = row.body();
    GODWIT_TRY(const auto& old, get<Location>(kLocations + content.id()));
    Location body = old ? *old : first_location(content);
    body.set_role(Location::OBSOLETE);
    body.set_is_pending(true);
    if (source != nullptr) {
      const format::Entry& entry = source->entry;
      const auto staged = std::ranges::find(source->staged, content.id(), &Location::id);
      // A replay repeats the segment of a body that may have a better place by now.
      if (staged != source->staged.end() &&
          (!old || !has_place(*old) || staged->has_spare_object() ||
           entry.kind() == format::Entry::JUMP)) {
        body.clear_spare();
        body.MergeFrom(*staged);
      }
      body.set_role(row.table() == format::OBJECT ? Location::CURRENT : Location::KEPT);
      if (!old && entry.kind() == format::Entry::IMPORT && !entry.is_received() &&
          body.is_adopted()) {
        body.set_has_name(true);
        // An imported object is where it belongs, and no request of ours concerns it.
        body.set_is_pending(body.role() != Location::CURRENT);
      }
      const bool may_lack = body.is_missing() || entry.is_received() || row.is_body_optional();
      body.set_is_missing(may_lack && !has_place(body));
    }
    body.set_key(owner_of(row));
    if (body.is_pending()) keys.push_back(body.key());
    put(body, old);
    return {};
  }

  kv::Database& database_;
  std::map<std::string, std::optional<std::string>, std::less<>> changes_;
  std::map<std::string, Usage> usage_changes_;  ///< by prefix; modulo 2^64
};

Task<void> Catalog::transact(const Context& context, std::function<Result<void>(Transaction&)> work,
                             kv::Durability durability) {
  GODWIT_CO_TRY(const KeyLocks::Held turn, co_await writers_.acquire(context, {}));
  co_return co_await run_blocking(context.world(), [&]() -> Result<void> {
    Transaction transaction(database_);
    GODWIT_CHECK(work(transaction));
    return transaction.commit(durability, changed_, pending_);
  });
}

Task<void> Catalog::transact_together(const Context& context,
                                      std::function<Result<void>(Transaction&)> work) {
  GODWIT_CO_CHECK(context.check());
  SharedWork own{std::move(work)};
  shared_.push_back(&own);
  while (!own.result) {
    if (is_sharing_) {
      co_await shared_ended_.wait();
    } else {
      co_await run_shared(context.world());
    }
  }
  co_return *std::move(own.result);
}

asio::awaitable<void> Catalog::run_shared(World& world) {
  is_sharing_ = true;
  // The installer starts many keys in one turn of the event loop.
  co_await asio::post(world.executor(), asio::use_awaitable);
  const std::vector<SharedWork*> works = std::exchange(shared_, {});
  const Context unlimited(world);
  const Result<void> result =
      co_await transact(unlimited, [&works](Transaction& transaction) -> Result<void> {
        for (const SharedWork* const each : works) GODWIT_CHECK(each->work(transaction));
        return {};
      });
  for (SharedWork* const each : works) each->result = result;
  is_sharing_ = false;
  shared_ended_.notify_all();
}

Task<void> Catalog::prefetch(const Context& context, std::span<const RowKey> rows,
                             std::span<const std::string> bodies) {
  std::vector<std::string> keys;
  for (const std::string& id : bodies) keys.push_back(kLocations + id);
  for (const RowKey& row : rows) keys.push_back(key_of(row));
  std::erase_if(keys,
                [this](const std::string& key) { return database_.get_cached(key).has_value(); });
  if (keys.empty()) co_return Result<void>();
  co_return co_await run_blocking(context.world(), [&] { return database_.prefetch(keys); });
}

Task<OptionalRow> Catalog::find(const Context& context, const RowKey& key) {
  return read(context, [&key](const CatalogRows& rows) { return rows.find(key); });
}

Task<std::vector<format::Row>> Catalog::scan(const Context& context, const std::string& prefix,
                                             const RowKey& start_after, std::size_t max_rows) {
  return read(context, [&, max_rows](const CatalogRows& rows) -> Result<std::vector<format::Row>> {
    std::vector<format::Row> page;
    GODWIT_CHECK(rows.walk(start_after.table, prefix, start_after.name(), [&](format::Row& row) {
      page.push_back(std::move(row));
      return kv::WalkStep{.stops = page.size() >= max_rows};
    }));
    return page;
  });
}

Task<std::vector<format::Row>> Catalog::scan_all(const Context& context, std::string& cursor) {
  GODWIT_CO_TRY(format::Block block, co_await dump(context, cursor));
  std::vector<format::Row> rows;
  for (format::StoredRow& stored : *block.mutable_rows())
    rows.push_back(std::move(*stored.mutable_row()));
  co_return rows;
}

Task<Usage> Catalog::usage(const Context& context, const std::string& prefix) {
  return read(context, [&prefix](const CatalogRows& rows) { return rows.usage(prefix); });
}

Task<std::vector<std::string>> Catalog::apply(const Context& context,
                                              std::span<const Committed* const> entries,
                                              std::span<const Committed* const> passed) {
  std::vector<std::string> keys;
  GODWIT_CO_CHECK(co_await transact(context, [&](Transaction& transaction) -> Result<void> {
    if (is_remote()) GODWIT_CHECK(database_.prefetch(keys_read_by(entries)));
    for (std::size_t first = 0, end = 1; end <= entries.size(); ++end) {
      if (entries[end - 1]->entry.continues()) continue;
      GODWIT_CHECK(transaction.apply(entries.subspan(first, end - first), keys));
      first = end;
    }
    for (std::size_t i = 0; i < passed.size(); ++i) {
      const format::Entry& entry = passed[i]->entry;
      if (entry.continues() || (i + 1 < passed.size() && supersedes(passed[i + 1]->entry, entry)))
        continue;
      GODWIT_CHECK(transaction.pass(entry));
    }
    return {};
  }));
  co_return keys;
}

Task<std::optional<Location>> Catalog::locate(const Context& context, const std::string& id) {
  return read(context, [&id](const CatalogRows& rows) { return rows.locate(id); });
}

Task<KeyState> Catalog::state_of(const Context& context, const std::string& key) {
  KeyState state;
  GODWIT_CO_CHECK(
      co_await transact_together(context, [&](Transaction& /*unchanged*/) -> Result<void> {
        const CatalogRows rows(database_, CatalogRows::Source::database);
        GODWIT_TRY(state.bodies, find_pending(database_, pending_, key));
        GODWIT_TRY(state.row, rows.find({.key = key}));
        if (!state.row) return {};
        const std::string& id = state.row->body().id();
        if (std::ranges::find(state.bodies, id, &Location::id) != state.bodies.end()) return {};
        GODWIT_TRY(auto current, rows.locate(id));
        if (!current) return fail(Code::corrupted, "the catalog lacks the location of a body");
        state.bodies.push_back(*std::move(current));
        return {};
      }));
  co_return state;
}

Task<std::optional<format::Body>> Catalog::content_of(const Context& context,
                                                      const Location& body) {
  const auto search = [&body](const CatalogRows& rows) -> Result<std::optional<format::Body>> {
    std::optional<format::Body> found;
    const CatalogRows::Visitor take = [&](const format::Row& row) {
      if (row.body().id() == body.id()) found = row.body();
      return kv::WalkStep{.stops = found.has_value()};
    };
    for (const format::Table table :
         {format::OBJECT, format::VERSION, format::RETAINED, format::REVIEW, format::SIBLING}) {
      if (!found) GODWIT_CHECK(rows.walk(table, body.key() + '\0', "", take));
    }
    return found;
  };
  return read_atomically(context, search);
}

Task<std::vector<Location>> Catalog::pending(const Context& context) {
  co_return co_await run_blocking(context.world(),
                                  [&] { return read_below<Location>(database_, {kPending}); });
}

Task<void> Catalog::relocate(const Context& context, std::span<const Location> bodies,
                             std::span<const Location> forgotten) {
  co_return co_await transact_together(context, [&](Transaction& transaction) -> Result<void> {
    for (Location body : bodies) {
      GODWIT_TRY(const auto& known, transaction.get<Location>(kLocations + body.id()));
      if (is_revived(body, known)) body = with_name_of(body, *known);
      body.set_role(known ? known->role() : Location::OBSOLETE);
      if (has_place(body)) body.set_is_missing(false);
      if (has_place(body) || body.role() != Location::CURRENT) body.clear_is_held();
      if (!is_in_final_place(body)) body.set_is_pending(true);
      transaction.put(body, known);
    }
    for (const Location& body : forgotten) {
      GODWIT_ASSERT(body.role() == Location::OBSOLETE);
      GODWIT_TRY(const auto known, transaction.get<Location>(kLocations + body.id()));
      if (!is_revived(body, known)) GODWIT_CHECK(transaction.forget(body.id()));
    }
    return {};
  });
}

Task<void> Catalog::announce(const Context& context, const Location& body, bool may_get_name) {
  co_return co_await transact_together(context, [&](Transaction& transaction) -> Result<void> {
    GODWIT_TRY(const auto known, transaction.get<Location>(kLocations + body.id()));
    if (known && known->role() != Location::OBSOLETE) return {};
    if (!may_get_name) return transaction.forget(body.id());
    Location announced = body;
    announced.set_is_pending(true);
    transaction.put(announced, known);
    return {};
  });
}

Task<Catalog::Progress> Catalog::progress(const Context& context) {
  Progress progress;
  GODWIT_CO_CHECK(co_await transact(context, [&](Transaction& transaction) -> Result<void> {
    GODWIT_TRY(const auto store, database_.get(kCatalogStoreKey));
    if (store && !unpack(*store, progress.store, progress.run.generation, progress.run.id)) {
      progress = {};  // An earlier release has written the database, which the next load empties.
      return {};
    }
    GODWIT_TRY(const auto checkpoint, transaction.get<format::Place>(kCheckpoint));
    if (checkpoint) progress.checkpoint = from_message(*checkpoint);
    GODWIT_TRY(const auto sequence, database_.get(kSequence));
    if (sequence && !unpack(*sequence, progress.sequence)) return unreadable_value();
    GODWIT_TRY(const auto keys, database_.get(kUnconfirmed));
    for (std::string_view rest = keys ? std::string_view(*keys) : ""; !rest.empty();)
      progress.unconfirmed.emplace(take_until(rest, '\0'));
    GODWIT_TRY(auto ends, read_below<format::Position>(database_, {kEpochs}));
    std::ranges::sort(ends, {}, &format::Position::index);
    progress.history = EpochEnds(ends);
    return {};
  }));
  co_return progress;
}

Task<void> Catalog::set_checkpoint(const Context& context, const format::Manifest& manifest) {
  const auto record = [&](Transaction& transaction) -> Result<void> {
    transaction.set(kCheckpoint, manifest.place().SerializeAsString());
    return {};
  };
  co_return co_await transact(context, record, kv::Durability::now);
}

Task<void> Catalog::set_user(const Context& context, const std::string& store, RunId run) {
  co_return co_await transact(context, [&](Transaction& transaction) -> Result<void> {
    transaction.set(kCatalogStoreKey, pack(store, run.generation, run.id));
    return {};
  });
}

Task<void> Catalog::set_unconfirmed(const Context& context, const std::set<std::string>& keys) {
  std::string value;
  for (const std::string& key : keys) value += key + '\0';
  co_return co_await transact(context, [&value](Transaction& transaction) -> Result<void> {
    transaction.set(kUnconfirmed, value);
    return {};
  });
}

Task<void> Catalog::begin_load(const Context& context, const format::Manifest& manifest) {
  co_return co_await transact(context, [&](Transaction& transaction) -> Result<void> {
    kv::Batch everything;
    everything.erase_range("a", "z");
    GODWIT_CHECK(database_.write(everything, kv::Durability::later));
    transaction.set(kSequence, pack(manifest.sequence()));
    return transaction.set_history(manifest.history());
  });
}

Task<void> Catalog::load(const Context& context, const format::Block& block) {
  co_return co_await transact(context, [&](Transaction& transaction) -> Result<void> {
    transaction.is_load = true;
    for (const format::StoredRow& stored : block.rows()) GODWIT_CHECK(transaction.replace(stored));
    for (const Location& body : block.locations()) {
      GODWIT_TRY(const auto known, transaction.get<Location>(kLocations + body.id()));
      transaction.put(body, known);
    }
    for (const std::string& id : block.forgotten()) GODWIT_CHECK(transaction.forget(id));
    return {};
  });
}

Task<ChangedKeys> Catalog::take_changes(const Context& context) {
  GODWIT_CO_TRY(const KeyLocks::Held turn, co_await writers_.acquire(context, {}));
  co_return std::exchange(changed_, {});
}

// The locations come last. If the rows lack a replaced body, its location is then obsolete already.
Task<format::Block> Catalog::dump(const Context& context, std::string& cursor) {
  co_return co_await run_blocking(context.world(), [&]() -> Result<format::Block> {
    if (cursor.empty()) cursor = kRows;
    const auto next_page = [&] {
      return database_.scan({.first = cursor,
                             .end = prefix_upper_bound(cursor.substr(0, 1)),
                             .max_rows = kBlockRows,
                             .max_bytes = kBlockSize});
    };
    GODWIT_TRY(std::vector<kv::Row> page, next_page());
    if (page.empty() && cursor.starts_with(kRows)) {
      cursor = kLocations;
      GODWIT_TRY(page, next_page());
    }
    format::Block block;
    for (const kv::Row& row : page) GODWIT_CHECK(add_to(block, row.key, row.value));
    if (!page.empty()) cursor = page.back().key + '\0';
    return block;
  });
}

// Takes the keys from the end, so that in a sorted list the locations come last here too.
Task<format::Block> Catalog::dump(const Context& context, std::vector<std::string>& keys) {
  static_assert(kLocations < kRows);
  co_return co_await run_blocking(context.world(), [&]() -> Result<format::Block> {
    format::Block block;
    for (Bytes size = 0; size < kBlockSize && !keys.empty(); keys.pop_back()) {
      GODWIT_TRY(const auto value, database_.get(keys.back()));
      GODWIT_CHECK(add_to(block, keys.back(), value));
      size += value.value_or(keys.back()).size();
    }
    return block;
  });
}

}  // namespace godwit::log

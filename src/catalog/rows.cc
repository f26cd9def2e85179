#include "catalog/rows.h"

#include <algorithm>
#include <utility>

#include "base/packing.h"

namespace godwit::catalog {
namespace {

// Of ReplicaState. Rows of older programs know only the first.
constexpr std::uint64_t kComplete = 1;
constexpr std::uint64_t kNewcomer = 2;

std::string numbered(char kind, std::uint64_t number) {
  std::string key(1, kind);
  for (std::size_t byte = sizeof number; byte-- > 0;)
    key += static_cast<char>(number >> (8 * byte));
  return key;
}

void add(Packer& packer, const Dot& dot) {
  packer.add(dot.replica);
  packer.add(dot.counter);
}

Dot dot_of(Unpacker& row) {
  const std::uint64_t replica = row.number();
  return {.replica = replica, .counter = row.number()};
}

void add(Packer& packer, std::span<const Dot> dots) {
  packer.add(std::uint64_t{dots.size()});
  for (const Dot& dot : dots) add(packer, dot);
}

Clock clock_of(Unpacker& row) {
  Clock clock;
  for (std::uint64_t left = row.number(); left > 0 && !row.is_broken(); --left) {
    clock.raise(dot_of(row));
  }
  return clock;
}

void add(Packer& packer, const std::vector<Version>& versions) {
  packer.add(std::uint64_t{versions.size()});
  for (const Version& each : versions) {
    add(packer, each.dot);
    packer.add(each.time.value);
  }
}

std::vector<Version> versions_of(Unpacker& row) {
  std::vector<Version> versions;
  for (std::uint64_t left = row.number(); left > 0 && !row.is_broken(); --left) {
    const Dot dot = dot_of(row);
    versions.push_back({.dot = dot, .time = {row.number()}});
  }
  return versions;
}

// Rows end where the rest is as usual: most have no gap, and no epoch.

bool has_epochs(const std::vector<Version>& versions) {
  return std::ranges::any_of(versions, [](const Version& each) { return each.epoch != 1; });
}

bool goes_on(const Unpacker& row) { return !row.whole() && !row.is_broken(); }

void add_epochs(Packer& packer, const std::vector<Version>& versions) {
  if (!has_epochs(versions)) return;
  for (const Version& each : versions) packer.add(std::uint64_t{each.epoch});
}

void read_epochs(Unpacker& row, std::vector<Version>& versions) {
  if (!goes_on(row)) return;
  for (Version& each : versions) each.epoch = static_cast<std::uint32_t>(row.number());
}

void add(Packer& packer, const std::map<ReplicaId, FeedPosition>& places) {
  packer.add(std::uint64_t{places.size()});
  for (const auto& [peer, position] : places) {
    packer.add(peer);
    packer.add(position);
  }
}

std::map<ReplicaId, FeedPosition> places_of(Unpacker& row) {
  std::map<ReplicaId, FeedPosition> places;
  for (std::uint64_t left = row.number(); left > 0 && !row.is_broken(); --left) {
    const ReplicaId peer = row.number();
    places[peer] = row.number();
  }
  return places;
}

template <class T>
Result<T> whole(const Unpacker& row, T value) {
  if (row.whole()) return value;
  return fail(Code::corrupted, "the catalog has a row that is damaged");
}

}  // namespace

std::string encode(const ReplicaState& self) {
  Packer packer;
  packer.add(std::uint64_t{kFormat});
  packer.add(self.id);
  packer.add(self.counter);
  add(packer, self.clock.dots());
  add(packer, self.seen_in_records.dots());
  packer.add(self.last);
  add(packer, self.read_from);
  add(packer, self.read_by);
  packer.add(std::uint64_t{self.is_paused});
  packer.add((self.is_complete ? kComplete : 0) | (self.may_vote ? 0 : kNewcomer));
  return packer.take();
}

std::string encode(const Entry& entry) {
  const Record& record = entry.record;
  // The context of a record covers its versions: their dots need not be said twice.
  std::vector<Dot> beyond;
  std::ranges::copy_if(record.context.dots(), std::back_inserter(beyond), [&](const Dot& dot) {
    return std::ranges::find(record.versions, dot, &Version::dot) == record.versions.end();
  });
  Packer packer;
  add(packer, record.versions);
  add(packer, beyond);
  packer.add(entry.position);
  packer.add(entry.stored.size);
  packer.add(entry.stored.etag);
  if (entry.stored.gap == Gap::none && !has_epochs(record.versions)) return packer.take();
  packer.add(entry.stored.refusal);
  packer.add(static_cast<std::uint64_t>(entry.stored.gap));
  add_epochs(packer, record.versions);
  return packer.take();
}

std::string encode(const Intent& intent) {
  Packer packer;
  packer.add(intent.key);
  packer.add(intent.number);
  add(packer, intent.own.value_or(Dot{}));
  add(packer, intent.change.versions);
  add(packer, intent.change.context.dots());
  add(packer, intent.shows);
  add_epochs(packer, intent.change.versions);
  return packer.take();
}

std::string encode(const LastComparison& comparison) {
  Packer packer;
  packer.add(static_cast<std::uint64_t>(comparison.when.time_since_epoch().count()));
  packer.add(static_cast<std::uint64_t>(comparison.by));
  packer.add(comparison.compared);
  packer.add(comparison.differ);
  packer.add(comparison.extra);
  packer.add(comparison.prefix);
  packer.add(static_cast<std::uint64_t>(comparison.level));
  return packer.take();
}

Result<ReplicaState> decode_self(std::string_view row) {
  Unpacker unpacker(row);
  const std::uint64_t format = unpacker.number();
  if (format != kFormat) {
    return fail(Error(Code::unsupported, "the catalog has format " + std::to_string(format))
                    .with_hint("open it with the release of godwit that wrote it"));
  }
  ReplicaState self{.id = unpacker.number()};
  self.counter = unpacker.number();
  self.clock = clock_of(unpacker);
  self.seen_in_records = clock_of(unpacker);
  self.last = unpacker.number();
  self.read_from = places_of(unpacker);
  self.read_by = places_of(unpacker);
  self.is_paused = unpacker.number() != 0;
  const std::uint64_t flags = unpacker.number();
  self.is_complete = (flags & kComplete) != 0;
  self.may_vote = (flags & kNewcomer) == 0;
  return whole(unpacker, std::move(self));
}

Result<Entry> decode_entry(std::string_view row) {
  Unpacker unpacker(row);
  Entry entry{.record = {.versions = versions_of(unpacker)}};
  entry.record.context = clock_of(unpacker);
  for (const Version& each : entry.record.versions) entry.record.context.raise(each.dot);
  entry.position = unpacker.number();
  entry.stored.size = unpacker.number();
  entry.stored.etag = unpacker.text();
  if (goes_on(unpacker)) {
    entry.stored.refusal = unpacker.text();
    entry.stored.gap = goes_on(unpacker) ? static_cast<Gap>(unpacker.number()) : Gap::refused;
  }
  read_epochs(unpacker, entry.record.versions);
  return whole(unpacker, std::move(entry));
}

Result<Intent> decode_intent(std::string_view row) {
  Unpacker unpacker(row);
  Intent intent{.key = unpacker.text()};
  intent.number = unpacker.number();
  const Dot own = dot_of(unpacker);
  if (own.counter > 0) intent.own = own;
  intent.change.versions = versions_of(unpacker);
  intent.change.context = clock_of(unpacker);
  intent.shows = dot_of(unpacker);
  read_epochs(unpacker, intent.change.versions);
  return whole(unpacker, std::move(intent));
}

Result<LastComparison> decode_comparison(std::string_view row) {
  Unpacker unpacker(row);
  LastComparison comparison{.when = WallTime(WallTime::duration(unpacker.number())),
                            .by = static_cast<ComparedBy>(unpacker.number()),
                            .compared = unpacker.number(),
                            .differ = unpacker.number(),
                            .extra = unpacker.number(),
                            .prefix = unpacker.text(),
                            .level = static_cast<VerifyLevel>(unpacker.number())};
  return whole(unpacker, std::move(comparison));
}

std::string record_key(std::string_view key) { return std::string("r").append(key); }
std::string intent_key(std::uint64_t number) { return numbered('i', number); }
std::string feed_key(FeedPosition position) { return numbered('f', position); }
std::string removed_key(FeedPosition position) { return numbered('t', position); }

std::string gap_key(Gap gap, std::string_view key) {
  return std::string(gap == Gap::held ? "h" : "x").append(key);
}

kv::Range rows_below(const std::string& prefix, const std::string& after) {
  // No key has this byte: they are UTF-8.
  return {.first = std::max(prefix, after + '\0'), .end = prefix + '\xff'};
}

std::uint64_t number_of(std::string_view row_key) {
  std::uint64_t number = 0;
  for (const char byte : row_key.substr(1)) number = number << 8 | static_cast<unsigned char>(byte);
  return number;
}

Result<std::optional<std::string>> Changes::get(const std::string& key) const {
  const auto known = rows_.find(key);
  if (known != rows_.end()) return known->second.value;
  GODWIT_TRY(auto value, database_.get(key));
  rows_[key].value = value;
  return value;
}

void Changes::erase_once(const std::string& key) {
  const auto known = rows_.find(key);
  const bool is_new = known != rows_.end() && known->second.is_changed;
  if (is_new) {
    rows_.erase(known);  // of this very batch
  } else {
    rows_[key] = {.value = std::nullopt, .is_changed = true, .is_once = true};
  }
}

kv::Batch Changes::take_batch() {
  kv::Batch batch;
  for (auto& [key, row] : rows_) {
    if (!row.is_changed) continue;
    if (row.value) {
      batch.put(key, *std::move(row.value));
    } else if (row.is_once) {
      batch.erase_once(key);
    } else {
      batch.erase(key);
    }
  }
  return batch;
}

}  // namespace godwit::catalog

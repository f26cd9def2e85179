#include "catalog/rows.h"

#include <algorithm>
#include <utility>

#include "base/public_enums.h"
#include "base/text.h"
#include "catalog/packed_clock.h"

namespace godwit {
BOOST_DESCRIBE_STRUCT(LastComparison, (), (when, by, compared, differ, extra, prefix, level))
}

namespace godwit::catalog {

BOOST_DESCRIBE_STRUCT(Usage, (), (objects, bytes))
BOOST_DESCRIBE_STRUCT(OwnWrite, (), (id, base))
BOOST_DESCRIBE_STRUCT(Hole, (), (cause, leftover, since, tries, next_try))

namespace {

/// A flag in the field that holds an intent's firmness.
constexpr std::uint64_t kIntentHasMark = 4;

constexpr std::uint64_t kComplete = 1;
constexpr std::uint64_t kNewcomer = 2;
constexpr std::uint64_t kSynced = 4;
constexpr std::uint64_t kSeed = 8;

std::string numbered(char kind, std::uint64_t number) {
  std::string key(1, kind);
  for (std::size_t byte = sizeof number; byte-- > 0;)
    key += static_cast<char>(number >> (8 * byte));
  return key;
}

void add_versions(Packer& packer, const std::vector<Version>& versions) {
  pack_into(packer, versions.size());
  for (const Version& version : versions) pack_into(packer, version.dot, version.time.value);
}

bool read_versions(Unpacker& row, std::vector<Version>& versions) {
  Version version;
  for (auto left = row.number(); left > 0 && unpack_from(row, version.dot, version.time.value);
       --left) {
    versions.push_back(version);
  }
  return !row.is_broken();
}

// To keep rows small, omit trailing fields that have their default values, as most keys do.

bool has_epochs(const std::vector<Version>& versions) {
  return std::ranges::any_of(versions, [](const Version& version) { return version.epoch != 1; });
}

bool has_more(const Unpacker& row) { return !row.is_complete() && !row.is_broken(); }

void add_epochs(Packer& packer, const std::vector<Version>& versions) {
  for (const Version& version : versions) packer.add(std::uint64_t{version.epoch});
}

void read_epochs(Unpacker& row, std::vector<Version>& versions) {
  if (!has_more(row)) return;
  for (Version& version : versions) version.epoch = static_cast<std::uint32_t>(row.number());
}

/// Appends the hidden writes and the contents of the versions.
void add_details(Packer& packer, const Record& record) {
  add_versions(packer, record.hidden);
  add_epochs(packer, record.hidden);
  for (const Version& version : record.versions) pack_into(packer, version.content);
}

void read_hidden(Unpacker& row, Record& record) {
  if (has_more(row) && read_versions(row, record.hidden)) read_epochs(row, record.hidden);
}

bool read_contents(Unpacker& row, Record& record) {
  const auto read = [&row](Version& version) { return unpack_from(row, version.content); };
  return !has_more(row) || std::ranges::all_of(record.versions, read);
}

bool has_details(const Record& record) {
  const auto has_content = [](const Version& version) { return version.content != nullptr; };
  return !record.hidden.empty() || std::ranges::any_of(record.versions, has_content);
}

/// Returns false for the usual row, which has one version whose content is only the store's ETag
/// and a CRC.
bool has_details(const Entry& entry) {
  const Record& record = entry.record;
  if (record.versions.size() != 1 || !record.hidden.empty()) return has_details(record);
  const SharedContent& content = record.versions.front().content;
  return !content || *content != Content{.etag = entry.stored.etag, .crc = content->crc};
}

template <class T>
Result<T> if_valid(bool is_valid, T value) {
  if (is_valid) return value;
  return fail(Code::corrupted, "the catalog contains a corrupt row");
}

/// Returns the alias in the text of a replica::Label, or "".
std::string_view alias_in(std::string_view label) {
  std::string_view alias;
  while (!label.empty()) {
    std::string_view field = take_until(label, ',');
    if (field == "null=1") return "null";
    if (take_until(field, '=') == "service") alias = field;
  }
  return alias;
}

}  // namespace

bool Timeline::includes(const Dot& write) const {
  return writes.covers(write) && !std::ranges::binary_search(unfinished, write);
}

bool Timeline::includes(const Timeline& other) const {
  const auto is_in_other = [&other](const Dot& write) { return other.includes(write); };
  return writes.covers(other.writes) && std::ranges::none_of(unfinished, is_in_other);
}

void Timeline::join(const Timeline& other) {
  std::vector<Dot> in_neither;
  std::ranges::set_union(unfinished, other.unfinished, std::back_inserter(in_neither));
  std::erase_if(in_neither,
                [&](const Dot& write) { return includes(write) || other.includes(write); });
  unfinished = std::move(in_neither);
  writes.join(other.writes);
}

std::string encode(const ReplicaState& self, std::uint32_t format) {
  const std::uint64_t flags = (self.is_complete ? kComplete : 0) | (self.may_vote ? 0 : kNewcomer) |
                              (self.stage == SyncStage::synced ? kSynced : 0) |
                              (self.stage == SyncStage::seeding ? kSeed : 0);
  return pack(format, self.id, self.counter, self.clock, self.seen_in_records, self.last,
              self.read_from, self.read_by, self.is_paused, flags, self.objects, self.bytes,
              self.scanned_epoch, self.usage, self.cut);
}

std::string encode(const Entry& entry) {
  const Record& record = entry.record;
  // Omit the write IDs of `record.versions` from the context: the decoder can add them back.
  std::vector<Dot> beyond;
  std::ranges::copy_if(record.context.dots(), std::back_inserter(beyond),
                       [&](const Dot& dot) { return !holds(record.versions, dot); });
  Packer packer;
  pack_into(packer, entry.own);
  add_versions(packer, record.versions);
  pack_into(packer, beyond, entry.position, entry.stored.size, entry.stored.etag);
  const bool is_detailed = has_details(entry);
  const auto crc = is_detailed || record.versions.size() != 1
                       ? std::nullopt
                       : record.versions.front().content->crc;
  const bool has_tail = !entry.stored.part_sizes.empty() || is_detailed || crc;
  const bool is_plain = entry.stored.gap == Gap::none && !has_tail;
  const bool is_new = entry.exists_since == entry.position;
  if (is_plain && !has_epochs(record.versions) && is_new) return packer.take();
  pack_into(packer, entry.stored.gap);
  add_epochs(packer, record.versions);
  pack_into(packer, entry.exists_since);
  if (has_tail) pack_into(packer, entry.stored.part_sizes, crc);
  if (is_detailed) add_details(packer, record);
  return packer.take();
}

std::string encode(const Intent& intent) {
  Packer packer;
  pack_into(packer, intent.key, intent.number, intent.own.value_or(Dot{}),
            static_cast<std::uint64_t>(intent.firmness) | (intent.mark ? kIntentHasMark : 0));
  if (intent.mark) pack_into(packer, intent.mark);
  add_versions(packer, intent.change.versions);
  pack_into(packer, intent.change.context, intent.stored_dot);
  const StoredObject& expected_object = intent.expected_object;
  const bool has_tail = expected_object != StoredObject() || has_details(intent.change);
  if (has_tail || has_epochs(intent.change.versions)) add_epochs(packer, intent.change.versions);
  if (has_tail) pack_into(packer, expected_object.etag, expected_object.part_sizes);
  if (has_details(intent.change)) add_details(packer, intent.change);
  return packer.take();
}

std::string encode(const LastComparison& comparison) { return pack(comparison); }

std::string encode(const Usage& usage) { return pack(usage); }

std::string encode(const Hole& hole) { return pack(hole); }

Result<ReplicaState> decode_self(std::string_view row) {
  std::uint32_t format = 0;
  ReplicaState self;
  std::uint64_t flags = 0;
  Unpacker fields(row);
  const bool is_read =
      unpack_from(fields, format, self.id, self.counter, self.clock, self.seen_in_records,
                  self.last, self.read_from, self.read_by, self.is_paused, flags, self.objects,
                  self.bytes, self.scanned_epoch, self.usage, self.cut);
  self.is_complete = (flags & kComplete) != 0;
  self.may_vote = (flags & kNewcomer) == 0;
  if ((flags & kSeed) != 0) self.stage = SyncStage::seeding;
  if ((flags & kSynced) != 0) self.stage = SyncStage::synced;
  return if_valid(is_read && fields.is_complete(), std::move(self));
}

Result<Entry> decode_entry(std::string_view text) {
  Unpacker row(text);
  Entry entry;
  Record& record = entry.record;
  const bool is_read =
      unpack_from(row, entry.own) && read_versions(row, record.versions) &&
      unpack_from(row, record.context, entry.position, entry.stored.size, entry.stored.etag);
  for (const Version& version : record.versions) record.context.raise(version.dot);
  if (has_more(row)) entry.stored.gap = static_cast<Gap>(row.number());
  read_epochs(row, record.versions);
  entry.exists_since = has_more(row) ? row.number() : entry.position;
  std::optional<std::uint32_t> crc;
  bool has_rest = !has_more(row) || unpack_from(row, entry.stored.part_sizes, crc);
  read_hidden(row, record);
  if (!has_more(row) && record.versions.size() == 1) {
    record.versions.front().content =
        std::make_shared<const Content>(Content{.etag = entry.stored.etag, .crc = crc});
  }
  has_rest = has_rest && read_contents(row, record);
  return if_valid(is_read && has_rest && row.is_complete(), std::move(entry));
}

Result<Intent> decode_intent(std::string_view text) {
  Unpacker row(text);
  Intent intent;
  Dot own;
  std::uint64_t firmness = 0;
  const bool is_read = unpack_from(row, intent.key, intent.number, own, firmness) &&
                       ((firmness & kIntentHasMark) == 0 || unpack_from(row, intent.mark)) &&
                       read_versions(row, intent.change.versions) &&
                       unpack_from(row, intent.change.context, intent.stored_dot);
  if (own.counter > 0) intent.own = own;
  intent.firmness = static_cast<Firmness>(firmness & ~kIntentHasMark);
  read_epochs(row, intent.change.versions);
  const bool has_rest = !has_more(row) || unpack_from(row, intent.expected_object.etag,
                                                      intent.expected_object.part_sizes);
  read_hidden(row, intent.change);
  const bool has_contents = read_contents(row, intent.change);
  return if_valid(is_read && has_rest && has_contents && row.is_complete(), std::move(intent));
}

Result<LastComparison> decode_comparison(std::string_view row) {
  LastComparison comparison;
  const bool is_valid = unpack(row, comparison);
  return if_valid(is_valid, std::move(comparison));
}

Result<Hole> decode_hole(std::string_view row) {
  Hole hole;
  const bool is_valid = unpack(row, hole);
  return if_valid(is_valid, std::move(hole));
}

Result<Usage> decode_usage(const std::optional<std::string>& row) {
  Usage usage;
  const bool is_valid = !row || unpack(*row, usage);
  return if_valid(is_valid, usage);
}

Usage usage_of(std::string_view key, const Entry& entry) {
  const bool exists = !entry.record.versions.empty() && !entry.stored.is_removed();
  if (kind_of(key).is_in_history && labelled(entry.record) != nullptr) {
    return {.objects = 0, .bytes = entry.stored.size};
  }
  // The empty object "NAME/" stands for the bucket NAME itself.
  if (key == first_segment(key) && entry.stored.size == 0) return {};
  return exists && kind_of(key).is_user_data ? Usage{1, entry.stored.size} : Usage();
}

Usage overhead_of(std::string_view key, const Entry& entry) {
  const KeyKind& kind = kind_of(key);
  const bool is_overhead =
      kind.has_draft || (kind.is_in_history && labelled(entry.record) == nullptr);
  const bool exists = !entry.record.versions.empty() && !entry.stored.is_removed();
  return {.objects = 0, .bytes = is_overhead && exists ? entry.stored.size : 0};
}

std::string usage_key(std::string_view segment) { return std::string("u").append(segment); }
std::string record_key(std::string_view key) { return std::string("r").append(key); }
std::string exposure_key(std::string_view key) { return std::string("e").append(key); }
std::string held_key(std::string_view key) { return std::string("h").append(key); }
std::string held_change_key(std::string_view key) { return 'q' + std::string(key); }

std::string hole_key(std::string_view key) { return std::string("x").append(key); }
std::string intent_key(std::uint64_t number) { return numbered('i', number); }
std::string feed_key(FeedPosition position) { return numbered('f', position); }
std::string removed_key(FeedPosition position) { return numbered('t', position); }

std::string alias_prefix(std::string_view key, std::string_view alias) {
  // UTF-8 never contains the byte 0xff, so these names follow those of all keys.
  return '\xff' + history_name(key, "").append(alias) + '\0';
}

std::vector<std::string> history_keys(std::string_view version_key, const Record& record) {
  const Version* const version = labelled(record);
  if (version == nullptr) return {};
  version_key.remove_prefix(kVersionKeys.size());
  const std::string_view key = version_key.substr(0, version_key.rfind(kBeforeVersionId));
  version_key.remove_prefix(std::min(key.size() + kBeforeVersionId.size(), version_key.size()));
  const std::string name = history_name(key, version_key);
  std::vector<std::string> keys{'v' + name};
  if (const std::string_view alias = alias_in(version->label()); !alias.empty())
    keys.push_back('v' + alias_prefix(key, alias) + name.substr(key.size() + 1));
  return keys;
}

std::string history_feed_key(std::string_view key, FeedPosition position) {
  return std::string("w").append(key) + numbered('\0', position);
}

kv::Range rows_below(const std::string& prefix, const std::string& after) {
  // Keys are UTF-8, which never contains the byte 0xff.
  return {.first = std::max(prefix, after + '\0'), .end = prefix + '\xff'};
}

std::uint64_t number_of(std::string_view row_key) {
  std::uint64_t number = 0;
  for (const char byte : row_key.substr(1)) number = number << 8 | static_cast<unsigned char>(byte);
  return number;
}

Result<std::optional<std::string>> RowBatch::get(const std::string& key) const {
  const auto cached = rows_.find(key);
  if (cached != rows_.end()) return cached->second.value;
  GODWIT_TRY(auto value, database_.get(key));
  rows_[key].value = value;
  return value;
}

void RowBatch::single_delete(const std::string& key) {
  const auto cached = rows_.find(key);
  const bool is_new = cached != rows_.end() && cached->second.is_changed;
  if (is_new) {
    rows_.erase(cached);  // the row's put is still in this batch, so just cancel the put
  } else {
    rows_[key] = {.value = std::nullopt, .is_changed = true, .is_single_delete = true};
  }
}

kv::Batch RowBatch::take_batch() {
  kv::Batch batch;
  for (auto& [key, row] : rows_) {
    if (!row.is_changed) continue;
    if (row.value) {
      batch.put(key, *std::move(row.value));
    } else if (row.is_single_delete) {
      batch.single_delete(key);
    } else {
      batch.erase(key);
    }
  }
  return batch;
}

}  // namespace godwit::catalog

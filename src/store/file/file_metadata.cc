#include "store/file/file_metadata.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <string_view>

#include "base/checksum.h"
#include "base/packing.h"
#include "store/etag.h"
#include "store/file/file_key.h"
#include "store/packed_metadata.h"

namespace godwit::file {
namespace {

constexpr std::uint64_t kFormat = 2;
constexpr std::uint64_t kLinkedFormat = 3;

// Flag bits that state which fields are present in a file's serialized metadata.
constexpr std::uint64_t kSynced = 1;
constexpr std::uint64_t kContentEtag = 2;
constexpr unsigned kFirstField = 2;  // bit position of kFields[0]

constexpr const auto& kFields = kMetadataTextFields;
/// The ETag and all values of the user metadata are hexadecimal, and are stored as bytes.
constexpr std::uint64_t kHexadecimal = std::uint64_t{1} << 13U;  // leaves room for more fields

/// The metadata names under which replicated objects store their IDs. Each is stored as a single
/// byte, its index, so that most metadata fits in the inode.
constexpr std::array<std::string_view, 3> kFrequentNames{"", "godwit-version", kBodyMetadata};
/// Escape byte, written before a metadata name that itself starts with such an index.
constexpr char kEscape = 0;

bool starts_with_index(const std::string& name) {
  return !name.empty() && static_cast<unsigned char>(name.front()) < kFrequentNames.size();
}

std::string shortened(const std::string& name) {
  const auto* const frequent = std::ranges::find(kFrequentNames, name);
  if (frequent != kFrequentNames.end())
    return {static_cast<char>(frequent - kFrequentNames.begin())};
  return starts_with_index(name) ? kEscape + name : name;
}

std::string lengthened(const std::string& name) {
  if (!starts_with_index(name)) return name;
  if (name.starts_with(kEscape)) return name.substr(1);
  return std::string(kFrequentNames[static_cast<unsigned char>(name.front())]);
}

using Names = std::map<std::string, std::string>;

void pack_names(Packer& packer, const Names& pairs) {
  packer.add(std::uint64_t{pairs.size()});
  for (const auto& [name, value] : pairs) {
    packer.add(std::string_view(shortened(name)));
    packer.add(std::string_view(value));
  }
}

Names unpack_names(Unpacker& from) {
  Names pairs;
  for (std::uint64_t left = from.number(); left > 0 && !from.is_broken(); --left) {
    std::string name = lengthened(from.text());
    pairs[std::move(name)] = from.text();
  }
  return pairs;
}

/// Returns `record` with the ETag and the user's values as bytes, if all of those are hexadecimal.
std::optional<Record> without_hex(Record record) {
  const auto shorten = [](std::string& text) {
    std::optional<std::string> bytes = from_hex(text);
    if (!bytes) return false;
    text = *std::move(bytes);
    return true;
  };
  if (!shorten(record.content_etag)) return std::nullopt;
  for (auto& [name, value] : record.metadata.user) {
    if (!shorten(value)) return std::nullopt;
  }
  return record;
}

void restore_hex(Record& record) {
  record.content_etag = to_hex(as_bytes(record.content_etag));
  for (auto& [name, value] : record.metadata.user) value = to_hex(as_bytes(value));
}

std::uint64_t contents_of(const Record& record) {
  std::uint64_t contents = record.synced ? kSynced : 0;
  if (!record.content_etag.empty()) contents |= kContentEtag;
  for (std::size_t i = 0; i < kFields.size(); ++i) {
    if (!(record.metadata.*kFields[i]).empty()) contents |= std::uint64_t{1} << (kFirstField + i);
  }
  return contents;
}

}  // namespace

bool worth_keeping(const Record& record) {
  return !(record.metadata == Metadata{}) || !record.content_etag.empty() || record.synced;
}

std::string encode(const Record& original) {
  const std::optional<Record> shorter = without_hex(original);
  const Record& record = shorter ? *shorter : original;
  Packer packer;
  packer.add(kFormat);
  packer.add(contents_of(record) | (shorter ? kHexadecimal : 0));
  packer.add(record.size);
  packer.add(static_cast<std::uint64_t>(record.modified.time_since_epoch().count()));
  if (!record.content_etag.empty()) packer.add(std::string_view(record.content_etag));
  for (const auto field : kFields) {
    const std::string& value = record.metadata.*field;
    if (!value.empty()) packer.add(std::string_view(value));
  }
  pack_names(packer, record.metadata.user);
  pack_names(packer, record.metadata.tags);
  return packer.take();
}

std::optional<Record> decode(const std::string& packed) {
  Unpacker from(packed);
  if (from.number() != kFormat) return std::nullopt;
  const std::uint64_t contents = from.number();
  Record record{.synced = (contents & kSynced) != 0};
  record.size = from.number();
  record.modified = WallTime(Duration(static_cast<Duration::rep>(from.number())));
  if ((contents & kContentEtag) != 0) record.content_etag = from.text();
  for (std::size_t i = 0; i < kFields.size(); ++i) {
    const bool has = (contents >> (kFirstField + i) & 1) != 0;
    if (has) record.metadata.*kFields[i] = from.text();
  }
  record.metadata.user = unpack_names(from);
  record.metadata.tags = unpack_names(from);
  if (!from.is_complete()) return std::nullopt;
  if ((contents & kHexadecimal) != 0) restore_hex(record);
  return record;
}

std::string LinkedRecords::encode() const {
  Packer packer;
  packer.add(kLinkedFormat);
  packer.add(std::string_view(of_user_key));
  packer.add(of_internal_keys);
  packer.add(inode);
  packer.add(size);
  packer.add(static_cast<std::uint64_t>(modified.time_since_epoch().count()));
  return packer.take();
}

std::optional<LinkedRecords> LinkedRecords::decode(const std::string& packed) {
  Unpacker from(packed);
  if (from.number() != kLinkedFormat) return std::nullopt;
  LinkedRecords records{.of_user_key = from.text(),
                        .of_internal_keys = from.pairs(),
                        .inode = from.number(),
                        .size = from.number(),
                        .modified = WallTime(Duration(static_cast<Duration::rep>(from.number())))};
  if (!from.is_complete()) return std::nullopt;
  return records;
}

std::string etag_of(const FileStat& stat, const Record* record, Trust trust) {
  if (trust == Trust::in_doubt) return std::string(kDoubtful) + etag_of(stat, nullptr);
  const bool holds = record != nullptr && !record->content_etag.empty() &&
                     record->size == stat.size && record->modified == stat.modified;
  if (holds) return record->content_etag;
  const auto mtime = static_cast<std::uint64_t>(stat.modified.time_since_epoch().count());
  return fmt::format("f-{:x}-{:x}-{:x}", stat.size, mtime, stat.inode);
}

}  // namespace godwit::file

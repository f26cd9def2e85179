#include "replica/format/hole_record.h"

#include <utility>

#include "base/bytes.h"
#include "base/checksum.h"
#include "base/described.h"
#include "replica/format/version_key.h"
#include "replica/format/versioning.h"

namespace godwit::replica {

std::string HoleRecord::encode() const {
  const catalog::Entry entry{.record = state, .stored = catalog::hole_of(size)};
  return pack(group, key, catalog::encode(entry), catalog::encode(hole));
}

Result<HoleRecord> HoleRecord::decode(std::string_view text) {
  std::string owner;
  std::string name;
  std::string entry_row;
  std::string hole_row;
  if (!unpack(text, owner, name, entry_row, hole_row))
    return fail(Code::corrupted, "the record of a hole is malformed");
  GODWIT_TRY(catalog::Entry entry, catalog::decode_entry(entry_row));
  GODWIT_TRY(catalog::Hole details, catalog::decode_hole(hole_row));
  return HoleRecord{std::move(owner), std::move(name), std::move(entry.record), entry.stored.size,
                    std::move(details)};
}

std::string hole_record_key(std::string_view key) {
  return std::string(kHoleKeys) + to_hex(sha256(as_bytes(key)));
}

bool is_hole_record_key(std::string_view name) {
  return name.starts_with(kHoleKeys) && !name.substr(kHoleKeys.size()).contains('.');
}

std::string stash_key(std::string_view key) { return hole_record_key(key) + ".data"; }

std::string hole_probe_key(std::string_view key) { return hole_record_key(key) + ".probe"; }

std::string body_id(std::string_view key, const catalog::Version& version) {
  const auto older = parse_version_key(key);
  return older ? older->id : version_id(version);
}

bool has_body(std::string_view key, const catalog::Version& version) {
  return !kind_of(key).has_value_in_catalog && !Label::of(version).is_marker;
}

}  // namespace godwit::replica

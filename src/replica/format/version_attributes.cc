#include "replica/format/version_attributes.h"

#include <fmt/format.h>

#include <utility>

#include "base/checksum.h"
#include "base/described.h"
#include "replica/format/stamp.h"

namespace godwit::replica {

std::string lock_records_of(std::string_view key) {
  return fmt::format(".godwit/system/locks/{}-", to_hex(sha256(as_bytes(key))));
}

std::string attribute_key(Attribute attribute, std::string_view key, HybridTime written) {
  if (attribute == Attribute::lock)
    return fmt::format("{}{:016x}", lock_records_of(key), written.value);
  const char* suffix = attribute == Attribute::acl ? ".acl" : "";
  if (attribute == Attribute::label) suffix = ".label";
  return fmt::format("{}{}-{:016x}{}", kTagRecords, to_hex(sha256(as_bytes(key))), written.value,
                     suffix);
}

std::string AttributeRecord::encode() const { return pack(key, version_id, fields); }

Result<AttributeRecord> AttributeRecord::decode(std::string_view value) {
  Unpacker packed(value);
  AttributeRecord record;
  if (unpack_from(packed, record.key, record.version_id, record.fields)) return record;
  return fail(Code::corrupted, "the record of a version's tags or ACL is malformed");
}

Task<Metadata> VersionAttributes::latest(Attribute attribute, Metadata stored) const {
  GODWIT_ASSERT(attribute == Attribute::tags || attribute == Attribute::acl);
  GODWIT_CO_TRY(const auto value, co_await read(attribute_key(attribute, key, written)));
  if (!value) co_return stored;
  GODWIT_CO_TRY(AttributeRecord record, AttributeRecord::decode(*value));
  if (attribute == Attribute::tags) {
    stored.tags = std::move(record.fields);
  } else {
    stored.user.erase(kAclMetadata);
    stored.user.merge(record.fields);
  }
  co_return stored;
}

Task<Metadata> VersionAttributes::for_copy(Metadata stored) const {
  stored.user.erase(kAclMetadata);
  return latest(Attribute::tags, without_stamp(std::move(stored)));
}

}  // namespace godwit::replica

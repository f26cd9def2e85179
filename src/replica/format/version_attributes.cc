#include "replica/format/version_attributes.h"

#include <fmt/format.h>

#include <utility>

#include "base/checksum.h"
#include "base/described.h"
#include "store/object.h"

namespace godwit::replica {

std::string attribute_key(Attribute attribute, std::string_view key, HybridTime written) {
  const char* const suffix = attribute == Attribute::acl ? ".acl" : "";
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
  for (const char* const name : {kAclMetadata, kVersionMetadata, kAttributesMetadata})
    stored.user.erase(name);
  return latest(Attribute::tags, std::move(stored));
}

}  // namespace godwit::replica

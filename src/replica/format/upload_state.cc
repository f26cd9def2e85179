#include "replica/format/upload_state.h"

#include <fmt/format.h>

#include <charconv>

#include "base/described.h"
#include "replica/format/versioning.h"
#include "store/packed_metadata.h"

namespace godwit::transfer {
BOOST_DESCRIBE_STRUCT(UploadedPart, (), (number, size, etag, token, modified))
BOOST_DESCRIBE_STRUCT(Uploaded, (), (id, token, etag, parts))
}  // namespace godwit::transfer

namespace godwit::replica {
namespace {

std::unexpected<Error> damaged_upload() {
  return fail(Code::corrupted, "cannot decode the state of a multipart upload");
}

}  // namespace

std::string upload_record_key(std::string_view id) {
  return fmt::format("{}{}", kUploadRecords, id);
}

std::string part_record_key(std::string_view id, std::uint32_t number) {
  return fmt::format("{}{}.{:05}", kPartRecords, id, number);
}

std::string part_key(std::string_view id, const transfer::UploadedPart& part) {
  return fmt::format("{}{}.{:05}.{:x}", kPartKeys, id, part.number, part.token);
}

bool is_upload_state(std::string_view key) {
  return key.starts_with(kUploadRecords) || key.starts_with(kPartRecords) ||
         key.starts_with(kPartKeys);
}

std::string upload_id_in(std::string_view key) {
  key.remove_prefix(key.rfind('/') + 1);
  return std::string(key.substr(0, key.find('.')));
}

std::uint32_t part_number_in(std::string_view key) {
  key.remove_prefix(key.find('.', key.rfind('/')) + 1);
  std::uint32_t number = 0;
  std::from_chars(key.data(), key.data() + key.size(), number);
  return number;
}

std::string encode_upload(const UploadRecord& record) {
  Packer packer;
  pack(packer, record.metadata);
  pack_into(packer, record.key, record.changed, record.etag, record.parts_etag);
  pack_into(packer, lock_text(record.lock), record.label, record.attributes);
  return packer.take();
}

std::string encode_part(const transfer::UploadedPart& part) { return pack(part, part.attributes); }

Result<UploadRecord> decode_upload(std::string_view text) {
  Unpacker packed(text);
  UploadRecord record{.key = {}, .metadata = unpack_metadata(packed)};
  if (!unpack_from(packed, record.key, record.changed, record.etag, record.parts_etag)) {
    return damaged_upload();
  }
  std::string lock;
  if (!unpack_from(packed, lock, record.label, record.attributes)) return damaged_upload();
  record.lock = parse_lock(lock);
  return record;
}

Result<transfer::UploadedPart> decode_part(std::string_view text) {
  Unpacker packed(text);
  transfer::UploadedPart part;
  if (!unpack_from(packed, part, part.attributes)) return damaged_upload();
  return part;
}

}  // namespace godwit::replica

#include "replica/format/stored_attributes.h"

#include <fmt/format.h>

#include "base/checksum.h"
#include "base/integer.h"
#include "base/text.h"
#include "catalog/key_kind.h"
#include "store/etag.h"
#include "transfer/attributes.h"

namespace godwit::replica {
namespace {

/// S3's 2 KiB, less a reserve for the metadata of the layers below, such as encryption.
constexpr std::size_t kMetadataBudget = 2 * kKiB - 450;
/// A smaller object is copied in one PUT, so the ETag of the copy is its MD5.
constexpr Bytes kSmallestSplitObject = 5 * kMiB;
/// Bounds the block checksums, which travel with each response of the store.
constexpr std::size_t kMaxStoredBlocks = 128;

/// Returns the most metadata that the object can need: an escaped key and tags may be part of it.
std::size_t metadata_size(const Metadata& metadata, std::string_view key) {
  constexpr std::size_t kPerField = 11;  // MinIO also counts the "x-amz-meta-" of each name
  std::size_t size = key.size();
  for (const auto* const fields : {&metadata.user, &metadata.tags}) {
    for (const auto& [name, value] : *fields) size += kPerField + name.size() + value.size();
  }
  return size;
}

}  // namespace

// The value is "SIZE,ETAG,ATTRIBUTES,BLOCKS", the last two in base64. The size exposes most copies
// of the value to other bytes.
void store_attributes(Metadata& metadata, std::string_view key, Bytes size,
                      const catalog::Content& content) {
  const catalog::KeyKind& kind = catalog::kind_of(key);
  if (!kind.is_user_data && !kind.is_in_history) return;
  auto attributes = transfer::Attributes::decode(content.attributes);
  attributes.request.clear();
  attributes.envelope.clear();  // has its own field
  if (attributes.awaits_digest()) attributes = {};
  const auto etag = ContentEtag::parse(content.etag);
  const bool needs_etag = etag && (etag->parts > 0 || size > kSmallestSplitObject);
  transfer::BlockChecksums checksums = checksums_in(&content, size);
  if (!needs_etag && attributes == transfer::Attributes() && checksums.size() == 0) return;

  checksums.coarsen(kMaxStoredBlocks);
  metadata.user.erase(kAttributesMetadata);
  const std::size_t used = metadata_size(metadata, key);
  const auto add_if_it_fits = [&] {
    const std::string start = fmt::format("{},{},{},", size, needs_etag ? content.etag : "",
                                          to_base64(as_bytes(attributes.encode())));
    transfer::BlockChecksums merged = checksums;
    for (std::size_t max_blocks = kMaxStoredBlocks; max_blocks > 0; max_blocks /= 2) {
      merged.coarsen(max_blocks);
      std::string value = start + to_base64(as_bytes(merged.encode()));
      // An encrypted store encodes the value in base64 again.
      if (used + value.size() * 4 / 3 > kMetadataBudget) continue;
      metadata.user[kAttributesMetadata] = std::move(value);
      return true;
    }
    return false;
  };
  if (add_if_it_fits()) return;
  for (transfer::Attributes::Part& part : attributes.parts) part.digest.clear();
  if (add_if_it_fits()) return;
  attributes.parts.clear();
  add_if_it_fits();
}

void restore_attributes(const ObjectInfo& object, catalog::Content& content) {
  const auto field = object.metadata.user.find(kAttributesMetadata);
  if (field == object.metadata.user.end()) return;
  std::string_view rest = field->second;
  if (parse_integer<Bytes>(take_until(rest, ',')) != object.size) return;
  const std::string_view etag = take_until(rest, ',');
  if (ContentEtag::parse(etag)) content.etag = etag;
  content.attributes =
      transfer::Attributes::decode(from_base64(take_until(rest, ',')).value_or("")).encode();
  const auto checksums = transfer::BlockChecksums::decode(from_base64(rest).value_or(""));
  if (checksums.size() == object.size) content.blocks = checksums.encode();
}

void set_checksums(catalog::Content& content, const transfer::BlockChecksums& checksums) {
  content.crc = checksums.crc();
  content.blocks = checksums.blocks().size() > 1 ? checksums.encode() : "";
}

transfer::BlockChecksums checksums_in(const catalog::Content* content, Bytes size) {
  if (content == nullptr) return {};
  auto checksums = transfer::BlockChecksums::decode(content->blocks);
  if (size > 0 && checksums.size() == size) return checksums;
  if (content->crc) return transfer::BlockChecksums::of_whole(size, *content->crc);
  return {};  // a rebuilt catalog takes a file that was edited in place for its earlier version
}

transfer::Checksums checksums_in(const Store& store, const ObjectInfo& object) {
  catalog::Content content;
  restore_attributes(object, content);
  if (!content.blocks.empty()) return {.crcs = checksums_in(&content, object.size)};
  const auto etag = ContentEtag::parse(object.etag);
  if (!store.capabilities().etag_is_md5 || !etag || etag->parts > 0) return {};
  return {.md5 = object.etag};
}

transfer::Checksums recorded_checksums(const Store& store, const Owner& owner,
                                       const catalog::Version& version, const ObjectInfo& object) {
  transfer::Checksums recorded{.crcs = checksums_in(version.content.get(), object.size)};
  if (recorded.is_known()) return recorded;
  if (version.content && catalog::kind_of(owner.key).has_value_in_catalog) {
    const std::uint32_t crc = crc32c(as_bytes(version.content->value));
    return {.crcs = transfer::BlockChecksums::of_whole(object.size, crc)};
  }
  const auto stamp = stamp_of(object.metadata, owner);
  if (!stamp || stamp->dot != version.dot) return {};
  return checksums_in(store, object);
}

}  // namespace godwit::replica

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

// The value is "SIZE,ETAG,BASE64". The size exposes most copies of the value to other bytes.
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
  if (!needs_etag && attributes == transfer::Attributes()) return;

  metadata.user.erase(kAttributesMetadata);
  const std::size_t used = metadata_size(metadata, key);
  const auto add_if_it_fits = [&] {
    std::string value = fmt::format("{},{},{}", size, needs_etag ? content.etag : "",
                                    to_base64(as_bytes(attributes.encode())));
    // An encrypted store encodes the value in base64 again.
    if (used + value.size() * 4 / 3 > kMetadataBudget) return false;
    metadata.user[kAttributesMetadata] = std::move(value);
    return true;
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
  content.attributes = transfer::Attributes::decode(from_base64(rest).value_or("")).encode();
}

}  // namespace godwit::replica

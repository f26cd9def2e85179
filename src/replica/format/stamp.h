#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "catalog/rules.h"
#include "godwit/object.h"
#include "godwit/version.h"
#include "replica/format/versioning.h"

namespace godwit::replica {

/// The user metadata key that names the part list from which that write assembled the object. The
/// value is a key without the prefix kPartKeys.
inline constexpr const char* kPartListMetadata = "godwit-parts";

/// Identifies the write that created an object. Stored in the object's metadata, so that a catalog
/// can be rebuilt from the objects alone.
struct Stamp {
  catalog::Dot dot;
  Version version;  ///< time and region of the write
  /// IDs of the writes that this write replaced. Empty if there are too many for the metadata.
  catalog::VersionVector context;
  std::string label = {};  ///< see catalog::Content::label
  bool operator==(const Stamp&) const = default;
};

/// Converts a catalog version to the form that clients see.
[[nodiscard]] inline Version public_version(const catalog::Version& version, std::string region) {
  return {.epoch = version.epoch, .time = version.time, .region = std::move(region)};
}

/// Gives `object`, an ObjectInfo or a ListEntry of `version`, the ETag and the modification time
/// that clients see. Unlike a store's own values, these values are the same in every region.
template <class Object>
void set_public_attributes(Object& object, const catalog::Version& version) {
  object.modified = version.time.wall();
  if (version.content && !version.content->etag.empty()) object.etag = version.content->etag;
  if constexpr (requires { object.attributes; }) {
    if (version.content) object.attributes = version.content->attributes;
  }
  object.label = version.label();
  if (object.label.empty()) return;
  const Label label = Label::parse(object.label);
  object.modified = label.modified();
  if (!label.etag.empty()) object.etag = label.etag;
}

/// The group and key for which a write ID in object metadata is valid. External tools can copy an
/// object, with its metadata, from another key or group, and such an ID must be ignored.
struct Owner {
  std::string_view group;
  std::string_view key;
};

/// Adds the write ID and version in `stamp` to the user's metadata.
void put_stamp(Metadata& metadata, const Owner& owner, const Stamp& stamp);
/// Returns `metadata` as the user wrote it, without the write ID and version that godwit added.
[[nodiscard]] Metadata without_stamp(Metadata metadata);
/// Parses the write ID and version in `metadata`. Returns nullopt if none is valid for `owner`.
[[nodiscard]] std::optional<Stamp> stamp_of(const Metadata& metadata, const Owner& owner);

/// Checks that `record`, the object of the system record `key`, is not a protection that has lost
/// its stamp. A catalog that is rebuilt from such a store would lack the protection.
/// Errors: corrupted, with Reason::metadata_lost.
[[nodiscard]] Result<void> check_protection_stamped(std::string_view key, const ObjectInfo& record);

}  // namespace godwit::replica

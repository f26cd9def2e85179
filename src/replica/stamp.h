#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "catalog/rules.h"
#include "godwit/object.h"
#include "godwit/version.h"

namespace godwit::replica {

/// The user metadata key that holds an object's stamp.
inline constexpr const char* kStampMetadata = "godwit-write";

/// Identifies the write that created an object. Stored in the object's metadata, so that a catalog
/// can be rebuilt from the objects alone.
struct Stamp {
  catalog::Dot dot;
  Version version;  ///< time and region of the write
  /// The versions that the write replaced. Empty if the context is too long for the metadata.
  catalog::VersionVector context;
  bool operator==(const Stamp&) const = default;
};

/// Converts a catalog version to the form that clients see.
[[nodiscard]] inline Version public_version(const catalog::Version& version, std::string region) {
  return {.epoch = version.epoch, .time = version.time, .region = std::move(region)};
}

/// The group and key for which a stamp is valid. The check is needed because external tools can
/// copy an object, with its metadata, from another key or group.
struct Owner {
  std::string_view group;
  std::string_view key;
};

/// Adds `stamp` to the user's metadata.
void put_stamp(Metadata& metadata, const Owner& owner, const Stamp& stamp);
/// Returns `metadata` without the stamp, as the user wrote it.
[[nodiscard]] Metadata without_stamp(Metadata metadata);
/// Parses the stamp in `metadata`. Returns nullopt if there is no valid stamp for `owner`.
[[nodiscard]] std::optional<Stamp> stamp_of(const Metadata& metadata, const Owner& owner);

}  // namespace godwit::replica

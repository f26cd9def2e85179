#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "catalog/rules.h"
#include "godwit/object.h"
#include "godwit/version.h"

namespace godwit::replica {

/// User metadata name under which an object tells which write has put it.
inline constexpr const char* kStampMetadata = "godwit-write";

/// What a write says of itself in the object that it puts, so that a catalog can be made anew from
/// the objects alone.
struct Stamp {
  catalog::Dot dot;
  Version version;  ///< when, and in which region
  /// What the write has replaced; empty where it is too long for metadata.
  catalog::Clock context;
  bool operator==(const Stamp&) const = default;
};

/// As clients see it.
[[nodiscard]] inline Version public_version(const catalog::Version& version, std::string region) {
  return {.epoch = version.epoch, .time = version.time, .region = std::move(region)};
}

/// Whose stamps count: others may have copied an object, with its metadata, from another key or
/// another group.
struct Owner {
  std::string_view group;
  std::string_view key;
};

/// Beside what the user has said of the object.
void put_stamp(Metadata& metadata, const Owner& owner, const Stamp& stamp);
/// As the user has written them.
[[nodiscard]] Metadata without_stamp(Metadata metadata);
/// Absent: `owner` has not written this object.
[[nodiscard]] std::optional<Stamp> stamp_of(const Metadata& metadata, const Owner& owner);

}  // namespace godwit::replica

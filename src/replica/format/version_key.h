#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "catalog/key_kind.h"
#include "replica/format/origin.h"

/// Retained versions are ordinary objects of the group, so they are replicated, repaired and
/// deleted like any other. Their keys are `.godwit/versions/KEY/~ID`. The timestamp of such an
/// object is the time at which the retained version was replaced.
///
///   10:00  `plan` is written as version 0193...-3fa9.
///   10:05  `plan` is overwritten. The primary first copies the old object to
///          `.godwit/versions/plan/~0193...-3fa9`, with the timestamp 10:05.
///          A target reads both writes from the feed, and makes the copy from its own `plan`.
///   30 days later, the primary deletes the retained version, and the targets follow.
namespace godwit::replica {

using catalog::kind_of;
using catalog::kVersionKeys;

/// Returns TIME-REPLICA in hexadecimal. IDs are identical in every region and sort by time. A
/// version with a Label keeps the ID of its first write.
[[nodiscard]] std::string version_id(const catalog::Version& version);
/// Returns the key of a retained version, or with an empty `id` the prefix of all versions of
/// `key`. The tilde distinguishes versions from keys nested under `key`.
[[nodiscard]] std::string version_key(std::string_view key, std::string_view id);

/// The components of a retained version's key.
struct VersionName {
  std::string key;
  std::string id;
  HybridTime written;
};
/// Parses a retained version's key. Returns nullopt for any other key.
[[nodiscard]] std::optional<VersionName> parse_version_key(std::string_view key);

}  // namespace godwit::replica

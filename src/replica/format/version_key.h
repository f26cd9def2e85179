#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "godwit/version.h"
#include "replica/format/key_kind.h"

/// Calls address an older version by the key `.godwit/versions/KEY/~ID`. No store has an object of
/// that name, because a version is a row of the log.
namespace godwit::replica {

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

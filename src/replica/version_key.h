#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "catalog/rules.h"

/// Older versions are objects of the group like all others, so they are replicated, refilled and
/// removed like those. Their keys are `.godwit/versions/KEY/~ID`; the time of such an object's own
/// version is when the one that it keeps was replaced.
///
///   10:00  `plan` is put: version 0193...-3fa9.
///   10:05  `plan` is put again. The primary first copies it to
///          `.godwit/versions/plan/~0193...-3fa9`, a write of 10:05.
///          A target takes both from the feed, and copies the first from its own `plan`.
///   30 days after 10:05 the primary removes that key, and the targets follow.
namespace godwit::replica {

inline constexpr std::string_view kVersionKeys = ".godwit/versions/";

[[nodiscard]] inline bool is_version_key(std::string_view key) {
  return key.starts_with(kVersionKeys);
}
/// TIME-REPLICA in hexadecimal: the same in every region, and in the order of time.
[[nodiscard]] std::string version_id(const catalog::Version& version);
/// With an empty `id`: how all of them begin. The tilde tells them from keys below KEY.
[[nodiscard]] std::string version_key(std::string_view key, std::string_view id);

/// What such a key says.
struct VersionName {
  std::string key;
  std::string id;
  HybridTime written;
};
/// Absent for all other keys.
[[nodiscard]] std::optional<VersionName> parse_version_key(std::string_view key);

}  // namespace godwit::replica

#pragma once

#include <string>

#include "cli/config.h"
#include "store/spec.h"

namespace godwit::cli {

/// Whether a location refers to many objects or to one.
enum class LocationKind : std::uint8_t {
  tree,   ///< all keys below a prefix or directory
  object  ///< one key
};

struct Location {
  StoreSpec spec;
  std::string key;  ///< empty for `LocationKind::tree`
};

/// Returns the part of a key or path after the last '/'.
[[nodiscard]] inline std::string base_name(const std::string& key) {
  return key.substr(key.find_last_of('/') + 1);
}

/// Parses a URL, REMOTE:PREFIX or path. Only URLs can have options, and keys are not
/// percent-decoded. A tree prefix ends at a '/': "s3://b/logs" matches "logs/…" but not
/// "logs-old/…".
/// Errors: invalid_argument, with a suggestion for an unknown remote.
[[nodiscard]] Result<Location> parse_location(const std::string& text, LocationKind kind,
                                              const Config& config,
                                              const std::string& working_directory);

/// Parses the destination of a copy. Appends `name` if the key is empty or ends in '/'.
[[nodiscard]] Result<Location> parse_destination(const std::string& text, const std::string& name,
                                                 const Config& config,
                                                 const std::string& working_directory);

}  // namespace godwit::cli

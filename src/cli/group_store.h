#pragma once

#include <memory>
#include <optional>
#include <string>

#include "cli/service_client.h"
#include "store/store.h"

namespace godwit::cli {

/// A location of the form GROUP:KEY.
struct GroupLocation {
  std::string group;
  std::string key;  ///< may be empty

  /// Returns the prefix of the keys below this location: empty, or ending in '/'.
  [[nodiscard]] std::string folder() const {
    return key.empty() || key.ends_with('/') ? key : key + "/";
  }
};

/// Parses GROUP:KEY. Returns nullopt if `text` is a URL or a path, or names a store; stores take
/// precedence over groups. If the config has no groups but $GODWIT_API is set, any other name
/// counts as a group.
[[nodiscard]] std::optional<GroupLocation> group_location(Session& session,
                                                          const std::string& text);

/// Opens the keys of `group` below `prefix` as a store, whose calls go to the daemon's API. The
/// group replicates the writes. The store has no conditions, ranges, copies or multipart uploads,
/// and `put` accepts the size `http::kUnknownSize`. Errors: those of `ServiceClient::make`.
[[nodiscard]] Result<std::unique_ptr<Store>> open_group(Session& session, const std::string& group,
                                                        std::string prefix);

}  // namespace godwit::cli

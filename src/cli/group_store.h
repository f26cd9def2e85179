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

/// Parses GROUP:KEY, or KEY if `service` has a group. Returns nullopt if `text` is a URL or a path,
/// or names a remote. If the user has given the daemon's URL,
/// any other name counts as a group.
[[nodiscard]] std::optional<GroupLocation> group_location(Session& session,
                                                          const ServiceOptions& service,
                                                          const std::string& text);

/// Rejects --api and --token-file unless `text` is in a group.
[[nodiscard]] Result<void> check_api_options(Session& session, const ServiceOptions& service,
                                             const std::string& text);

/// Opens the keys of `group` below `prefix` as a store, whose calls go to the daemon's API. The
/// group replicates the writes. The store has no conditions, tags, copies or multipart
/// uploads, and `put` accepts the size `http::kUnknownSize`. Errors: those of
/// `ServiceClient::make`.
[[nodiscard]] Result<std::unique_ptr<Store>> open_group(Session& session,
                                                        const ServiceOptions& service,
                                                        const std::string& group,
                                                        std::string prefix);

struct OpenObject {
  std::unique_ptr<Store> store;
  std::string key;
};

/// Opens a location, in a group or in a store, as a store of all keys below that location.
[[nodiscard]] Result<std::unique_ptr<Store>> open_folder(Session& session,
                                                         const ServiceOptions& service,
                                                         const std::string& text, Role role);
/// Opens the store of the object at a location, in a group or in a store, for reading.
[[nodiscard]] Result<OpenObject> open_object(Session& session, const ServiceOptions& service,
                                             const std::string& text);
/// Returns true if `object` names a folder with at least one key. Errors count as false.
[[nodiscard]] asio::awaitable<bool> is_folder(Session& session, const OpenObject& object);
/// Fails with a usage error if `text`, which a command has found empty, names an object.
[[nodiscard]] Task<void> check_not_an_object(Session& session, const ServiceOptions& service,
                                             const std::string& text);
/// If `text` is in a group, fails with invalid_argument if `other` overlaps a store of that group.
/// Knows only the stores in the config.
[[nodiscard]] Result<void> check_outside_group(Session& session, const ServiceOptions& service,
                                               const std::string& text, const Store& other);
/// Fails with not_found if `text` names a missing top-level folder of the group `new_buckets_in`,
/// where a write would create a bucket. Also returns the errors of the daemon's API.
[[nodiscard]] Task<void> check_bucket_exists(Session& session, const ServiceOptions& service,
                                             const std::string& text);
/// Writes an object to standard output.
[[nodiscard]] Task<int> print_object(Session& session, const OpenObject& object);

}  // namespace godwit::cli

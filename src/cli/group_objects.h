#pragma once

#include <optional>
#include <string>

#include "cli/service_client.h"
#include "store/object.h"

namespace godwit::cli {

/// An object named GROUP:KEY, accessed through the daemon. Writes are replicated by the group, and
/// reads return acknowledged data.
class GroupObject {
 public:
  /// Parses GROUP:KEY. Returns nullopt if `text` is a URL or a path, or names a store; stores take
  /// precedence over groups. If the config has no groups but $GODWIT_API is set, any other name
  /// counts as a group. Appends the base name of `name` to a key that is empty or ends in '/'.
  /// Errors: invalid_argument if there is no key; those of `ServiceClient::make`.
  [[nodiscard]] static Result<std::optional<GroupObject>> find(Session& session,
                                                               const std::string& text,
                                                               const std::string& name);

  /// Uploads the object. `size` may be `http::kUnknownSize`. Errors: see `ServiceClient`.
  [[nodiscard]] Task<void> put(Body& body, Bytes size, const Metadata& metadata);

  /// The streaming body and the attributes of an object.
  struct Download {
    std::unique_ptr<Body> body;
    Bytes size = 0;
    std::optional<WallTime> modified;
  };
  [[nodiscard]] Task<Download> get();

  [[nodiscard]] const std::string& key() const { return key_; }

 private:
  GroupObject(ServiceClient client, const std::string& group, std::string key);

  ServiceClient client_;
  std::string key_;
  std::string path_;
};

}  // namespace godwit::cli

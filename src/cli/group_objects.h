#pragma once

#include <optional>
#include <string>

#include "cli/service_client.h"
#include "store/object.h"

namespace godwit::cli {

/// An object of a group that a daemon serves, named GROUP:KEY. What is written there is a write of
/// the group, and what is read has been acknowledged.
class GroupObject {
 public:
  /// Nothing where `text` is a URL, a path, or begins with a store of the config: those go before a
  /// group of the same name. Where the config has no groups, $GODWIT_API says that there are some.
  /// A key that ends with '/' gets `name` behind it. Failure: as ServiceClient::make.
  [[nodiscard]] static Result<std::optional<GroupObject>> find(Session& session,
                                                               const std::string& text,
                                                               const std::string& name);

  /// `size` may be http::kUnknownSize. Failure: as ServiceClient.
  [[nodiscard]] Task<void> put(Body& body, Bytes size, const Metadata& metadata);

  struct Found {
    std::unique_ptr<Body> body;
    Bytes size = 0;
    std::optional<WallTime> modified;
  };
  [[nodiscard]] Task<Found> get();

  [[nodiscard]] const std::string& key() const { return key_; }

 private:
  GroupObject(ServiceClient client, const std::string& group, std::string key);

  ServiceClient client_;
  std::string key_;
  std::string path_;
};

}  // namespace godwit::cli

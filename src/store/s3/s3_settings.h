#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "store/s3/s3_client.h"

namespace godwit::s3 {

/// The behaviour of a service that no setting of a bucket shows.
struct ServiceDefaults {
  bool is_minio = false;
  bool ignores_acls = false;       ///< known to accept public ACLs without publishing anything
  bool allows_any_origin = false;  ///< sends CORS headers without a bucket's rules
};

/// Reads what a `Store` does not show of a whole service: its buckets' settings and versions.
/// Sends only GET and HEAD requests. Errors of all calls: the service's.
/// Use only on the event loop thread.
class SettingsReader {
 public:
  /// `spec` is an `s3://*` store without coding options. `transport` must outlive this object.
  SettingsReader(World& world, http::Transport& transport, StoreSpec spec);

  /// Lists the buckets, without the system bucket.
  [[nodiscard]] Task<std::vector<std::string>> buckets(const Context& context);
  /// Returns the service's defaults. Sends a request until one call has succeeded.
  [[nodiscard]] Task<ServiceDefaults> defaults(const Context& context);
  /// Returns a subresource, such as "policy", of a bucket or of the object `key`. Returns nullopt
  /// if the subresource is not set, or if the service does not implement it.
  [[nodiscard]] Task<std::optional<std::string>> read(const Context& context, std::string bucket,
                                                      std::string subresource, std::string key = {},
                                                      std::string version_id = {});
  /// Returns a page of a bucket's versions. `position` is empty, or a page's `continuation`.
  [[nodiscard]] Task<VersionsPage> list_versions(const Context& context, std::string bucket,
                                                 std::string position);
  /// Returns the attributes of a version, without its tags.
  [[nodiscard]] Task<ObjectInfo> head(const Context& context, std::string bucket,
                                      const ListedVersion& version);
  /// Opens a version for reading. The result includes the tags.
  [[nodiscard]] Task<GetResult> get(const Context& context, std::string bucket,
                                    const ListedVersion& version);

 private:
  /// Returns the client of a bucket, or for an empty name that of the service.
  [[nodiscard]] Result<Client*> client_for(const std::string& bucket);

  World& world_;
  http::Transport& transport_;
  StoreSpec spec_;
  std::map<std::string, Client> clients_;
  std::optional<ServiceDefaults> defaults_;
};

}  // namespace godwit::s3

#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "store/s3/s3_client.h"

namespace godwit::s3 {

/// What the service's own versioning holds in one bucket.
struct VersionCounts {
  std::uint64_t current = 0;  ///< current objects that have a version ID
  std::uint64_t older = 0;    ///< noncurrent versions, without delete markers
  bool is_partial = false;    ///< the bucket has more entries than were examined
};

/// Reads what a `Store` does not show of a whole service: its buckets' settings and versions.
/// Sends only GET requests. Errors of all calls: the service's. Use only on the event loop thread.
class SettingsReader {
 public:
  /// `spec` is an `s3://*` store without coding options. `transport` must outlive this object.
  SettingsReader(World& world, http::Transport& transport, StoreSpec spec);

  /// Lists the buckets, without the system bucket.
  [[nodiscard]] Task<std::vector<std::string>> buckets(const Context& context);
  /// Returns a subresource, such as "policy", of a bucket or of the object `key`. Returns nullopt
  /// if the subresource is not set, or if the service does not implement it.
  [[nodiscard]] Task<std::optional<std::string>> read(const Context& context, std::string bucket,
                                                      std::string subresource,
                                                      std::string key = {});
  /// Counts versions, with at most 100 requests.
  [[nodiscard]] Task<VersionCounts> count_versions(const Context& context, std::string bucket);

 private:
  /// Returns the client of a bucket, or for an empty name that of the service.
  [[nodiscard]] Result<Client*> client_for(const std::string& bucket);

  World& world_;
  http::Transport& transport_;
  StoreSpec spec_;
  std::map<std::string, Client> clients_;
};

}  // namespace godwit::s3

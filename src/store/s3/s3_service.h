#pragma once

#include <memory>

#include "store/s3/s3_buckets.h"

namespace godwit::s3 {

/// Opens `s3://*`, a whole service as one store. The key `NAME/KEY` is the object KEY in the bucket
/// NAME, which the first write creates. The key `NAME/` stands for the bucket (see `BucketSet`).
/// Keys below `.godwit/` are in the system bucket. Does no I/O.
/// Errors: invalid_argument for a prefix or an invalid `system_bucket`.
[[nodiscard]] Result<std::unique_ptr<Store>> open_service(World& world, http::Transport& transport,
                                                          const Config& config,
                                                          const StoreSpec& spec, OpenBucket open);

/// The location of an object in a service.
struct ObjectAddress {
  std::string bucket;
  std::string key;  ///< empty for the bucket object
};
/// Returns the location of `key`, or nullopt if no bucket can hold the key.
[[nodiscard]] std::optional<ObjectAddress> address_of(std::string_view key,
                                                      const std::string& system_bucket);

}  // namespace godwit::s3

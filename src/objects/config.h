#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace godwit::objects {

/// The permission that an S3 operation requires. `any` means that any one of the four suffices.
enum class Right : std::uint8_t { read, write, remove, list, any };

/// An S3 access key and its permissions.
struct AccessKey {
  std::string id;
  std::string secret;  ///< never printed
  // Bucket name patterns for each permission. A trailing '*' matches any suffix.
  std::vector<std::string> read = {};
  std::vector<std::string> write = {};
  std::vector<std::string> remove = {};
  std::vector<std::string> list = {};
  std::uint32_t rate_limit = 0;  ///< requests per second; 0: unlimited

  [[nodiscard]] bool may(Right right, std::string_view bucket) const;
};

/// Returns the keys of `wanted` that `current` has too, with only the rights that both grant.
[[nodiscard]] std::vector<AccessKey> without_new_rights(const std::vector<AccessKey>& current,
                                                        const std::vector<AccessKey>& wanted);

/// The replication group and key prefix that hold a bucket's objects.
struct BucketLocation {
  std::string group;
  std::string prefix = {};  ///< prepended to every key
};

/// The gateway's settings from the [s3] table of the config file.
struct Config {
  std::string region = "us-east-1";  ///< reported to clients, which may sign for any region
  std::string domain = {};  ///< for `BUCKET.DOMAIN` hosts; empty allows only path-style URLs
  std::vector<AccessKey> keys = {};
  std::map<std::string, BucketLocation, std::less<>> buckets = {};
  /// The replication group that stores client-created buckets. Empty disables CreateBucket.
  std::string new_buckets_in = {};

  /// Returns true if `group` holds a configured bucket or the client-created buckets.
  [[nodiscard]] bool uses(const std::string& group) const;
};

/// Validates a bucket name: 3 to 63 lower-case letters, digits, dots and hyphens, starting and
/// ending with a letter or digit. Errors: invalid_argument.
[[nodiscard]] Result<void> check_bucket_name(std::string_view name);
/// Returns true if `bucket` matches a permission pattern of an `AccessKey`.
[[nodiscard]] bool names_bucket(std::string_view pattern, std::string_view bucket);

}  // namespace godwit::objects

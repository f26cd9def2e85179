#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace godwit::objects {

/// The permission that an S3 operation requires. `any` means that any one of the four suffices.
/// `own` means all four on the whole bucket, which makes a key an owner of that bucket.
enum class Right : std::uint8_t { read, write, remove, list, any, own };
inline constexpr std::array kRights{Right::read, Right::write, Right::remove, Right::list};
/// Returns the permission's name as used in the config.
[[nodiscard]] const char* name_of(Right right);

struct SessionPolicy;

/// Limits an access key to the requests that MinIO has allowed its user (decision 78). policy.h
/// evaluates this value, which only one thread may do.
struct ImportedPolicy {
  std::string lines;  ///< the user's policy, and then that of a service account
  mutable std::shared_ptr<const std::vector<SessionPolicy>> parsed = {};  ///< by the first request
};

/// An S3 access key and its permissions.
struct AccessKey {
  std::string id;
  std::string secret;  ///< never printed
  // The patterns for each permission: BUCKET or BUCKET/PREFIX. A '*' at the end of BUCKET matches
  // any suffix.
  std::vector<std::string> read = {};
  std::vector<std::string> write = {};
  std::vector<std::string> remove = {};
  std::vector<std::string> list = {};
  std::uint32_t rate_limit = 0;  ///< requests per second; 0: unlimited
  std::string incarnation = {};  ///< differs between run-time keys that reuse an ID
  /// If set, must allow each request too. Never changes within an incarnation.
  std::shared_ptr<const ImportedPolicy> imported_policy = {};
  // Temporary credentials have the ID of their parent key, and these two fields.
  std::string person = {};  ///< the holder, for logs; empty for a permanent key
  std::shared_ptr<const SessionPolicy> session_policy =
      {};  ///< if set, must allow each request too

  /// Returns true if the key has `right` on every object of `bucket` that starts with `prefix`.
  [[nodiscard]] bool may(Right right, std::string_view bucket, std::string_view prefix) const;
  /// Returns true if the key has `right` on at least a part of `bucket`.
  [[nodiscard]] bool may_somewhere(Right right, std::string_view bucket) const;
};
/// Returns the member that lists the patterns of `right`. REQUIRES: `right` is in `kRights`.
[[nodiscard]] std::vector<std::string> AccessKey::* patterns_of(Right right);

/// Returns the keys of `wanted` that `current` has too, with only the rights that both grant.
[[nodiscard]] std::vector<AccessKey> without_new_rights(const std::vector<AccessKey>& current,
                                                        const std::vector<AccessKey>& wanted);

/// The replication group and key prefix that hold a bucket's objects.
struct BucketLocation {
  std::string group;
  std::string prefix = {};  ///< prepended to every key
};

/// A receiver of events. Neither field is ever printed.
struct Webhook {
  std::string url;
  std::string token = {};  ///< the bearer token, if any
};

/// The gateway's settings from the [s3] table of the config file.
struct Config {
  std::string region = "us-east-1";  ///< reported to clients, which may sign for any region
  std::string domain = {};  ///< for `BUCKET.DOMAIN` hosts; empty allows only path-style URLs
  std::vector<AccessKey> keys = {};
  std::map<std::string, BucketLocation, std::less<>> buckets = {};
  /// The replication group that stores client-created buckets. Empty disables CreateBucket.
  std::string new_buckets_in = {};
  std::string keys_in = {};         ///< the group that stores the run-time access keys
  std::string cluster_secret = {};  ///< never printed; empty disables run-time access keys
  bool signature_v2 = false;        ///< accept Signature Version 2 in the Authorization header
  std::vector<std::string> trusted_proxies = {};  ///< addresses and ranges; see `IpRange`
  std::set<std::string> locations = {};           ///< the other groups that CreateBucket can name
  std::set<std::string> foreign_locations = {};   ///< those in which this node has no store
  std::map<std::string, Webhook> webhooks = {};   ///< by name
  std::string ca_file = {};                       ///< for the webhooks

  /// Returns true if `group` holds buckets or access keys.
  [[nodiscard]] bool uses(const std::string& group) const;
  /// Returns the region that clients see for the buckets of `group`.
  [[nodiscard]] std::string region_of(const std::string& group) const {
    return locations.contains(group) ? group : region;
  }
  /// Returns where a bucket's record is or would be; see also Buckets::location_of. The group is
  /// empty if the bucket cannot exist.
  [[nodiscard]] BucketLocation location_of(const std::string& bucket) const;
  /// Places a bucket: finds its folder in its group, and returns which of `shards` shards holds
  /// that folder. A location has the same folder, so a bucket and its name are always in one shard.
  [[nodiscard]] std::uint32_t shard_of(const std::string& bucket, std::uint32_t shards) const;
  /// Returns the name of the innermost bucket that would contain a group's key, or "".
  [[nodiscard]] std::string bucket_of(const std::string& group, std::string_view key) const;
};

/// Validates a bucket name: 3 to 63 lower-case letters, digits, dots and hyphens, starting and
/// ending with a letter or digit. Errors: invalid_argument.
[[nodiscard]] Result<void> check_bucket_name(std::string_view name);
/// Also applies the other rules of S3, which an existing folder need not meet to be a bucket.
/// Source: docs.aws.amazon.com, "General purpose bucket naming rules". Errors: invalid_argument.
[[nodiscard]] Result<void> check_new_bucket_name(std::string_view name);
/// Returns true if `bucket` matches a permission pattern of an `AccessKey`.
[[nodiscard]] bool names_bucket(std::string_view pattern, std::string_view bucket);
/// Validates a permission pattern. Errors: invalid_argument.
[[nodiscard]] Result<void> check_pattern(std::string_view pattern);
/// Returns the pattern for the objects that both patterns name, or nullopt if there are none.
[[nodiscard]] std::optional<std::string> overlap(std::string_view first, std::string_view second);

}  // namespace godwit::objects

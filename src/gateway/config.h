#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace godwit::gateway {

/// What an operation needs.
enum class Right : std::uint8_t { read, write, remove, list, any };

/// What clients sign with, and what that lets them do.
struct AccessKey {
  std::string id;
  std::string secret;  ///< never printed
  // Names of buckets. A '*' at the end stands for any rest.
  std::vector<std::string> read = {};
  std::vector<std::string> write = {};
  std::vector<std::string> remove = {};
  std::vector<std::string> list = {};

  [[nodiscard]] bool may(Right right, std::string_view bucket) const;
};

/// Where the objects of a bucket lie.
struct BucketPlace {
  std::string group;
  std::string prefix = {};  ///< of all its keys in the group
};

struct Config {
  std::string region = "us-east-1";  ///< what clients are told; they may sign for any
  std::string domain = {};  ///< of `BUCKET.DOMAIN`; "": buckets are named in the path alone
  std::vector<AccessKey> keys = {};
  std::map<std::string, BucketPlace, std::less<>> buckets = {};
  std::string new_buckets_in =
      {};  ///< the group of the buckets that clients make; "": they may not

  [[nodiscard]] bool uses(const std::string& group) const;
};

/// S3's rules: 3 to 63 small letters, digits, dots and hyphens, a letter or digit at both ends.
/// Failure: invalid_argument.
[[nodiscard]] Result<void> check_bucket_name(std::string_view name);
/// Whether an entry of AccessKey::read and the like names a bucket.
[[nodiscard]] bool names_bucket(std::string_view pattern, std::string_view bucket);

}  // namespace godwit::gateway

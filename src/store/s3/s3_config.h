#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "http/transport.h"
#include "store/s3/s3_dialect.h"
#include "store/spec.h"
#include "store/tiers.h"

namespace godwit::s3 {

enum class Addressing : std::uint8_t { path, virtual_host };
/// Whether a bucket's ETags are MD5s. Encryption with KMS or customer keys makes ETags opaque.
enum class EtagKind : std::uint8_t { md5, opaque };
enum class Signing : std::uint8_t { signed_requests, anonymous };
enum class Support : std::uint8_t { yes, no };
/// Whether signatures cover object data, chunk by chunk.
enum class Payload : std::uint8_t { unsigned_bytes, signed_bytes };
/// The checksum sent with object data for the service to verify.
enum class ChecksumKind : std::uint8_t { none, crc32c, crc64nvme };
/// ListObjects, for services without V2, or ListObjectsV2.
enum class ListVersion : std::uint8_t { v1, v2 };
/// The order in which a service lists a bucket: bytewise by key, or folder by folder.
enum class ListOrder : std::uint8_t { unknown, keys, folders };
/// The origin of the profile name: the default, AWS_PROFILE or the URL option.
enum class ProfileFrom : std::uint8_t { fallback, environment, option };

/// The bucket name that stands for a whole service.
inline constexpr std::string_view kAllBuckets = "*";

/// A bucket and its connection settings.
struct Config {
  http::Endpoint endpoint;
  std::string bucket;
  std::string system_bucket;  ///< for `kAllBuckets`: the bucket of the keys below `.godwit/`
  std::string prefix;
  std::string region;
  std::string profile;
  ProfileFrom profile_from = ProfileFrom::fallback;
  Addressing addressing = Addressing::path;
  Signing signing = Signing::signed_requests;
  EtagKind etag = EtagKind::md5;
  std::shared_ptr<Dialect> dialect = std::make_shared<Dialect>();  ///< shared by copies
  Support unconditional_retry = Support::yes;  ///< of a write whose condition the service lacks
  ListVersion list_version = ListVersion::v2;
  Payload payload = Payload::unsigned_bytes;
  ChecksumKind checksum = ChecksumKind::none;
  Support requester_pays = Support::no;
  std::optional<WallTime> as_of;  ///< see Snapshot
  http::TlsOptions tls;
  std::string storage_class;
  Tiers tiers;
  std::string server_side_encryption;
  std::string kms_key_id;
  std::string url;        ///< without secrets
  std::string key_label;  ///< precedes keys in errors: "BUCKET/" for a bucket of `kAllBuckets`
};

[[nodiscard]] const std::vector<OptionInfo>& option_table();

/// Builds the configuration from `spec` and the environment. If those name no region or endpoint,
/// reads the AWS profile (small local files), because the store's identity depends on both.
/// Errors: invalid_argument for a bad option or bucket name.
[[nodiscard]] Result<Config> read_config(World& world, const StoreSpec& spec);

}  // namespace godwit::s3

#pragma once

#include <memory>
#include <optional>
#include <string>

#include "group/interface/local_view.h"
#include "objects/protocol/listing.h"
#include "objects/protocol/s3_error.h"
#include "objects/records/record_folder.h"
#include "store/coding/encryption.h"

namespace godwit::objects {

struct EventOrigin;
struct Lifecycle;
struct Notifications;

/// Limits on the current objects of a bucket. 0 means no limit.
struct Quota {
  std::uint64_t max_objects = 0;
  Bytes max_bytes = 0;
  bool operator==(const Quota&) const = default;
};

/// Describes a setting that clients send as a document, such as the CORS rules.
struct BucketSetting {
  const char* field = nullptr;  ///< the field of the bucket's record
  S3Code missing;               ///< the error for reading the setting of a bucket that has none
  /// Validates a client's document, and returns the text to store. XML has no declaration.
  S3Result<std::string> (*normalize)(std::string_view document,
                                     const std::string& bucket) = nullptr;
  bool grants_access = false;        ///< if true, the field FIELD_mac holds the text's `grant_mac`
  bool needs_single_writer = false;  ///< only for a group with a primary or with one node
  /// Returns true if only a group with a primary can execute a normalized document.
  bool (*needs_primary)(std::string_view document) = nullptr;
};

/// Fails with NotImplemented without a cluster secret.
[[nodiscard]] S3Result<void> check_can_grant(const std::string& cluster_secret);

/// A canned ACL (acl.h). `owner_only` is S3's "private".
enum class Acl : std::uint8_t { owner_only, public_read, public_read_write };
struct BucketPolicy;
struct CorsRules;

/// The restrictions of a bucket's public access block and ownership controls (public_access.h).
struct AccessLimits {
  bool blocks_public_acls = false;  ///< rejects new public ACLs
  bool ignores_public_acls = false;
  bool blocks_public_policy = false;   ///< rejects a new public policy
  bool ignores_public_policy = false;  ///< a public policy allows nothing to "*"
  bool disables_acls = false;          ///< rejects and ignores public ACLs
};

/// The parsed system record of a bucket. A bucket without a record has the default settings.
struct BucketSettings {
  WallTime created{};  ///< 0 if unknown
  Quota quota;
  std::shared_ptr<const Lifecycle> lifecycle;  ///< null without valid rules
  Fields fields;                               ///< the whole record
  bool encrypts = false;                       ///< new objects get SSE-S3 by default
  std::shared_ptr<const CorsRules> cors = {};
  std::shared_ptr<const Notifications> notifications = {};
  std::shared_ptr<const BucketPolicy> policy = {};
  bool is_policy_unreadable = false;  ///< the policy is malformed or not authentic, and denies all
  Acl acl = Acl::owner_only;
  bool has_public_objects = false;  ///< some object has had a public ACL
  AccessLimits limits = {};         ///< already applied to `policy`, `acl` and `has_public_objects`

  /// Returns true if the bucket's policy or ACL allows something to everyone, anywhere.
  [[nodiscard]] bool is_public() const;
  /// Returns false if every unsigned request can be rejected without I/O.
  [[nodiscard]] bool admits_anonymous() const;
  [[nodiscard]] bool ignores_acls() const {
    return limits.ignores_public_acls || limits.disables_acls;
  }
  /// Sets `cors` and the members after it from `fields`, verifying those that grant access.
  void load_access(const std::string& bucket, const std::string& cluster_secret);

  /// Errors: corrupted.
  [[nodiscard]] static Result<BucketSettings> parse(std::string_view record);
};

/// The state that all requests for one bucket share on this node.
struct BucketState {
  std::shared_ptr<const BucketSettings> settings;
  std::uint64_t generation = 0;  ///< of the records from which `settings` was parsed
  group::Usage reserved;         ///< by writes in flight
  MonoTime exists_until{};       ///< when the existence of a folder must be checked again
  bool is_implicit = false;      ///< the bucket is a folder without a marker (see `Buckets`)
  bool is_outdated = false;  ///< the primary has reported that the bucket of `settings` is deleted
};

/// Holds a write's share of a quota until destroyed. Null if the bucket has no quota.
using Reservation = std::shared_ptr<void>;

/// The server-side encryption that a request names (encryption.h).
struct Encryption {
  std::shared_ptr<const coding::MasterKey> customer_key = {};  ///< for SSE-C
  bool is_requested = false;                                   ///< the request asks for SSE-S3
};

/// A bucket resolved to its replication group and key prefix, for the duration of one request.
/// Thread safety: event loop thread only.
struct Bucket {
  group::GroupInterface* group = nullptr;
  std::string prefix;
  Context context;  ///< has no deadline
  Duration timeout{};
  ReadOptions reads;  ///< the options for every read
  bool has_primary = false;
  /// Null if this value stands for a whole group, as in the HTTP API, instead of an S3 bucket.
  std::shared_ptr<BucketState> state = {};
  /// The name and the incarnation of a bucket that clients can delete; see WriteParams.
  std::string name = {};
  std::string incarnation = {};
  DataKeys* data_keys = nullptr;  ///< null without a cluster secret
  Encryption encryption = {};
  bool encrypts_by_default = false;                ///< as of the start of the request
  std::shared_ptr<const EventOrigin> origin = {};  ///< null for godwit's own writes

  /// Returns true if the request's new object must be encrypted (encryption.h).
  [[nodiscard]] bool encrypts() const {
    return encryption.customer_key || encryption.is_requested || encrypts_by_default;
  }

  /// Executes `operation` on `key`, which includes the prefix, if this bucket still exists.
  /// Errors: those of the group; those of replica::bucket_is_gone.
  [[nodiscard]] Task<Receipt> apply(const Context& call, const std::string& key,
                                    replica::Operation operation, WriteParams options) const;
  /// Buffers the beginning of `body`, and applies a replica::Put.
  [[nodiscard]] Task<Receipt> put(const Context& call, const std::string& key,
                                  const transfer::Incoming& body, const WriteParams& options) const;

  /// Prepends the bucket's prefix to an S3 key. Rejects invalid, reserved and overlong keys.
  [[nodiscard]] S3Result<std::string> key_of(const std::string& key) const;
  /// Returns the context for one operation, whose deadline allows for transferring `size` bytes.
  [[nodiscard]] Context operation_context(Bytes size = 0) const;
  /// Returns one page of the bucket's listing (see `list_page`), with the bucket's prefix removed.
  [[nodiscard]] Task<ListPage> list(PageQuery query) const;
  /// Counts the bucket's current objects in this node's catalogs.
  [[nodiscard]] Task<group::Usage> usage() const;
  /// Checks that the quota has room for `size` bytes under `key`, which includes the prefix. An
  /// overwrite needs room only for its growth, unless the old version is kept. Errors:
  /// QuotaExceeded; MissingContentLength.
  [[nodiscard]] S3Task<Reservation> reserve(const std::string& key,
                                            std::optional<Bytes> size) const;
  /// Checks that the quota has room for a part of an upload. Errors: QuotaExceeded.
  [[nodiscard]] S3Task<Reservation> reserve_part(Bytes size) const;
  /// Reads a system record of the group, from the primary if any. Returns nullopt if it is absent.
  [[nodiscard]] Task<std::optional<std::string>> read_record(std::string key) const;
  /// Checks at the primary that this bucket has not been deleted since the request found it.
  /// Errors: those of `read_record` and of replica::bucket_is_gone.
  [[nodiscard]] Task<void> check_incarnation() const;
  /// Checks that the bucket exists if the listing `query` has found nothing in the whole bucket.
  /// Reads from the same stores as the listing. Errors: those of `check_incarnation`.
  [[nodiscard]] Task<void> confirm_empty(const PageQuery& query) const;

  /// Writes the empty object named `prefix`, which keeps an empty bucket in existence.
  [[nodiscard]] Task<void> put_marker() const;
};

/// Returns the S3 bucket that contains a key, if that bucket has default encryption or
/// notifications.
using FindBucket = std::function<Task<std::optional<Bucket>>(const std::string& key)>;

}  // namespace godwit::objects

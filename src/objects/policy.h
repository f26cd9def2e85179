#pragma once

#include <set>
#include <string>
#include <vector>

#include "base/ip_range.h"
#include "objects/protocol/action.h"
#include "objects/records/cluster_secret.h"
#include "objects/tags.h"

/// Bucket policies: the subset of the IAM policy language in docs/guides/s3-web.md.
/// All functions are pure.
namespace godwit::objects {

inline constexpr S3Code kMalformedPolicy{400, "MalformedPolicy"};

enum class PolicyEffect : std::uint8_t { none, allow, deny };

/// The headers that conditions can test, as "s3:NAME".
inline constexpr std::array<std::string_view, 2> kEncryptionConditions{
    "x-amz-server-side-encryption", "x-amz-server-side-encryption-customer-algorithm"};

/// The tags and headers that conditions can test. A condition on a tag can only add access, so it
/// is safe to evaluate a policy without the tags.
struct PolicyTags {
  Tags existing = {};
  Tags requested = {};
  /// The request's `kEncryptionConditions` that are present. Unset for a later step of an upload,
  /// which passes these conditions, because the upload's creation was checked.
  std::optional<Tags> encryption = Tags();
};

/// How a client has reached the node that first received its request.
struct ClientOrigin {
  /// Unless this is an IP address, each condition on it holds in a Deny and fails in an Allow.
  std::string address = {};
  bool is_secure = false;  ///< the client is known to use TLS
};

struct PolicyCondition {
  enum class Key : std::uint8_t { prefix, tag, secure_transport, source_ip, header, lacks_header };

  Key key = Key::prefix;
  Tags PolicyTags::* tags = nullptr;  ///< null unless the key is a tag
  std::string tag;                    ///< or the name of the header
  std::vector<std::string> values;
  std::vector<IpRange> networks;  ///< the values of `source_ip`
  bool has_wildcards = false;
  bool is_negated = false;
};

struct PolicyStatement {
  PolicyEffect effect = PolicyEffect::deny;
  std::set<std::string, std::less<>> principals;  ///< access key IDs, or "*" for everyone
  std::set<std::string_view> actions;             ///< names from `kActions`
  std::vector<std::string> resources;             ///< patterns for BUCKET or BUCKET/KEY
  std::vector<PolicyCondition> conditions;
};

struct BucketPolicy {
  std::string bucket;
  std::vector<PolicyStatement> statements = {};

  /// Errors: MalformedPolicy, naming the element that is invalid or would not be enforced.
  [[nodiscard]] static S3Result<BucketPolicy> parse(std::string_view text,
                                                    const std::string& bucket_name);

  /// Returns the policy's decision, in which a Deny overrides every Allow. `key` is the object, or
  /// the prefix of a listing.
  [[nodiscard]] PolicyEffect evaluate(std::string_view principal, Action action,
                                      std::string_view key, const PolicyTags& tags = {},
                                      const ClientOrigin& origin = {}) const;
  /// Returns true if the decision can depend on `PolicyTags::existing`.
  [[nodiscard]] bool needs_object_tags(std::string_view principal, Action action) const;
  /// Returns true if a statement allows `principal` the action on any resource.
  [[nodiscard]] bool allows_somewhere(std::string_view principal, Action action) const;
  /// Returns true if a statement allows something to unsigned requests, from any network.
  [[nodiscard]] bool admits_anonymous() const;
  /// Returns true if such a statement is not limited to small networks (see `IpRange::is_public`).
  [[nodiscard]] bool is_public() const;
  /// Removes the principal "*" from every Allow.
  void revoke_from_everyone();
  /// Returns true if one of `tags` meets a condition of a statement that allows everyone an action
  /// on the object `key`.
  [[nodiscard]] bool publishes_by_tag(std::string_view key, const Tags& tags) const;
};

/// Limits temporary credentials. The statements have no principal, and can name any bucket.
struct SessionPolicy {
  std::vector<PolicyStatement> statements;

  /// Errors: those of `BucketPolicy::parse`; conditions on tags are not supported.
  [[nodiscard]] static S3Result<SessionPolicy> parse(std::string_view text);
  /// Returns true if a statement allows the action, and no statement denies it.
  [[nodiscard]] bool allows(Action action, const std::string& bucket, std::string_view key,
                            const PolicyTags& tags, const ClientOrigin& origin) const;
};

/// Validates one policy per line. Errors: those of `SessionPolicy::parse`.
[[nodiscard]] S3Result<std::shared_ptr<const ImportedPolicy>> import_policy(std::string lines);
/// Returns true if `client` has no imported policy, or if that policy allows the action by MinIO's
/// rules.
[[nodiscard]] bool import_allows(const AccessKey& client, Action action, const std::string& bucket,
                                 std::string_view key, const PolicyTags& tags,
                                 const ClientOrigin& origin);

[[nodiscard]] S3Result<std::string> normalize_policy(std::string_view text,
                                                     const std::string& bucket);
inline constexpr BucketSetting kPolicySetting{.field = kPolicyField,
                                              .missing = {404, "NoSuchBucketPolicy"},
                                              .normalize = normalize_policy,
                                              .grants_access = true};

}  // namespace godwit::objects

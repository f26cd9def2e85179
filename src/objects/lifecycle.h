#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "objects/tags.h"

/// Parses and evaluates lifecycle rules. All functions are pure; expiry.h executes the rules.
/// Source: docs.aws.amazon.com, Amazon S3 User Guide, "Lifecycle configuration elements".
namespace godwit::objects {

inline constexpr Duration kLifecycleDay = std::chrono::days(1);

/// A version, a delete marker or an upload, as the rules see it.
struct LifecycleSubject {
  enum class Kind : std::uint8_t {
    current,
    noncurrent,   ///< a version or a marker that has a successor
    lone_marker,  ///< a delete marker that is the only version of its key
    upload
  };

  Kind kind = Kind::current;
  std::string key;   ///< without the bucket's prefix
  WallTime since{};  ///< the creation time; for a noncurrent version, that of its successor
  std::optional<Bytes> size = {};      ///< absent for markers and uploads
  std::optional<Tags> tags = {};       ///< absent if not read yet: matches every tag filter
  std::uint64_t newer_noncurrent = 0;  ///< the key's newer noncurrent versions, without markers
  std::string storage_class = {};      ///< the version's label; empty for STANDARD
};
[[nodiscard]] const char* name_of(LifecycleSubject::Kind kind);

/// Selects the subjects that meet all conditions.
struct LifecycleFilter {
  std::string prefix;
  Tags tags;
  std::optional<Bytes> larger_than;
  std::optional<Bytes> smaller_than;

  [[nodiscard]] bool is_prefix_only() const {
    return tags.empty() && !larger_than && !smaller_than;
  }
  [[nodiscard]] bool matches(const LifecycleSubject& subject) const;
};

/// Gives the current or the noncurrent versions another storage class.
struct LifecycleTransition {
  LifecycleSubject::Kind kind = LifecycleSubject::Kind::current;
  std::string storage_class;
  std::optional<std::uint64_t> days = {};
  std::optional<WallTime> date = {};
  std::uint64_t kept_noncurrent = 0;
};

struct LifecycleRule {
  std::string id;
  LifecycleFilter filter;
  std::optional<std::uint64_t> days;
  std::optional<WallTime> date;
  bool expires_lone_markers = false;
  std::optional<std::uint64_t> noncurrent_days;
  std::uint64_t kept_noncurrent = 0;  ///< NewerNoncurrentVersions
  std::optional<std::uint64_t> upload_days;
  std::vector<LifecycleTransition> transitions;
};

/// The enabled rules of a bucket.
struct Lifecycle {
  struct Expiration {
    WallTime time;
    std::string rule_id;
  };

  std::vector<LifecycleRule> rules;

  /// Parses a <LifecycleConfiguration>. Errors: MalformedXML, InvalidArgument or InvalidTag, naming
  /// the element. A transition to a class that needs a restore is invalid.
  [[nodiscard]] static S3Result<Lifecycle> parse(std::string_view xml);
  /// Returns the earliest expiration of `subject`. As in S3, periods end at midnight UTC. Tests may
  /// pass a shorter `day`, which is not rounded.
  [[nodiscard]] std::optional<Expiration> expiration_of(const LifecycleSubject& subject,
                                                        Duration day = kLifecycleDay) const;
  /// Returns the coldest class that is due for `subject` at `now`, or "" if that is no colder than
  /// its own. As in S3, a version below 128 KiB moves only by a rule that filters by size.
  [[nodiscard]] std::string class_due(const LifecycleSubject& subject, WallTime now,
                                      Duration day = kLifecycleDay) const;
  /// Returns disjoint prefixes that cover all versions that the rules can expire or move.
  [[nodiscard]] std::vector<std::string> prefixes() const;
};

/// Validates a document like `Lifecycle::parse`, and gives every rule an ID.
[[nodiscard]] S3Result<std::string> normalize_lifecycle(std::string_view xml,
                                                        const std::string& bucket);
/// Returns true if a normalized document has a transition.
[[nodiscard]] bool has_transitions(std::string_view xml);
inline constexpr BucketSetting kLifecycle{.field = "lifecycle",
                                          .missing = {404, "NoSuchLifecycleConfiguration"},
                                          .normalize = normalize_lifecycle,
                                          .needs_single_writer = true,
                                          .needs_primary = has_transitions};

}  // namespace godwit::objects

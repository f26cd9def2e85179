#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "godwit/version.h"
#include "replica/format/operation.h"

/// The values behind S3 versioning and object lock (docs/decisions/0051-versioning.md). Their text
/// form is `name=value,...`, as in ObjectInfo::label. Parsers ignore unknown names, and use
/// the default for a malformed value. All functions are pure.
namespace godwit::replica {

/// The ID under which clients see a write that was made while versioning was not enabled.
inline constexpr std::string_view kNullVersion = "null";

[[nodiscard]] std::string lock_text(const ObjectLock& lock);
[[nodiscard]] ObjectLock parse_lock(std::string_view text);

/// The identity and the lock of a version in a versioned bucket.
struct Label {
  std::string id = {};  ///< see `make_version_id`; empty if the version has no label
  bool is_null = false;
  bool is_marker = false;
  bool is_latest = false;  ///< set only in listings of versions
  std::string etag = {};   ///< the service's ETag; set only for an import
  ObjectLock lock = {};
  /// The ID and the date that clients see if the version is imported from an adopted service
  /// (decision 67). `id` still orders the history. The ID is empty for all other versions.
  std::string service_id = {};
  WallTime service_date = {};

  [[nodiscard]] HybridTime written() const;
  [[nodiscard]] bool is_imported() const { return !service_id.empty(); }
  /// Returns the ID that clients see.
  [[nodiscard]] std::string public_id() const;
  /// Returns the modification time that clients see.
  [[nodiscard]] WallTime modified() const {
    return is_imported() ? service_date : written().wall();
  }
  /// Returns true if `name` is `id` or the ID that clients see.
  [[nodiscard]] bool is_named(std::string_view name) const {
    return name == id || name == public_id();
  }
  [[nodiscard]] std::string to_text() const;
  [[nodiscard]] static Label parse(std::string_view text);
  bool operator==(const Label&) const = default;
};

/// Returns true if `id` has the form that `make_version_id` returns.
[[nodiscard]] bool is_version_id(std::string_view id);

/// Returns true if `id` can be a Label::service_id: "null", or 16 to 128 letters, digits and
/// characters of "+-./=_" that differ from that form.
[[nodiscard]] bool is_service_id(std::string_view id);

/// Returns the time in a version ID, or 0 if `id` is malformed.
[[nodiscard]] HybridTime written_of(std::string_view id);

enum class Versioning : std::uint8_t { off, enabled, suspended };

/// The retention of a new version that specifies none. At most one of the periods is nonzero.
struct DefaultRetention {
  static constexpr std::uint32_t kMaxDays = 36'500;
  static constexpr std::uint32_t kMaxYears = 100;

  RetentionMode mode = RetentionMode::none;
  std::uint32_t days = 0;
  std::uint32_t years = 0;

  [[nodiscard]] Retention starting_at(WallTime now) const;
  bool operator==(const DefaultRetention&) const = default;
};

/// The versioning settings of a bucket: the value of the system record at `policy_key`.
struct VersioningPolicy {
  Versioning state = Versioning::off;
  bool has_lock = false;
  DefaultRetention retention = {};

  [[nodiscard]] std::string to_text() const;
  [[nodiscard]] static VersioningPolicy parse(std::string_view text);
  bool operator==(const VersioningPolicy&) const = default;
};

/// Checks that `request` may delete a version with `lock`. Errors: precondition_failed.
[[nodiscard]] Result<void> check_removable(const ObjectLock& lock, const DeleteVersion& request,
                                           WallTime now);
/// Returns `lock` with the changes in `request`. Errors: precondition_failed if `request` may not
/// shorten an active retention or change its mode.
[[nodiscard]] Result<ObjectLock> changed_lock(ObjectLock lock, const SetLock& request,
                                              WallTime now);
/// Returns `lock` with the legal hold of `other`, if that is on, and with the retention of `other`,
/// if that is active and weakens neither the mode nor the date of an active retention.
[[nodiscard]] ObjectLock tightened_lock(ObjectLock lock, const ObjectLock& other, WallTime now);

inline constexpr std::string_view kPolicyFolder = "versioning";
inline constexpr std::size_t kMaxPolicyPrefix = 200;  ///< in bytes
/// Returns the key of the policy for `prefix`, which is "" or a first segment such as "photos/".
[[nodiscard]] std::string policy_key(std::string_view prefix);
/// Returns the keys of the policies that can apply to `key`, starting with the whole group's.
[[nodiscard]] std::vector<std::string> policy_keys_of(std::string_view key);

/// A virtual folder. Listing it returns the current versions, older versions and delete markers of
/// all keys, each with its label, under the names that history_name returns.
inline constexpr std::string_view kHistoryKeys = ".godwit/system/history/";
/// Returns the prefix for a search of kHistoryKeys. The listing has one short page, which includes
/// the latest entry of `key`, and the version that has the name `id` (Label::is_named), if any.
[[nodiscard]] std::string history_search(std::string_view key, std::string_view id);
/// Separates the key and the ID in the result of `history_search`.
inline constexpr std::string_view kBeforeSearchedId{"\0?", 2};

}  // namespace godwit::replica

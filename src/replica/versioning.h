#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "catalog/rules.h"

/// The values behind S3 versioning and object lock (docs/decisions/0051-versioning.md). Their text
/// form is `name=value,...`, which fits in object metadata. Parsers ignore unknown names, and use
/// the default for a malformed value. All functions are pure.
namespace godwit::replica {

/// The ID under which clients see a write that was made while versioning was not enabled.
inline constexpr std::string_view kNullVersion = "null";

enum class RetentionMode : std::uint8_t {
  none,
  governance,  ///< can be bypassed with a permission
  compliance   ///< cannot be shortened or bypassed
};

using RetentionDate = std::chrono::sys_time<std::chrono::milliseconds>;

struct Retention {
  RetentionMode mode = RetentionMode::none;
  RetentionDate until{};
  bool operator==(const Retention&) const = default;
};

/// The protection of one version against deletion.
struct ObjectLock {
  Retention retention = {};
  std::optional<bool> legal_hold = {};  ///< absent if never set

  [[nodiscard]] std::string to_text() const;
  [[nodiscard]] static ObjectLock parse(std::string_view text);
  bool operator==(const ObjectLock&) const = default;
};

/// The identity of a version in a versioned bucket. Unlike a write ID, the label stays with the
/// version when it is copied into the history or back. Stored in catalog::Content and in the Stamp.
struct Label {
  std::string id = {};  ///< see `version_id`; empty if the version has no label
  bool is_null = false;
  bool is_marker = false;
  bool is_latest = false;  ///< set only in listings of versions
  std::string etag = {};   ///< the original's ETag; set only in copies
  ObjectLock lock = {};    ///< as of the write; a record at `lock_key` overrides it

  [[nodiscard]] HybridTime written() const;
  /// Returns true if `name` is this version's ID, or is "null" for a null version.
  [[nodiscard]] bool is_named(std::string_view name) const {
    return name == id || (is_null && name == kNullVersion);
  }
  [[nodiscard]] std::string to_text() const;
  [[nodiscard]] static Label parse(std::string_view text);
  /// Returns the label of `version`. A version without a label is a null version.
  [[nodiscard]] static Label of(const catalog::Version& version);
  bool operator==(const Label&) const = default;
};

/// Returns true if `id` has the form that `version_id` returns.
[[nodiscard]] bool is_version_id(std::string_view id);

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

/// The part of a client's write that concerns versions: the value of WriteOptions::history.
struct HistoryRequest {
  /// The effect of a write that has no body.
  enum class Action : std::uint8_t {
    remove,    ///< delete `version`, or without a `version` add a delete marker
    set_lock,  ///< change the lock of `version`, by default of the current version
    rewrite    ///< write the key's state again in this epoch, without changing its history
  };
  Action action = Action::remove;
  std::string version = {};
  std::optional<Retention> retention = {};  ///< for a put or for `set_lock`
  std::optional<bool> legal_hold = {};      ///< likewise
  bool bypasses_governance = false;

  /// Returns true if the result depends on the key's older versions or on their locks.
  [[nodiscard]] bool needs_history() const {
    return action == Action::set_lock || !version.empty();
  }
  /// Returns "" for the default request.
  [[nodiscard]] std::string to_text() const;
  [[nodiscard]] static HistoryRequest parse(std::string_view text);
  bool operator==(const HistoryRequest&) const = default;
};

/// Checks that `request` may delete a version with `lock`. Errors: precondition_failed.
[[nodiscard]] Result<void> check_removable(const ObjectLock& lock, const HistoryRequest& request,
                                           WallTime now);
/// Returns `lock` with the changes in `request`. Errors: precondition_failed if `request` may not
/// shorten an active retention or change its mode.
[[nodiscard]] Result<ObjectLock> changed_lock(ObjectLock lock, const HistoryRequest& request,
                                              WallTime now);

inline constexpr std::string_view kPolicyFolder = "versioning";
inline constexpr std::size_t kMaxPolicyPrefix = 200;  ///< in bytes
/// Returns the key of the policy for `prefix`, which is "" or a first segment such as "photos/".
[[nodiscard]] std::string policy_key(std::string_view prefix);
/// Returns the keys of the policies that can apply to `key`, starting with the whole group's.
[[nodiscard]] std::vector<std::string> policy_keys_of(std::string_view key);
/// Returns the key of the system record with the changed lock of a version of `key`.
[[nodiscard]] std::string lock_key(std::string_view key, HybridTime written);

/// A virtual folder. Listing it returns the current versions, older versions and delete markers of
/// all keys, each with its label, under the names that catalog::history_name returns.
inline constexpr std::string_view kHistoryKeys = ".godwit/system/history/";

}  // namespace godwit::replica

#pragma once

#include "replica/decide/draft.h"
#include "replica/format/versioning.h"
#include "replica/format/write_params.h"

namespace godwit::log {

/// Returns the versioning policy that applies to `key`. Errors: the catalog's.
[[nodiscard]] Result<replica::VersioningPolicy> policy_of(const Rows& rows, std::string_view key);

/// Returns the row in VERSION that clients know as `id`. Errors: the catalog's.
[[nodiscard]] Result<OptionalRow> find_older_version(const Rows& rows, const std::string& key,
                                                     const std::string& id);

/// Returns the row of RETAINED for `version`, which an entry at `time` destroys.
[[nodiscard]] format::Row retained(format::Row version, HybridTime time);

/// Changes the versions of one key, by S3's rules. No other code deletes a version, so this class
/// alone enforces object locks and `keep_versions`.
///
/// The current version is the key's row in OBJECT. Older versions and delete markers are in
/// VERSION, whose newest row is a delete marker whenever the key has no current version. With
/// `keep_versions`, a version that would be destroyed moves to RETAINED instead.
///
/// Call at most one of the changing functions. Each returns the version or the marker that it has
/// added, removed or changed, if any. Errors of all calls: the catalog's.
class KeyHistory {
 public:
  /// Both arguments must outlive the result.
  [[nodiscard]] static Result<KeyHistory> load(Draft& draft, const std::string& key);

  [[nodiscard]] const OptionalRow& current() const { return current_; }
  /// Returns the key's row in DELETED.
  [[nodiscard]] const OptionalRow& tombstone() const { return tombstone_; }

  /// Makes the following `put` or `remove` keep no version of the current object, unless that
  /// object has a lock.
  void forget_current();
  /// Makes `version`, which has attributes and a body, the current version.
  /// Errors: invalid_argument for a lock in a bucket without object lock.
  [[nodiscard]] Result<OptionalRow> put(format::Row version, ObjectLock lock = {});
  /// Deletes the key, which in a versioned bucket adds a delete marker. A replay passes the time
  /// of the original delete.
  [[nodiscard]] Result<OptionalRow> remove(std::uint64_t original_time = 0);
  /// Errors of these four calls: those of the operation.
  [[nodiscard]] Result<OptionalRow> remove_version(const replica::DeleteVersion& request);
  [[nodiscard]] Result<OptionalRow> change_lock(const replica::SetLock& request);
  [[nodiscard]] Result<OptionalRow> set_label(const replica::SetLabel& request);
  [[nodiscard]] Result<OptionalRow> set_class(const replica::SetClass& request);
  /// Adds `version`, which has attributes and a body unless it is a delete marker, as an older
  /// version. Errors: those of WriteParams::imported.
  [[nodiscard]] Result<OptionalRow> import_older(format::Row version,
                                                 const ImportedVersion& imported);

 private:
  KeyHistory(Draft& draft, const std::string& key) : draft_(draft), key_(key) {}

  [[nodiscard]] Result<OptionalRow> find(const std::string& id) const;
  /// Returns the newest older version or marker after the subkey `after`.
  [[nodiscard]] Result<OptionalRow> next_older(const std::string& after = {}) const;
  [[nodiscard]] Result<void> succeed_current(format::Row& next);
  [[nodiscard]] Result<void> check_lock_enabled() const;
  void make_current(format::Row version);
  void add_older(format::Row version, WallTime replaced);
  void erase_older(const format::Row& version);
  void retain(format::Row version);

  Draft& draft_;
  const std::string& key_;
  replica::VersioningPolicy policy_;
  OptionalRow current_;
  OptionalRow tombstone_;
};

}  // namespace godwit::log

#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "godwit/error.h"
#include "godwit/units.h"

namespace godwit {

/// One version of a key: the current version, or an older version retained by
/// `ReplicationConfig::keep_versions`.
///
/// An older version is an ordinary replicated object, stored under `.godwit/versions/KEY/~ID`.
struct ObjectVersion {
  std::string key;
  std::string id;  ///< identical in every region; the IDs of one key sort by `written`
  Bytes size = 0;
  WallTime written{};
  /// When this version was overwritten or deleted. Absent for the current version.
  std::optional<WallTime> replaced;
};

/// Selects the keys and the state to restore. Set exactly one of `at` and `version`.
struct RestoreOptions {
  std::string key = {};    ///< the key, or with `is_prefix` a key prefix (empty: all keys)
  bool is_prefix = false;  ///< requires `at`
  std::optional<WallTime> at = {};
  std::string version = {};  ///< ObjectVersion::id
  /// Also deletes keys that did not exist at `at`. The deleted objects are retained as versions.
  bool remove_newer = false;
  bool dry_run = false;  ///< report the steps without changing anything
  /// `RestoreReport::next` from the previous call; empty for the first call.
  std::string start_after = {};
  /// Maximum number of steps per call. A call examines up to 100 times as many keys.
  std::size_t most = 1000;
};

/// The action that a restore takes for one key.
struct RestoreStep {
  std::string key;
  std::optional<ObjectVersion> version;  ///< the version to write again; absent: delete the key
  /// Why the step failed. not_found, reported in dry runs too, means that the key existed at that
  /// time but the version was not retained; only the `key` field of `version` is then set.
  std::optional<Error> error = {};
};

/// The result of one call of `ReplicatedStore::restore`.
struct RestoreReport {
  std::vector<RestoreStep> steps;  ///< omits keys that have not changed
  std::string next;                ///< empty when done; otherwise pass as `start_after`
};

/// Selects older versions to delete before they expire, for `godwit prune versions`.
struct PurgeOptions {
  std::string prefix = {};  ///< only versions of keys with this prefix; empty: all keys
  WallTime before{};        ///< only versions that were overwritten or deleted by this time
  bool dry_run = false;
  /// `PurgeReport::next` from the previous call; empty for the first call.
  std::string start_after = {};
};

/// The result of one step of a purge, which covers up to 1000 older versions.
struct PurgeReport {
  std::uint64_t versions = 0;  ///< versions that were deleted, or would be in a dry run
  Bytes bytes = 0;             ///< their total size, which each store frees
  std::uint64_t failed = 0;    ///< versions that the store refused to delete
  std::optional<Error> error;  ///< the first such refusal
  std::string next;            ///< empty when done; otherwise pass as `start_after`
};

}  // namespace godwit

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

/// One version of a key: the current one, or one that `ReplicationConfig::keep_versions` keeps.
///
/// An older one is an object of the group like any other, under `.godwit/versions/KEY/~ID` in each
/// store.
struct ObjectVersion {
  std::string key;
  std::string id;  ///< the same in every region; ids of one key sort by `written`
  Bytes size = 0;
  WallTime written{};
  std::optional<WallTime> replaced;  ///< when it was overwritten or removed; absent: it is current
};

/// What is to be as it was. One of `at` and `version` is set.
struct RestoreOptions {
  std::string key;         ///< or, with `is_prefix`, how the keys begin; then "" is all
  bool is_prefix = false;  ///< needs `at`
  std::optional<WallTime> at = {};
  std::string version = {};  ///< ObjectVersion::id
  /// Keys that had no object at `at` are removed too; they are kept as older versions in turn.
  bool remove_newer = false;
  bool dry_run = false;  ///< only say what would be done
  /// `RestoreReport::next` of the call before, with which this one goes on; "": from the start.
  std::string start_after = {};
  std::size_t most = 1000;  ///< steps of one call; one call also looks at 100 times as many at most
};

/// What a restore does about one key.
struct RestoreStep {
  std::string key;
  std::optional<ObjectVersion> version;  ///< that becomes a new write; absent: the key is removed
  /// Why that has failed. Also in a dry run: not_found where the key had an object then that was
  /// not kept; `version` names only the key then.
  std::optional<Error> error = {};
};

struct RestoreReport {
  std::vector<RestoreStep> steps;  ///< none for keys that have not changed since
  std::string next;                ///< "": that was all. Else see RestoreOptions::start_after
};

}  // namespace godwit

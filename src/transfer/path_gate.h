#pragma once

#include <string_view>
#include <vector>

#include "transfer/copy.h"
#include "transfer/jobs.h"

namespace godwit::transfer {

/// Filters out the objects that a target whose keys are file paths, such as a directory, can never
/// hold, so that they do not fail every run. Each is reported once and counted as skipped:
/// 1. Keys that are not valid paths: "docs/", "a//b".
/// 2. The object "a" if the source also has "a/b". If the target already has "a", that object stays
///    and "a/b" is skipped instead.
///
/// Such a target is listed as one range, so objects arrive in key order. An object is held back
/// until it is clear whether any keys lie under it; at most one object per byte of a key is held.
/// Use only on the event loop thread.
class PathGate {
 public:
  PathGate(const Store& target, Jobs& jobs, CopyResources resources)
      : check_path_(target.capabilities().check_path),
        jobs_(jobs),
        resources_(std::move(resources)) {}

  /// Examines the next source object; `target` is the target's entry or null. Returns true if this
  /// class will copy or skip the object instead of the caller; `source` may then be moved from.
  [[nodiscard]] bool takes(ListEntry& source, const ListEntry* target);
  /// Call after the last object, to copy or skip the objects still pending. If the listing failed,
  /// the pending objects are neither copied nor counted.
  void finish(const Result<void>& listed);

 private:
  struct Held {
    ListEntry entry;
    bool at_target = false;
  };

  void decide(std::string_view next);
  void copy(ListEntry entry);
  void leave_out(std::string_view key, std::string_view why);

  Result<void> (*check_path_)(std::string_view key);
  Jobs& jobs_;
  CopyResources resources_;
  std::vector<Held> held_;  ///< each key is a prefix of the next
};

}  // namespace godwit::transfer

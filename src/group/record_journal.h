#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "group/interface/record_changes.h"
#include "world/condition.h"

namespace godwit::group {

class GroupInterface;

/// Remembers which system records have changed in this node's catalogs, so that a reader receives
/// each change as it happens, and an idle reader costs the same for any number of records.
///
/// The journal is in memory, and holds only names. A reader that it cannot serve, as after a
/// restart, a failover or a long partition, receives the whole folder in pages.
/// Thread safety: engine executor only.
class RecordJournal {
 public:
  /// Records that the record at `key` may have changed.
  void add(const std::string& key);
  /// Records that any record may have changed.
  void restart();

  /// Returns the next page of changes, with the values that `group` has. Errors: those of the
  /// group's reads. REQUIRES: this node has the primary, if the group has one.
  [[nodiscard]] Task<RecordChanges> read(const Context& context, GroupInterface& group,
                                         const RecordQuery& query);

 private:
  struct Folder {
    std::uint64_t changes = 0;
    std::deque<std::string> recent;  ///< the names of the latest changes
  };

  std::uint64_t id_ = 0;                   ///< 0: not chosen yet
  std::map<std::string, Folder> folders_;  ///< by prefix; only the folders that have had a reader
  ConditionVariable changed_;
};

}  // namespace godwit::group

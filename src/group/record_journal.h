#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "world/condition.h"

namespace godwit::group {

class GroupInterface;

/// How much a reader knows about one folder of system records. The default is nothing.
struct RecordCursor {
  std::uint64_t journal = 0;  ///< identifies a RecordJournal, from one `restart` to the next
  std::uint64_t changes = 0;  ///< the number of the folder's changes that the reader has received
  bool is_listing = false;    ///< the reader still lacks the records after `listed`
  std::string listed = {};

  bool operator==(const RecordCursor&) const = default;
};

/// A request for the changes of one folder. Records are named without the folder's prefix.
struct RecordQuery {
  std::string prefix;
  RecordCursor cursor = {};
  std::vector<std::string> names = {};  ///< records to return even if they have not changed
  Duration max_wait{};                  ///< how long to wait if there is nothing to return
};

struct RecordValue {
  std::string name;
  std::optional<std::string> value = {};  ///< absent: the record does not exist
};

struct RecordChanges {
  std::vector<RecordValue> records = {};  ///< the current, committed values
  RecordCursor cursor = {};               ///< for the next query
  /// The query's cursor was unknown, so this page begins a listing, which shows no deletes.
  bool is_restart = false;
  bool has_more = false;
};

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

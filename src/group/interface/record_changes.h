#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "godwit/units.h"

namespace godwit::group {

/// How much a reader knows about one folder of system records. The default is nothing.
struct RecordCursor {
  std::uint64_t journal = 0;  ///< identifies the sequence in which `changes` counts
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

}  // namespace godwit::group

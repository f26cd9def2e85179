#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "base/text.h"
#include "replica/log/log.pb.h"

// The rows of a group, as a decision reads them. log.proto describes the tables.
namespace godwit::log {

inline constexpr std::string_view kNul{"\0", 1};

struct RowKey {
  format::Table table = format::OBJECT;
  std::string key;
  std::string subkey = {};

  [[nodiscard]] static RowKey of(const format::Row& row) {
    return {row.table(), row.key(), row.subkey()};
  }
  /// Returns the row's *name*, by which a table is sorted. No key contains a NUL.
  [[nodiscard]] std::string name() const { return concatenated({key, kNul, subkey}); }
};

/// Identifies a row, and sorts like the catalog.
using RowId = std::pair<format::Table, std::string>;
[[nodiscard]] inline RowId id_of(const format::Row& row) {
  return {row.table(), concatenated({row.key(), kNul, row.subkey()})};
}

/// Returns a row of `entry` as a catalog keeps it: with the position and the time of its change.
[[nodiscard]] inline format::Row stamped(format::Row row, const format::Entry& entry) {
  if (!row.has_changed_at()) *row.mutable_changed_at() = entry.position();
  if (row.time() == 0) row.set_time(entry.time());
  return row;
}

using OptionalRow = std::optional<format::Row>;

/// One consistent state of all tables. Errors of all calls: the catalog's.
class Rows {
 public:
  virtual ~Rows() = default;

  [[nodiscard]] virtual Result<OptionalRow> find(const RowKey& key) const = 0;
  /// Returns the first row of `table` whose name starts with `prefix` and sorts after `after`.
  [[nodiscard]] virtual Result<OptionalRow> first(format::Table table, std::string_view prefix,
                                                  std::string_view after) const = 0;
};

/// Returns the key to which the body of `row` belongs.
[[nodiscard]] inline const std::string& owner_of(const format::Row& row) {
  return row.owner().empty() ? row.key() : row.owner();
}

/// Returns the change that deletes a row.
[[nodiscard]] inline format::Row tombstone_of(const RowKey& key) {
  format::Row row;
  row.set_table(key.table);
  row.set_key(key.key);
  row.set_subkey(key.subkey);
  row.set_is_tombstone(true);
  return row;
}

}  // namespace godwit::log

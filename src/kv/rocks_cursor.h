#pragma once

#include <rocksdb/db.h>
#include <rocksdb/snapshot.h>

#include <memory>
#include <string>
#include <string_view>

#include "kv/empty_ranges.h"

namespace godwit::kv {

/// Iterates forward over one snapshot. Skips the known EmptyRanges, and records new ones.
/// All calls block, and must come from one thread.
class RocksCursor {
 public:
  /// Moves to the first row within `bounds`. `db` and `ranges` must outlive this object.
  RocksCursor(rocksdb::DB& db, EmptyRanges& ranges, EmptyRanges::Span bounds);

  /// Returns false after the last row, and after an error.
  [[nodiscard]] bool has_row() const { return rows_ && rows_->Valid(); }
  [[nodiscard]] rocksdb::Status status() const {
    return rows_ ? rows_->status() : rocksdb::Status::OK();
  }

  // REQUIRES for the following calls: `has_row`.

  [[nodiscard]] std::string_view key() const { return rows_->key().ToStringView(); }
  [[nodiscard]] std::string_view value() const { return rows_->value().ToStringView(); }
  /// Moves to the next row whose key is at least `skip_to`.
  void next(std::string_view skip_to = {});

 private:
  void open(const std::string& first);
  void find_row(std::uint64_t skipped_before);

  rocksdb::DB& db_;
  EmptyRanges::Read read_;
  rocksdb::ManagedSnapshot snapshot_{&db_};
  std::string from_;        ///< where the search for the current row began
  EmptyRanges::Span span_;  ///< the keys that `rows_` covers
  rocksdb::Slice span_end_;
  std::unique_ptr<rocksdb::Iterator> rows_;
};

}  // namespace godwit::kv

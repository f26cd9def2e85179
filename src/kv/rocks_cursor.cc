#include "kv/rocks_cursor.h"

#include <rocksdb/perf_context.h>
#include <rocksdb/perf_level.h>

#include <algorithm>
#include <utility>

namespace godwit::kv {
namespace {

/// A shorter run of deleted rows is not worth another iterator.
constexpr std::uint64_t kLongRun = 32;

/// Counts the deleted rows that the iterators of this thread have stepped over.
std::uint64_t skipped_deletes() {
  return rocksdb::get_perf_context()->internal_delete_skipped_count;
}

}  // namespace

RocksCursor::RocksCursor(rocksdb::DB& db, EmptyRanges& ranges, EmptyRanges::Span bounds)
    : db_(db), read_(ranges, std::move(bounds)), from_(read_.bounds().first) {
  rocksdb::SetPerfLevel(rocksdb::PerfLevel::kEnableCount);
  const std::uint64_t skipped = skipped_deletes();
  open(from_);
  find_row(skipped);
}

void RocksCursor::next(std::string_view skip_to) {
  std::uint64_t skipped = skipped_deletes();
  from_.assign(key()).push_back('\0');
  rows_->Next();  // much cheaper than a seek, and often sufficient
  find_row(skipped);
  if (!has_row() || key() >= skip_to) return;

  skipped = skipped_deletes();
  from_ = skip_to;
  if (span_.ends_after(from_)) {
    rows_->Seek(from_);
  } else {
    open(from_);
  }
  find_row(skipped);
}

/// Starts an iterator at `first` that ends at the next empty range.
void RocksCursor::open(const std::string& first) {
  std::optional<EmptyRanges::Span> span = read_.next_span(first);
  rows_.reset();
  if (!span) return;
  span_ = *std::move(span);
  span_end_ = span_.end;
  rocksdb::ReadOptions options;
  options.snapshot = snapshot_.snapshot();
  if (!span_.end.empty()) options.iterate_upper_bound = &span_end_;
  rows_.reset(db_.NewIterator(options));
  rows_->Seek(span_.first);
}

/// Continues in later spans until there is a row, and records the way there if it was long.
void RocksCursor::find_row(std::uint64_t skipped_before) {
  const std::string& end = read_.bounds().end;
  int spans = 0;
  for (; rows_ && !has_row() && status().ok() && span_.end != end; ++spans) open(span_.end);
  const bool is_long = spans > 1 || skipped_deletes() - skipped_before >= kLongRun;
  if (is_long && status().ok()) read_.record({from_, has_row() ? std::string(key()) : end});
}

}  // namespace godwit::kv

#include "kv/empty_ranges.h"

#include <algorithm>
#include <utility>

namespace godwit::kv {

EmptyRanges::Write::Write(EmptyRanges& ranges, const Batch& batch) : ranges_(ranges) {
  const std::lock_guard lock(ranges_.mutex_);
  entry_ = ranges_.writes_.insert(ranges_.writes_.end(), &batch);
  for (Read* const read : ranges_.reads_) read->note(batch);
  for (const Batch::Change& change : batch.changes()) {
    if (change.kind == Batch::Kind::put) ranges_.split_at(change.key);
  }
}

EmptyRanges::Write::~Write() {
  const std::lock_guard lock(ranges_.mutex_);
  ranges_.writes_.erase(entry_);
}

EmptyRanges::Read::Read(EmptyRanges& ranges, Span bounds)
    : ranges_(ranges), bounds_(std::move(bounds)) {
  const std::lock_guard lock(ranges_.mutex_);
  entry_ = ranges_.reads_.insert(ranges_.reads_.end(), this);
  last_serial_ = ranges_.serial_;  // NOLINT(*-prefer-member-initializer): it needs the lock
  for (const Batch* const batch : ranges_.writes_) note(*batch);
}

EmptyRanges::Read::~Read() {
  const std::lock_guard lock(ranges_.mutex_);
  ranges_.reads_.erase(entry_);
}

void EmptyRanges::Read::note(const Batch& batch) {
  for (const Batch::Change& change : batch.changes()) {
    if (change.kind == Batch::Kind::put && change.key >= bounds_.first &&
        bounds_.ends_after(change.key))
      puts_.push_back(change.key);
  }
}

std::optional<EmptyRanges::Span> EmptyRanges::Read::next_span(std::string first) const {
  Span span{std::move(first), bounds_.end};
  const std::lock_guard lock(ranges_.mutex_);
  const auto& all = ranges_.by_end_;
  for (auto range = all.upper_bound(span.first); range != all.end(); ++range) {
    const auto& [end, known] = *range;
    if (!span.ends_after(known.first)) break;
    if (known.serial > last_serial_) continue;
    if (known.first <= span.first) {
      span.first = end;
    } else {
      span.end = known.first;
    }
  }
  if (!span.ends_after(span.first)) return std::nullopt;
  return span;
}

void EmptyRanges::Read::record(Span empty) {
  if (empty.first >= empty.end) return;
  GODWIT_ASSERT(empty.first >= bounds_.first && (bounds_.end.empty() || empty.end <= bounds_.end));
  const std::lock_guard lock(ranges_.mutex_);
  auto& all = ranges_.by_end_;
  // Absorb the ranges that overlap or touch the new one.
  auto range = all.lower_bound(empty.first);
  for (; range != all.end() && range->second.first <= empty.end; range = all.erase(range)) {
    empty.first = std::min(empty.first, range->second.first);
    empty.end = std::max(empty.end, range->first);
  }
  if (all.size() >= kMaxRanges) all.clear();
  all[empty.end] = {std::move(empty.first), ++ranges_.serial_};
  for (const std::string& key : puts_) ranges_.split_at(key);
}

void EmptyRanges::clear() {
  const std::lock_guard lock(mutex_);
  GODWIT_ASSERT(reads_.empty());
  by_end_.clear();
}

/// Removes `key` from the range that contains it, if any.
void EmptyRanges::split_at(const std::string& key) {
  const auto range = by_end_.upper_bound(key);
  if (range == by_end_.end() || key < range->second.first) return;
  if (range->second.first < key) by_end_.emplace(key, range->second);
  range->second.first = key + '\0';
  if (range->second.first == range->first) by_end_.erase(range);
  if (by_end_.size() > kMaxRanges) by_end_.clear();
}

}  // namespace godwit::kv

#pragma once

#include <cstdint>
#include <list>
#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "kv/database.h"

namespace godwit::kv {

/// Remembers ranges of keys in which all rows are deleted.
///
/// Until a compaction, a RocksDB iterator steps over each deleted row, so emptying a range from its
/// front takes quadratic time. A reader that has crossed many such rows records the range, and
/// later readers seek past it. A put splits its range before the row becomes visible.
/// Thread-safe.
class EmptyRanges {
 public:
  /// With more ranges, all are forgotten. Those that still matter are recorded again.
  static constexpr std::size_t kMaxRanges = 256;

  /// Announces a batch. Create this before the write, and keep it until the write has ended.
  class Write {
   public:
    Write(EmptyRanges& ranges, const Batch& batch);
    Write(Write&&) = delete;
    ~Write();

   private:
    EmptyRanges& ranges_;
    std::list<const Batch*>::iterator entry_;
  };

  /// The keys in [first, end). An empty `end` means no upper bound.
  struct Span {
    std::string first;
    std::string end;

    [[nodiscard]] bool ends_after(std::string_view key) const { return end.empty() || key < end; }
  };

  /// The reader of one snapshot. Create this before the snapshot, and call it only afterwards.
  class Read {
   public:
    Read(EmptyRanges& ranges, Span bounds);
    Read(Read&&) = delete;
    ~Read();

    /// Returns the next keys from `first` on at which the snapshot may have rows, or nullopt.
    [[nodiscard]] std::optional<Span> next_span(std::string first) const;
    /// Records that the snapshot has no row in `empty`. Does nothing if `empty` has no end.
    void record(Span empty);
    [[nodiscard]] const Span& bounds() const { return bounds_; }

   private:
    friend class Write;
    void note(const Batch& batch);

    EmptyRanges& ranges_;
    const Span bounds_;
    std::list<Read*>::iterator entry_;
    std::uint64_t last_serial_ = 0;  ///< later ranges may still have rows in the snapshot
    std::vector<std::string> puts_;  ///< the keys within `bounds_` that the snapshot may lack
  };

  /// Forgets all ranges. REQUIRES: no Read exists.
  void clear();

 private:
  struct Known {
    std::string first;
    std::uint64_t serial = 0;
  };
  void split_at(const std::string& key);

  std::mutex mutex_;
  std::map<std::string, Known> by_end_;  ///< disjoint
  std::uint64_t serial_ = 0;
  std::list<const Batch*> writes_;
  std::list<Read*> reads_;
};

}  // namespace godwit::kv

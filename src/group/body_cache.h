#pragma once

#include <list>
#include <map>
#include <memory>

#include "godwit/status.h"
#include "replica/log/log.pb.h"
#include "store/store.h"

namespace godwit::log {

/// Keeps the most recently read bodies in memory. A body never changes, and each read takes the ID
/// of its body from the catalog, so the cache is never stale, and no write has to invalidate it.
/// Thread safety: engine executor only.
class BodyCache {
 public:
  /// `capacity` also covers the bodies that are still arriving, and the evicted bodies that a slow
  /// client is still reading. A body above a quarter of `capacity` is never kept.
  explicit BodyCache(Bytes capacity) : capacity_(capacity) {}

  /// Opens `range` of a cached body, and counts a hit or a miss. Errors: not_found.
  /// REQUIRES: `range` begins inside the body.
  [[nodiscard]] Result<GetResult> open(const format::Body& body,
                                       const std::optional<ByteRange>& range);
  /// Keeps `body` once `whole` has been read to its end without an error. The cache must outlive
  /// the reads of `whole`.
  void fill_from(const format::Body& body, GetResult& whole);

  void add_counts(ReplicationMetrics& metrics) const {
    metrics.cache_hits = hits_;
    metrics.cache_misses = misses_;
  }

 private:
  struct Entry;
  class Reader;
  class Filler;
  using Entries = std::list<std::shared_ptr<const Entry>>;

  const Bytes capacity_;
  const std::shared_ptr<Bytes> used_ = std::make_shared<Bytes>();  ///< by all living entries
  Entries entries_;                                                ///< least recently read first
  std::map<std::string_view, Entries::iterator> by_id_;
  std::uint64_t hits_ = 0;
  std::uint64_t misses_ = 0;
};

}  // namespace godwit::log

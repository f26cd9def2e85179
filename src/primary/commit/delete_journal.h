#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>

#include "primary/role/primary_lease.h"

namespace godwit::primary {

/// Keeps the tombstones of committed deletes in the stores, while a store misses those deletes and
/// all catalogs are on one disk. A put leaves its stamp, but a delete leaves no trace:
///
///   run 1  deletes `x` from B and C while A is behind, and is killed.
///   run 2  reaches A and C. Without C's journal, the `x` in A could be a commit that C lacks.
///
/// A store's journal is removed once all stores have caught up, or by the next dump of the
/// catalogs. replica/reconcile/journal_segments.h reads and writes the objects.
/// Thread safety: engine executor only.
class DeleteJournal {
 public:
  /// `node` must outlive this object. REQUIRES: the markers were read, and no new store is marked.
  explicit DeleteJournal(const LocalNode& node);

  /// Returns true if a store is known to miss deletes, so that a delete that has just committed
  /// must be saved before its acknowledgement.
  [[nodiscard]] bool is_needed() const;
  /// Saves the tombstone of `key` in each store that has committed the delete. Skips a store that
  /// is full or refuses the journal. Does nothing unless `replica::may_have_journal`.
  /// Cost: one PUT per store, which concurrent calls share.
  /// Errors: unavailable, with Outcome::applied.
  [[nodiscard]] Task<void> save(const Context& context, const std::string& key);
  /// Removes the journals whenever all stores have caught up, until `context` is cancelled.
  [[nodiscard]] asio::awaitable<void> run(Context context);

 private:
  /// The tombstones that one PUT adds.
  struct Batch {
    std::string tombstones;
    std::optional<Result<void>> result;
  };
  /// The segment of one store that is being filled.
  struct Segment {
    std::uint64_t id = 0;
    std::string tombstones;
    std::shared_ptr<Batch> next = std::make_shared<Batch>();
  };

  [[nodiscard]] bool may_lack_a_disk() const;
  [[nodiscard]] Task<void> save_at(const Context& context, const Member& member,
                                   const std::string& key);
  [[nodiscard]] Task<void> append(const Context& context, const Member& member,
                                  const std::string& tombstone);
  [[nodiscard]] Task<void> remove_up_to(const Context& context, std::uint64_t appends);

  const LocalNode& node_;
  const bool was_partly_marked_;             ///< a store lacked its marker at the start
  KeyLocks locks_;                           ///< by store; held while its journal changes
  std::map<std::string, Segment> segments_;  ///< by store
  std::uint64_t appends_ = 0;                ///< the number of calls of `append`
};

}  // namespace godwit::primary

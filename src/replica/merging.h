#pragma once

#include <optional>
#include <string>

#include "replica/fetcher.h"

namespace godwit::replica {

/// Makes one object of all versions of a key that no write has replaced (ConflictPolicy::merge).
///
/// The store shows the latest of them; the others are in the conflict archive. They are joined when
/// the key is read, so that merging makes no writes of its own, which would be in conflict again.
/// Source: Shapiro, Preguica, Baquero, Zawirski: "Conflict-free Replicated Data Types", SSS 2011.
/// Concurrency: engine executor; any number of calls at once.
class Merging {
 public:
  /// `fetcher` outlives this.
  Merging(const Parts& parts, Fetcher& fetcher)
      : store_(parts.store), catalog_(parts.catalog), options_(parts.options), fetcher_(fetcher) {}

  /// `shown`, the whole object as the store shows it, with all else joined in, and of that what
  /// `options` ask for. Where the merger refuses the bodies, or one is too large, the latest alone.
  /// Failure: that of the stores which have the others; not_found for one that is nowhere any more.
  /// That was replaced by a write which has yet to come here, or a person has dropped it: `is_last`
  /// says that it is left out then.
  [[nodiscard]] Task<Got> with_others(const Context& context, const std::string& key,
                                      const GetOptions& options, Got shown, bool is_last);
  /// What is to be put, joined with `there`, the whole object of today. Failure: the merger's;
  /// limit_exceeded for large bodies.
  [[nodiscard]] Task<void> join_into(Got there, transfer::BegunBody& body,
                                     Metadata& metadata) const;
  /// Drops archived versions that a write has replaced since.
  [[nodiscard]] Task<void> drop_replaced(const Context& context);

 private:
  [[nodiscard]] Task<std::optional<MergeSide>> read_archived(const Context& context,
                                                             const std::string& key,
                                                             const catalog::Version& one);

  Store& store_;
  const catalog::Catalog& catalog_;
  const ReplicaOptions& options_;
  Fetcher& fetcher_;
};

}  // namespace godwit::replica

#pragma once

#include <optional>
#include <string>

#include "replica/fetcher.h"

namespace godwit::replica {

/// Merges all concurrent versions of a key into one object (ConflictPolicy::merge).
///
/// The store holds the latest version, and the conflict archive holds the rest. They are merged at
/// read time, because writing the merged result would itself cause new conflicts.
/// Source: Shapiro, Preguica, Baquero, Zawirski: "Conflict-free Replicated Data Types", SSS 2011.
/// Thread safety: engine executor only; calls may run concurrently.
class Merging {
 public:
  /// `fetcher` must outlive this object.
  Merging(const Parts& parts, Fetcher& fetcher)
      : store_(parts.store), catalog_(parts.catalog), options_(parts.options), fetcher_(fetcher) {}

  /// Merges `shown`, the store's complete current object, with the key's other versions, and
  /// returns the range that `options` selects. Returns only the latest version if the merger fails
  /// or a body is too large. Errors: store errors; not_found if no store holds one of the versions,
  /// because a write that has not arrived yet replaced it or an operator dropped it. If `is_last`
  /// (the caller's last attempt) is true, such a version is skipped instead.
  [[nodiscard]] Task<Got> with_others(const Context& context, const std::string& key,
                                      const GetOptions& options, Got shown, bool is_last);
  /// Merges the complete current object `there` into the `body` and `metadata` of a put.
  /// Errors: the merger's errors; limit_exceeded if a body is too large.
  [[nodiscard]] Task<void> join_into(Got there, transfer::BegunBody& body,
                                     Metadata& metadata) const;
  /// Deletes archived versions that a later write has replaced.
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

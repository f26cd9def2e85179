#pragma once

#include <optional>
#include <string>

#include "replica/copy/fetcher.h"

namespace godwit::replica {

/// Whether a read fails or skips a concurrent version that no store holds. A version can be missing
/// because an operator dropped it, or because a write not yet replicated here replaced it.
enum class IfMissing : std::uint8_t { fail, skip };

/// Merges all concurrent versions of a key into one object (ConflictPolicy::merge).
///
/// The store holds the latest version, and the conflict archive holds the rest (MergeInputs).
/// They are merged at read time, because writing the merged result would itself cause new
/// conflicts. Source: Shapiro, Preguica, Baquero, Zawirski: "Conflict-free Replicated Data Types",
/// SSS 2011. Thread safety: engine executor only; calls may run concurrently.
class VersionMerger {
 public:
  VersionMerger(const ReplicaCore& core, Fetcher& fetcher) : core_(core), fetcher_(fetcher) {}

  /// Merges `current`, the store's complete current object, with the key's other versions, and
  /// returns the range that `options` selects. Returns only the latest version if the merger fails
  /// or a body is too large. REQUIRES: no range if `current` is too large. Errors: store errors;
  /// not_found for IfMissing::fail.
  [[nodiscard]] Task<ReadResult> read_merged(const Context& context, const std::string& key,
                                             const GetOptions& options, ReadResult current,
                                             IfMissing missing);
  /// Merges the complete current object `stored` into the `body` and `metadata` of a put.
  /// Errors: the merger's errors; limit_exceeded if a body is too large.
  [[nodiscard]] Task<void> merge_into(ReadResult stored, transfer::PrefetchedBody& body,
                                      Metadata& metadata) const;

 private:
  [[nodiscard]] Task<std::optional<MergeSide>> read_archived(const Context& context,
                                                             const std::string& key,
                                                             const catalog::Version& loser);

  const ReplicaCore& core_;
  Fetcher& fetcher_;
};

/// Returns true if the object `key` is the result of a merge, and merging the archived version
/// `entry` into that object would change nothing. Errors: store errors.
[[nodiscard]] Task<bool> is_merged_into(const Context& context, const ReplicaCore& core,
                                        const std::string& entry, const std::string& key);
/// Returns true if `VersionMerger::read_merged` has merged several versions into `object`.
[[nodiscard]] bool is_merged_on_read(const ObjectInfo& object);

}  // namespace godwit::replica

#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "clock/version.h"
#include "godwit/merge.h"

namespace godwit {

/// Maximum size of each input and of the result of a merge.
inline constexpr Bytes kLargestMergeBody = 4 * kMiB;

/// A merger that also returns the version and bookkeeping (`note`) that later merges need.
using AnnotatedMerger = std::function<Result<MergeSide>(const MergeInput&)>;
/// Adapts a plain merger. Its results have the newer input's version and no note.
[[nodiscard]] AnnotatedMerger annotated(Merger merger);

/// Invokes `merger` with size limits and exception handling. Every merge goes through here.
/// Errors: the merger's error; invalid_argument if the merger throws; limit_exceeded if an input or
/// the result exceeds kLargestMergeBody. An error loses no data, because both inputs remain.
[[nodiscard]] Result<MergeSide> call_merger(const AnnotatedMerger& merger, const MergeInput& input);

/// A registry of mergers by name. Initially holds `json`, `join`, `counter`, `set`, `max` and `min`
/// (see crdt/builtin_mergers.h). Thread safety: concurrent const access is safe.
class Mergers {
 public:
  Mergers();

  /// Errors: invalid_argument for an empty argument; precondition_failed if `name` is in use.
  [[nodiscard]] Result<void> add(const std::string& name, Merger merger);
  /// Returns the named merger, wrapped in `call_merger`.
  /// Errors: invalid_argument, with the closest valid name.
  [[nodiscard]] Result<AnnotatedMerger> find(std::string_view name) const;
  [[nodiscard]] std::vector<std::string> names() const;

 private:
  std::map<std::string, AnnotatedMerger, std::less<>> mergers_;
};

/// Like `check_merger`, for an AnnotatedMerger. Also compares the notes of the results.
[[nodiscard]] std::optional<BrokenLaw> check_annotated_merger(const AnnotatedMerger& merger,
                                                              const std::vector<MergeSide>& samples,
                                                              const std::string& content_type);

/// The user metadata key that holds the checksum, version and note of a merge result (`to_record`).
inline constexpr const char* kMergedMetadata = "godwit-merged";
/// Encodes the merge record of a result: its body checksum, version and note. The write that stores
/// the result gets a newer version than the inputs, but later merges must use the recorded version,
/// or the outcome would depend on the order in which replicas merge.
[[nodiscard]] std::string to_record(const MergeSide& merged);
/// Returns `side` with the version and note from its merge `record`. Returns `side` unchanged if
/// the record belongs to a different body, which means that the object was overwritten since.
[[nodiscard]] MergeSide as_merged(MergeSide side, std::string_view record);

}  // namespace godwit

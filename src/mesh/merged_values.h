#pragma once

#include "crdt/merge.h"
#include "mesh/mesh_store.h"

// Combines the concurrent versions of a key under ConflictPolicy::merge.
//
// Reads do this each time, because two stores that wrote their results would be in conflict again.
// Source: Shapiro, Preguica, Baquero, Zawirski: "Conflict-free Replicated Data Types", SSS 2011.
namespace godwit::mesh {

struct MergedValue {
  KeyVersions state;
  ObjectInfo info = {};  ///< of the current version
  /// The result of the merge. If the merger refuses, just the current version. Absent if the key
  /// has no version, or the current version is too large for a merge.
  std::optional<MergeSide> value = {};
  bool has_all_versions = false;
};

/// Opens the whole body of a version. Errors: not_found if the version has been replaced.
using VersionOpener = std::function<Task<log::Replica::Object>(const Sibling&)>;

/// Merges the versions of `state`. Errors: those of `open`.
[[nodiscard]] Task<MergedValue> merge_versions(KeyVersions state, const VersionOpener& open,
                                               const AnnotatedMerger& merger);

/// Reads and merges the versions of `key` at `store`. Errors: those of log::Replica::get.
[[nodiscard]] Task<MergedValue> read_merged(const Context& context, MeshStore& store,
                                            const std::string& key, const AnnotatedMerger& merger);

/// Returns the `range` of `merged` as a client's object. REQUIRES: `has_all_versions`.
/// Errors: invalid_argument for a range outside the value.
[[nodiscard]] Result<GetResult> object_of(MergedValue merged,
                                          const std::optional<ByteRange>& range);

/// Merges a client's `body` into `stored`, and returns the bytes of the new version. Adds the
/// record of the merge to `metadata`. Errors: the merger's; limit_exceeded if either side is too
/// large.
[[nodiscard]] Result<std::string> merge_into(const MergedValue& stored, const std::string& body,
                                             const AnnotatedMerger& merger, Metadata& metadata);

}  // namespace godwit::mesh

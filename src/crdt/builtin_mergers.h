#pragma once

#include <string>

#include "base/result.h"
#include "crdt/merge.h"

/// The built-in mergers. All obey the laws of `Merger`. Their JSON output is compact, with object
/// members in bytewise order.
/// Errors: invalid_argument for a body in the wrong format.
/// The functions are pure. Cost: linear in the body size, times the logarithm of the member count.
namespace godwit {

/// The `json` merger: recursively merges two JSON objects, member by member.
///
/// - A member present on only one side is kept. Merging never deletes a member.
/// - Two objects are merged recursively. An object wins over any other type.
/// - For all other values, including whole arrays, the newer version wins. If the versions are
///   equal, the greater JSON text wins.
///
/// With three writers, the version of a body does not determine the age of each value: merging
/// {x:1} at version 1 with {y:1} at version 3 gives {x:1,y:1} at version 3, yet {x:2} at version 2
/// has the newer x. The result's `note` therefore lists the values that are older than the result,
/// as {VERSION: [FIRST, COUNT, ...]}: runs of value indexes in document order. The note is empty if
/// there are no such values.
/// Additional errors: limit_exceeded if the note exceeds kMaxNoteSize, because the note is stored
/// in the object's metadata. The note grows with the number of runs.
[[nodiscard]] Result<MergeSide> merge_json(const MergeInput& input);
/// Maximum size of MergeSide::note, which is stored in user metadata. S3 limits that to 2 KiB.
inline constexpr std::size_t kMaxNoteSize = 1536;

/// The `counter` merger, for {"p": {NODE: COUNT}, "n": {NODE: COUNT}}. Each node increments only
/// its own counts, and the merge keeps the greater count per node. The counter's value is the sum
/// of "p" minus the sum of "n". Rejects counts that are negative or exceed 64 bits.
/// Source: G-counter and PN-counter in Shapiro et al., "A comprehensive study of CRDTs", 2011.
[[nodiscard]] Result<std::string> merge_counters(const MergeInput& input);

/// The `join` merger, for any grow-only JSON, such as the CRDT states of Python's `godwit.crdt`.
/// Objects are joined member by member and arrays as sets. Of two numbers or two strings the
/// greater wins. Different types rank as null < false < true < number < string < array < object.
[[nodiscard]] Result<std::string> merge_states(const MergeInput& input);

/// The `set` merger: the union of two arrays of JSON scalars, without duplicates, sorted bytewise
/// by JSON text (1 and 1.0 are distinct). The set only grows: an element that one side removed
/// reappears.
[[nodiscard]] Result<std::string> merge_sets(const MergeInput& input);

/// The `max` and `min` mergers. Each body is a decimal number of any length (-12.50), without an
/// exponent and with optional surrounding white space. The result has no redundant zeros.
[[nodiscard]] Result<std::string> merge_max(const MergeInput& input);
[[nodiscard]] Result<std::string> merge_min(const MergeInput& input);

}  // namespace godwit

#pragma once

#include <string>

#include "godwit/object.h"
#include "replica/format/versioning.h"
#include "replica/log/rows.h"

// Converts between rows and the values that clients see. All functions are pure.
namespace godwit::log {

/// The epoch in the versions of a group that has never changed its primary.
inline constexpr std::uint32_t kOnlyEpoch = 1;

[[nodiscard]] format::Attributes attributes_of(const Metadata& metadata);
[[nodiscard]] Metadata metadata_of(const format::Attributes& attributes);

[[nodiscard]] ObjectLock lock_of(const format::Attributes& attributes);
void set_lock(format::Attributes& attributes, const ObjectLock& lock);

/// Returns the identity and the lock of a version.
[[nodiscard]] replica::Label label_of(const format::Row& row);
/// Returns ObjectInfo::label, which is empty for a version that S3's versioning has never seen.
[[nodiscard]] std::string public_label(const format::Row& row);

/// Returns the subkey of the older version `id`.
[[nodiscard]] std::string version_subkey(std::string_view id);

[[nodiscard]] inline Version version_of(const format::Row& row, const std::string& region) {
  return {kOnlyEpoch, {row.time()}, row.region().empty() ? region : row.region()};
}
/// Returns the label of the version's storage class, or "" for STANDARD.
[[nodiscard]] std::string class_of(const format::Row& row);
/// Replaces the class of one store's copy by the label of `row`, which is the same everywhere.
[[nodiscard]] Metadata with_class_of(const format::Row& row, Metadata stored);
[[nodiscard]] Bytes size_of(const format::Row& row);
[[nodiscard]] WallTime modified_of(const format::Row& row);
[[nodiscard]] ObjectInfo info_of(const format::Row& row);
/// Returns the row as a group's listing shows it, with the envelope of an encrypted object.
[[nodiscard]] ListEntry list_entry_of(const format::Row& row);

}  // namespace godwit::log

#pragma once

#include <string_view>

#include "catalog/key_kind.h"
#include "store/objects.h"

/// System records are small objects in which godwit keeps its own replicated state, such as
/// buckets and access keys. They are written, read and listed like other objects, except that:
/// - The value is also part of the version (catalog::Content), so reading, copying or repairing a
///   record reads no store. The stores' objects serve only to rebuild a lost catalog.
/// - External changes are never imported. A missing or changed object is written again.
/// - Records have no metadata and no older versions. Concurrent versions are neither merged nor
///   archived.
///
/// Front ends must keep clients away from these keys. See docs/decisions/0045-catalog-listings.md.
namespace godwit::replica {

using catalog::kind_of;
using catalog::kSystemKeys;

/// Maximum size of a record's value. A larger put fails with limit_exceeded.
inline constexpr Bytes kMaxSystemRecordSize = 64 * kKiB;

}  // namespace godwit::replica

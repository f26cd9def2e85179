#pragma once

#include <string_view>

#include "replica/format/key_kind.h"
#include "store/objects.h"

/// System records hold godwit's own replicated state, such as buckets and access keys. Calls write,
/// read and list them like objects, but the value is part of the row, so no store has an object for
/// a record. Records have no metadata and no older versions. Front ends must keep clients away from
/// these keys.
namespace godwit::replica {

/// Maximum size of a record's value. A larger put fails with limit_exceeded.
inline constexpr Bytes kMaxSystemRecordSize = 64 * kKiB;

}  // namespace godwit::replica

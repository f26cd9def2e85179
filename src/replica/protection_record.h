#pragma once

#include <string>
#include <string_view>

#include "base/result.h"
#include "replica/versioning.h"

/// The system records that hold a version's lock or a bucket's versioning policy. A record that
/// cannot be parsed never reads as "no protection". All functions are pure.
namespace godwit::replica {

/// Returns true if every field of a record is a name and a number.
[[nodiscard]] bool has_valid_fields(std::string_view value);

/// Returns the value of a lock record. Never empty, so that a truncated record is recognized.
[[nodiscard]] std::string lock_record(const ObjectLock& lock);
/// Errors: precondition_failed, as for a locked version, if the record is damaged.
[[nodiscard]] Result<ObjectLock> parse_lock_record(std::string_view value);

/// Returns true if the system record `key` holds a lock or a policy, and `value` cannot be parsed.
[[nodiscard]] bool is_damaged_protection(std::string_view key, std::string_view value);

}  // namespace godwit::replica

#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "replica/format/versioning.h"

/// The system records that hold a version's lock or a bucket's versioning policy. A record that
/// cannot be parsed never reads as "no protection". All functions are pure.
namespace godwit::replica {

/// Appends the field "crc", so that a truncated or altered record is recognized.
[[nodiscard]] std::string with_checksum(std::string_view fields);
/// Returns true if `value` is a result of `with_checksum`.
[[nodiscard]] bool has_valid_checksum(std::string_view value);

/// The version that a lock record protects. The record's name has only a hash of the key.
struct LockSubject {
  std::string key;
  std::string version;  ///< Label::id
};

/// Returns the value of a lock record.
[[nodiscard]] std::string lock_record(const LockSubject& subject, const ObjectLock& lock);
/// Errors: precondition_failed, as for a locked version, if the record is damaged.
[[nodiscard]] Result<ObjectLock> parse_lock_record(std::string_view value);
/// Returns nullopt unless `value` is an intact lock record.
[[nodiscard]] std::optional<LockSubject> parse_lock_subject(std::string_view value);

/// Returns true if the system record `key` holds a lock or a policy, and `value` is damaged.
[[nodiscard]] bool is_damaged_protection(std::string_view key, std::string_view value);

}  // namespace godwit::replica

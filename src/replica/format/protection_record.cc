#include "replica/format/protection_record.h"

#include <fmt/format.h>

#include <utility>

#include "base/checksum.h"
#include "base/crc.h"
#include "base/text.h"
#include "catalog/key_kind.h"

namespace godwit::replica {

std::string with_checksum(std::string_view fields) {
  return fmt::format("{},crc={:08x}", fields, crc32c(as_bytes(fields)));
}

bool has_valid_checksum(std::string_view value) {
  return value == with_checksum(value.substr(0, value.rfind(',')));
}

std::string lock_record(const LockSubject& subject, const ObjectLock& lock) {
  return with_checksum(fmt::format("locks={}:{},{}", to_base64(as_bytes(subject.key)),
                                   subject.version, lock_text(lock)));
}

Result<ObjectLock> parse_lock_record(std::string_view value) {
  if (has_valid_checksum(value)) return parse_lock(value);
  return fail(Code::precondition_failed, "the version is locked: its lock record is damaged");
}

std::optional<LockSubject> parse_lock_subject(std::string_view value) {
  if (!has_valid_checksum(value) || take_until(value, '=') != "locks") return std::nullopt;
  std::optional<std::string> key = from_base64(take_until(value, ':'));
  if (!key) return std::nullopt;
  return LockSubject{*std::move(key), std::string(take_until(value, ','))};
}

bool is_damaged_protection(std::string_view key, std::string_view value) {
  key.remove_prefix(catalog::kSystemKeys.size());
  const std::string_view folder = take_until(key, '/');
  return (folder == "locks" || folder == kPolicyFolder) && !has_valid_checksum(value);
}

}  // namespace godwit::replica

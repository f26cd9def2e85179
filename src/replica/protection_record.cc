#include "replica/protection_record.h"

#include "base/integer.h"
#include "base/text.h"
#include "catalog/key_kind.h"

namespace godwit::replica {

bool has_valid_fields(std::string_view value) {
  while (!value.empty()) {
    std::string_view field = take_until(value, ',');
    const std::string_view name = take_until(field, '=');
    const bool is_name =
        name.find_first_not_of("abcdefghijklmnopqrstuvwxyz_") == std::string_view::npos;
    if (name.empty() || !is_name || !parse_integer<std::int64_t>(field)) return false;
  }
  return true;
}

std::string lock_record(const ObjectLock& lock) {
  const std::string text = lock_text(lock);
  return text.empty() ? "mode=0" : text;
}

Result<ObjectLock> parse_lock_record(std::string_view value) {
  if (!value.empty() && has_valid_fields(value)) return parse_lock(value);
  return fail(Code::precondition_failed, "the version is locked: its lock record is damaged");
}

bool is_damaged_protection(std::string_view key, std::string_view value) {
  key.remove_prefix(catalog::kSystemKeys.size());
  const std::string_view folder = take_until(key, '/');
  if (folder == "locks") return !parse_lock_record(value);
  return folder == kPolicyFolder && !has_valid_fields(value);
}

}  // namespace godwit::replica

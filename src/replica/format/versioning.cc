#include "replica/format/versioning.h"

#include <fmt/format.h>

#include <utility>

#include "base/crc.h"
#include "base/integer.h"
#include "base/text.h"
#include "replica/format/version_key.h"

namespace godwit::replica {
namespace {

/// Appends a field to `text`, unless `value` is empty.
void add_field(std::string& text, std::string_view name, std::string_view value) {
  if (!value.empty()) text.append(text.empty() ? "" : ",").append(name).append("=").append(value);
}

/// Appends a number, a flag or an enumerator, unless it is zero.
template <class T>
void add_number(std::string& text, std::string_view name, T value) {
  if (value != T{}) add_field(text, name, std::to_string(static_cast<std::int64_t>(value)));
}

std::string_view field_in(std::string_view text, std::string_view name) {
  while (!text.empty()) {
    std::string_view field = take_until(text, ',');
    if (take_until(field, '=') == name) return field;
  }
  return {};
}

/// Returns a field that lies between zero and `max`, or zero.
template <class T>
T number_in(std::string_view text, std::string_view name, T max) {
  const std::uint64_t value = parse_integer<std::uint64_t>(field_in(text, name)).value_or(0);
  return value <= static_cast<std::uint64_t>(max) ? static_cast<T>(value) : T{};
}

bool flag_in(std::string_view text, std::string_view name) { return field_in(text, name) == "1"; }

/// Appends the field "crc", so that a truncated or altered record is recognized.
std::string with_checksum(std::string_view fields) {
  return fmt::format("{},crc={:08x}", fields, crc32c(as_bytes(fields)));
}

bool has_valid_checksum(std::string_view value) {
  return value == with_checksum(value.substr(0, value.rfind(',')));
}

bool is_active(const Retention& retention, WallTime now) {
  return retention.mode != RetentionMode::none &&
         std::chrono::floor<std::chrono::milliseconds>(now) < retention.until;
}

bool is_binding(const Retention& retention, bool bypasses_governance, WallTime now) {
  if (retention.mode == RetentionMode::governance && bypasses_governance) return false;
  return is_active(retention, now);
}

std::unexpected<Error> retention_error(const Retention& retention) {
  const char* const mode =
      retention.mode == RetentionMode::compliance ? "compliance" : "governance";
  return fail(Code::precondition_failed,
              fmt::format("the version is locked: its {} retention has not expired", mode));
}

}  // namespace

std::string lock_text(const ObjectLock& lock) {
  std::string text;
  add_number(text, "mode", lock.retention.mode);
  add_number(text, "until", lock.retention.until.time_since_epoch().count());
  if (lock.legal_hold) add_field(text, "hold", *lock.legal_hold ? "1" : "0");
  return text;
}

ObjectLock parse_lock(std::string_view text) {
  const std::chrono::milliseconds until(number_in(text, "until", INT64_MAX));
  ObjectLock lock{{number_in(text, "mode", RetentionMode::compliance), RetentionDate(until)}};
  if (!field_in(text, "hold").empty()) lock.legal_hold = flag_in(text, "hold");
  return lock;
}

HybridTime written_of(std::string_view id) {
  return {parse_integer<std::uint64_t>(take_until(id, '-'), 16).value_or(0)};
}

HybridTime Label::written() const { return written_of(id); }

std::string Label::public_id() const {
  if (is_null) return std::string(kNullVersion);
  return is_imported() ? service_id : id;
}

std::string Label::to_text() const {
  std::string text = lock_text(lock);
  add_field(text, "id", id);
  add_number(text, "null", is_null);
  add_number(text, "marker", is_marker);
  add_number(text, "latest", is_latest);
  if (!etag.contains(',')) add_field(text, "etag", etag);
  add_field(text, "service", service_id);
  add_number(text, "date", service_date.time_since_epoch() / std::chrono::milliseconds(1));
  return text;
}

Label Label::parse(std::string_view text) {
  const std::string_view found = field_in(text, "id");
  if (!is_version_id(found)) return {};
  constexpr std::int64_t kMaxDate = INT64_MAX / 1'000'000;  // a WallTime counts nanoseconds
  const std::string_view service_id = field_in(text, "service");
  return {.id = std::string(found),
          .is_null = flag_in(text, "null"),
          .is_marker = flag_in(text, "marker"),
          .is_latest = flag_in(text, "latest"),
          .etag = std::string(field_in(text, "etag")),
          .lock = parse_lock(text),
          .service_id = std::string(is_service_id(service_id) ? service_id : ""),
          .service_date = WallTime(std::chrono::milliseconds(number_in(text, "date", kMaxDate)))};
}

bool is_version_id(std::string_view id) {
  const auto is_hex = [](std::string_view digits) {
    return digits.find_first_not_of("0123456789abcdef") == std::string_view::npos;
  };
  const std::string_view time = take_until(id, '-');
  return time.size() == 16 && id.size() >= 12 && id.size() <= 16 && is_hex(time) && is_hex(id);
}

bool is_service_id(std::string_view id) {
  constexpr std::string_view kAllowed =
      "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ+-./=_";
  if (id.size() < 16 || id.size() > 128) return id == kNullVersion;
  return id.find_first_not_of(kAllowed) == std::string_view::npos && !is_version_id(id);
}

Retention DefaultRetention::starting_at(WallTime now) const {
  if (mode == RetentionMode::none) return {};
  const auto today = std::chrono::floor<std::chrono::days>(now);
  const std::chrono::sys_days day = std::chrono::year_month_day(today) + std::chrono::years(years);
  const auto time_of_day = std::chrono::ceil<std::chrono::milliseconds>(now - today);
  return {mode, day + std::chrono::days(days) + time_of_day};
}

std::string VersioningPolicy::to_text() const {
  std::string text;
  add_number(text, "state", state);
  add_number(text, "lock", has_lock);
  add_number(text, "mode", retention.mode);
  add_number(text, "days", retention.days);
  add_number(text, "years", retention.years);
  return with_checksum(text);
}

VersioningPolicy VersioningPolicy::parse(std::string_view text) {
  // A damaged record may have enabled object lock.
  if (!has_valid_checksum(text)) return {.state = Versioning::enabled, .has_lock = true};
  return {.state = number_in(text, "state", Versioning::suspended),
          .has_lock = flag_in(text, "lock"),
          .retention = {.mode = number_in(text, "mode", RetentionMode::compliance),
                        .days = number_in(text, "days", DefaultRetention::kMaxDays),
                        .years = number_in(text, "years", DefaultRetention::kMaxYears)}};
}

Result<void> check_removable(const ObjectLock& lock, const DeleteVersion& request, WallTime now) {
  if (lock.legal_hold.value_or(false)) {
    return fail(Code::precondition_failed, "the version is locked: it is under a legal hold");
  }
  if (is_binding(lock.retention, request.bypasses_governance, now))
    return retention_error(lock.retention);
  return {};
}

Result<ObjectLock> changed_lock(ObjectLock lock, const SetLock& request, WallTime now) {
  const Retention next = request.retention.value_or(lock.retention);
  const bool is_extension = next.mode == lock.retention.mode && next.until >= lock.retention.until;
  if (!is_extension && is_binding(lock.retention, request.bypasses_governance, now)) {
    return retention_error(lock.retention);
  }
  return ObjectLock{next, request.legal_hold ? request.legal_hold : lock.legal_hold};
}

ObjectLock tightened_lock(ObjectLock lock, const ObjectLock& other, WallTime now) {
  if (other.legal_hold.value_or(false)) lock.legal_hold = true;
  // Combining one retention's mode with the other's date could lock a version irreversibly for
  // longer than any client has asked.
  const Retention& offered = other.retention;
  const bool weakens = is_active(lock.retention, now) &&
                       (offered.mode < lock.retention.mode || offered.until < lock.retention.until);
  if (is_active(offered, now) && !weakens) lock.retention = offered;
  return lock;
}

std::string history_search(std::string_view key, std::string_view id) {
  return std::string(kHistoryKeys).append(key).append(kBeforeSearchedId).append(id);
}

std::string policy_key(std::string_view prefix) {
  if (prefix.empty()) return concatenated({kSystemKeys, kPolicyFolder, "/group"});
  return concatenated({kSystemKeys, kPolicyFolder, "/in-", prefix.substr(0, prefix.size() - 1)});
}

std::vector<std::string> policy_keys_of(std::string_view key) {
  if (!kind_of(key).is_user_data) return {};
  std::vector<std::string> keys;
  keys.reserve(2);
  keys.push_back(policy_key(""));
  const std::string_view segment = first_segment(key);
  // The object "NAME/" stands for the bucket itself, and has no versions.
  const bool is_in_bucket = !segment.empty() && segment != key;
  if (is_in_bucket && segment.size() <= kMaxPolicyPrefix) keys.push_back(policy_key(segment));
  return keys;
}

}  // namespace godwit::replica

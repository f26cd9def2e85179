#include "transfer/modified.h"

#include <charconv>
#include <string>

#include "world/wall_time.h"

namespace godwit::transfer {

std::optional<WallTime> parse_modified(std::string_view text) {
  // Larger values are rejected. File system times end in the year 2486, before this limit.
  constexpr std::int64_t kMaxEpochSeconds = 17'000'000'000;
  std::int64_t seconds = 0;
  const char* end = text.data() + text.size();
  const auto [rest, error] = std::from_chars(text.data(), end, seconds);
  const bool fits = -kMaxEpochSeconds <= seconds && seconds <= kMaxEpochSeconds;
  if (error != std::errc() || !fits) return std::nullopt;
  std::int64_t nanoseconds = 0;
  if (rest != end && *rest == '.') {
    std::string digits(rest + 1, end);
    digits.resize(9, '0');
    std::from_chars(digits.data(), digits.data() + digits.size(), nanoseconds);
  }
  return wall_time(std::chrono::seconds(seconds), std::chrono::nanoseconds(nanoseconds));
}

WallTime modified_of(const ObjectInfo& info) {
  const auto field = info.metadata.user.find(kModifiedMetadata);
  if (field == info.metadata.user.end()) return info.modified;
  return parse_modified(field->second).value_or(info.modified);
}

}  // namespace godwit::transfer

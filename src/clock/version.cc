#include "clock/version.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>

namespace godwit {
namespace {

constexpr std::size_t kEpochDigits = 8;
constexpr std::size_t kTimeDigits = 16;
constexpr std::size_t kMaxRegionLength = 64;

std::unexpected<Error> invalid_version(std::string_view text) {
  return fail(Code::invalid_argument, fmt::format("'{}' is not a version", text));
}

/// Parses all of `text` as lower-case hexadecimal. Returns false on failure.
template <class T>
bool read_hex(std::string_view text, T& value) {
  const bool lower = std::ranges::none_of(text, [](char c) { return c >= 'A' && c <= 'F'; });
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value, 16);
  return lower && error == std::errc() && end == text.data() + text.size();
}

}  // namespace

std::string Version::to_text() const {
  return fmt::format("{:08x}-{:016x}-{}", epoch, time.value, region);
}

Result<Version> Version::parse(std::string_view text) {
  constexpr std::size_t kTime = kEpochDigits + 1;
  constexpr std::size_t kRegion = kTime + kTimeDigits + 1;
  if (text.size() < kRegion || text[kEpochDigits] != '-' || text[kRegion - 1] != '-') {
    return invalid_version(text);
  }
  Version version;
  const bool read = read_hex(text.substr(0, kEpochDigits), version.epoch) &&
                    read_hex(text.substr(kTime, kTimeDigits), version.time.value);
  version.region = text.substr(kRegion);
  if (!read || (!version.region.empty() && !check_region(version.region))) {
    return invalid_version(text);
  }
  return version;
}

Result<void> check_region(std::string_view region) {
  const bool legal = std::ranges::all_of(region, [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '-' || c == '_' || c == '.';
  });
  if (legal && !region.empty() && region.size() <= kMaxRegionLength) return {};
  return fail(Error(Code::invalid_argument, fmt::format("'{}' is not a region's name", region))
                  .with_hint("use 1 to 64 characters from a-z, 0-9, '-', '_' and '.'"));
}

}  // namespace godwit

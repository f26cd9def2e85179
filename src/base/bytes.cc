#include "base/bytes.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <limits>

#include "base/text.h"

namespace godwit {
namespace {

struct SizeUnit {
  std::string_view name;  // lower case
  Bytes factor;
};

constexpr std::array<SizeUnit, 14> kSizeUnits = {{
    {"", 1},
    {"b", 1},
    {"k", kKiB},
    {"kib", kKiB},
    {"kb", 1'000},
    {"m", kMiB},
    {"mib", kMiB},
    {"mb", 1'000'000},
    {"g", kGiB},
    {"gib", kGiB},
    {"gb", 1'000'000'000},
    {"t", kTiB},
    {"tib", kTiB},
    {"tb", 1'000'000'000'000},
}};

std::unexpected<Error> not_a_size(std::string_view text) {
  return fail(Error(Code::invalid_argument, fmt::format("'{}' is not a size", text))
                  .with_hint("write a number and a unit, such as 512, 64KiB, 8MiB, 1.5GiB, 100MB"));
}

}  // namespace

Result<Bytes> parse_bytes(std::string_view text) {
  double number = 0;
  const char* end = text.data() + text.size();
  const auto [rest, error] = std::from_chars(text.data(), end, number, std::chars_format::fixed);
  if (error != std::errc() || number < 0 || !std::isfinite(number)) return not_a_size(text);
  std::string unit = lower(std::string_view(rest, end));
  std::erase(unit, ' ');
  const auto found = std::ranges::find(kSizeUnits, unit, &SizeUnit::name);
  if (found == kSizeUnits.end()) return not_a_size(text);
  const double bytes = number * static_cast<double>(found->factor);
  if (bytes >= static_cast<double>(std::numeric_limits<std::int64_t>::max())) {
    return not_a_size(text);
  }
  return static_cast<Bytes>(std::llround(bytes));
}

std::string prefix_upper_bound(std::string prefix) {
  while (!prefix.empty() && prefix.back() == '\xff') prefix.pop_back();
  if (!prefix.empty()) prefix.back() = static_cast<char>(prefix.back() + 1);
  return prefix;
}

std::string format_bytes(Bytes bytes) {
  static constexpr std::array<const char*, 6> kNames = {"B", "KiB", "MiB", "GiB", "TiB", "PiB"};
  auto value = static_cast<double>(bytes);
  std::size_t unit = 0;
  while (value >= 999.5 && unit + 1 < kNames.size()) {
    value /= 1024;
    ++unit;
  }
  const bool whole = unit == 0 || value >= 100 || value == std::floor(value);
  const int decimals = whole ? 0 : (value >= 10 ? 1 : 2);
  return fmt::format("{:.{}f} {}", value, decimals, kNames[unit]);
}

}  // namespace godwit

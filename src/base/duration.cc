#include "base/duration.h"

#include <fmt/format.h>

#include <array>
#include <charconv>
#include <cmath>

namespace godwit {
namespace {

using namespace std::chrono_literals;

struct TimeUnit {
  std::string_view name;
  double nanoseconds;
};

constexpr std::array<TimeUnit, 7> kTimeUnits = {{{"ns", 1e0},
                                                 {"us", 1e3},
                                                 {"ms", 1e6},
                                                 {"s", 1e9},
                                                 {"m", 60e9},
                                                 {"h", 3600e9},
                                                 {"d", 86400e9}}};
constexpr double kLongest = 100 * 365.25 * 86400e9;

std::unexpected<Error> not_a_duration(std::string_view text) {
  return fail(Error(Code::invalid_argument, fmt::format("'{}' is not a duration", text))
                  .with_hint("write a number and a unit, such as 250ms, 30s, 5m, 1h30m, 7d"));
}

}  // namespace

Result<Duration> parse_duration(std::string_view text) {
  if (text == "0") return Duration::zero();
  if (text.empty()) return not_a_duration(text);
  double total = 0;
  std::string_view rest = text;
  while (!rest.empty()) {
    double number = 0;
    const char* end = rest.data() + rest.size();
    const auto [after, error] = std::from_chars(rest.data(), end, number, std::chars_format::fixed);
    if (error != std::errc() || number < 0) return not_a_duration(text);
    rest = std::string_view(after, end);
    const std::size_t length = std::min(rest.find_first_of("0123456789."), rest.size());
    const auto unit = std::ranges::find(kTimeUnits, rest.substr(0, length), &TimeUnit::name);
    if (unit == kTimeUnits.end()) return not_a_duration(text);
    total += number * unit->nanoseconds;
    rest.remove_prefix(length);
  }
  if (!(total <= kLongest)) return not_a_duration(text);
  return Duration(std::llround(total));
}

std::string format_duration(Duration duration) {
  const double seconds = std::chrono::duration<double>(duration).count();
  if (seconds < 0.9995) return fmt::format("{:.0f}ms", seconds * 1e3);
  if (seconds < 59.95) return fmt::format("{:.1f}s", seconds);
  const long long rounded = std::llround(seconds);
  if (rounded < 3600) return fmt::format("{}m {:02}s", rounded / 60, rounded % 60);
  if (rounded < 86400) return fmt::format("{}h {:02}m", rounded / 3600, rounded % 3600 / 60);
  return fmt::format("{}d {:02}h", rounded / 86400, rounded % 86400 / 3600);
}

}  // namespace godwit

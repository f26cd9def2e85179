#include "base/timestamp.h"

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "base/integer.h"

namespace godwit {
namespace {

/// Consumes one separator from the set `before` (unless empty) and then `count` digits. On a
/// mismatch, returns nullopt and consumes nothing.
std::optional<int> take_digits(std::string_view& text, std::string_view before, std::size_t count) {
  const std::size_t skip = before.empty() ? 0 : 1;
  if (text.size() < skip + count || (skip == 1 && !before.contains(text.front())))
    return std::nullopt;
  int number = 0;
  for (const char digit : text.substr(skip, count)) {
    if (digit < '0' || digit > '9') return std::nullopt;
    number = number * 10 + (digit - '0');
  }
  text.remove_prefix(skip + count);
  return number;
}

/// Consumes "T05:31" or " 05:31:10.123". Returns the time since midnight in whole milliseconds.
std::optional<Duration> take_time_of_day(std::string_view& text) {
  using namespace std::chrono;
  const auto hour = take_digits(text, "Tt ", 2);
  const auto minute = take_digits(text, ":", 2);
  const int second = take_digits(text, ":", 2).value_or(0);
  if (!hour || !minute || *hour > 23 || *minute > 59 || second > 59) return std::nullopt;
  Duration time = hours(*hour) + minutes(*minute) + std::chrono::seconds(second);
  milliseconds unit(100);
  for (auto digit = take_digits(text, ".,", 1); digit; digit = take_digits(text, "", 1)) {
    time += *digit * unit;
    unit /= 10;
  }
  return time;
}

/// Parses a UTC offset: "", "Z", "+02", "-0530" or "+02:00".
std::optional<Duration> parse_zone(std::string_view text) {
  if (text.empty() || text == "Z" || text == "z") return Duration::zero();
  const int sign = text.front() == '-' ? -1 : 1;
  const auto hour = take_digits(text, "+-", 2);
  const int minute = take_digits(text, text.starts_with(':') ? ":" : "", 2).value_or(0);
  if (!hour || !text.empty() || *hour > 23 || minute > 59) return std::nullopt;
  return sign * (std::chrono::hours(*hour) + std::chrono::minutes(minute));
}

}  // namespace

std::string format_time(std::string_view pattern, WallTime time) {
  namespace chrono = std::chrono;
  constexpr std::string_view kDays = "SunMonTueWedThuFriSat";
  constexpr std::string_view kMonths = "JanFebMarAprMayJunJulAugSepOctNovDec";
  constexpr std::size_t kName = 3;
  const auto day = chrono::floor<chrono::days>(time);
  const chrono::year_month_day date(day);
  const chrono::hh_mm_ss clock(chrono::floor<chrono::milliseconds>(time - day));
  const auto month = static_cast<unsigned>(date.month());
  // Twice the pattern's size is enough: the longest expansion is "%Y" to four digits.
  std::string text(2 * pattern.size(), '\0');
  auto end = text.begin();
  const auto digits = [&end](std::int64_t number, int count) {
    end += count;
    for (int i = 1; i <= count; ++i, number /= 10) end[-i] = static_cast<char>('0' + number % 10);
  };
  const auto name = [&end](std::string_view names, std::size_t index) {
    end = std::ranges::copy(names.substr(kName * index, kName), end).out;
  };
  for (std::size_t i = 0; i < pattern.size(); ++i) {
    const bool is_field = pattern[i] == '%' && i + 1 < pattern.size();
    switch (is_field ? pattern[++i] : '%') {
      case 'Y': digits(static_cast<int>(date.year()), 4); break;
      case 'm': digits(month, 2); break;
      case 'd': digits(static_cast<unsigned>(date.day()), 2); break;
      case 'H': digits(clock.hours().count(), 2); break;
      case 'M': digits(clock.minutes().count(), 2); break;
      case 'S': digits(clock.seconds().count(), 2); break;
      case 'f': digits(clock.subseconds().count(), 3); break;
      case 'a': name(kDays, chrono::weekday(day).c_encoding()); break;
      case 'b': name(kMonths, month - 1); break;
      default: *end++ = pattern[i];
    }
  }
  text.erase(end, text.end());
  return text;
}

std::string timestamp(WallTime time) { return format_time("%Y-%m-%dT%H:%M:%S.%fZ", time); }

std::optional<WallTime> parse_iso_time(std::string_view text) {
  const auto year = take_digits(text, "", 4);
  const auto month = take_digits(text, "-", 2);
  const auto day = take_digits(text, "-", 2);
  // WallTime overflows in 2262.
  if (!year || !month || !day || *year < 1970 || *year > 2200) return std::nullopt;
  const auto date = std::chrono::year(*year) / *month / *day;
  if (!date.ok()) return std::nullopt;
  const WallTime midnight = std::chrono::sys_days(date);
  if (text.empty()) return midnight;
  const auto time = take_time_of_day(text);
  const auto zone = parse_zone(text);
  if (!time || !zone) return std::nullopt;
  return midnight + *time - *zone;
}

}  // namespace godwit

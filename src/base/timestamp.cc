#include "base/timestamp.h"

#include <algorithm>
#include <chrono>
#include <cstdint>

namespace godwit {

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

}  // namespace godwit

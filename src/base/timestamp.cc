#include "base/timestamp.h"

#include <chrono>
#include <cstdint>

namespace godwit {
namespace {

void append_digits(std::string& to, std::int64_t number, std::size_t count) {
  to.append(count, '0');
  for (auto digit = to.rbegin(); count-- > 0; ++digit, number /= 10) {
    *digit = static_cast<char>('0' + number % 10);
  }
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
  std::string text;
  text.reserve(2 * pattern.size());
  for (std::size_t i = 0; i < pattern.size(); ++i) {
    const bool is_field = pattern[i] == '%' && i + 1 < pattern.size();
    switch (is_field ? pattern[++i] : '%') {
      case 'Y': append_digits(text, static_cast<int>(date.year()), 4); break;
      case 'm': append_digits(text, month, 2); break;
      case 'd': append_digits(text, static_cast<unsigned>(date.day()), 2); break;
      case 'H': append_digits(text, clock.hours().count(), 2); break;
      case 'M': append_digits(text, clock.minutes().count(), 2); break;
      case 'S': append_digits(text, clock.seconds().count(), 2); break;
      case 'f': append_digits(text, clock.subseconds().count(), 3); break;
      case 'a': text += kDays.substr(kName * chrono::weekday(day).c_encoding(), kName); break;
      case 'b': text += kMonths.substr(kName * (month - 1), kName); break;
      default: text += pattern[i];
    }
  }
  return text;
}

std::string timestamp(WallTime time) { return format_time("%Y-%m-%dT%H:%M:%S.%fZ", time); }

}  // namespace godwit

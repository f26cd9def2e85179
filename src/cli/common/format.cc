#include "cli/common/format.h"

#include <fmt/format.h>
#include <algorithm>
#include <cctype>

#include "base/utf8.h"

namespace godwit::cli {

std::string dump(const ServiceJson& json) {
  return json.dump(-1, ' ', false, ServiceJson::error_handler_t::replace);
}

std::string escape_key(std::string_view key) {
  const bool plain = std::ranges::none_of(key, [](unsigned char c) { return c < ' '; });
  if (plain && is_utf8(key)) return std::string(key);
  // Reuse JSON escaping, but drop the enclosing quotes and unescape the inner ones.
  const std::string quoted = dump(ServiceJson(std::string(key)));
  std::string text;
  for (std::size_t i = 1; i + 1 < quoted.size(); ++i) {
    const bool escape = quoted[i] == '\\';
    if (!escape || quoted[i + 1] != '"') text += quoted[i];
    if (escape) text += quoted[++i];
  }
  return text;
}

std::string counted(std::uint64_t number, const std::string& what) {
  return fmt::format("{} {}{}", number, what, number == 1 ? "" : "s");
}

std::string upper(std::string text) {
  for (char& c : text) c = static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
  return text;
}

std::string format_time(WallTime time) {
  const auto day = std::chrono::floor<std::chrono::days>(time);
  const std::chrono::year_month_day date(day);
  const std::chrono::hh_mm_ss clock(std::chrono::floor<std::chrono::seconds>(time - day));
  return fmt::format("{:04}-{:02}-{:02} {:02}:{:02}:{:02}Z", static_cast<int>(date.year()),
                     static_cast<unsigned>(date.month()), static_cast<unsigned>(date.day()),
                     clock.hours().count(), clock.minutes().count(), clock.seconds().count());
}

std::string table(const std::vector<std::vector<std::string>>& rows) {
  std::vector<std::size_t> widths;
  for (const auto& row : rows) {
    widths.resize(std::max(widths.size(), row.size()));
    for (std::size_t i = 0; i < row.size(); ++i) widths[i] = std::max(widths[i], row[i].size());
  }
  std::string text;
  for (const auto& row : rows) {
    std::string line = " ";
    for (std::size_t i = 0; i < row.size(); ++i) {
      line.append(" " + row[i]).append(widths[i] - row[i].size() + 1, ' ');
    }
    text += line.substr(0, line.find_last_not_of(' ') + 1) + "\n";
  }
  return text;
}

}  // namespace godwit::cli

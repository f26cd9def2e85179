#include "cli/common/layout.h"

#include <algorithm>
#include <ranges>

#include "base/assert.h"
#include "cli/common/format.h"

namespace godwit::cli {
namespace {

/// Returns the length of the first word of `text`. A phrase in backticks counts as one word if it
/// has at most `max_length` bytes.
std::size_t word_length(std::string_view text, std::size_t max_length) {
  const auto next_space = [text](std::size_t from) {
    return std::min(text.find(' ', from), text.size());
  };
  const std::size_t phrase = next_space(text.starts_with('`') ? text.find('`', 1) : 0);
  return phrase <= max_length ? phrase : next_space(0);
}

/// Returns the start of the UTF-8 character at `offset`.
std::size_t character_start(std::string_view text, std::size_t offset) {
  constexpr std::size_t kMaxContinuationBytes = 3;
  const std::size_t earliest = offset - std::min(offset, kMaxContinuationBytes);
  while (offset > earliest && (static_cast<unsigned char>(text[offset]) & 0xC0U) == 0x80U) --offset;
  return offset;
}

/// The strings that continue a line. Each contains one newline.
struct LineBreaks {
  std::string between_words;
  std::string within_word;
};

std::string break_line(std::string_view line, const LineBreaks& breaks) {
  if (line.size() <= kLineWidth) return std::string(line) + "\n";
  const auto last_line_length = [](const std::string& text) {
    return text.size() - (text.rfind('\n') + 1);
  };
  const std::size_t width = kLineWidth - breaks.between_words.find('\n');
  const std::size_t max_word = width - last_line_length(breaks.between_words);
  std::string text;
  const auto room = [&] { return width - last_line_length(text); };
  for (std::size_t gap = line.find_first_not_of(' '); gap != std::string_view::npos;
       gap = line.find_first_not_of(' ')) {
    std::string_view word = line.substr(gap, word_length(line.substr(gap), max_word));
    line.remove_prefix(gap + word.size());
    const bool must_split = word.size() > max_word || text.empty();
    const bool starts_here = gap + (must_split ? 1 : word.size()) <= room();
    text += starts_here ? std::string(gap, ' ') : breaks.between_words;
    while (word.size() > room()) {
      const std::size_t length = character_start(word, room());
      text.append(word.substr(0, length)).append(breaks.within_word);
      word.remove_prefix(length);
    }
    text += word;
  }
  return text + "\n";
}

/// Formats a table of the first `key_columns` columns and the columns in [`begin`, `end`).
std::string table_part(const std::vector<std::vector<std::string>>& rows, std::size_t key_columns,
                       std::size_t begin, std::size_t end) {
  std::vector<std::vector<std::string>> part;
  for (const auto& row : rows) {
    part.emplace_back();
    for (std::size_t i = 0; i < end; ++i) {
      if (i < key_columns || i >= begin) part.back().push_back(row[i]);
    }
  }
  return table(part);
}

bool all_lines_fit(std::string_view text) {
  return std::ranges::all_of(std::views::split(text, '\n'),
                             [](const auto& line) { return line.size() <= kLineWidth; });
}

}  // namespace

std::string wrap_line(std::string_view line, std::size_t indent) {
  GODWIT_ASSERT(indent < kLineWidth / 2);
  const std::string next = "\n" + std::string(indent, ' ');
  return break_line(line, {.between_words = next, .within_word = next});
}

std::string wrap_command(std::string_view line, std::size_t indent) {
  return break_line(line,
                    {.between_words = " \\\n" + std::string(indent, ' '), .within_word = "\\\n"});
}

std::string wrap_lines(std::string_view text) {
  if (text.ends_with('\n')) text.remove_suffix(1);
  std::string wrapped;
  for (const auto line : std::views::split(text, '\n')) {
    wrapped += wrap_line(std::string_view(line.begin(), line.end()), 4);
  }
  return wrapped;
}

std::string fitted_table(const std::vector<std::vector<std::string>>& rows,
                         std::size_t key_columns) {
  const std::size_t columns = rows.front().size();
  GODWIT_ASSERT(columns > key_columns);
  for (const auto& row : rows) GODWIT_ASSERT(row.size() == columns);
  std::string text;
  for (std::size_t begin = key_columns; begin < columns;) {
    std::size_t end = columns;
    while (end > begin + 1 && !all_lines_fit(table_part(rows, key_columns, begin, end))) --end;
    if (!text.empty()) text += "\n";
    text += table_part(rows, key_columns, begin, end);
    begin = end;
  }
  return wrap_lines(text);
}

}  // namespace godwit::cli

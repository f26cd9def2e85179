#pragma once

#include <string>
#include <string_view>
#include <vector>

// Fits text into a fixed number of columns without omitting anything. Widths are counted in bytes,
// so lines with multibyte characters end early. Each returned line ends with a newline.
namespace godwit::cli {

constexpr std::size_t kLineWidth = 100;

/// Breaks a line at spaces, and indents the further lines by `indent` columns. A word or a phrase
/// in backticks is split only if it is longer than a line. REQUIRES: `indent` < `kLineWidth` / 2.
[[nodiscard]] std::string wrap_line(std::string_view line, std::size_t indent);
/// Like `wrap_line`, but uses backslashes, so that a shell reads the lines as one command.
[[nodiscard]] std::string wrap_command(std::string_view line, std::size_t indent);
/// Applies `wrap_line` to each line of `text`, with an indent of four columns.
[[nodiscard]] std::string wrap_lines(std::string_view text);

/// Like `table`, but moves the columns that do not fit to further tables, which repeat the first
/// `key_columns` columns. REQUIRES: all rows have the header's size, which exceeds `key_columns`.
[[nodiscard]] std::string fitted_table(const std::vector<std::vector<std::string>>& rows,
                                       std::size_t key_columns);

}  // namespace godwit::cli

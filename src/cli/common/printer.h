#pragma once

#include <functional>
#include <ostream>
#include <string>

#include "base/program.h"
#include "base/result.h"
#include "cli/common/format.h"

namespace godwit::cli {

enum class Format : std::uint8_t { text, json };
enum class Detail : std::uint8_t { quiet, normal, verbose };

[[nodiscard]] ServiceJson json_of_error(const Error& error);

/// Prints lines and errors, as text or as one JSON object per line. Results go to `out`, and errors
/// go to `err`.
class Printer {
 public:
  Printer(const Program& program, std::ostream& out, std::ostream& err, Format format,
          Detail detail)
      : format_(format), detail_(detail), program_(program), out_(out), err_(err) {}

  void error(const Error& error);
  void line(const std::string& text);

  [[nodiscard]] Format format() const { return format_; }
  [[nodiscard]] Detail detail() const { return detail_; }
  /// Called before each line is printed, to erase the progress line.
  std::function<void()> before_line = [] {};
  /// The daemon's request ID if the last request failed, otherwise empty. Printed with the error,
  /// so that the user can search the daemon's log.
  std::string failed_request_id;

 protected:
  void print_error_line(const std::string& text);

  Format format_;
  Detail detail_;

 private:
  Program program_;
  std::ostream& out_;
  std::ostream& err_;
};

}  // namespace godwit::cli

#pragma once

#include <concepts>
#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>
#include <utility>

namespace godwit {

enum class LogLevel : std::uint8_t { debug, info, warning, error };

/// A named value in a structured log line.
struct LogField {
  LogField(std::string_view called, std::string text) : name(called), value(std::move(text)) {}
  LogField(std::string_view called, std::integral auto number)
      : name(called), value(std::to_string(number)), is_number(true) {}

  /// Returns a field that names the subject of a line, such as a store. Repeated lines are limited
  /// for each subject separately, so that one subject cannot hide the lines of another.
  [[nodiscard]] static LogField subject(std::string_view called, std::string text) {
    LogField field(called, std::move(text));
    field.is_subject = true;
    return field;
  }

  std::string_view name;
  std::string value;
  bool is_number = false;  ///< `value` is a formatted integer
  bool is_subject = false;
};

/// The destination of log lines. The application implements this interface and chooses the format
/// and the output. A store passes on at most ten similar warnings or errors a minute. It reports
/// the number of the others before its next line after that minute, or when it is closed.
///
/// Thread safety: both methods are called concurrently from any thread and must not throw. A slow
/// sink stalls the thread that runs replication.
class LogSink {
 public:
  virtual ~LogSink() = default;
  /// Returns true if lines of `level` are logged. Must be cheap: it runs before a line is
  /// formatted.
  [[nodiscard]] virtual bool wants(LogLevel level) const = 0;
  virtual void write(LogLevel level, std::string_view message,
                     std::initializer_list<LogField> fields) = 0;
};

/// Returns a sink that discards every line.
[[nodiscard]] LogSink& null_log();

}  // namespace godwit

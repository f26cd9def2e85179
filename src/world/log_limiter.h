#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>

#include "godwit/log.h"
#include "world/world.h"

namespace godwit {

/// Limits repeated warnings and errors, so that no caller needs a limit of its own.
///
/// Lines are similar if they have the same level, message, group and subjects (see
/// `LogField::subject`). Of the similar lines in one `kInterval`, the first `kMaxLines` are
/// written, and a summary then reports the number of the others. Thread-safe.
class LogLimiter {
 public:
  static constexpr Duration kInterval = std::chrono::minutes(1);
  static constexpr std::uint64_t kMaxLines = 10;
  /// Bounds the memory and the output. Beyond this many series of similar lines, new series ignore
  /// their subjects. Beyond twice as many, all new lines of a level form one series.
  static constexpr std::size_t kMaxSeries = 256;

  /// Writes a line unconditionally. Called without a lock.
  using Output = std::function<void(LogLevel level, std::string_view message,
                                    std::string_view group, std::initializer_list<LogField>)>;

  /// `world` must outlive this object.
  LogLimiter(World& world, Output output) : world_(world), output_(std::move(output)) {}

  /// Writes the summaries that are due, and then the line, unless it exceeds the limit.
  void write(LogLevel level, std::string_view message, std::string_view group,
             std::initializer_list<LogField> fields);
  /// Writes the summaries of the intervals that have ended.
  void summarize_due() { summarize_until(world_.mono_now()); }
  /// Ends all intervals, and writes their summaries.
  void summarize_all() { summarize_until(MonoTime::max()); }

 private:
  struct Series {
    LogLevel level = LogLevel::warning;
    std::string message = {};
    std::string group = {};
    std::string subjects = {};
    auto operator<=>(const Series&) const = default;
  };
  struct Interval {
    MonoTime end{};
    std::uint64_t lines = 0;
  };

  /// Counts a line. Returns true if the line is within the limit.
  [[nodiscard]] bool admit(Series series);
  void summarize_until(MonoTime time);

  World& world_;
  const Output output_;
  std::mutex mutex_;
  std::map<Series, Interval> intervals_;
  MonoTime earliest_end_ = MonoTime::max();
};

/// Applies a `LogLimiter` to an application's sink. Thread-safe.
class LimitedLog final : public LogSink {
 public:
  /// `world` must outlive this object. REQUIRES: `sink` is not null.
  LimitedLog(World& world, std::shared_ptr<LogSink> sink);

  [[nodiscard]] bool wants(LogLevel level) const override { return sink_->wants(level); }
  void write(LogLevel level, std::string_view message,
             std::initializer_list<LogField> fields) override {
    limiter_.write(level, message, {}, fields);
  }
  /// See `LogLimiter::summarize_all`.
  void summarize_all() { limiter_.summarize_all(); }

 private:
  const std::shared_ptr<LogSink> sink_;
  LogLimiter limiter_;
};

}  // namespace godwit

#pragma once

#include <atomic>
#include <mutex>
#include <optional>
#include <ostream>
#include <string>

#include "config/common/config.h"
#include "godwit/log.h"
#include "world/log_limiter.h"

namespace godwit::daemon {

/// Writes log lines to a stream, as "2026-11-21T05:31:10.123Z info message key=value" or as JSON.
/// Omits empty fields. Limits repeated lines (see `LogLimiter`), unless the level is `debug`.
/// Thread-safe.
class LineLog final : public LogSink {
 public:
  /// `out` must outlive the log.
  LineLog(World& world, std::ostream& out, const config::LogConfig& config)
      : world_(world), out_(out), level_(config.level), format_(config.format) {}
  LineLog(LineLog&&) = delete;
  ~LineLog() override { limiter_.summarize_all(); }

  /// Changes the level and format of subsequent lines.
  void configure(const config::LogConfig& config);
  /// Adds a `shard` field to each line. Call before the first line.
  void set_shard(std::uint32_t index) { shard_ = index; }
  [[nodiscard]] bool wants(LogLevel level) const override { return level >= level_; }
  void write(LogLevel level, std::string_view message,
             std::initializer_list<LogField> fields) override {
    line(level, message, {}, fields);
  }
  /// Like `write`, but adds a `group` field unless `group` is empty.
  void line(LogLevel level, std::string_view message, std::string_view group,
            std::initializer_list<LogField> fields);
  /// Like `line`, but never suppressed. Use this for rare events and the actions of operators.
  void record(LogLevel level, std::string_view message, std::string_view group,
              std::initializer_list<LogField> fields);
  /// Reports suppressed lines even if no further line is written. Call this periodically.
  void summarize_due() { limiter_.summarize_due(); }

 private:
  World& world_;
  std::ostream& out_;
  static inline std::mutex mutex_;  ///< the logs of all shards share a stream
  std::optional<std::uint32_t> shard_;
  std::atomic<LogLevel> level_;
  std::atomic<config::LogFormat> format_;
  LogLimiter limiter_{world_, std::bind_front(&LineLog::record, this)};
};

/// A log sink that adds a group's name to every line.
class GroupLog final : public LogSink {
 public:
  /// `log` must outlive this sink.
  GroupLog(LineLog& log, std::string group) : log_(log), group_(std::move(group)) {}
  [[nodiscard]] bool wants(LogLevel level) const override { return log_.wants(level); }
  void write(LogLevel level, std::string_view message,
             std::initializer_list<LogField> fields) override {
    log_.line(level, message, group_, fields);
  }

 private:
  LineLog& log_;
  std::string group_;
};

}  // namespace godwit::daemon

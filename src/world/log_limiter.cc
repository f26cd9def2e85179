#include "world/log_limiter.h"

#include <algorithm>
#include <vector>

#include "base/assert.h"

namespace godwit {
namespace {

std::string subjects_in(std::initializer_list<LogField> fields) {
  std::string subjects;
  for (const LogField& field : fields) {
    if (!field.is_subject || field.value.empty()) continue;
    subjects.append(subjects.empty() ? "" : " ").append(field.value);
  }
  return subjects;
}

}  // namespace

void LogLimiter::write(LogLevel level, std::string_view message, std::string_view group,
                       std::initializer_list<LogField> fields) {
  summarize_due();
  if (level < LogLevel::warning ||
      admit({level, std::string(message), std::string(group), subjects_in(fields)})) {
    output_(level, message, group, fields);
  }
}

bool LogLimiter::admit(Series series) {
  const Interval fresh{.end = world_.mono_now() + kInterval};
  const std::lock_guard lock(mutex_);
  if (intervals_.size() >= kMaxSeries && !intervals_.contains(series)) series.subjects.clear();
  if (intervals_.size() >= 2 * kMaxSeries && !intervals_.contains(series))
    series = {.level = series.level};
  Interval& interval = intervals_.try_emplace(std::move(series), fresh).first->second;
  earliest_end_ = std::min(earliest_end_, interval.end);
  return ++interval.lines <= kMaxLines;
}

void LogLimiter::summarize_until(MonoTime time) {
  std::vector<std::pair<Series, std::uint64_t>> suppressed;
  {
    const std::lock_guard lock(mutex_);
    if (time < earliest_end_) return;
    earliest_end_ = MonoTime::max();
    for (const auto& [series, interval] : intervals_) {
      if (interval.end > time) {
        earliest_end_ = std::min(earliest_end_, interval.end);
      } else if (interval.lines > kMaxLines) {
        suppressed.emplace_back(series, interval.lines - kMaxLines);
      }
    }
    std::erase_if(intervals_, [time](const auto& entry) { return entry.second.end <= time; });
  }
  for (const auto& [series, count] : suppressed) {
    output_(series.level, "similar lines were suppressed", series.group,
            {{"line", series.message}, {"about", series.subjects}, {"count", count}});
  }
}

LimitedLog::LimitedLog(World& world, std::shared_ptr<LogSink> sink)
    : sink_(std::move(sink)),
      limiter_(world, [this](LogLevel level, std::string_view message, std::string_view /*group*/,
                             std::initializer_list<LogField> fields) {
        sink_->write(level, message, fields);
      }) {
  GODWIT_ASSERT(sink_ != nullptr);
}

}  // namespace godwit

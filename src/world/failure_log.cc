#include "world/failure_log.h"

namespace godwit {

void FailureLog::record_success(const Activity& activity) {
  if (series_.erase(activity) == 0) return;
  if (std::exchange(warnings_[activity].is_resolved, true) || !log_.wants(LogLevel::info)) return;
  log_.write(LogLevel::info, "can " + activity.work + " again", {{"at", activity.subject}});
}

void FailureLog::record_failure(const Activity& activity, const Error& error) {
  if (error.code() == Code::cancelled) return;
  log_failure(activity, error);
  const MonoTime now = world_.mono_now();
  const Series begun{.first = now, .failure = {activity, world_.wall_now(), {}}};
  Series& series = series_.try_emplace(activity, begun).first->second;
  series.last = now;
  series.failure.error = error.to_string();
}

void FailureLog::log_failure(const Activity& activity, const Error& error) {
  if (error.code() == Code::cancelled) return;
  ++count_;
  const MonoTime now = world_.mono_now();
  const auto [entry, is_first] = warnings_.try_emplace(activity);
  LastWarning& last = entry->second;
  if (!is_first && now < last.at + kLogInterval) {
    ++last.suppressed;
    return;
  }
  if (log_.wants(LogLevel::warning)) {
    log_.write(LogLevel::warning, "cannot " + activity.work,
               {{"at", activity.subject},
                {"error", error.to_string()},
                {"failures", last.suppressed + 1}});
  }
  last = {.at = now};
}

void FailureLog::forget(std::string_view subject) {
  std::erase_if(series_, [subject](const auto& entry) { return entry.first.subject == subject; });
}

std::vector<FailureLog::PersistentFailure> FailureLog::persistent() const {
  std::vector<PersistentFailure> failures;
  for (const auto& [activity, series] : series_) {
    if (series.last - series.first >= kPersistence) failures.push_back(series.failure);
  }
  return failures;
}

}  // namespace godwit

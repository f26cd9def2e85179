#include "world/failure_log.h"

namespace godwit {

void FailureLog::record_success(const Activity& activity) {
  const auto ended = series_.extract(activity);
  if (!ended || !ended.mapped().is_persistent() || !log_.wants(LogLevel::info)) return;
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
  if (!log_.wants(LogLevel::warning)) return;
  log_.write(LogLevel::warning, "cannot " + activity.work,
             {LogField::subject("at", activity.subject), {"error", error.to_string()}});
}

void FailureLog::forget(std::string_view subject) {
  std::erase_if(series_, [subject](const auto& entry) { return entry.first.subject == subject; });
}

std::vector<FailureLog::PersistentFailure> FailureLog::persistent() const {
  std::vector<PersistentFailure> failures;
  for (const auto& [activity, series] : series_) {
    if (series.is_persistent()) failures.push_back(series.failure);
  }
  return failures;
}

}  // namespace godwit

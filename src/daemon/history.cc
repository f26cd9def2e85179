#include "daemon/history.h"

#include <cmath>
#include <limits>

namespace godwit::daemon {
namespace {

constexpr float kNothing = std::numeric_limits<float>::quiet_NaN();

float milliseconds(Duration duration) {
  return std::chrono::duration<float, std::milli>(duration).count();
}

/// Returns a counter's rate per second, or NaN if the counter was reset.
float rate(std::uint64_t before, std::uint64_t now, Duration since) {
  if (now < before || since <= Duration::zero()) return kNothing;
  const double seconds = std::chrono::duration<double>(since).count();
  return static_cast<float>(static_cast<double>(now - before) / seconds);
}

/// Rounds to a multiple of 1/`digits` to keep the JSON small. Never rounds a positive value to 0.
Json rounded(float value, double digits) {
  if (std::isnan(value)) return nullptr;
  const double steps = std::round(static_cast<double>(value) * digits);
  const double shown = value > 0 ? std::max(steps, 1.0) : 0;
  if (digits == 1) return static_cast<std::uint64_t>(shown);
  return shown / digits;
}

}  // namespace

void History::note(MonoTime now, const GroupStatus& status) {
  const std::uint64_t before = last_++;
  const std::size_t at = place(last_);
  const Duration since = before == 0 ? Duration::zero() : now - times_[place(before)];
  if (at == times_.size()) times_.emplace_back();
  times_[at] = now;
  constexpr Sample kAbsent{kNothing, kNothing, kNothing, kNothing};
  for (auto& [name, series] : series_) {
    series.samples.resize(times_.size(), kAbsent);
    series.samples[at] = kAbsent;
  }
  for (const TargetStatus& target : status.targets) {
    Series& series = series_[target.name];
    series.samples.resize(times_.size(), kAbsent);
    series.samples[at] = sample(series, target, since);
    series.seen = last_;
    series.counts = target.counts;
  }
  forget();
}

History::Sample History::sample(const Series& series, const TargetStatus& target,
                                Duration since) const {
  Sample made{.lag_ms = target.is_known ? milliseconds(target.lag) : kNothing,
              .tasks = target.is_known ? static_cast<float>(target.tasks) : kNothing,
              .bytes_per_second = kNothing,
              .writes_per_second = kNothing};
  if (series.seen == 0 || series.seen + 1 != last_) return made;
  made.bytes_per_second = rate(series.counts.bytes, target.counts.bytes, since);
  made.writes_per_second = rate(series.counts.replicated, target.counts.replicated, since);
  return made;
}

/// Drops series without samples, then the least recently seen series beyond `kMaxTargets`.
void History::forget() {
  std::erase_if(series_,
                [this](const auto& each) { return last_ - each.second.seen >= kMaxSamples; });
  while (series_.size() > kMaxTargets) {
    series_.erase(
        std::ranges::min_element(series_, {}, [](const auto& each) { return each.second.seen; }));
  }
}

Json History::tell(const std::string& name, const Series& series, std::uint64_t first) const {
  Json lag = Json::array();
  Json tasks = Json::array();
  Json bytes = Json::array();
  Json writes = Json::array();
  for (std::uint64_t number = first; number <= last_; ++number) {
    const Sample& sample = series.samples[place(number)];
    lag.push_back(rounded(sample.lag_ms, 1));
    tasks.push_back(rounded(sample.tasks, 1));
    bytes.push_back(rounded(sample.bytes_per_second, 1));
    writes.push_back(rounded(sample.writes_per_second, 10));
  }
  return {{"name", name},
          {"lag_ms", std::move(lag)},
          {"tasks", std::move(tasks)},
          {"bytes_per_second", std::move(bytes)},
          {"writes_per_second", std::move(writes)}};
}

Json History::tell(std::uint64_t after, WallTime wall_now, MonoTime mono_now) const {
  using std::chrono::milliseconds;
  const std::uint64_t oldest = last_ < kMaxSamples ? 1 : last_ - kMaxSamples + 1;
  // An `after` beyond `last_` comes from before a restart, so send everything.
  const std::uint64_t first = after > last_ ? oldest : std::max(oldest, after + 1);
  Json at = Json::array();
  for (std::uint64_t number = first; number <= last_; ++number) {
    const WallTime then =
        wall_now - std::chrono::duration_cast<WallTime::duration>(mono_now - times_[place(number)]);
    at.push_back(std::chrono::duration_cast<milliseconds>(then.time_since_epoch()).count());
  }
  Json targets = Json::array();
  for (const auto& [name, series] : series_) targets.push_back(tell(name, series, first));
  return {{"interval_ms", std::chrono::duration_cast<milliseconds>(kInterval).count()},
          {"last", last_},
          {"at_ms", std::move(at)},
          {"targets", std::move(targets)}};
}

}  // namespace godwit::daemon

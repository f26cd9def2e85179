#include "daemon/monitoring/history.h"

#include <cmath>
#include <limits>

namespace godwit::daemon {
namespace {

constexpr float kNoValue = std::numeric_limits<float>::quiet_NaN();

float milliseconds(Duration duration) {
  return std::chrono::duration<float, std::milli>(duration).count();
}

/// Returns a counter's rate per second, or NaN if the counter was reset.
float rate(std::uint64_t before, std::uint64_t now, Duration elapsed) {
  if (now < before || elapsed <= Duration::zero()) return kNoValue;
  const double seconds = std::chrono::duration<double>(elapsed).count();
  return static_cast<float>(static_cast<double>(now - before) / seconds);
}

/// Rounds to a multiple of 1/`scale` to keep the JSON small. Never rounds a positive value to 0.
Json rounded(float value, double scale) {
  if (std::isnan(value)) return nullptr;
  const double steps = std::round(static_cast<double>(value) * scale);
  const double clamped = value > 0 ? std::max(steps, 1.0) : 0;
  if (scale == 1) return static_cast<std::uint64_t>(clamped);
  return clamped / scale;
}

}  // namespace

void History::add_sample(MonoTime now, const GroupStatus& status) {
  const std::uint64_t before = last_++;
  const std::size_t at = index_of(last_);
  const Duration elapsed = before == 0 ? Duration::zero() : now - times_[index_of(before)];
  if (at == times_.size()) times_.emplace_back();
  times_[at] = now;
  constexpr Sample kAbsent{kNoValue, kNoValue, kNoValue, kNoValue};
  for (auto& [name, series] : series_) {
    series.samples.resize(times_.size(), kAbsent);
    series.samples[at] = kAbsent;
  }
  for (const TargetStatus& target : status.targets) {
    Series& series = series_[target.name];
    series.samples.resize(times_.size(), kAbsent);
    series.samples[at] = sample(series, target, elapsed);
    series.last_sample = last_;
    series.counts = target.counts;
  }
  drop_old_series();
}

History::Sample History::sample(const Series& series, const TargetStatus& target,
                                Duration elapsed) const {
  Sample result{.lag_ms = target.is_known ? milliseconds(target.lag) : kNoValue,
                .tasks = target.is_known ? static_cast<float>(target.tasks) : kNoValue,
                .bytes_per_second = kNoValue,
                .writes_per_second = kNoValue};
  if (series.last_sample == 0 || series.last_sample + 1 != last_) return result;
  result.bytes_per_second = rate(series.counts.bytes, target.counts.bytes, elapsed);
  result.writes_per_second = rate(series.counts.replicated, target.counts.replicated, elapsed);
  return result;
}

/// Drops series without samples, then the least recently seen series beyond `kMaxTargets`.
void History::drop_old_series() {
  std::erase_if(series_, [this](const auto& entry) {
    return last_ - entry.second.last_sample >= kMaxSamples;
  });
  while (series_.size() > kMaxTargets) {
    series_.erase(std::ranges::min_element(
        series_, {}, [](const auto& entry) { return entry.second.last_sample; }));
  }
}

Json History::series_json(const std::string& name, const Series& series,
                          std::uint64_t first) const {
  const auto column = [&](float Sample::* field, double scale) {
    Json values = Json::array();
    for (std::uint64_t number = first; number <= last_; ++number) {
      values.push_back(rounded(series.samples[index_of(number)].*field, scale));
    }
    return values;
  };
  return {{"name", name},
          {"lag_ms", column(&Sample::lag_ms, 1)},
          {"tasks", column(&Sample::tasks, 1)},
          {"bytes_per_second", column(&Sample::bytes_per_second, 1)},
          {"writes_per_second", column(&Sample::writes_per_second, 10)}};
}

Json History::to_json(std::uint64_t after, WallTime wall_now, MonoTime mono_now) const {
  using std::chrono::milliseconds;
  const std::uint64_t oldest = last_ < kMaxSamples ? 1 : last_ - kMaxSamples + 1;
  // A client that asks for samples after our newest has seen an earlier daemon run: send them all.
  const std::uint64_t first = after > last_ ? oldest : std::max(oldest, after + 1);
  Json at = Json::array();
  for (std::uint64_t number = first; number <= last_; ++number) {
    const WallTime then = wall_now - std::chrono::duration_cast<WallTime::duration>(
                                         mono_now - times_[index_of(number)]);
    at.push_back(std::chrono::duration_cast<milliseconds>(then.time_since_epoch()).count());
  }
  Json targets = Json::array();
  for (const auto& [name, series] : series_) targets.push_back(series_json(name, series, first));
  return {{"interval_ms", std::chrono::duration_cast<milliseconds>(kInterval).count()},
          {"last", last_},
          {"at_ms", std::move(at)},
          {"targets", std::move(targets)}};
}

}  // namespace godwit::daemon

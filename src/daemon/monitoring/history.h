#pragma once

#include <map>
#include <string>
#include <vector>

#include "daemon/common/json.h"
#include "godwit/status.h"
#include "world/world.h"

namespace godwit::daemon {

/// The last hour of per-target statistics for one group, for the console's charts. Kept only in
/// memory, at 16 bytes per target and sample; scrape `/metrics` for longer retention.
/// Use only on the main event loop.
class History {
 public:
  static constexpr Duration kInterval = std::chrono::seconds(5);
  static constexpr std::size_t kMaxSamples = 720;
  /// Maximum number of targets with samples, including targets removed within the last hour.
  static constexpr std::size_t kMaxTargets = 100;

  /// Adds a sample. Drops the oldest sample beyond `kMaxSamples`.
  void add_sample(MonoTime now, const GroupStatus& status);

  /// Returns the samples numbered above `after`, oldest first, as {"interval_ms", "last", "at_ms":
  /// [...], "targets": [{"name", "lag_ms": [...], ...}]}.
  ///
  /// A value is null if it was unknown or the store was not a target. A rate is also null for a
  /// target's first sample and after a counter reset. Timestamps are derived from `wall_now`, so
  /// they stay ordered and evenly spaced even if the clock was adjusted.
  [[nodiscard]] Json to_json(std::uint64_t after, WallTime wall_now, MonoTime mono_now) const;

 private:
  /// One measurement of one target. NaN means unknown.
  struct Sample {
    float lag_ms;
    float tasks;
    float bytes_per_second;
    float writes_per_second;
  };
  struct Series {
    std::vector<Sample> samples;    ///< same indexes as `times_`
    std::uint64_t last_sample = 0;  ///< number of the latest sample with this target
    TargetCounts counts;            ///< counters at that sample
  };

  /// Returns a sample's index in the ring buffer.
  static std::size_t index_of(std::uint64_t number) { return (number - 1) % kMaxSamples; }
  /// Computes a target's next sample, `elapsed` after the previous one.
  [[nodiscard]] Sample sample(const Series& series, const TargetStatus& target,
                              Duration elapsed) const;
  /// Returns the samples of one target from number `first` on.
  [[nodiscard]] Json series_json(const std::string& name, const Series& series,
                                 std::uint64_t first) const;
  void drop_old_series();

  std::uint64_t last_ = 0;       ///< number of the latest sample, counting from 1
  std::vector<MonoTime> times_;  ///< ring buffer of the sample times
  std::map<std::string, Series> series_;
};

}  // namespace godwit::daemon

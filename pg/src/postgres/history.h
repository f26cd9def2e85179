#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "world/time.h"

namespace godwit::postgres {

/// Samples of the primary's WAL position over time, used to convert a standby's position to lag.
///
///     t=0 s   primary at 100
///     t=1 s   primary at 100 (no writes)
///     t=2 s   primary at 300
///     A standby at 100 has all writes up to t=1 s; a standby at 200, up to about t=1.5 s.
///
/// Keeps at most `kMaxSamples` samples. When full, drops every second sample of the older half, so
/// the history spans any length of time and is most precise for the recent past.
class WalHistory {
 public:
  static constexpr std::size_t kMaxSamples = 1024;

  /// Adds a sample. Ignores it if time has not advanced or the position has gone backwards.
  void add(MonoTime when, std::uint64_t position);
  /// Drops the samples beyond `position`, where a new primary's timeline forked.
  void cut(std::uint64_t position);

  /// Returns the time up to which a standby at `position` has all writes, or nullopt if `position`
  /// precedes the first sample.
  [[nodiscard]] std::optional<MonoTime> time_at(std::uint64_t position) const;
  [[nodiscard]] bool is_empty() const { return samples_.empty(); }
  /// These three accessors require a non-empty history.
  [[nodiscard]] MonoTime first_time() const { return samples_.front().when; }
  [[nodiscard]] MonoTime last_time() const { return samples_.back().when; }
  [[nodiscard]] std::uint64_t last_position() const { return samples_.back().position; }

 private:
  struct Sample {
    MonoTime when;
    std::uint64_t position = 0;
  };
  void thin_out();

  std::vector<Sample> samples_;
};

}  // namespace godwit::postgres

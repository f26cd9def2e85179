#pragma once

#include <cstdint>

#include "godwit/status.h"
#include "world/time.h"

namespace godwit {

/// An exponential moving average of durations; a new sample has weight 1/8. Zero before any sample.
struct MovingAverage {
  Duration value{};
  void add(Duration sample) {
    value = value == Duration::zero() ? sample : value + (sample - value) / 8;
  }
};

/// Measures the total time during which at least one operation was in flight.
class BusyTime {
 public:
  void begin(MonoTime now) {
    if (in_flight_++ == 0) since_ = now;
  }
  void end(MonoTime now) {
    if (--in_flight_ == 0) completed_ += now - since_;
  }
  [[nodiscard]] Duration total(MonoTime now) const {
    return in_flight_ > 0 ? completed_ + (now - since_) : completed_;
  }

 private:
  std::size_t in_flight_ = 0;
  MonoTime since_{};
  Duration completed_{};
};

/// Group-wide counters, excluding the per-target counters.
struct GroupCounts {
  std::uint64_t writes_to_primary = 0;
  std::uint64_t writes_degraded = 0;
  std::uint64_t conflicts_resolved = 0;  ///< by an operator
  DurationHistogram write_time;
  DurationHistogram read_time;
  BusyTime copy_time;  ///< time spent copying objects to targets
};

}  // namespace godwit

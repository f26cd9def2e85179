#pragma once

#include <atomic>

#include "world/world.h"

namespace godwit {

/// The period during which no other node can own a shard, on this node's monotonic clock. A tenure
/// that has ended never resumes. Thread-safe.
class Tenure {
 public:
  /// `world` must outlive this object.
  Tenure(World& world, MonoTime until) : world_(world), until_(until) {}

  [[nodiscard]] bool is_valid() const { return world_.mono_now() < until_.load(); }
  void extend(MonoTime until) {
    MonoTime current = until_;
    if (world_.mono_now() < current) until_.compare_exchange_strong(current, until);
  }
  void end() { until_ = MonoTime::min(); }

  /// Reports that the owner cannot use the shard's store or catalog, so that Ownership looks for a
  /// node that can. Returns the time since the first of the consecutive reports.
  Duration report_failure() {
    const MonoTime now = world_.mono_now();
    MonoTime since = MonoTime::max();
    return failing_since_.compare_exchange_strong(since, now) ? Duration() : now - since;
  }
  void report_success() { failing_since_ = MonoTime::max(); }
  [[nodiscard]] bool is_failing() const { return failing_since_.load() != MonoTime::max(); }

 private:
  World& world_;
  std::atomic<MonoTime> until_;
  std::atomic<MonoTime> failing_since_ = MonoTime::max();
};

}  // namespace godwit

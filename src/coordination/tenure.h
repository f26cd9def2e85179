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

 private:
  World& world_;
  std::atomic<MonoTime> until_;
};

}  // namespace godwit

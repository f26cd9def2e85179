#pragma once

#include <atomic>
#include <map>
#include <mutex>
#include <string>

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

  /// Reports that the owner cannot use a store or catalog of `group`, so that Ownership looks for a
  /// node that can. Returns the time since the first of that group's consecutive reports.
  Duration report_failure(const std::string& group) {
    const std::scoped_lock lock(mutex_);
    const MonoTime now = world_.mono_now();
    return now - failing_since_.try_emplace(group, now).first->second;
  }
  void report_success(const std::string& group) {
    const std::scoped_lock lock(mutex_);
    failing_since_.erase(group);
  }
  [[nodiscard]] bool is_failing() const {
    const std::scoped_lock lock(mutex_);
    return !failing_since_.empty();
  }

 private:
  World& world_;
  std::atomic<MonoTime> until_;
  mutable std::mutex mutex_;
  std::map<std::string, MonoTime> failing_since_;  ///< by group; guarded by `mutex_`
};

}  // namespace godwit

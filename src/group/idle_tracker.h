#pragma once

#include <optional>

#include "catalog/tables.h"
#include "world/time.h"

namespace godwit::group {

/// Decides when a store is idle, and how often an idle store is checked (decision 0042). A store is
/// idle after a minute without a client request and without a change of its catalog.
class IdleTracker {
 public:
  static constexpr Duration kIdleAfter = std::chrono::minutes(1);
  static constexpr Duration kWriteProbeInterval = std::chrono::minutes(5);
  static constexpr Duration kPingInterval = std::chrono::seconds(30);
  /// The factor by which `health_check_interval` grows while `is_watched_by_pings`.
  static constexpr int kCheckSlowdown = 5;

  /// Records that a client request is using the store.
  void record_use(MonoTime now) {
    last_use_ = now;
    last_write_probe_.reset();
  }
  /// Records the end of the store's change feed. A new position counts as use.
  void record_feed_end(MonoTime now, catalog::FeedPosition end) {
    if (feed_end_ != end) record_use(now);
    feed_end_ = end;
  }
  void record_ping(MonoTime now) { last_ping_ = now; }
  /// Records the result of `announce_idle`, the write probe of an idle store.
  void record_write_probe(MonoTime now, const Result<void>& announced) {
    last_write_probe_ = now;
    is_announced_ = announced.has_value();
  }

  [[nodiscard]] bool is_write_probe_due(MonoTime now) const {
    if (last_write_probe_) return now >= *last_write_probe_ + kWriteProbeInterval;
    return feed_end_ && now >= last_use_ + kIdleAfter;
  }
  /// Returns true if the store is idle and was pinged within `kPingInterval`.
  [[nodiscard]] bool may_skip_ping(MonoTime now) const {
    return last_write_probe_ && is_announced_ && now < last_ping_ + kPingInterval;
  }
  /// Returns true if the store is idle, and regular pings would reveal an outage.
  [[nodiscard]] bool is_watched_by_pings(MonoTime now) const {
    return may_skip_ping(now - kPingInterval);
  }

 private:
  std::optional<catalog::FeedPosition> feed_end_;
  MonoTime last_use_{};
  MonoTime last_ping_{};
  std::optional<MonoTime> last_write_probe_;  ///< absent: none since the last use
  bool is_announced_ = false;
};

}  // namespace godwit::group

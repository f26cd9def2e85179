#pragma once

#include <algorithm>
#include <optional>

#include "catalog/tables.h"
#include "store/capabilities.h"
#include "world/time.h"

namespace godwit::group {

/// Decides how often a store is checked, because a service may bill each check (decisions 0042 and
/// 0079). A *use* is a client request or a change of the store's catalog.
///
/// - A store is *busy* for a minute after its start, a failed ping, or a run of frequent uses. Any
///   use makes a directory or RocksDB busy, because their checks are free.
/// - Otherwise the store is *quiet*, and is pinged rarely.
/// - A quiet store is *idle* after a minute without any use. Its marker is then read rarely too.
class IdleTracker {
 public:
  static constexpr Duration kIdleAfter = std::chrono::minutes(1);
  static constexpr Duration kWriteProbeInterval = std::chrono::minutes(5);
  static constexpr Duration kPingInterval = std::chrono::seconds(30);
  /// A quiet store gets a ping or a new marker at least this often. Exceeds the default
  /// `health_check_interval`, so that a store that gets a marker with each check needs no pings.
  static constexpr Duration kMaxPause = std::chrono::seconds(35);
  /// The factor by which `health_check_interval` grows while `is_watched_by_pings`.
  static constexpr int kCheckSlowdown = 5;

  IdleTracker() = default;
  explicit IdleTracker(const Capabilities& store) : is_embedded_(store.no_late_writes) {}

  /// Records that a client request is using the store.
  void record_use(MonoTime now) {
    if (now > last_use_ + kMaxGapInRun) run_start_ = now;
    last_use_ = now;
    if (is_embedded_ || now >= run_start_ + kBusyRun) make_busy(now);
  }
  /// Records the end of the store's change feed. A new position counts as use.
  void record_feed_end(MonoTime now, catalog::FeedPosition end) {
    if (!feed_end_) make_busy(now);
    if (feed_end_ != end) record_use(now);
    feed_end_ = end;
  }
  /// Restores the frequent checks for a minute.
  void make_busy(MonoTime now) {
    last_busy_ = now;
    last_write_probe_.reset();
  }
  void record_ping(MonoTime now) { next_ping_ = std::max(next_ping_, now + kPingInterval); }
  /// Records that the store has received a new marker since `begun`. Like a ping, a marker shows
  /// that the store works, and tells a starting process that the store is in use.
  void record_marker(MonoTime begun) {
    if (is_quiet() && is_pinged()) next_ping_ = std::max(next_ping_, begun + kMaxPause);
  }
  /// Records the result of `announce_idle`, the write probe of a store that is not busy.
  void record_write_probe(MonoTime now, const Result<void>& announced) {
    last_write_probe_ = now;
    is_announced_ = announced.has_value();
  }

  [[nodiscard]] bool is_write_probe_due(MonoTime now) const {
    if (last_write_probe_) return now >= *last_write_probe_ + kWriteProbeInterval;
    return feed_end_ && now >= last_busy_ + kIdleAfter;
  }
  /// Returns true if the store is quiet, and a service may bill its checks.
  [[nodiscard]] bool saves_requests() const { return is_quiet() && !is_embedded_; }
  /// Returns true if the store is quiet, and the next ping is not due.
  [[nodiscard]] bool may_skip_ping(MonoTime now) const { return is_quiet() && now < next_ping_; }
  /// Returns true if the store is idle, and regular pings would reveal an outage.
  [[nodiscard]] bool is_watched_by_pings(MonoTime now) const {
    return now >= last_use_ + kIdleAfter && may_skip_ping(now - kPingInterval);
  }

 private:
  /// Exceeds the interval at which Maintenance calls `record_feed_end`.
  static constexpr Duration kMaxGapInRun = std::chrono::seconds(7);
  static constexpr Duration kBusyRun = std::chrono::seconds(10);

  [[nodiscard]] bool is_quiet() const { return last_write_probe_ && is_announced_; }
  /// Returns false in a group without a primary.
  [[nodiscard]] bool is_pinged() const { return next_ping_ != MonoTime(); }

  bool is_embedded_ = false;
  std::optional<catalog::FeedPosition> feed_end_;
  MonoTime last_use_{};
  MonoTime run_start_{};  ///< the first of the uses that have followed each other closely
  MonoTime last_busy_{};
  MonoTime next_ping_{};
  std::optional<MonoTime> last_write_probe_;  ///< absent: none since the store was busy
  bool is_announced_ = false;
};

}  // namespace godwit::group

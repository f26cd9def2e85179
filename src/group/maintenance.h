#pragma once

#include <set>

#include "group/startup_check.h"
#include "group/status_reporter.h"

namespace godwit::group {

/// A group's periodic work: health checks, tombstone collection, scrubs, events about the status,
/// and the expiry of conflict losers and older versions. A step that fails is recorded in the
/// FailureLog and repeated in the next round. Thread safety: engine executor only.
class Maintenance {
 public:
  /// Maximum interval between full scans of a store, which detect external deletes.
  static constexpr Duration kScanInterval = std::chrono::hours(24);

  /// The work runs in `tasks` until `context` is cancelled. All arguments must outlive this object.
  Maintenance(ReplicaSet& replicas, StatusReporter& reporter, Events& events, TaskGroup& tasks,
              const Context& context)
      : replicas_(replicas),
        reporter_(reporter),
        events_(events),
        tasks_(tasks),
        context_(context) {}

  /// Starts all tasks. Clients can use a store only after its first health check, and that check
  /// waits until `startup` has verified that the catalogs are not outdated.
  void start(StartupCheck& startup);
  /// Starts the periodic work for a store added after `start`, until the store is removed.
  void add(Member& member);

 private:
  [[nodiscard]] asio::awaitable<void> verify_then_maintain(StartupCheck& startup);
  [[nodiscard]] asio::awaitable<void> maintain(Member& member);
  [[nodiscard]] asio::awaitable<void> scan(Member& member, MonoTime& next_scan);
  [[nodiscard]] asio::awaitable<void> fill_holes(Member& member, std::size_t& reachable);
  [[nodiscard]] asio::awaitable<void> scrub(Member& member);
  [[nodiscard]] asio::awaitable<void> check_late_writes(Member& member);
  [[nodiscard]] asio::awaitable<void> check_late_writes_until(Member& member, CancelToken verified);
  [[nodiscard]] asio::awaitable<void> check_health(Member& member);
  [[nodiscard]] asio::awaitable<void> probe_if_idle(Member& member);
  [[nodiscard]] asio::awaitable<void> watch_status();
  [[nodiscard]] asio::awaitable<void> expire_conflicts();
  [[nodiscard]] asio::awaitable<void> collect_garbage();
  [[nodiscard]] asio::awaitable<void> count_conflicts();
  [[nodiscard]] asio::awaitable<void> expire_versions();

  ReplicaSet& replicas_;
  StatusReporter& reporter_;
  Events& events_;
  TaskGroup& tasks_;
  const Context& context_;
  World& world_ = context_.world();
  const GroupOptions& options_ = replicas_.options();
  FailureLog& failures_ = replicas_.failures();
  std::set<const Member*> maintained_;  ///< members whose `maintain` is running or will be started
};

}  // namespace godwit::group

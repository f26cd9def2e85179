#pragma once

#include <array>
#include <memory>
#include <string>
#include <vector>

#include "config/config.h"
#include "daemon/changes/change_queue.h"
#include "node/calls/host.h"
#include "world/real/directory_watch.h"

namespace godwit::daemon {

/// Delays before each attempt to see, in the store, a change that a webhook reported. Several are
/// needed, because some S3 services send the notification before the change is visible.
using CheckDelays = std::array<Duration, 3>;
inline constexpr CheckDelays kCheckDelays{Duration::zero(), std::chrono::seconds(1),
                                          std::chrono::seconds(10)};

/// Detects and imports external changes on a group's current and configured primary, or on all
/// local stores if the group has no primary. Uses webhooks, inotify (for directories) and scans. A
/// scan at startup finds the changes made while the daemon was down. Use only on the main event
/// loop.
class ChangeDetector {
 public:
  /// Starts detecting. `host` must be open and must outlive this object.
  ChangeDetector(World& world, node::Host& host, config::DetectConfig config,
                 std::shared_ptr<LogSink> log, const CheckDelays& delays = kCheckDelays);
  ChangeDetector(ChangeDetector&&) = delete;

  /// Queues keys that may have changed; the store need not reflect the changes yet.
  /// Errors: throttled (with a retry delay) if the queue is full; unavailable after `stop`.
  [[nodiscard]] Result<void> offer(std::vector<Change> changes);
  /// Registers a new store, so that it can be watched if it becomes primary.
  void add_store(const std::string& name, const StoreSpec& spec) { config_.places[name] = spec; }
  /// Returns the last scan error if the last two scans were both incomplete, otherwise "".
  [[nodiscard]] std::string last_scan_error() const { return fails_repeatedly_ ? scan_error_ : ""; }
  /// Starts no further work. The scan at the next startup finds the changes that are still queued.
  void stop();
  /// Waits for running key checks and scans, which closing the group cancels. Await this after
  /// `stop` and before destruction.
  [[nodiscard]] asio::awaitable<void> join() { return tasks_.join(); }

 private:
  /// The state of the inotify watch on one directory store.
  struct Watch {
    std::string store;         ///< name of the watched store; empty: the primary after a failover
    bool needs_scans = false;  ///< inotify does not cover the whole tree
  };

  void on_primary_moved();
  [[nodiscard]] asio::awaitable<void> check_loop();
  [[nodiscard]] asio::awaitable<void> check(Change change);
  void follow_up(Change change, const Result<ExternalChange>& found);
  void request_scan();
  [[nodiscard]] asio::awaitable<void> scan_loop();
  /// Returns the usual time between scans for external changes, or 0 if they run only on request.
  [[nodiscard]] Duration scan_interval() const;
  /// Like `scan_interval`, but retries sooner, with backoff, after an incomplete scan.
  [[nodiscard]] Duration delay_after(const Result<ScanReport>& report);
  void record_scan(const Result<ScanReport>& report);
  [[nodiscard]] asio::awaitable<void> watch_loop(Watch watch);
  /// Returns null if the store cannot be watched at present.
  [[nodiscard]] asio::awaitable<std::unique_ptr<DirectoryWatch>> open_watch(Watch& watch);
  /// Queues the changed keys until `context` ends or the directory must be reopened.
  [[nodiscard]] asio::awaitable<void> read_watch(const Context& context, Watch& watch,
                                                 DirectoryWatch& directory);
  void fall_back_to_scans(Watch& watch, const std::string& reason);

  node::Host& host_;
  config::DetectConfig config_;
  const CheckDelays delays_;
  std::shared_ptr<LogSink> log_;
  CancelSource stopped_;
  const Context context_;  ///< cancelled by `stop`
  ChangeQueue queue_;
  std::size_t checks_ = 0;  ///< key checks in flight
  ConditionVariable check_ended_;
  bool is_scan_due_ = false;
  ConditionVariable scan_requested_;
  std::string scan_error_;         ///< error of the last scan
  bool fails_repeatedly_ = false;  ///< the last two scans both failed
  Duration backoff_{};
  CancelSource primary_moved_;  ///< cancelled and replaced whenever the primary changes
  int partial_watches_ = 0;     ///< number of watches with `needs_scans` set
  std::uint64_t handler_ = 0;
  TaskGroup tasks_;
};

}  // namespace godwit::daemon

#pragma once

#include <array>
#include <atomic>
#include <condition_variable>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "config/config.h"
#include "daemon/change_queue.h"
#include "godwit/replicated_store.h"
#include "world/real/directory_watch.h"
#include "world/real/real_thread.h"

namespace godwit::daemon {

/// Delays before each check of a key named in a webhook. Checks stop once a change is seen. Some
/// services notify before a change takes effect, and others are slow to make it visible.
using CheckDelays = std::array<Duration, 3>;
inline constexpr CheckDelays kCheckDelays{Duration::zero(), std::chrono::seconds(1),
                                          std::chrono::seconds(10)};

/// Detects and imports external changes on a group's primary, or on all local stores if the group
/// has no primary. Uses webhooks, inotify (for directories) and scans. A scan at startup finds the
/// changes made while the daemon was down. Thread-safe; runs its own threads.
class Changes {
 public:
  /// `store` must outlive this object, and must be closed first to cancel in-flight work.
  Changes(World& world, ReplicatedStore& store, const DetectConfig& config,
          std::shared_ptr<LogSink> log, const CheckDelays& times = kCheckDelays);
  Changes(Changes&&) = delete;
  ~Changes();

  /// Queues keys that may have changed; the store need not reflect the changes yet.
  /// Errors: throttled (with a retry delay) if the queue is full.
  [[nodiscard]] Result<void> offer(std::vector<Change> heard);
  /// Registers a new store, so that it can be watched if it becomes primary.
  void add_store(const std::string& name, const StoreSpec& place);
  /// Returns the last scan error if the last two scans were both incomplete, otherwise "".
  [[nodiscard]] std::string trouble();
  /// Starts no further work. The scan at the next startup finds the changes that are still queued.
  void stop();

 private:
  /// An inotify watch on one directory store, owned by one thread.
  struct Watch {
    std::string store;  ///< empty: follow the current primary
    std::unique_ptr<DirectoryWatch> directory = {};
    bool needs_scans = false;  ///< inotify does not cover the whole tree
  };

  void import_all();
  void looked(Change change, const Result<ExternalChange>& found);
  void follow_up(Change change, const Result<ExternalChange>& found);
  void scan_all();
  /// Returns the delay before the next scan, backing off after an incomplete one.
  [[nodiscard]] Duration until_next(const Result<ScanReport>& report);
  void log_scan(const Result<ScanReport>& report) const;
  void record_scan_error(const Result<ScanReport>& report);
  [[nodiscard]] Duration interval() const;
  void ask_for_scan();
  void watch_all(const std::string& store);
  void watch_once(Watch& watch);
  [[nodiscard]] std::optional<StoreSpec> place_of(const std::string& store);
  [[nodiscard]] bool open_watch(Watch& watch);
  void fall_back_to_scans(Watch& watch, const std::string& why);
  void queue_events(Watch& watch, const DirectoryWatch::Changes& seen);
  /// Sleeps for `duration`. Returns false if stopped.
  [[nodiscard]] bool pause(Duration duration);

  ReplicatedStore& store_;
  const DetectConfig config_;
  const CheckDelays times_;
  std::shared_ptr<LogSink> log_;
  ChangeQueue queue_;
  std::mutex mutex_;
  std::condition_variable changed_;
  bool stopped_ = false;
  std::size_t looks_ = 0;  ///< key checks in flight
  bool scan_wanted_ = true;
  std::string trouble_;                      ///< error of the last scan
  bool lasts_ = false;                       ///< the last two scans both failed
  std::map<std::string, StoreSpec> places_;  ///< the group's stores, by name
  Duration after_failure_{};
  std::atomic<bool> moved_ = false;  ///< the primary changed after the watch was opened
  std::atomic<int> blind_ = 0;       ///< number of watches with `needs_scans` set
  std::uint64_t handler_ = 0;
  std::vector<RealThread> threads_;
};

}  // namespace godwit::daemon

#pragma once

#include <array>
#include <atomic>
#include <condition_variable>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "godwit/replicated_store.h"
#include "service/change_queue.h"
#include "service/config.h"
#include "world/real/directory_watch.h"
#include "world/real/real_thread.h"

namespace godwit::service {

/// The pauses before each look at a key that a service has named, until one shows something new:
/// some report a change before it has taken effect, others are slow to show it.
using LookTimes = std::array<Duration, 3>;
inline constexpr LookTimes kLookTimes{Duration::zero(), std::chrono::seconds(1),
                                      std::chrono::seconds(10)};

/// Hears of what others write to the primary of a group, or to each of this node's stores where all
/// take writes, and has it imported: from webhooks, from the kernel where a store is a directory,
/// and by scans. One scan at the start finds what happened while nobody listened.
/// Concurrency: any thread; it has some of its own.
class Changes {
 public:
  /// `store` outlives this, and is closed before this is destroyed: that ends what is under way.
  Changes(World& world, ReplicatedStore& store, const DetectConfig& config,
          std::shared_ptr<LogSink> log, const LookTimes& times = kLookTimes);
  Changes(Changes&&) = delete;
  ~Changes();

  /// Keys at which something may have happened, which the store may not show yet.
  /// Failure: throttled, with a pause, when too many wait.
  [[nodiscard]] Result<void> offer(std::vector<Change> heard);
  /// A store more that may become primary one day.
  void add_place(const std::string& name, const StoreSpec& place);
  /// Why not all is heard of: what broke off the last two scans; empty: all is well.
  [[nodiscard]] std::string trouble();
  /// Nothing is begun any more; what waits is found by the scan of the next start.
  void stop();

 private:
  /// One directory that the kernel watches, of one thread.
  struct Watch {
    std::string store;  ///< "": whichever is the primary
    std::unique_ptr<DirectoryWatch> directory = {};
    bool is_blind = false;  ///< the kernel does not report all of it
  };

  void import_all();
  void looked(Change change, const Result<ExternalChange>& found);
  void follow_up(Change change, const Result<ExternalChange>& found);
  void scan_all();
  /// How long until the next scan, after one that ended so.
  [[nodiscard]] Duration until_next(const Result<ScanReport>& report);
  void log_scan(const Result<ScanReport>& report) const;
  void note_trouble(const Result<ScanReport>& report);
  [[nodiscard]] Duration interval() const;
  void ask_for_scan();
  void watch_all(const std::string& store);
  void watch_once(Watch& watch);
  [[nodiscard]] std::optional<StoreSpec> place_of(const std::string& store);
  [[nodiscard]] bool open_watch(Watch& watch);
  void go_blind(Watch& watch, const std::string& why);
  void heed(Watch& watch, const DirectoryWatch::Changes& seen);
  /// False once it is stopped.
  [[nodiscard]] bool pause(Duration duration);

  ReplicatedStore& store_;
  const DetectConfig config_;
  const LookTimes times_;
  std::shared_ptr<LogSink> log_;
  ChangeQueue queue_;
  std::mutex mutex_;
  std::condition_variable changed_;
  bool stopped_ = false;
  std::size_t looks_ = 0;  ///< under way
  bool scan_wanted_ = true;
  std::string trouble_;                      ///< of the last scan
  bool lasts_ = false;                       ///< the one before it broke off too
  std::map<std::string, StoreSpec> places_;  ///< of the group's stores, by name
  Duration after_failure_{};
  std::atomic<bool> moved_ = false;  ///< the primary, since the watch was opened
  std::atomic<int> blind_ = 0;       ///< watches that are
  std::uint64_t handler_ = 0;
  std::vector<RealThread> threads_;
};

}  // namespace godwit::service

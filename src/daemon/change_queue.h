#pragma once

#include <condition_variable>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <unordered_map>

#include "base/result.h"
#include "world/world.h"

namespace godwit::daemon {

/// How to interpret a key that is missing from the store.
enum class Absence : std::uint8_t {
  is_removal,
  removed_on_last_check,  ///< both a write and a deletion were reported; the last check decides
  never_removal           ///< only writes were reported, and they may not be visible yet
};

/// A key that was reported as changed externally.
struct Change {
  std::string key;
  Absence absence = Absence::is_removal;
  /// Remaining rechecks after the next check, used while the change is not yet visible.
  std::size_t rechecks_left = 0;
  std::optional<std::string> etag{};  ///< see ChangeHint
};

/// A bounded, deduplicating delay queue of keys to check for external changes. Thread-safe.
class ChangeQueue {
 public:
  static constexpr std::size_t kMaxQueued = 100'000;
  /// At this queue length rechecks are dropped, in favour of keys that have not been checked yet.
  static constexpr std::size_t kFlood = kMaxQueued / 2;

  explicit ChangeQueue(World& world) : world_(world) {}

  /// Schedules the keys for checking after the delay `in`. A key that is already queued gets the
  /// earlier of the two times. Queues all or none. Errors: throttled (with a retry delay) if full.
  [[nodiscard]] Result<void> offer(std::span<const Change> changes, Duration in);
  /// Requeues a key returned by `take`, ignoring the size limit.
  void put_back(Change change, Duration in);
  /// Blocks until a key is due. Returns nullopt after stop().
  [[nodiscard]] std::optional<Change> take();
  void stop();
  [[nodiscard]] std::size_t size();

 private:
  using Waiting = std::multimap<MonoTime, Change>;

  void add(Change change, MonoTime at);

  World& world_;
  std::mutex mutex_;
  std::condition_variable changed_;
  Waiting waiting_;
  std::unordered_map<std::string, Waiting::iterator> keys_;
  bool stopped_ = false;
};

}  // namespace godwit::daemon

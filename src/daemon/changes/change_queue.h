#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <unordered_map>

#include "base/enum_names.h"
#include "base/result.h"
#include "world/condition.h"

namespace godwit::daemon {

/// How to interpret a key that is missing from the store.
enum class Absence : std::uint8_t {
  is_removal,
  removed_on_last_check,  ///< both a write and a deletion were reported; deleted if still missing
  never_removal           ///< only writes were reported, and they may not be visible yet
};
BOOST_DESCRIBE_ENUM(Absence, is_removal, removed_on_last_check, never_removal)

/// A key that was reported as changed externally.
struct Change {
  std::string key;
  Absence absence = Absence::is_removal;
  /// Remaining rechecks after the next check, used while the change is not yet visible.
  std::size_t rechecks_left = 0;
  std::optional<std::string> etag{};  ///< the ETag in the change notification
};

/// A bounded, deduplicating delay queue of keys to check for external changes.
/// Use only on the main event loop.
class ChangeQueue {
 public:
  static constexpr std::size_t kMaxQueued = 100'000;
  /// From this queue length on, repeat checks of a key are dropped to make room for new keys.
  static constexpr std::size_t kFlood = kMaxQueued / 2;

  explicit ChangeQueue(World& world) : world_(world) {}

  /// Schedules the keys for checking after `delay`. A key that is already queued gets the
  /// earlier of the two times. Queues all or none. Errors: throttled (with a retry delay) if full.
  [[nodiscard]] Result<void> offer(std::span<const Change> changes, Duration delay);
  /// Requeues a key returned by `take`, ignoring the size limit.
  void put_back(Change change, Duration delay);
  /// Waits until a key is due, and removes it. Errors: those of `context`.
  [[nodiscard]] Task<Change> take(const Context& context);
  [[nodiscard]] std::size_t size() const { return keys_.size(); }

 private:
  using Schedule = std::multimap<MonoTime, Change>;

  void add(Change change, MonoTime due);

  World& world_;
  ConditionVariable changed_;
  Schedule schedule_;
  std::unordered_map<std::string, Schedule::iterator> keys_;
};

}  // namespace godwit::daemon

#pragma once

#include <deque>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "daemon/common/json.h"
#include "godwit/events.h"
#include "world/disk.h"
#include "world/world.h"

namespace godwit::daemon {

/// Persists a group's recent events, except `write_replicated`, across restarts. Thread-safe.
class EventRecord {
 public:
  // Separate limits per category, so that a flood of conflicts or a flapping region cannot push out
  // the record of a failover.
  static constexpr std::size_t kMaxKeyEvents = 200;      ///< events about one object
  static constexpr std::size_t kMaxPrimaryEvents = 200;  ///< primary changes and failed failovers
  static constexpr std::size_t kMaxOtherEvents = 600;

  /// `directory` must exist before `append` is called.
  EventRecord(World& world, const std::string& directory)
      : world_(world), path_(directory + "/events") {}

  /// Loads the saved events, if any, skipping unparsable lines. Fails on a disk error.
  [[nodiscard]] Result<void> load();
  /// Records an event, ignoring duplicates and `write_replicated`. Does not call fsync, so a power
  /// failure may lose recent events. On a disk error, the event is still kept in memory.
  [[nodiscard]] Result<void> append(const Event& event);
  /// Returns the events in API format, oldest first.
  [[nodiscard]] std::vector<Json> all() const;

 private:
  /// Drops the events beyond the limits and replaces the file. Requires `mutex_`.
  [[nodiscard]] Result<void> rewrite();

  World& world_;
  const std::string path_;
  mutable std::mutex mutex_;
  std::deque<Json> events_;     ///< sorted by event number
  std::unique_ptr<File> file_;  ///< one event per line; null until the first `rewrite`
  Bytes file_size_ = 0;
  std::size_t line_count_ = 0;
};

}  // namespace godwit::daemon

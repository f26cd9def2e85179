#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "godwit/events.h"
#include "service/json.h"
#include "world/disk.h"
#include "world/world.h"

namespace godwit::service {

/// What has happened to a group, over restarts: its last events but those of writes that arrived.
/// They are in a file too.
/// Concurrency: any thread.
class EventRecord {
 public:
  // Kept of each kind, so that a thousand conflicts push out no failover, nor does a region that
  // comes and goes.
  static constexpr std::size_t kMostOfKeys = 200;
  static constexpr std::size_t kMostOfMoves = 200;  ///< of the primary, and why there was none
  static constexpr std::size_t kMostOfOthers = 600;

  /// `directory` must be there when the first event is noted.
  EventRecord(World& world, const std::string& directory)
      : world_(world), path_(directory + "/events") {}

  /// What was kept before this process began; fine where there is nothing. Lines that cannot be
  /// read are left out. Failure: the disk's; then nothing is known of any.
  [[nodiscard]] Result<void> load();
  /// Keeps one more, if it is of those and not known yet. The file may lose it when the machine
  /// loses power. Failure: the disk's; it is known until the process ends all the same.
  [[nodiscard]] Result<void> note(const Event& event);
  /// As the API has events, the oldest first.
  [[nodiscard]] std::vector<Json> all() const;

 private:
  [[nodiscard]] Result<void> rewrite();

  World& world_;
  const std::string path_;
  mutable std::mutex mutex_;
  std::deque<Json> kept_;  ///< by number
  std::unique_ptr<File> file_;
  Bytes size_ = 0;         ///< of the file
  std::size_t lines_ = 0;  ///< the same
};

}  // namespace godwit::service

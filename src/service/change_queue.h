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

namespace godwit::service {

/// What it says that a store has no such key.
enum class Absence : std::uint8_t {
  is_removal,
  is_so_far,     ///< a write and a removal were heard of, in any order: the last look decides
  is_no_removal  ///< only writes were heard of, which the store may not show yet
};

/// A key that somebody says has changed.
struct Change {
  std::string key;
  Absence absence = Absence::is_removal;
  /// After the next one, as long as they show nothing new: it may not be so yet.
  std::size_t looks_left = 0;
  std::optional<std::string> etag{};  ///< see ChangeHint
};

/// Keys that somebody says have changed, each once, until it is looked at. Bounded.
/// Concurrency: any thread.
class ChangeQueue {
 public:
  static constexpr std::size_t kMost = 100'000;
  /// While so many wait, none is kept for another look: in a flood those that are yet to be looked
  /// at go first.
  static constexpr std::size_t kFlood = kMost / 2;

  explicit ChangeQueue(World& world) : world_(world) {}

  /// To be looked at in so long; one that waits already, as soon as either says. All or none.
  /// Failure: throttled, with a pause, where there is no room.
  [[nodiscard]] Result<void> offer(std::span<const Change> changes, Duration in);
  /// The same of one that was taken; it finds room always.
  void put_back(Change change, Duration in);
  /// Waits for a key whose time has come; nothing once it is stopped.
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

}  // namespace godwit::service

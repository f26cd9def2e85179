#pragma once

#include <cstddef>
#include <functional>

#include "base/bytes.h"
#include "world/world.h"

namespace godwit {

/// Decides how many operations of one background job, such as copies or deletes, run concurrently.
///
/// The window doubles while more operations in flight do not slow each other down, so throughput
/// does not depend on the round trip. It shrinks when operations take more than 1.5 times as long
/// as without load. The job therefore keeps every queue that it shares with clients short: for a
/// link, a disk, the CPU, or the adaptive limit of a store that throttles. This is the rule of TCP
/// Vegas (decision 0040). Thread safety: event loop thread only.
class Window {
 public:
  static constexpr std::size_t kMinSize = 16;
  static constexpr std::size_t kMaxSize = 768;
  /// A streamed object buffers at most this much. Larger objects never make a window grow.
  static constexpr Bytes kMaxBuffer = 512 * kKiB;
  /// Beyond its minimum size, a window admits no operation while this much may be buffered.
  static constexpr Bytes kBudget = 32 * kMiB;

  /// Returns the maximum size of a window: `kMaxSize`, unless the process may open few files.
  [[nodiscard]] static std::size_t max_size(World& world);

  /// The window starts at `min_size`, and is smaller only while operations take over 10 seconds.
  explicit Window(World& world, std::size_t min_size = kMinSize)
      : world_(world), min_size_(min_size), size_(min_size) {}

  /// An operation in flight.
  struct Slot {
    MonoTime begun;
    Bytes size = 0;
  };
  [[nodiscard]] bool has_room() const;
  /// Records the start of an operation that moves `size` bytes. Pass the result to `end`.
  [[nodiscard]] Slot begin(Bytes size);
  void end(const Slot& slot, const Result<void>& result);
  [[nodiscard]] std::size_t size() const { return size_; }

  /// Returns true if an operation in flight may have been refused because the window has grown.
  [[nodiscard]] bool is_overload(const Error& error) const {
    return error.code() == Code::throttled && in_flight_ > min_size_;
  }

  /// Awaits `work(i)` for each `i` below `count`, and starts the calls in order. `size_of(i)` is
  /// the number of bytes that a call may move. Repeats a call whose error `is_overload`. After
  /// another error, starts no further call, waits for the calls in flight, and returns the first
  /// error. Concurrent callers share the window.
  [[nodiscard]] Task<void> for_each(std::size_t count, std::function<Task<void>(std::size_t)> work,
                                    std::function<Bytes(std::size_t)> size_of = {});

 private:
  /// The measurements since the last resize. A round ends after `size_` operations.
  struct Round {
    std::size_t ended = 0;
    std::size_t succeeded = 0;
    Duration elapsed{};     ///< the sum over the successful operations
    bool was_full = false;  ///< the window, and not a lack of work, has limited the job
    bool was_refused = false;
  };
  void resize(const Round& round);

  World& world_;
  const std::size_t min_size_;
  std::size_t size_;
  std::size_t in_flight_ = 0;
  Bytes buffered_ = 0;
  Duration unloaded_{};  ///< the lowest mean duration since the window last had its minimum size
  Round round_;
};

}  // namespace godwit

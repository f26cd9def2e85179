#pragma once

#include <algorithm>
#include <cstddef>
#include <functional>
#include <thread>
#include <utility>

namespace godwit {

/// A thread that is joined on destruction. The work must not throw, and must finish by the time of
/// destruction or soon after.
class RealThread {
 public:
  RealThread() = default;
  explicit RealThread(std::move_only_function<void()> work) : thread_(std::move(work)) {}
  RealThread(RealThread&&) noexcept = default;
  RealThread& operator=(RealThread&&) noexcept = default;
  ~RealThread() { join(); }

  /// Returns the number of hardware threads, at least 1.
  [[nodiscard]] static std::size_t hardware_threads() {
    return std::max<std::size_t>(std::thread::hardware_concurrency(), 1);
  }
  /// Waits for the work to finish. Must not be called from this thread.
  void join() {
    if (thread_.joinable()) thread_.join();
  }
  /// Runs `work` on a detached thread. The work may never finish, so it must own all its data.
  static void spawn_detached(std::move_only_function<void()> work) {
    std::thread(std::move(work)).detach();
  }
  /// Returns true if called on this thread.
  [[nodiscard]] bool is_current() const { return thread_.get_id() == std::this_thread::get_id(); }

 private:
  std::thread thread_;
};

}  // namespace godwit

#pragma once

#include <atomic>
#include <condition_variable>
#include <functional>
#include <mutex>
#include <thread>
#include <vector>

namespace godwit::python {

/// Runs completion callbacks on a dedicated thread, so that the engine never waits for the GIL. One
/// acquisition of the GIL serves all queued callbacks.
/// Concurrency: call `add` from any thread, without the GIL.
class CallbackQueue {
 public:
  using Answer = std::move_only_function<void()>;  ///< called and destroyed with the GIL held

  CallbackQueue() : thread_([this] { work(); }) {}
  CallbackQueue(CallbackQueue&&) = delete;
  /// Runs the remaining callbacks. The caller must not hold the GIL.
  ~CallbackQueue();
  void add(Answer answer);
  /// Waits up to five seconds for the queued callbacks. The caller must not hold the GIL.
  void flush();

  /// Returns true if any queue of this process has a callback that has not finished.
  [[nodiscard]] static bool has_unfinished() { return unfinished_ > 0; }
  /// Call in a forked child, which never runs the parent's callbacks.
  static void forget_unfinished() { unfinished_ = 0; }

 private:
  void work();

  static inline std::atomic<std::size_t> unfinished_ = 0;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::vector<Answer> waiting_;
  bool ends_ = false;
  std::thread thread_;
};

}  // namespace godwit::python

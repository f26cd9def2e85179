#pragma once

#include <functional>

namespace godwit {

/// The second interface of a `World` that has real threads. A simulation has no threads that could
/// run out, so `Bulkhead` uses `World::post_blocking` there.
class DedicatedThreads {
 public:
  virtual ~DedicatedThreads() = default;
  /// Starts `work` immediately, on a thread that is idle or new. The caller limits its own jobs.
  virtual void post_dedicated(std::move_only_function<void()> work) = 0;
  /// Queues `work`, which must not block, for the I/O threads (io_threads.h), in FIFO order.
  virtual void post_io(std::move_only_function<void()> work) = 0;
};

}  // namespace godwit

#pragma once

#include <semaphore.h>

#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <vector>

#include "world/real/real_thread.h"

namespace godwit {

/// A thread pool for blocking work. Threads start on demand. The most recently active idle thread
/// is woken first, so sequential work stays on one thread with warm caches. Threads wake one at a
/// time, each waking the next before it starts its work, so a burst of short jobs needs few thread
/// switches, and a job that hangs delays no other job.
/// Thread-safe, except for the destructor.
class BlockingPool {
 public:
  using Work = std::move_only_function<void()>;

  /// Throws if the first thread cannot start. If a later thread (of up to `max_threads`) cannot
  /// start, the existing threads run the work.
  explicit BlockingPool(std::size_t max_threads);
  BlockingPool(BlockingPool&&) = delete;
  /// Runs the queued work and joins the threads.
  ~BlockingPool();

  /// Queues `work`, which must not throw. Work starts in FIFO order.
  void post(Work work);
  /// Returns the number of threads, between 1 and `max_threads`.
  [[nodiscard]] std::size_t threads();
  /// Returns the number of idle threads.
  [[nodiscard]] std::size_t idle_threads();

 private:
  struct Worker {
    Worker() { ::sem_init(&woken, 0, 0); }
    Worker(Worker&&) = delete;
    ~Worker() { ::sem_destroy(&woken); }

    sem_t woken{};  ///< a condition variable would cost a third system call per wake-up
    RealThread thread;
  };

  [[nodiscard]] Worker* summon_worker();
  void start_worker();
  void run_worker(Worker& worker);

  const std::size_t max_threads_;
  std::mutex mutex_;
  bool ended_ = false;
  bool is_worker_coming_ = false;  ///< a worker was woken or started, and has not yet run
  std::deque<Work> queue_;
  std::vector<Worker*> idle_;                     ///< idle workers, most recently active last
  std::vector<std::unique_ptr<Worker>> workers_;  ///< declared last, so destroyed first
};

}  // namespace godwit

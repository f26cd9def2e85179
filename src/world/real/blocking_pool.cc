#include "world/real/blocking_pool.h"

#include <sched.h>

#include <cerrno>
#include <system_error>
#include <utility>

#include "base/assert.h"
#include "world/fork.h"

namespace godwit {
namespace {

/// Keeps this thread from preempting the event loop that wakes it, which would cost two thread
/// switches per job. The thread keeps its share of the CPU. Source: sched(7), SCHED_BATCH.
void avoid_preemption_on_wakeup() {
  if (::sched_getscheduler(0) != SCHED_OTHER) return;  // the operator has chosen a policy
  const sched_param no_priority{};
  ::sched_setscheduler(0, SCHED_BATCH, &no_priority);  // a refusal only costs speed
}

}  // namespace

BlockingPool::BlockingPool(std::size_t max_threads) : max_threads_(max_threads) { start_worker(); }

BlockingPool::~BlockingPool() {
  {
    const std::lock_guard lock(mutex_);
    ended_ = true;
    for (const auto& worker : workers_) ::sem_post(&worker->woken);
  }
  for (const auto& worker : workers_) worker->thread.join();
}

void BlockingPool::post(Work work) {
  Worker* chosen = nullptr;
  {
    const std::lock_guard lock(mutex_);
    queue_.push_back(std::move(work));
    chosen = summon_worker();
  }
  // Notify outside the lock, or the worker would wake only to block on the mutex.
  if (chosen != nullptr) ::sem_post(&chosen->woken);
}

std::size_t BlockingPool::threads() {
  const std::lock_guard lock(mutex_);
  return workers_.size();
}

std::size_t BlockingPool::idle_threads() {
  const std::lock_guard lock(mutex_);
  return idle_.size();
}

/// Ensures that a worker is on its way to a non-empty queue. Returns the worker to notify, if any.
/// REQUIRES: `mutex_` is held.
BlockingPool::Worker* BlockingPool::summon_worker() {
  if (queue_.empty() || is_worker_coming_) return nullptr;
  if (!idle_.empty()) {
    Worker* const chosen = idle_.back();
    idle_.pop_back();
    is_worker_coming_ = true;
    return chosen;
  }
  if (workers_.size() == max_threads_ || ended_) return nullptr;
  try {
    start_worker();
    is_worker_coming_ = true;
  } catch (const std::system_error&) {
    // No new thread could start. The existing threads will run the work.
    if (workers_.empty()) throw;
  }
  return nullptr;
}

void BlockingPool::start_worker() {
  auto worker = std::make_unique<Worker>();
  worker->thread = RealThread([this, self = worker.get()] { run_worker(*self); });
  workers_.push_back(std::move(worker));
}

void BlockingPool::run_worker(Worker& worker) {
  avoid_preemption_on_wakeup();
  std::unique_lock lock(mutex_);
  is_worker_coming_ = false;
  while (true) {
    if (!queue_.empty()) {
      Work work = std::move(queue_.front());
      queue_.pop_front();
      Worker* const next = summon_worker();
      lock.unlock();
      if (next != nullptr) ::sem_post(&next->woken);
      {
        const DelayFork until_work_ends;
        work();
        work = nullptr;
      }
      lock.lock();
    } else if (ended_) {
      return;
    } else {
      idle_.push_back(&worker);
      lock.unlock();
      while (::sem_wait(&worker.woken) != 0) GODWIT_ASSERT(errno == EINTR);
      lock.lock();
      is_worker_coming_ = false;
    }
  }
}

}  // namespace godwit

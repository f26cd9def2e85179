#include "world/fork.h"

#include <fcntl.h>
#include <pthread.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <mutex>
#include <set>
#include <utility>

#include "base/assert.h"

namespace godwit {
namespace {

constexpr std::chrono::seconds kMaxForkDelay(1);

thread_local bool delays_forks = false;

struct ForkState {
  std::mutex forking;  ///< held while `is_forking`
  std::atomic<bool> is_forking = false;
  std::atomic<int> working_threads = 0;

  std::mutex mutex;  ///< guards the next three members, and is held during the system call
  std::condition_variable work_ended;
  std::set<const std::function<void()>*> interrupts;
  std::set<int> descriptors;

  std::atomic<std::uint32_t> depth = 0;
  std::atomic<std::uint32_t> count = 0;
};

ForkState& fork_state();

void allow_forks(ForkState& state) {
  --state.working_threads;
  if (!state.is_forking) return;
  const std::lock_guard lock(state.mutex);
  state.work_ended.notify_one();
}

void delay_forks(ForkState& state) {
  ++state.working_threads;
  if (!state.is_forking) return;
  allow_forks(state);
  const std::lock_guard between_forks(state.forking);
  ++state.working_threads;
}

void before_fork() {
  ForkState& state = fork_state();
  if (delays_forks) allow_forks(state);
  state.forking.lock();
  state.is_forking = true;
  std::unique_lock lock(state.mutex);
  for (const auto* const interrupt : state.interrupts) (*interrupt)();
  state.work_ended.wait_for(lock, kMaxForkDelay, [&state] { return state.working_threads == 0; });
  lock.release();
}

void end_fork(ForkState& state) {
  if (delays_forks) ++state.working_threads;
  state.is_forking = false;
  state.mutex.unlock();
  state.forking.unlock();
}

void after_fork_in_parent() {
  ++fork_state().count;
  end_fork(fork_state());
}

void after_fork_in_child() {
  ForkState& state = fork_state();
  ++state.depth;
  // The numbers stay in use, because inherited objects still refer to them.
  const int null = ::open("/dev/null", O_RDONLY | O_CLOEXEC);
  for (const int descriptor : state.descriptors) {
    if (::dup3(null, descriptor, O_CLOEXEC) < 0) ::close(descriptor);
  }
  if (null >= 0) ::close(null);
  state.descriptors.clear();
  state.interrupts.clear();
  state.working_threads = 0;
  end_fork(state);
}

/// The state is never destroyed, because other threads may run during the exit.
ForkState& fork_state() {
  static ForkState* const state = [] {
    const int error = ::pthread_atfork(before_fork, after_fork_in_parent, after_fork_in_child);
    GODWIT_ASSERT(error == 0);
    return new ForkState();
  }();
  return *state;
}

}  // namespace

std::uint32_t fork_depth() { return fork_state().depth; }

std::uint32_t fork_count() { return fork_state().count; }

CloseOnFork::CloseOnFork(int descriptor) : descriptor_(descriptor) {
  const std::lock_guard lock(fork_state().mutex);
  fork_state().descriptors.insert(descriptor_);
}

CloseOnFork::~CloseOnFork() {
  const std::lock_guard lock(fork_state().mutex);
  fork_state().descriptors.erase(descriptor_);
}

DelayFork::DelayFork(std::function<void()> interrupt) : interrupt_(std::move(interrupt)) {
  GODWIT_ASSERT(!delays_forks);
  if (interrupt_) {
    const std::lock_guard lock(fork_state().mutex);
    fork_state().interrupts.insert(&interrupt_);
  }
  delay_forks(fork_state());
  delays_forks = true;
}

DelayFork::~DelayFork() {
  delays_forks = false;
  allow_forks(fork_state());
  if (!interrupt_) return;
  const std::lock_guard lock(fork_state().mutex);
  fork_state().interrupts.erase(&interrupt_);
}

void DelayFork::yield() {
  GODWIT_ASSERT(delays_forks);
  allow_forks(fork_state());
  delay_forks(fork_state());
}

}  // namespace godwit

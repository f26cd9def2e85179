#include "world/fork.h"

#include <fcntl.h>
#include <pthread.h>
#include <unistd.h>

#include <atomic>
#include <mutex>
#include <set>

#include "base/assert.h"

namespace godwit {
namespace {

struct ForkState {
  std::mutex mutex;  ///< guards `descriptors`, and is held during a fork
  std::set<int> descriptors;
  std::atomic<std::uint32_t> depth = 0;
  std::atomic<std::uint32_t> count = 0;
};

ForkState& fork_state();

void before_fork() { fork_state().mutex.lock(); }

void after_fork_in_parent() {
  ++fork_state().count;
  fork_state().mutex.unlock();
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
  state.mutex.unlock();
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

}  // namespace godwit

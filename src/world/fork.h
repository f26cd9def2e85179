#pragma once

#include <cstdint>
#include <functional>

// Lets the child of a fork use godwit, although it inherits the descriptors and none of the threads
// of its parent. Forks are counted from the first use of this file. Thread-safe.
namespace godwit {

/// Returns the number of forks between the original process and this process.
[[nodiscard]] std::uint32_t fork_depth();
/// Returns a number that changes whenever this process forks.
[[nodiscard]] std::uint32_t fork_count();

/// While this object lives, forked children get /dev/null in place of a descriptor. A lock or a
/// connection then ends with this process. Destroy this object before closing the descriptor.
class CloseOnFork {
 public:
  explicit CloseOnFork(int descriptor);
  CloseOnFork(CloseOnFork&&) = delete;
  ~CloseOnFork();

 private:
  const int descriptor_;
};

/// Makes forks wait while this thread works. A child would otherwise inherit the process-wide locks
/// that the work holds, as in OpenSSL, RocksDB or libc, and no thread that releases them.
///
/// A fork waits for at most a second, because the work may itself wait for the forking thread, or
/// for a hung disk. REQUIRES: each thread has at most one such object.
class DelayFork {
 public:
  /// Waits for the end of a fork that has begun. Endless work passes `interrupt`, which runs on the
  /// forking thread, and must make this thread call `yield` soon.
  explicit DelayFork(std::function<void()> interrupt = {});
  DelayFork(DelayFork&&) = delete;
  ~DelayFork();

  /// Lets a waiting fork happen. REQUIRES: this thread has a DelayFork, and holds no lock.
  static void yield();

 private:
  const std::function<void()> interrupt_;
};

}  // namespace godwit

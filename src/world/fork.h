#pragma once

#include <cstdint>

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

}  // namespace godwit

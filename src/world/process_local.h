#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>

#include "world/fork.h"

namespace godwit {

/// The base of a `State` that owns threads or connections. A forked child can neither use nor
/// destroy such a state, so it leaks the state and works with a replacement.
///
/// `State` provides `std::unique_ptr<State> reopen() const`, which must take no inherited lock.
/// Thread safety: `in_this_process` is thread-safe.
template <class State>
class ProcessLocal {
 public:
  /// Returns this state, or in a forked child its replacement, which the first call creates.
  [[nodiscard]] State& in_this_process() {
    auto* newest = static_cast<State*>(this);
    while (newest->replacement_ != nullptr) newest = newest->replacement_;
    if (!newest->is_inherited()) return *newest;
    const std::lock_guard lock(newest->replacing_);
    if (newest->replacement_ == nullptr) newest->replacement_ = newest->reopen().release();
    return *newest->replacement_;
  }

  /// Makes `owner` hold the state of this process, or null if this process has never used one.
  /// Call this before `owner` is destroyed.
  static void leak_inherited(std::unique_ptr<State>& owner) {
    while (owner && owner->is_inherited()) owner.reset(owner.release()->replacement_);
  }

 private:
  friend State;
  ProcessLocal() = default;

  [[nodiscard]] bool is_inherited() const { return depth_ != fork_depth(); }

  const std::uint32_t depth_ = fork_depth();
  std::atomic<State*> replacement_ = nullptr;
  std::mutex replacing_;
};

}  // namespace godwit

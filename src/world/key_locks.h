#pragma once

#include <deque>
#include <string>
#include <unordered_map>
#include <utility>

#include "world/context.h"

namespace godwit {

/// Per-key exclusive locks, granted in FIFO order so that no waiter starves.
/// Use only on the event loop thread.
class KeyLocks {
 public:
  explicit KeyLocks(World& world) : world_(world) {}

  /// Releases the lock on destruction. Must not outlive the `KeyLocks`.
  class Held {
   public:
    Held(KeyLocks& locks, std::string key) : locks_(&locks), key_(std::move(key)) {}
    Held(Held&& other) noexcept
        : locks_(std::exchange(other.locks_, nullptr)), key_(std::move(other.key_)) {}
    Held& operator=(Held&&) = delete;
    ~Held() {
      if (locks_ != nullptr) locks_->release(key_);
    }
    [[nodiscard]] const std::string& key() const {
      GODWIT_ASSERT(locks_ != nullptr);
      return key_;
    }

   private:
    KeyLocks* locks_;
    std::string key_;
  };

  /// Waits for the lock on `key`. Errors: cancelled, timed_out.
  [[nodiscard]] Task<Held> acquire(const Context& context, const std::string& key);
  [[nodiscard]] bool held(const std::string& key) const { return keys_.contains(key); }

 private:
  void release(const std::string& key);

  World& world_;
  /// The queue of waiters for each locked key. Cancelling a `CancelSource` wakes its waiter.
  std::unordered_map<std::string, std::deque<CancelSource*>> keys_;
};

}  // namespace godwit

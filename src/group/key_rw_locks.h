#pragma once

#include <optional>
#include <string>
#include <unordered_map>
#include <utility>

#include "world/condition.h"
#include "world/key_locks.h"

namespace godwit::group {

/// A shared/exclusive lock per key. A waiting exclusive locker blocks later shared lockers.
/// Thread safety: engine executor only.
class KeyRwLocks {
 public:
  explicit KeyRwLocks(World& world) : exclusive_(world) {}

  /// A held lock, released on destruction at the latest. Must not outlive the KeyRwLocks.
  class Held {
   public:
    Held(KeyRwLocks& locks, std::string key) : locks_(&locks), key_(std::move(key)) {}
    explicit Held(KeyLocks::Held exclusive) : exclusive_(std::move(exclusive)) {}
    Held(Held&& other) noexcept
        : locks_(std::exchange(other.locks_, nullptr)),
          key_(std::move(other.key_)),
          exclusive_(std::move(other.exclusive_)) {}
    Held& operator=(Held&&) = delete;
    ~Held() { release(); }
    void release();

   private:
    KeyRwLocks* locks_ = nullptr;  ///< set while the lock is held in shared mode
    std::string key_;
    std::optional<KeyLocks::Held> exclusive_;
  };

  /// Both calls wait for the key's lock. Errors: cancelled, timed_out.
  [[nodiscard]] Task<Held> lock_shared(const Context& context, const std::string& key);
  [[nodiscard]] Task<Held> lock_exclusive(const Context& context, const std::string& key);

  [[nodiscard]] bool is_held_shared(const std::string& key) const { return shared_.contains(key); }

 private:
  KeyLocks exclusive_;
  std::unordered_map<std::string, std::size_t> shared_;  ///< number of shared holders per key
  ConditionVariable shared_released_;  ///< notified when an exclusive locker may proceed
};

}  // namespace godwit::group

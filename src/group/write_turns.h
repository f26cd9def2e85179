#pragma once

#include <optional>
#include <string>
#include <unordered_map>
#include <utility>

#include "world/key_locks.h"

namespace godwit::group {

/// A per-key shared/exclusive lock across all stores of this node. A conditional write holds it
/// exclusively from its check to its end. Other writes share it.
/// Thread safety: engine executor only.
class KeyRwLocks {
 public:
  explicit KeyRwLocks(World& world) : alone_(world) {}

  /// A held lock, released on destruction. Must not outlive the WriteTurns.
  class Turn {
   public:
    Turn(KeyRwLocks& turns, std::string key) : turns_(&turns), key_(std::move(key)) {}
    explicit Turn(KeyLocks::Held alone) : alone_(std::move(alone)) {}
    Turn(Turn&& other) noexcept
        : turns_(std::exchange(other.turns_, nullptr)),
          key_(std::move(other.key_)),
          alone_(std::move(other.alone_)) {}
    Turn& operator=(Turn&&) = delete;
    ~Turn() { end(); }
    void end();

   private:
    KeyRwLocks* turns_ = nullptr;
    std::string key_;
    std::optional<KeyLocks::Held> alone_;
  };

  /// Acquires the key's lock in shared mode. Errors: cancelled, timed_out.
  [[nodiscard]] Task<Turn> beside_others(const Context& context, const std::string& key);
  /// Acquires the key's lock in exclusive mode. Errors: cancelled, timed_out.
  [[nodiscard]] Task<Turn> alone(const Context& context, const std::string& key);

 private:
  KeyLocks alone_;
  std::unordered_map<std::string, std::size_t> others_;  ///< number of shared holders per key
};

}  // namespace godwit::group

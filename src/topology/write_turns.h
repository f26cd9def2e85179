#pragma once

#include <optional>
#include <string>
#include <unordered_map>
#include <utility>

#include "world/key_locks.h"

namespace godwit::topology {

/// The order of writes of one key in all stores of this node: one that has a condition is alone
/// from the check to its end, all others go on side by side. Concurrency: engine executor.
class WriteTurns {
 public:
  explicit WriteTurns(World& world) : alone_(world) {}

  /// Held until it is destroyed, which must be before the turns are.
  class Turn {
   public:
    Turn(WriteTurns& turns, std::string key) : turns_(&turns), key_(std::move(key)) {}
    explicit Turn(KeyLocks::Held alone) : alone_(std::move(alone)) {}
    Turn(Turn&& other) noexcept
        : turns_(std::exchange(other.turns_, nullptr)),
          key_(std::move(other.key_)),
          alone_(std::move(other.alone_)) {}
    Turn& operator=(Turn&&) = delete;
    ~Turn() { end(); }
    void end();

   private:
    WriteTurns* turns_ = nullptr;
    std::string key_;
    std::optional<KeyLocks::Held> alone_;
  };

  /// Waits for one that is alone. Failure of both: cancelled, timed_out.
  [[nodiscard]] Task<Turn> beside_others(const Context& context, const std::string& key);
  /// Waits for all others.
  [[nodiscard]] Task<Turn> alone(const Context& context, const std::string& key);

 private:
  KeyLocks alone_;
  std::unordered_map<std::string, std::size_t> others_;  ///< how many write a key side by side
};

}  // namespace godwit::topology

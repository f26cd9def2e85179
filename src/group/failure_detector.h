#pragma once

#include <optional>

#include "godwit/types.h"
#include "group/member.h"
#include "world/condition.h"
#include "world/signal.h"

namespace godwit::group {

/// A fast failure detector for one store. The store is declared down after at least three
/// consecutive failed checks that span the detection window. Checks overlap, so a hung store is
/// detected as quickly as one that refuses connections. A check that fails long after its timeout
/// is ignored, because it indicates that this process stalled.
/// Thread safety: engine executor only. Await `join` before destruction.
class FailureDetector {
 public:
  /// Notifies `checked`, which must outlive this object, after each health check of the store.
  FailureDetector(World& world, const FailoverConfig& config, ConditionVariable& checked)
      : world_(world), config_(config), checked_(checked), checks_(world.executor()) {}

  /// Call several times per `check_interval`. Starts a health check on every call while the store
  /// is in use or failing, and otherwise once per interval. A different `store` resets the state.
  void tick(const Context& context, Member& store);
  void record_use() { is_used_ = true; }
  /// Returns the result of the last health check, or nullopt if none has finished.
  [[nodiscard]] const std::optional<Result<void>>& last_result() const { return last_result_; }
  /// Returns the start time of the last successful health check.
  [[nodiscard]] MonoTime last_success() const { return last_success_; }
  /// Returns true if the store is declared down.
  [[nodiscard]] bool is_lost() const;
  [[nodiscard]] asio::awaitable<void> join() { return checks_.join(); }

 private:
  [[nodiscard]] asio::awaitable<void> check(Context context, Member& store);

  World& world_;
  FailoverConfig config_;
  ConditionVariable& checked_;
  Member* store_ = nullptr;
  bool is_used_ = false;
  std::optional<Result<void>> last_result_;
  MonoTime last_success_{};
  MonoTime first_failure_{};
  int failures_ = 0;  ///< consecutive failed health checks
  TaskGroup checks_;
};

}  // namespace godwit::group

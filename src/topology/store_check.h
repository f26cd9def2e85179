#pragma once

#include <optional>
#include <vector>

#include "godwit/types.h"
#include "store/store.h"
#include "topology/follower.h"
#include "world/signal.h"

namespace godwit::topology {

/// One request to a store: that it answers counts, and how soon. It also answers a process that
/// asks `is_served`.
[[nodiscard]] Task<void> ping(const Context& context, Member& member, Duration timeout);

/// Whether a living process pings one of these stores. Puts `.godwit/candidate` into each, which a
/// ping removes, and waits for that so long. A store that fails tells nothing. Failure: cancelled,
/// timed_out.
[[nodiscard]] Task<bool> is_served(const Context& context, const std::vector<Store*>& stores,
                                   Duration patience);

/// Finds out soon that a store is lost: when at least three checks in a row, over the whole
/// detection window, had no answer. A check does not wait for the one before it, so a store that
/// hangs is found as soon as one that refuses. A check that fails long after its timeout does not
/// count: this process has stalled. Concurrency: engine executor. Await `join` before destroying
/// it.
class StoreCheck {
 public:
  StoreCheck(World& world, const FailoverConfig& config)
      : world_(world), config_(config), checks_(world.executor()) {}

  /// Call it several times in each `check_interval`. It begins a check each time while the store is
  /// in use or in doubt, else once in that interval. Another store than before starts anew.
  void tick(const Context& context, Member& store);
  void note_use() { is_used_ = true; }
  /// Of the last check; absent: none has ended yet.
  [[nodiscard]] const std::optional<Result<void>>& answer() const { return answer_; }
  /// When the last check began that was answered.
  [[nodiscard]] MonoTime answered() const { return answered_; }
  [[nodiscard]] bool is_lost() const;
  [[nodiscard]] asio::awaitable<void> join() { return checks_.join(); }

 private:
  [[nodiscard]] asio::awaitable<void> check(Context context, Member& store);

  World& world_;
  FailoverConfig config_;
  Member* store_ = nullptr;
  bool is_used_ = false;
  std::optional<Result<void>> answer_;
  MonoTime answered_{};
  MonoTime first_failure_{};
  int failures_ = 0;  ///< in a row
  TaskGroup checks_;
};

}  // namespace godwit::topology

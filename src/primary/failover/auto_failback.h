#pragma once

#include <optional>
#include <string>
#include <utility>

#include "primary/failover/primary_monitor.h"

namespace godwit::primary {

/// Implements Failback::automatic: switches back to the configured primary once that store has been
/// healthy and in sync for the cooldown. For example, with a cooldown of 5 minutes:
///
///   12:00  A fails, and B takes over. The group's state records A as displaced.
///   12:10  A is in sync again, and becomes the primary at 12:15.
///   12:20  A fails again. The state counts a relapse, so A must now be in sync for 10 minutes.
///
/// Only the primary's node acts. It measures the wait on its monotonic clock, and starts anew after
/// a restart, because it has not watched the store meanwhile. Thread safety: engine executor only.
class AutoFailback {
 public:
  /// `home` is the configured primary. All references must outlive this object.
  AutoFailback(const LocalNode& node, const PrimaryLease& lease, const PrimaryMonitor& monitor,
               PrimaryMover& mover, std::string home)
      : node_(node), lease_(lease), monitor_(monitor), mover_(mover), home_(std::move(home)) {}

  /// Fails back whenever that is due, until `context` ends. Returns at once for Failback::manual.
  [[nodiscard]] asio::awaitable<void> run(Context context);
  /// Changes the configured primary.
  void set_home(std::string store) { home_ = std::move(store); }
  /// Returns GroupStatus::failback.
  [[nodiscard]] std::optional<PendingFailback> status() const;

 private:
  /// Identifies a period in which the configured primary could have taken over at any time.
  struct Streak {
    std::string store;
    std::uint32_t epoch = 0;
    std::uint64_t restarts = 0;  ///< see NodeView
    bool operator==(const Streak&) const = default;
  };

  [[nodiscard]] bool is_pending() const;
  [[nodiscard]] Duration wait() const;
  [[nodiscard]] std::optional<Streak> current_streak() const;
  [[nodiscard]] Task<void> attempt(const Context& context);

  const LocalNode& node_;
  const PrimaryLease& lease_;
  const PrimaryMonitor& monitor_;
  PrimaryMover& mover_;
  const GroupState& state_ = node_.role.state();
  std::string home_;
  std::optional<Streak> streak_;
  MonoTime next_attempt_{};  ///< valid during `streak_`
  std::string obstacle_;     ///< why the last attempt of `streak_` failed
};

}  // namespace godwit::primary

#pragma once

#include "replication/primary_mover.h"

namespace godwit::replication {

/// Watches the primary, and fails over by itself when it is lost. Ends all that is in the
/// background when another node has taken over.
///
/// It is lost when nothing was heard of it for the whole detection window, neither by a write nor
/// by at least three checks that were begun in it: so a stall of our own process, which delays one
/// check, is not taken for the primary's. A target must answer at that moment, or it is we who are
/// cut off. `cooldown` and `most_per_day` keep a primary that comes and goes from being followed
/// each time.
/// Concurrency: engine executor.
class PrimaryWatch {
 public:
  /// All outlive this.
  PrimaryWatch(Engine& engine, Coordinator& coordinator, PrimaryMover& mover,
               Background& background)
      : engine_(engine),
        coordinator_(coordinator),
        mover_(mover),
        background_(background),
        tasks_(engine.world.executor()) {}

  void start() { tasks_.spawn(watch()); }
  [[nodiscard]] asio::awaitable<void> stop();
  /// See Group::pause_failover.
  [[nodiscard]] Task<void> pause(const Context& context) {
    return note(context, Failovers::paused);
  }
  [[nodiscard]] Task<void> resume(const Context& context) {
    return note(context, Failovers::as_configured);
  }

 private:
  static constexpr int kChecks = 3;

  enum class Failovers : std::uint8_t { as_configured, paused };
  [[nodiscard]] Task<void> note(const Context& context, Failovers wanted);

  [[nodiscard]] asio::awaitable<void> watch();
  [[nodiscard]] asio::awaitable<void> check();
  [[nodiscard]] bool is_lost() const;
  void tell_health();
  void tell_why_not(const Error& error);
  [[nodiscard]] Task<void> may_fail_over();
  [[nodiscard]] Task<void> fail_over();
  [[nodiscard]] asio::awaitable<bool> ask_targets();
  [[nodiscard]] asio::awaitable<bool> answers(Store* store);
  [[nodiscard]] asio::awaitable<void> give_way();
  [[nodiscard]] asio::awaitable<void> take_back();
  [[nodiscard]] asio::awaitable<void> mark_now_and_then();
  [[nodiscard]] Context context() const { return context_; }

  Engine& engine_;
  Coordinator& coordinator_;
  PrimaryMover& mover_;
  Background& background_;
  int failures_ = 0;          ///< checks in a row
  MonoTime first_failure_{};  ///< when the first of them was begun
  /// It answers, but was emptied or set back: that it takes writes does not count for it.
  bool is_another_ = false;
  std::string last_error_;  ///< of the last check that failed
  std::string why_not_;     ///< no failover has come, as the last event said
  bool is_told_lost_ = false;
  MonoTime next_mark_{};                 ///< no new one before
  HybridTime marked_for_{};              ///< the last write before it
  std::set<std::string> marked_fenced_;  ///< as it says
  CancelSource stop_;
  Context context_ = Context(engine_.world).with_cancel(stop_.token()).with_request_id("watch");
  TaskGroup tasks_;
};

}  // namespace godwit::replication

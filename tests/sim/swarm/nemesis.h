#pragma once

#include <functional>
#include <optional>
#include <string>

#include "sim/cluster.h"
#include "sim/swarm/dice.h"
#include "sim/swarm/member_change.h"
#include "sim/swarm/plan.h"
#include "world/condition.h"

namespace godwit::swarm {

/// Injects the faults of a plan, and meanwhile advances the operator's change of the members.
class Nemesis {
 public:
  /// All references must outlive this object. Calls `after_fault` when a fault has begun, and again
  /// when the fault has ended.
  Nemesis(World& world, const Plan& plan, sim::Cluster& cluster, Story& story,
          std::function<void()> after_fault);
  Nemesis(Nemesis&&) = delete;

  /// Runs from `Plan::kStart` to `Plan::end`. Afterwards, all episodes have ended and all members
  /// run.
  [[nodiscard]] asio::awaitable<void> run();
  /// Waits until the change of the members is complete. Returns false if it never completes.
  [[nodiscard]] asio::awaitable<bool> finish_member_change();
  /// Ends the first node's process in any way, and starts another one.
  [[nodiscard]] asio::awaitable<void> replace_process();
  /// Returns the number of kills and power losses.
  [[nodiscard]] std::size_t crashes() const { return crashes_; }
  /// Returns the time of the first fault or change of the members, or `Duration::max()`.
  [[nodiscard]] Duration first_fault() const { return first_fault_; }

 private:
  using Node = sim::Cluster::Node;

  [[nodiscard]] asio::awaitable<void> play(const Episode& episode, Dice dice);
  [[nodiscard]] asio::awaitable<void> until_changed(std::string store, std::size_t changes,
                                                    Duration limit);
  [[nodiscard]] asio::awaitable<void> inject(Ingredient fault, const std::string& store,
                                             Dice& dice);
  [[nodiscard]] asio::awaitable<void> fail_over_in_catch_up(const std::string& primary,
                                                            const std::string& target, Dice& dice);
  [[nodiscard]] asio::awaitable<void> crash(Node& node, Crash how, Dice& dice);
  void set_isolated(const std::string& store, bool is_isolated);
  [[nodiscard]] asio::awaitable<void> lose_power_everywhere();
  [[nodiscard]] asio::awaitable<void> replace_successor(std::string former, Duration end,
                                                        Dice dice);
  [[nodiscard]] asio::awaitable<void> move_primary(Node& node, MoveOptions options);
  [[nodiscard]] asio::awaitable<void> restart(Node& node);
  [[nodiscard]] asio::awaitable<void> crash_in_recovery(Node& node);
  void lose_data_dir(Node& node);
  [[nodiscard]] asio::awaitable<void> heal();
  [[nodiscard]] asio::awaitable<void> wait_until(Duration time);
  [[nodiscard]] Node* running_node_of(const std::string& store);
  [[nodiscard]] Duration now() const { return world_.mono_now().time_since_epoch(); }

  World& world_;
  const Plan& plan_;
  sim::Cluster& cluster_;
  Story& story_;
  std::function<void()> after_fault_;
  MemberChange member_change_;
  Duration first_fault_ = Duration::max();
  std::string watched_store_;
  std::size_t changes_ = 0;  ///< of `watched_store_`
  ConditionVariable changed_;
  Dice restarts_{plan_.seed, "restarts"};
  std::map<std::string, kv::SimEngine> first_catalogs_;  ///< as the first process has left it
  std::size_t crashes_ = 0;
};

}  // namespace godwit::swarm

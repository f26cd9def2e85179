#include "sim/swarm/member_change.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sim/swarm/dice.h"

namespace godwit::swarm {

using namespace std::chrono_literals;

MemberChange::MemberChange(World& world, const Plan& plan, sim::Cluster& cluster, Story& story)
    : world_(world),
      plan_(plan),
      cluster_(cluster),
      story_(story),
      wanted_(cluster.nodes().front().config) {
  if (!plan.has(Ingredient::joining) && !plan.has(Ingredient::leaving)) return;
  Dice dice{plan.seed, 0};
  is_complete_ = false;
  start_ = dice.between(Plan::kStart, (Plan::kStart + plan.end) / 2);
  // The first primary of each group stays, because every config names that store.
  const bool needs_b = plan.has(Ingredient::locations) || plan.has(Ingredient::siblings);
  const std::string chosen = dice.chance(50) && !needs_b ? "b" : "c";
  if (plan.has(Ingredient::leaving)) leaving_ = chosen;
  wanted_.erase(leaving_);
  if (plan.has(Ingredient::joining)) wanted_.insert(kJoiningStore);
  for (const Node& node : cluster.nodes()) {
    const Duration delay = dice.between(0s, 10s);
    if (node.name != leaving_) reloads_[node.name] = start_ + (node.config.empty() ? 0s : delay);
  }
}

std::vector<std::string> MemberChange::running_stores() const {
  std::vector<std::string> stores;
  for (Node& node : cluster_.nodes()) {
    std::ranges::copy_if(node.config, std::back_inserter(stores), [&](const std::string& store) {
      return &cluster_.node_of(store) == &node;
    });
  }
  return stores;
}

asio::awaitable<void> MemberChange::advance() {
  const Duration now = world_.mono_now().time_since_epoch();
  if (is_complete_ || now < start_) co_return;
  for (const std::string& group : cluster_.groups()) {
    if (plan_.has_primary() && cluster_.primary(group) == leaving_)
      co_return co_await move_primary_away(group);
    if (holds_writes_at_risk(group)) co_return;
  }
  if (!plan_.has_primary() && !move_clients()) co_return;
  for (Node& node : cluster_.nodes()) {
    // A node that has needed the leaving store to start must be reloaded again.
    if (plan_.has_node_per_store && node.name != leaving_ && node.config.contains(leaving_))
      reloads_.try_emplace(node.name, start_);
    const auto due = reloads_.find(node.name);
    if (due != reloads_.end() && due->second <= now && !node.world->is_frozen())
      co_await reload(node);
  }
  if (!reloads_.empty()) co_return;
  if (Node& only = cluster_.nodes().front(); !plan_.has_node_per_store) {
    if (!only.is_up || only.world->is_frozen()) co_return;
    if (only.config != wanted_) co_return co_await reload(only);
    if (sim::has_store(only.replicas().status(), leaving_)) co_return;
  }
  if (!leaving_.empty() && plan_.has_node_per_store) {
    Node& node = cluster_.node_of(leaving_);
    const auto is_dropped = std::bind_front(&MemberChange::is_dropped_everywhere, this);
    if (!std::ranges::all_of(cluster_.groups(), is_dropped) || node.world->is_frozen()) co_return;
    if (node.name == leaving_) {
      story_.add("the operator retires the node " + node.name);
      if (node.is_up) co_await cluster_.stop(node);
      node.config.clear();
    }
  }
  if (!std::ranges::all_of(cluster_.nodes(), [](const Node& node) {
        return node.takes_clients || node.config.empty();
      }))
    co_return;
  world_.mark("the members have changed");
  is_complete_ = true;
}

/// Without a primary, a node serves from its own store. Clients therefore use a new node only once
/// it is complete, and leave an old node first. Returns true when the old node's writes are
/// replicated.
bool MemberChange::move_clients() {
  for (Node& node : cluster_.nodes()) {
    if (node.name != kJoiningStore || !node.is_up || node.takes_clients) continue;
    const GroupStatus status = node.replicas().status();
    const TargetStatus* const own = sim::find_target(status, kJoiningStore);
    node.takes_clients = own != nullptr && !own->sync;
  }
  if (leaving_.empty() || is_drained_) return true;
  Node& node = cluster_.node_of(leaving_);
  const bool had_clients = std::exchange(node.takes_clients, false) || node.calls > 0;
  if (had_clients || !node.is_up) return false;
  const GroupStatus status = node.replicas().status();
  is_drained_ =
      status.in_doubt == 0 && std::ranges::all_of(status.targets, &TargetStatus::caught_up);
  return is_drained_;
}

/// Returns true if the leaving store may be a former primary with unreplicated writes. Removing
/// that store before it has returned declares those writes lost.
bool MemberChange::holds_writes_at_risk(const std::string& group) const {
  if (!plan_.has_primary() || plan_.mode != Mode::async) return false;
  const Node& node = cluster_.node_of(cluster_.primary(group));
  if (!node.is_up) return false;
  const GroupStatus status = node.runner(group).replicas().status();
  const TargetStatus* const target = sim::find_target(status, leaving_);
  return target != nullptr && target->standing == Standing::behind && !target->is_leaving;
}

asio::awaitable<void> MemberChange::move_primary_away(const std::string& group) {
  Node& node = cluster_.node_of(leaving_);
  if (!node.is_up || node.world->is_frozen()) co_return;
  // A node that has restarted without the leaving store asks for that store in its config.
  for (Node& other : cluster_.nodes()) {
    if (!other.is_up || other.world->is_frozen() || other.config.contains(leaving_)) continue;
    sim::Cluster::Names stores = other.config;
    stores.insert(leaving_);
    if (co_await cluster_.reconfigure(other, stores)) reloads_[other.name] = start_;
  }
  // A switchover reads and replaces the state of the group, and does so again after a conflict.
  const Duration timeout = 3s + 4 * cluster_.options().coordinator_delay;
  const Context context = Context(*node.world).with_timeout(timeout);
  const MoveOptions options{.patience = 1s};
  if (co_await node.runner(group).group->failover().move_primary(context, options))
    story_.add("the operator switches over from " + leaving_);
}

asio::awaitable<void> MemberChange::reload(Node& node) {
  const bool is_new = node.config.empty();
  const Result<void> reloaded = co_await cluster_.reconfigure(node, wanted_);
  if (!reloaded) {
    const std::string& error = reloaded.error().message();
    if (std::exchange(last_error_, error) != error)
      story_.add(fmt::format("the reload of {} fails: {}", node.name, error));
    co_return;
  }
  reloads_.erase(node.name);
  story_.add(fmt::format("the config of {} lists {}", node.name, fmt::join(wanted_, " ")));
  if (!is_new) co_return;
  node.takes_clients = plan_.has_primary();
  co_await cluster_.start(node);
}

bool MemberChange::is_dropped_everywhere(const std::string& group) const {
  return std::ranges::all_of(cluster_.nodes(), [&](const Node& node) {
    if (node.name == leaving_ || node.config.empty()) return true;
    // A node that has just started lists only its config, until it has learned the group's state.
    const GroupState* const state = node.is_up ? node.runner(group).state() : nullptr;
    if (state != nullptr && state->epoch == 0) return false;
    return node.is_up && !sim::has_store(node.runner(group).replicas().status(), leaving_);
  });
}

}  // namespace godwit::swarm

#include "sim/swarm/nemesis.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "sim/disk_image.h"
#include "sim/swarm/operation.h"

namespace godwit::swarm {

using namespace std::chrono_literals;

Nemesis::Nemesis(World& world, const Plan& plan, sim::Cluster& cluster, Story& story,
                 std::function<void()> after_fault)
    : world_(world),
      plan_(plan),
      cluster_(cluster),
      story_(story),
      after_fault_(std::move(after_fault)),
      member_change_(world, plan, cluster, story) {
  cluster.on_change([this](const std::string& store) {
    if (store != watched_store_) return;
    ++changes_;
    changed_.notify_all();
  });
}

asio::awaitable<void> Nemesis::run() {
  co_await wait_until(Plan::kStart);
  first_fault_ = member_change_.start();
  if (plan_.has(Ingredient::lost_messages) || plan_.has(Ingredient::late_writes) ||
      plan_.has(Ingredient::slow_witness))
    first_fault_ = now();
  if (plan_.has(Ingredient::slow_witness)) {
    const Duration latency = Dice(plan_.seed, "latency").between(1s, 2s);
    story_.add(fmt::format("the witness needs {} s per request", seconds_of(latency)));
    cluster_.options().coordinator_delay = latency - cluster_.options().round_trip;
  }
  if (plan_.has(Ingredient::lost_messages)) cluster_.lose(0.02);
  if (plan_.has(Ingredient::late_writes)) cluster_.options().late = 0.02;
  std::uint64_t number = 0;
  for (const Episode& episode : plan_.episodes) {
    const Dice dice{plan_.seed, ++number};
    if (plan_.has(episode.fault)) co_await play(episode, dice);
  }
  co_await wait_until(plan_.end);
  cluster_.lose(0);
  cluster_.options().late = 0;
}

asio::awaitable<bool> Nemesis::finish_member_change() {
  const Duration limit = now() + 5min;
  while (!member_change_.is_complete() && now() < limit) co_await wait_until(now() + 1s);
  co_return member_change_.is_complete();
}

asio::awaitable<void> Nemesis::play(const Episode& episode, Dice dice) {
  co_await wait_until(episode.start);
  first_fault_ = std::min(first_fault_, now());
  const bool is_forced = episode.fault == Ingredient::forced_failover ||
                         episode.fault == Ingredient::catch_up_failover;
  const bool hits_home = plan_.drawn.contains(Ingredient::locations) && dice.chance(30) &&
                         plan_.has(Ingredient::locations) && !is_forced;
  const bool hits_primary = (dice.chance(80) || is_forced) && plan_.has_primary() && !hits_home;
  const std::vector<std::string> members = member_change_.running_stores();
  std::string victim = dice.any_of(members);
  if (hits_primary) victim = cluster_.primary();
  if (hits_home) victim = cluster_.primary(sim::Cluster::kHomeGroup);
  const std::size_t changes = 1 + dice.below(12);
  if (running_node_of(victim) == nullptr) co_return;
  if (plan_.has(Ingredient::mid_request)) co_await until_changed(victim, changes, 1500ms);
  story_.add(fmt::format("{} of {}", name_of(episode.fault), victim));
  const Dice for_successor{dice.next()};
  co_await inject(episode.fault, victim, dice);
  after_fault_();
  if (hits_primary && plan_.has(Ingredient::repeated_failovers)) {
    co_await replace_successor(victim, episode.end, for_successor);
  }
  co_await wait_until(episode.end);
  co_await heal();
  after_fault_();
}

/// Returns at the instant of a store's nth change, before the node can replicate that change.
asio::awaitable<void> Nemesis::until_changed(std::string store, std::size_t changes,
                                             Duration limit) {
  watched_store_ = std::move(store);
  changes_ = 0;
  const Context context = Context(world_).with_timeout(limit);
  const auto changed = co_await changed_.wait_until(context, [&] { return changes_ >= changes; });
  if (changed) world_.mark("a fault interrupts a request");
}

asio::awaitable<void> Nemesis::inject(Ingredient fault, const std::string& store, Dice& dice) {
  Node& node = cluster_.node_of(store);
  std::vector<std::string> others = member_change_.running_stores();
  std::erase(others, store);
  // A failover that replaces a whole node needs a successor elsewhere.
  std::erase_if(others, [&](const std::string& each) {
    return cluster_.options().read_replicas.contains(each) ||
           (plan_.has_node_per_store && fault != Ingredient::switchover &&
            &cluster_.node_of(each) == &node);
  });
  const std::string other = plan_.has_one_store() ? "" : dice.any_of(others);
  switch (fault) {
    case Ingredient::switchover: co_await move_primary(node, {.to = other, .patience = 2s}); break;
    case Ingredient::stop: co_await cluster_.stop(node); break;
    case Ingredient::kill: co_await crash(node, Crash::process, dice); break;
    case Ingredient::power_loss: co_await crash(node, Crash::power, dice); break;
    case Ingredient::blackout: co_await lose_power_everywhere(); break;
    case Ingredient::takeover:
      co_await cluster_.kill(node, dice.chance(50) ? Crash::process : Crash::power);
      co_await wait_until(now() + dice.between(0s, 4s));
      story_.add("another machine serves " + store);
      if (!node.is_up && !node.config.empty()) co_await restart(node);
      break;
    case Ingredient::freeze: cluster_.freeze(node, dice.between(1s, 10s)); break;
    case Ingredient::cut_from_nodes: cluster_.network().cut(node.name, true); break;
    case Ingredient::cut_from_etcd: node.reaches_etcd = false; break;
    case Ingredient::cut_off:
    case Ingredient::forced_failover:
      cluster_.network().cut(node.name, true);
      node.reaches_etcd = false;
      break;
    case Ingredient::catch_up_failover: co_await fail_over_in_catch_up(store, other, dice); break;
    case Ingredient::etcd_away:
      for (Node& each : cluster_.nodes()) each.reaches_etcd = false;
      break;
    case Ingredient::etcd_emptied: co_await cluster_.empty_etcd(); break;
    case Ingredient::store_away: cluster_.set_away(store, true); break;
    case Ingredient::store_stalls: cluster_.set_stalled(store, true); break;
    case Ingredient::catalog_errors:
      node.engine.faults().write_error = dice.chance(50) ? 0.2 : 1;
      break;
    case Ingredient::catalog_full: node.engine.faults().no_space = dice.chance(50) ? 0.2 : 1; break;
    default: std::unreachable();
  }
  if (fault != Ingredient::forced_failover) co_return;
  story_.exemptions().excuse(Exemption::unnoticed_partition);
  co_await wait_until(now() + 2s);
  if (Node* const survivor = running_node_of(other);
      survivor != nullptr && cluster_.primary() == store) {
    // Only `catch_up_failover` promotes a store that is behind.
    if (survivor->state()->member(other).is_in_sync())
      co_await move_primary(*survivor, {.kind = MoveKind::failover, .to = other});
  }
}

/// Lets all targets fall behind, ends the primary while `target` catches up, and promotes `target`.
asio::awaitable<void> Nemesis::fail_over_in_catch_up(const std::string& primary,
                                                     const std::string& target, Dice& dice) {
  const std::vector<std::string> stores = member_change_.running_stores();
  for (const std::string& each : stores) set_isolated(each, true);
  set_isolated(primary, false);
  co_await wait_until(now() + dice.between(5s, 8s));
  story_.add("the targets return");
  for (const std::string& each : stores) set_isolated(each, false);
  co_await until_changed(target, 1 + dice.below(16), 5s);
  if (cluster_.primary() != primary || running_node_of(primary) == nullptr) co_return;
  Exemptions& exemptions = story_.exemptions();
  if (target == MemberChange::kJoiningStore && exemptions.excuse(Exemption::incomplete_target))
    co_return;
  // A store that leaves during its outage never returns, so no archive would get its writes.
  if (plan_.has(Ingredient::leaving) && !member_change_.is_complete()) co_return;
  story_.add("loss of " + primary);
  if (plan_.has_node_per_store) {
    co_await cluster_.kill(cluster_.node_of(primary), Crash::process);
  } else {
    set_isolated(primary, true);
  }
  for (int attempt = 0; attempt < 6; ++attempt) {
    co_await wait_until(now() + dice.between(0s, 1s));
    Node* const survivor = running_node_of(target);
    if (survivor == nullptr || cluster_.primary() != primary) break;
    co_await move_primary(*survivor, {.kind = MoveKind::failover, .to = target});
  }
}

/// A directory writes an object without a pause, so only a crash between two calls of its disk can
/// meet an unsynced file.
asio::awaitable<void> Nemesis::crash(Node& node, Crash how, Dice& dice) {
  ++crashes_;
  if (double& late = cluster_.options().late; late > 0 && dice.chance(50)) {
    // The last writes of the process arrive after its death.
    const double usual = std::exchange(late, 1);
    // `wait_until` could start a joining node, which would wait for a response forever.
    const MonoTime end = world_.mono_now() + dice.between(0ms, 200ms);
    (co_await world_.sleep_until(end, CancelToken())).value();
    late = usual;
  }
  if (!node.disk) co_return co_await cluster_.kill(node, how);
  std::size_t calls_left = dice.below(dice.chance(70) ? 3 : 100);  // after a plain file has changed
  const auto first = sim::plain_files_of(node);
  bool has_changed = false;
  ConditionVariable crashed;
  node.disk->on_call([&] {
    has_changed = has_changed || sim::plain_files_of(node) != first;
    if (!node.is_up || !has_changed || calls_left-- > 0) return;
    const auto before = sim::plain_files_of(node);
    node.is_up = false;
    node.disk->crash(how);
    node.engine.crash(how);
    crashed.notify_all();
    if (sim::plain_files_of(node) != before)
      world_.mark("a power loss undoes a change of a plain file");
  });
  const Context context = Context(world_).with_timeout(2s);
  const auto waited = co_await crashed.wait_until(context, [&] { return !node.is_up; });
  if (waited) world_.mark("a crash interrupts the work on a disk");
  node.disk->on_call({});
  co_await cluster_.kill(node, how);
}

void Nemesis::set_isolated(const std::string& store, bool is_isolated) {
  if (!plan_.has_node_per_store) return cluster_.set_away(store, is_isolated);
  cluster_.network().cut(cluster_.node_of(store).name, is_isolated);
  cluster_.node_of(store).reaches_etcd = !is_isolated;
}

asio::awaitable<void> Nemesis::lose_power_everywhere() {
  TaskGroup crashes(world_.executor());
  for (Node& node : cluster_.nodes()) {
    if (node.is_up) crashes.spawn(cluster_.kill(node, Crash::power));
  }
  co_await crashes.join();
}

/// Waits for a successor of `former`, and has the operator replace that successor as well.
asio::awaitable<void> Nemesis::replace_successor(std::string former, Duration end, Dice dice) {
  const Duration reign = dice.between(0s, 2s);
  const bool crashes = dice.chance(70) && plan_.has_node_per_store;
  // The operator loses no acknowledged write, because the third store has caught up.
  std::string third;
  const auto is_ready = [&] {
    const Node* const node = running_node_of(cluster_.primary());
    if (node == nullptr || cluster_.primary() == former) return false;
    const GroupStatus status = node->replicas().status();
    for (const TargetStatus& target : status.targets) {
      if (target.name != former && target.caught_up && running_node_of(target.name) != nullptr)
        third = target.name;
    }
    return !third.empty() && status.primary_health == Health::healthy;
  };
  while (now() < end && !is_ready()) co_await wait_until(now() + 200ms);
  co_await wait_until(now() + reign);
  Node* const successor = running_node_of(cluster_.primary());
  if (now() >= end || successor == nullptr || third == cluster_.primary()) co_return;
  if (running_node_of(third) == nullptr || (crashes && running_node_of(third) == successor))
    co_return;
  // The store may have fallen behind during the reign. Only `catch_up_failover` promotes it then.
  if (crashes && successor->state()->member(third).is_behind()) co_return;
  world_.mark("a successor is replaced before the former primary returns");
  if (!crashes) co_return co_await move_primary(*successor, {.to = third, .patience = 2s});
  story_.add("kill of the successor " + successor->name);
  co_await cluster_.kill(*successor, Crash::process);
  co_await move_primary(cluster_.node_of(third), {.kind = MoveKind::failover, .to = third});
  story_.add("start of " + successor->name);
  co_await restart(*successor);
}

asio::awaitable<void> Nemesis::move_primary(Node& node, MoveOptions options) {
  co_await node.world->until_running();
  const Context context = Context(*node.world).with_timeout(10s);
  const auto moved = co_await node.group->failover().move_primary(context, options);
  story_.add(fmt::format("the operator moves the primary at {}: {}", node.name,
                         moved ? "done" : moved.error().message()));
}

asio::awaitable<void> Nemesis::replace_process() {
  Node& node = cluster_.nodes().front();
  const Ingredient fault =
      restarts_.any_of(std::array{Ingredient::stop, Ingredient::kill, Ingredient::power_loss});
  first_fault_ = std::min(first_fault_, now());
  story_.add(fmt::format("{} of {}", name_of(fault), node.name));
  co_await inject(fault, node.name, restarts_);
  after_fault_();
  co_await restart(node);
}

asio::awaitable<void> Nemesis::crash_in_recovery(Node& node) {
  lose_data_dir(node);
  story_.add("start with an interrupted opening");
  node.first_open_timeout = restarts_.between(1ms, 2s);
  co_await cluster_.start(node);
  co_await until_changed(node.name, 1 + restarts_.below(5), 10s);
  story_.add("crash in the recovery");
  co_await crash(node, restarts_.chance(50) ? Crash::process : Crash::power, restarts_);
  after_fault_();
}

/// Usually empties the `data_dir`, or puts an earlier catalog there, if the plan has that fault.
void Nemesis::lose_data_dir(Node& node) {
  const bool is_lost = restarts_.chance(70);
  // After the loss of its log, a store cannot tell an outdated catalog from the current one.
  const bool is_restored = restarts_.chance(30) && first_catalogs_.contains(node.name) &&
                           !plan_.has(Ingredient::folder_deleted);
  if (!plan_.has(Ingredient::data_dir_lost)) return;
  first_catalogs_.try_emplace(node.name, node.engine);
  if (!is_lost) return;
  const char* const event = is_restored ? "an outdated catalog returns" : "the data_dir is lost";
  story_.add(event);
  world_.mark(event);
  sim::write_image(sim::disk_of(node), sim::data_dir_of(node), {});
  node.engine = is_restored ? first_catalogs_.at(node.name)
                            : kv::SimEngine([this] { return world_.random(); });
  node.engine.faults() = {};
}

asio::awaitable<void> Nemesis::restart(Node& node) {
  if (restarts_.chance(50) && plan_.has(Ingredient::crash_in_recovery))
    co_await crash_in_recovery(node);
  lose_data_dir(node);
  co_await cluster_.start(node);
}

asio::awaitable<void> Nemesis::heal() {
  story_.add(plan_.has_primary() ? "end of the fault; the primary is " + cluster_.primary()
                                 : "end of the fault");
  for (Node& node : cluster_.nodes()) {
    node.engine.faults() = {};
    node.reaches_etcd = true;
    cluster_.network().cut(node.name, false);
    for (const std::string& store : node.config) {
      if (node.is_up && &cluster_.node_of(store) == &node) cluster_.set_away(store, false);
      cluster_.set_stalled(store, false);
    }
  }
  for (Node& node : cluster_.nodes()) {
    if (!node.is_up && !node.config.empty()) co_await restart(node);
  }
}

/// One task makes all changes of the cluster, so that a fault never meets a half-started node.
asio::awaitable<void> Nemesis::wait_until(Duration time) {
  while (now() < time) {
    const Duration next = member_change_.is_complete() ? time : std::min(time, now() + 250ms);
    (co_await world_.sleep_until(MonoTime(next), CancelToken())).value();
    co_await member_change_.advance();
  }
}

Nemesis::Node* Nemesis::running_node_of(const std::string& store) {
  Node& node = cluster_.node_of(store);
  return node.is_up ? &node : nullptr;
}

}  // namespace godwit::swarm

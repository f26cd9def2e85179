#include "node/core/membership.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "group/commit_tracker.h"
#include "node/core/settings.h"

namespace godwit::node {
namespace {

/// How often a pending change checks the reports of the other nodes.
constexpr Duration kMembershipInterval = std::chrono::milliseconds(100);

bool lists_remote(const GroupConfig& config, const std::string& store) {
  return std::ranges::count(config.remote_stores(), store, &StoreConfig::name) > 0;
}

}  // namespace

Result<void> Membership::check(const GroupConfig& config) const {
  if (replicas().options().topology == Topology::leaderless) {
    return fail(Code::unsupported, "requires a restart, because the quorums depend on the stores");
  }
  if (links_.peers().empty() || config.remote_stores().empty()) {
    return fail(Code::unsupported, "requires a restart to change between one and several nodes");
  }
  if (group_.with_primary == nullptr) return {};
  const std::string& primary = group_.with_primary->primary();
  if (replicas().find(primary) || lists_remote(config, primary)) return {};
  return fail(Error(Code::precondition_failed, fmt::format("'{}' is the primary", primary))
                  .with_hint("run `godwit switchover`, then reload again"));
}

Result<void> Membership::change_to(const GroupConfig& config) {
  GODWIT_CHECK(check(config));
  GODWIT_TRY(std::vector<peers::RemoteOptions> wanted, remote_replicas_of(config));
  const std::vector<replica::RemoteReplica*> current = links_.peers();
  for (const replica::Peer* const store : current) {
    if (!lists_remote(config, store->name())) begin_departure(store->name());
  }
  for (peers::RemoteOptions& options : wanted) {
    keep(options.name);
    const bool is_new = std::ranges::count(current, options.name, &replica::Peer::name) == 0;
    if (is_new) add(std::move(options), config);
  }
  start();
  return {};
}

Result<void> Membership::retire(const std::string& target) {
  GODWIT_ASSERT(group_.with_primary != nullptr);
  GODWIT_CHECK(group_.with_primary->check_removable(target));
  begin_departure(target);
  start();
  return {};
}

bool Membership::keep(const std::string& store) {
  if (departures_.erase(store) == 0) return false;
  if (group_.with_primary != nullptr) {
    group_.with_primary->set_desired(store, true);
  } else {
    replicas().roster().seats[store] = {.standing = Standing::joining, .is_counted = false};
  }
  return true;
}

void Membership::begin_departure(const std::string& store) {
  departures_.try_emplace(store);
  if (group_.with_primary != nullptr) {
    group_.with_primary->set_desired(store, false);
  } else {
    replicas().roster().seats[store].is_leaving = true;
  }
}

void Membership::start() {
  if (std::exchange(is_running_, true)) return;
  tasks_.spawn(run(Context(world_).with_cancel(stopped_.token()).with_request_id("membership")));
}

asio::awaitable<void> Membership::stop() {
  stopped_.cancel();
  co_await tasks_.join();
}

void Membership::add(peers::RemoteOptions options, const GroupConfig& config) {
  const group::TargetRole role = group_.with_primary == nullptr
                                     ? group::TargetRole()
                                     : role_of(*config.find_store(options.name));
  peers::RemoteNode& node = links_.add(std::move(options));
  group_.stores.add_remote(node.replica(), role);
  if (group_.with_primary == nullptr) {
    replicas().roster().seats[node.replica().name()] = {.standing = Standing::joining,
                                                        .is_counted = false};
    return;
  }
  links_.set_setting(read_replica_setting(node.replica().name()),
                     fmt::to_string(role.is_read_replica));
  group_.with_primary->add_node(node);
}

/// Advances all changes until none is pending.
asio::awaitable<void> Membership::run(Context context) {
  do {
    const bool have_all_joined = group_.with_primary != nullptr || count_complete_stores();
    std::vector<std::string> gone;
    for (auto& [name, departure] : departures_) {
      const replica::Peer* const store = replicas().peer(name);
      if (store == nullptr || may_drop(*store, departure)) gone.push_back(name);
    }
    // Dropping a store suspends, and the others may be needed again by then.
    if (!gone.empty()) co_await drop(gone.front());
    if (gone.empty() && departures_.empty() && have_all_joined) break;
  } while (co_await context.sleep(kMembershipInterval));
  is_running_ = false;
}

/// Without a primary: counts the joining stores that are complete. Returns true if none remains.
bool Membership::count_complete_stores() {
  bool have_all_joined = true;
  for (auto& [name, seat] : replicas().roster().seats) {
    if (seat.is_counted || seat.is_leaving) continue;
    const replica::Peer& store = *replicas().peer(name);
    if (!store.has_synced() || replicas().is_unavailable(store)) {
      have_all_joined = false;
      continue;
    }
    seat = {};
    replicas().options().log->write(LogLevel::info, "a store has joined the group",
                                    {{"store", name}});
  }
  return have_all_joined;
}

/// Returns true if no acknowledged write depends on the leaving `store` any more.
bool Membership::may_drop(const replica::Peer& store, Departure& departure) {
  if (group_.with_primary != nullptr)
    return !group_.with_primary->role().state().has(store.name()) &&
           group_.with_primary->check_released(store.name());
  const group::Member& home = replicas().home();
  const Mode mode = replicas().options().mode;
  const bool is_available = !replicas().is_unavailable(store);
  group::Seat& seat = replicas().roster().seats[store.name()];
  group::Voters voters = group::voters_of(replicas(), home, mode);
  // A `sync` write waits for the stores that remain, so without any it would have a single copy.
  const std::size_t to_keep = mode == Mode::sync ? 1 : voters.needed;
  std::erase(voters.targets, &store);
  // Writes need the store while its replacement syncs.
  const auto works = [this](const replica::Peer* other) {
    return !replicas().is_unavailable(*other);
  };
  if (seat.is_counted && is_available &&
      std::cmp_less(std::ranges::count_if(voters.targets, works), to_keep))
    return false;
  seat.is_counted = false;

  if (is_available) {
    if (!departure.theirs) departure.theirs = store.self().last;
    if (!replicas().follower(home, store).has_all_up_to(*departure.theirs)) return false;
  }
  if (!departure.ours) departure.ours = home.replica->self().last;
  const auto holds = [&](const replica::Peer* other) {
    return group::applied_position(replicas(), home, *other) >= *departure.ours;
  };
  return std::cmp_greater_equal(std::ranges::count_if(voters.targets, holds), to_keep);
}

asio::awaitable<void> Membership::drop(std::string store) {
  const std::vector<primary::OtherNode*> nodes = links_.nodes();
  const auto node = std::ranges::find_if(
      nodes, [&](primary::OtherNode* each) { return each->replica().name() == store; });
  const bool is_remote = node != nodes.end();
  if (is_remote && group_.with_primary != nullptr && !group_.with_primary->remove_node(**node))
    co_return;
  departures_.erase(store);
  replicas().roster().seats.erase(store);
  links_.set_setting(read_replica_setting(store), "");
  Result<void> forgotten;
  if (is_remote) {
    replicas().remove_remote((*node)->replica());
    links_.remove(store);
    forgotten = co_await replicas().forget_former_peers();
  } else if (replicas().find(store)) {
    forgotten = co_await group_.with_primary->detach_target(store);
  }
  replicas().options().log->write(LogLevel::info, "a store has left the group", {{"store", store}});
  replicas().failures().report({"forget the removed store", store}, forgotten);
}

}  // namespace godwit::node

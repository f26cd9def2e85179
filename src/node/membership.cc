#include "node/membership.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "group/commit_tracker.h"
#include "node/settings.h"

namespace godwit::node {
namespace {

using group::Standing;

/// How often a pending change checks the reports of the other nodes.
constexpr Duration kMembershipInterval = std::chrono::milliseconds(100);

bool lists_remote(const ReplicationConfig& config, const std::string& store) {
  return std::ranges::count(config.remote_stores(), store, &StoreConfig::name) > 0;
}

/// Returns how many targets must hold the writes before another target may leave. A `sync` write
/// waits for the targets that remain, so without any it would be acknowledged with a single copy.
std::size_t targets_to_keep(Mode mode, const group::Voters& voters) {
  return mode == Mode::sync ? std::min<std::size_t>(1, voters.needed) : voters.needed;
}

}  // namespace

Result<void> Membership::check(const ReplicationConfig& config) const {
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

Result<void> Membership::change_to(const ReplicationConfig& config) {
  GODWIT_CHECK(check(config));
  GODWIT_TRY(std::vector<peers::RemoteOptions> wanted, remote_replicas_of(config));
  const std::vector<replica::RemoteReplica*> current = links_.peers();
  for (const replica::Peer* const store : current) {
    if (!lists_remote(config, store->name())) departures_.emplace(store->name(), Departure());
  }
  for (peers::RemoteOptions& options : wanted) {
    departures_.erase(options.name);
    const bool is_new = std::ranges::count(current, options.name, &replica::Peer::name) == 0;
    if (is_new) add(std::move(options), config);
  }
  if (!std::exchange(is_running_, true)) {
    tasks_.spawn(run(Context(world_).with_cancel(stopped_.token()).with_request_id("membership")));
  }
  return {};
}

asio::awaitable<void> Membership::stop() {
  stopped_.cancel();
  co_await tasks_.join();
}

void Membership::add(peers::RemoteOptions options, const ReplicationConfig& config) {
  const auto target = std::ranges::find(config.targets, options.name, &ReplicaTarget::name);
  const auto role = target == config.targets.end() ? group::TargetRole() : role_of(*target);
  peers::RemoteNode& node = links_.add(std::move(options));
  group_.stores.add_remote(node.replica(), role);
  if (group_.with_primary == nullptr) return;
  links_.set_setting(read_replica_setting(node.replica().name()),
                     fmt::to_string(role.is_read_replica));
  group_.with_primary->add_node(node);
}

/// Advances all changes until none is pending.
asio::awaitable<void> Membership::run(Context context) {
  const auto is_member = [this](const replica::Peer* store) {
    return replicas().standing_of(store->name()) == Standing::member;
  };
  do {
    const std::vector<primary::OtherNode*> nodes = links_.nodes();
    for (primary::OtherNode* const node : nodes) co_await advance(context, *node);
    if (departures_.empty() && std::ranges::all_of(links_.peers(), is_member)) break;
  } while (co_await context.sleep(kMembershipInterval));
  is_running_ = false;
}

asio::awaitable<void> Membership::advance(const Context& context, primary::OtherNode& node) {
  replica::RemoteReplica& store = node.replica();
  const std::string& name = store.name();
  LogSink& log = *replicas().options().log;
  const bool is_member = replicas().standing_of(name) == Standing::member;
  const auto departure = departures_.find(name);
  if (departure == departures_.end()) {
    if (is_member || !may_join(store)) co_return;
    replicas().set_standing(name, Standing::member);
    log.write(LogLevel::info, "a store has joined the group", {{"store", name}});
    co_return;
  }
  if (is_member && is_needed(store)) co_return;
  replicas().set_standing(name, Standing::leaving);
  if (!may_drop(store, departure->second)) co_return;
  if (group_.with_primary != nullptr && !group_.with_primary->remove_node(node)) co_return;
  departures_.erase(departure);
  replicas().remove_remote(store);
  links_.remove(name);
  links_.set_setting(read_replica_setting(name), "");
  log.write(LogLevel::info, "a store has left the group", {{"store", name}});
  Result<void> forgotten = co_await replicas().forget_former_peers();
  if (forgotten && group_.with_primary != nullptr) {
    const Context limited = context.with_timeout(replicas().options().health_check_timeout);
    forgotten = co_await group_.with_primary->forget_store(limited, name);
  }
  replicas().failures().report({"forget the removed store", name}, forgotten);
}

bool Membership::may_join(const replica::RemoteReplica& store) const {
  if (!store.self().has_synced || replicas().is_unavailable(store)) return false;
  if (group_.with_primary == nullptr) return true;
  if (!group_.with_primary->node_of(store.name()).is_reachable) return false;
  return std::ranges::all_of(links_.peers(), [&](const replica::RemoteReplica* other) {
    // A lost node must not block its replacement.
    const bool is_exempt = other->self().is_paused || departures_.contains(other->name());
    return is_exempt || other->report().stores.contains(store.name());
  });
}

/// Returns true if writes would lack targets without `store`, as while its replacement syncs.
bool Membership::is_needed(const replica::RemoteReplica& store) const {
  const group::GroupOptions& options = replicas().options();
  if (replicas().is_unavailable(store)) return false;
  const group::Voters voters = group::voters_of(replicas(), replicas().home(), options.mode);
  const auto remaining = std::ranges::count_if(voters.targets, [&](const replica::Peer* other) {
    return other != &store && !replicas().is_unavailable(*other);
  });
  return std::cmp_less(remaining, targets_to_keep(options.mode, voters));
}

/// Returns true if no acknowledged write depends on the leaving `store` any more.
bool Membership::may_drop(const replica::RemoteReplica& store, Departure& departure) const {
  if (group_.with_primary != nullptr) {
    if (auto* const primary = group_.with_primary->node_of(group_.with_primary->primary()).remote) {
      const std::set<std::string>& listed = primary->replica().report().stores;
      return !listed.empty() && !listed.contains(store.name());
    }
  }
  const group::Member& home = replicas().home();
  if (departure.epoch != replicas().roles().epoch) departure = {.epoch = replicas().roles().epoch};
  if (!replicas().is_unavailable(store)) {
    if (!departure.theirs) departure.theirs = store.self().last;
    if (!replicas().follower(home, store).has_all_up_to(*departure.theirs)) return false;
  }
  const Mode mode = replicas().options().mode;
  if (!departure.ours) departure.ours = home.replica->self().last;
  const group::Voters voters = group::voters_of(replicas(), home, mode);
  const auto holders = std::ranges::count_if(voters.targets, [&](const replica::Peer* target) {
    return group::applied_position(replicas(), home, *target) >= *departure.ours;
  });
  return std::cmp_greater_equal(holders, targets_to_keep(mode, voters));
}

}  // namespace godwit::node

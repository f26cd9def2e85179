#include "primary/primary_replica.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <tuple>
#include <utility>

#include "primary/role/promotion.h"

namespace godwit::primary {
namespace {

/// How long `remove_target` waits for the other targets, and how often it checks them.
constexpr Duration kMaxRemovalWait = std::chrono::seconds(10);
constexpr Duration kRemovalInterval = std::chrono::milliseconds(50);

/// Returns TargetStatus::writes_at_risk, given that the primary's contents are known.
std::optional<std::uint64_t> writes_at_risk(const TargetStatus& target, const ReplicaSet& replicas,
                                            const std::string& primary) {
  if (!target.is_known || target.sync) return std::nullopt;
  const Mode mode = replicas.options().mode;
  const bool has_commits = mode == Mode::sync || (mode == Mode::semi_sync &&
                                                  !are_siblings(replicas, target.name, primary));
  return has_commits && target.standing == Standing::in_sync ? 0 : target.tasks;
}

/// Returns GroupStatus::copies_written.
std::size_t copies_written(const ReplicaSet& replicas, const PrimaryLease& lease,
                           const std::string& primary) {
  const group::GroupOptions& options = replicas.options();
  const bool is_sync = options.mode == Mode::sync;
  const auto acknowledges = [&](const replica::Peer* peer) {
    const std::string& name = peer->name();
    return may_acknowledge(replicas, name, primary, options.mode) &&
           !are_siblings(replicas, name, primary) && replicas.roster().of(name).is_counted &&
           !is_lost(replicas, lease, *peer);
  };
  const auto targets =
      static_cast<std::size_t>(std::ranges::count_if(replicas.peers(), acknowledges));
  return 1 + (is_sync ? targets : std::min(targets, options.min_sync_replicas));
}

/// Makes the replicas of all nodes count as paused if `state` lists them.
void apply_pauses(const GroupState& state, ReplicaSet& replicas,
                  const std::vector<OtherNode*>& nodes) {
  bool has_changed = false;
  for (Member* const member : replicas.members()) {
    const bool is_paused = state.member(member->name()).is_paused;
    has_changed |= std::exchange(member->is_paused_by_group, is_paused) != is_paused;
  }
  for (OtherNode* const node : nodes) {
    const bool was_paused = node->replica().self().is_paused;
    node->set_paused_by_group(state.member(node->replica().name()).is_paused);
    has_changed |= node->replica().self().is_paused != was_paused;
  }
  if (has_changed) replicas.wake_followers();
}

Result<void> check_targets_may_change(const PrimaryRole& role) {
  if (role.hold()) return fail(Error(*role.hold()));
  if (!role.is_reconfiguring()) return {};
  return fail(Code::precondition_failed,
              "a switchover, a failover or a change of targets is in progress");
}

/// Checks that a new local target cannot make this node acknowledge a write twice. A valid config
/// can ask for that while one store replaces another.
Result<void> check_one_vote(const ReplicaSet& replicas, const group::TargetRole& added) {
  const group::GroupOptions& options = replicas.options();
  const auto votes = [&replicas](const Member* store) {
    return !replicas.role_of(store->name()).is_read_replica;
  };
  if (options.remote.empty() || options.mode != Mode::semi_sync || options.min_sync_replicas == 1 ||
      added.is_read_replica || std::ranges::none_of(replicas.members(), votes))
    return {};
  return fail(Code::unsupported,
              "requires a restart, because min_sync_replicas counts one store of each node");
}

PrimaryRole::Options role_options(
    const PrimaryReplicaOptions& options, const ReplicaSet& replicas,
    std::function<void(const GroupState&)> on_change,
    std::function<void(GroupState&, const MoveOptions&)> record_move) {
  const group::GroupOptions& group = replicas.options();
  const bool commits_alone =
      group.mode == Mode::async || group.on_insufficient_acks == OnInsufficientAcks::degrade;
  PrimaryRole::Options role{.group = group.group,
                            .initial_primary = options.first,
                            .is_shared = options.has_shared_coordinator,
                            .may_hide_changes = commits_alone && !options.nodes.empty() &&
                                                !options.has_shared_coordinator,
                            .records_creation = group.remembers_state,
                            .on_change = std::move(on_change),
                            .promote = std::bind_front(record_promotion, std::cref(replicas)),
                            .record_move = std::move(record_move)};
  for (const replica::Peer* const peer : replicas.peers()) role.stores.insert(peer->name());
  return role;
}

}  // namespace

PrimaryReplica::PrimaryReplica(World& world, Coordinator& coordinator,
                               PrimaryReplicaOptions options, std::unique_ptr<group::Group> stores)
    : options_(std::move(options)),
      group_(std::move(stores)),
      role_(world, coordinator,
            role_options(options_, group_->replicas(),
                         std::bind_front(&PrimaryReplica::apply_state, this),
                         std::bind_front(&IncidentRecorder::record_move, &incidents_))),
      saved_epoch_(world, role_, group_->options().group),
      detector_(world, options_.failover, role_.availability()),
      node_{world,
            *group_,
            role_,
            detector_,
            options_.failover,
            options_.offer_to_region,
            options_.may_move},
      lease_(options_.nodes.empty() ? make_single_node_lease(node_)
                                    : make_multi_node_lease(node_, {options_.nodes, coordinator,
                                                                    options_.has_shared_coordinator,
                                                                    options_.expects_takeover})),
      takeover_(world, group_->replicas(), role_, *lease_),

      monitor_(node_, *lease_, gate_),
      mover_(node_, *lease_, incidents_,
             [this](const MoveReport& move) { monitor_.record_move(move); }),
      locator_(node_, *lease_, monitor_),
      writes_(node_, *lease_, locator_, takeover_, gate_, inherited_, executor_, outbox_, monitor_,
              markers_, journal_, planned_stop_),
      reads_(node_, *lease_, locator_, takeover_, gate_, inherited_, members_, local_reads_,
             options_.read_preference),
      tasks_(world.executor()) {
  group_->replicas().set_arbiter(std::bind_front(&Rollback::judge, &rollback_));
}

void PrimaryReplica::apply_state(const GroupState& state) {
  ReplicaSet& replicas = group_->replicas();
  const bool is_same_epoch = replicas.roles().epoch == state.epoch;
  replicas.set_roles(
      {.has_primary = true,
       .primary = state.primary,
       .epoch = state.epoch,
       .is_known = true,
       .may_lack_commits = state.may_lack_commits,
       .outdated = is_same_epoch ? replicas.roles().outdated : std::vector<std::string>(),
       .targets_are_siblings = !options_.nodes.empty() && replicas.find(state.primary)});
  members_.publish();
  apply_pauses(state, replicas, options_.nodes);
  for (Member* const member : replicas.members()) {
    if (state.member(member->name()).is_former) member->replica->record_demotion();
  }
  if (options_.on_change) options_.on_change(state);
}

Task<std::unique_ptr<PrimaryReplica>> PrimaryReplica::open(const Context& context,
                                                           Coordinator& coordinator,
                                                           PrimaryReplicaOptions options,
                                                           std::unique_ptr<group::Group> stores) {
  World& world = context.world();
  auto opened = std::unique_ptr<PrimaryReplica>(
      new PrimaryReplica(world, coordinator, std::move(options), std::move(stores)));
  Result<void> synced;
  const std::string directory = opened->group_->options().data_dir + "/coordinator";
  // The previous owner of a shared replica may have seen a later epoch than this node's disk.
  if (opened->options_.has_shared_coordinator && !opened->group_->options().is_shared) {
    synced = co_await opened->saved_epoch_.open(context, directory);
  } else if (opened->group_->options().remembers_state) {
    synced = co_await opened->markers_.open(context, coordinator);
  } else {
    if (opened->options_.has_saved_epoch)
      synced = co_await opened->saved_epoch_.open(context, directory);
    if (synced) synced = co_await opened->role_.sync(context);
  }
  if (!synced) {
    std::ignore = co_await opened->close();  // the first error is the one to report
    co_return std::unexpected(std::move(synced).error());
  }
  const Context background =
      Context(world).with_cancel(opened->stopped_.token()).with_request_id("watch");
  opened->tasks_.spawn(opened->lease_->run(background));
  opened->tasks_.spawn(opened->takeover_.run(background));
  opened->tasks_.spawn(opened->executor_.refused_writes().run(background));
  opened->tasks_.spawn(opened->members_.run(background));
  opened->tasks_.spawn(opened->monitor_.run(background, opened->mover_));
  opened->tasks_.spawn(opened->incidents_.run(background));
  opened->tasks_.spawn(opened->failback_.run(background));
  opened->tasks_.spawn(opened->planned_stop_.run(background));
  opened->tasks_.spawn(opened->local_reads_.run(
      background, std::bind_front(&ReadRouter::progress, &opened->reads_)));
  if (opened->group_->options().remembers_state)
    opened->tasks_.spawn(opened->markers_.run(background));
  if (opened->group_->options().remembers_state && opened->group_->options().mode != Mode::async)
    opened->tasks_.spawn(opened->journal_.run(background));
  co_return opened;
}

Task<void> PrimaryReplica::close() {
  stopped_.cancel();
  co_await tasks_.join();
  if (group_->options().remembers_state) co_await markers_.close();
  Result<void> closed = co_await group_->close();
  Result<void> released = co_await saved_epoch_.close();
  co_return closed ? released : closed;
}

Task<Receipt> PrimaryReplica::apply(const Context& context, const std::string& key,
                                    replica::Operation operation, const WriteParams& options) {
  group::ClientWrite write{.key = key, .operation = std::move(operation), .options = options};
  co_return co_await writes_.write(context, write);
}

Task<group::ReadResult> PrimaryReplica::get(const Context& context, const std::string& key,
                                            const ReadOptions& options) {
  if (!role_.hold() || !options.from.empty()) return reads_.get(context, key, options);
  return group_->reads().get_from(context, markers_.readable_stores(), key, options);
}

Task<Head> PrimaryReplica::head(const Context& context, const std::string& key,
                                const ReadOptions& options) {
  if (!role_.hold() || !options.from.empty()) return reads_.head(context, key, options);
  return group_->reads().head_from(context, markers_.readable_stores(), key, options);
}

std::unique_ptr<Listing> PrimaryReplica::list(const ListOptions& range,
                                              const ReadOptions& options) {
  if (!role_.hold() || !options.from.empty()) return reads_.list(range, options);
  return group::list_from(markers_.readable_stores(), range);
}

Heartbeat PrimaryReplica::receive(const Heartbeat& heartbeat) {
  Heartbeat response = lease_->receive(heartbeat);
  response.primary_round_trip = lease_->node_of(role_.primary()).round_trip;
  response.reads_locally = reads_.has_local_store(group::RequestKind::download);
  if (const auto hold = monitor_.hold()) response.failover_hold = hold->why;
  return response;
}

Task<void> PrimaryReplica::probe_candidate(const Context& context, const std::string& store) {
  GODWIT_CO_TRY(Member* const candidate, group_->replicas().find(store));
  co_return co_await node_.probe_candidate(context, *candidate);
}

// Status and metrics.

GroupStatus PrimaryReplica::status() const {
  GroupStatus status = group_->status();
  status.topology = Topology::primary_replica;
  status.primary = role_.primary();
  status.epoch = role_.epoch();
  status.write_quorum = 0;
  status.read_quorum = 0;
  monitor_.add_to(status);
  status.failback = failback_.status();
  status.incidents = incidents_.incidents();
  const auto primary = std::ranges::find(status.targets, status.primary, &TargetStatus::name);
  status.primary_region = primary->region;
  status.primary_sync = primary->sync;
  status.targets.erase(primary);
  // Targets are not caught up while the primary lacks writes of a former primary, or while the
  // primary's contents are unknown because its store is unchecked or its node is unreachable.
  const Member* const local = lease_->locate_primary().local;
  const bool are_contents_known = local != nullptr ? local->health.health() != Health::unknown
                                                   : lease_->check_serving().has_value();
  for (replica::Peer* const peer : group_->replicas().peers()) {
    const auto target = std::ranges::find(status.targets, peer->name(), &TargetStatus::name);
    if (target == status.targets.end()) continue;
    if (!options_.nodes.empty()) {
      const NodeView node = lease_->node_of(target->name);
      const bool is_own = node.remote == nullptr;
      target->round_trip =
          is_own ? lease_->node_of(role_.primary()).round_trip : node.primary_round_trip;
      target->reads_locally =
          is_own ? reads_.has_local_store(group::RequestKind::download) : node.reads_locally;
    }
    // A failover to a former primary does not lose its own writes, which `tasks` includes below.
    if (are_contents_known)
      target->writes_at_risk = writes_at_risk(*target, group_->replicas(), role_.primary());
    const bool primary_lacks_writes = local != nullptr && !peer->self().is_paused &&
                                      !group_->replicas().follower(*local, *peer).has_all();
    if (primary_lacks_writes) {
      const group::Follower& from_target = group_->replicas().follower(*local, *peer);
      const bool is_former = role_.state().member(peer->name()).is_former;
      if (is_former) target->tasks = std::max(target->tasks, from_target.backlog());
    }
    target->caught_up = target->caught_up && are_contents_known && !primary_lacks_writes;
    if (local != nullptr && local->awaits_replay()) target->caught_up = false;
  }
  if (gate_.is_enabled())
    status.copies_written = copies_written(group_->replicas(), *lease_, role_.primary());
  return status;
}

ReplicationMetrics PrimaryReplica::metrics() const {
  ReplicationMetrics metrics = group_->metrics();
  std::erase_if(metrics.targets,
                [this](const TargetMetrics& target) { return target.name == role_.primary(); });
  metrics.failovers = monitor_.failovers();
  metrics.hedged_reads = reads_.hedges().started;
  metrics.hedges_won = reads_.hedges().won;
  return metrics;
}

asio::awaitable<std::vector<StoreProbe>> PrimaryReplica::probe(const Context& context) {
  std::vector<StoreProbe> probes = co_await group_->probe(context);
  std::ranges::partition(
      probes, [this](const StoreProbe& probe) { return probe.store == role_.primary(); });
  co_return probes;
}

// Administration.

Task<void> PrimaryReplica::pause_failover(const Context& context, bool is_paused) {
  const PrimaryRole::Edit pause = [is_paused](GroupState& state) -> Result<void> {
    state.failover_is_paused = is_paused;
    return {};
  };
  auto changed = co_await role_.change(context, pause);
  if (changed) co_return changed;
  co_return fail(std::move(changed).error().with_context("coordinator"));
}

Task<void> PrimaryReplica::pause_target(const Context& context, const std::string& target) {
  const auto check_is_target = [&target](const GroupState& state) -> Result<void> {
    if (target != state.primary) return {};
    return fail(Code::not_found, fmt::format("'{}' is the primary, not a target", target));
  };
  GODWIT_CO_CHECK(check_is_target(role_.state()));
  if (lease_->node_of(target).remote == nullptr) {
    GODWIT_CO_CHECK(co_await group_->pause(target));
    co_return co_await members_.advance(context);
  }
  const PrimaryRole::Edit pause = [&](GroupState& state) -> Result<void> {
    GODWIT_CHECK(check_is_target(state));
    state.edit(target).is_paused = true;
    return {};
  };
  GODWIT_CO_CHECK(co_await role_.change(context, pause));
  co_await lease_->refresh(context, role_.primary());
  co_return Result<void>();
}

Task<void> PrimaryReplica::resume_target(const Context& context, const std::string& target) {
  const bool is_remote = lease_->node_of(target).remote != nullptr;
  if (role_.state().member(target).is_paused) {
    const PrimaryRole::Edit resume = [&target](GroupState& state) -> Result<void> {
      state.edit(target).is_paused = false;
      return {};
    };
    GODWIT_CO_CHECK(co_await role_.change(context, resume));
    co_await lease_->refresh(context, role_.primary());
  }
  if (is_remote && !lease_->node_of(target).remote->replica().self().is_paused) {
    co_return Result<void>();
  }
  // A pause at the target's own node is stored there. For a remote target, the error says so.
  GODWIT_CO_CHECK(co_await group_->resume(target));
  co_return co_await members_.advance(context);
}

void PrimaryReplica::add_node(OtherNode& node) {
  GODWIT_ASSERT(group_->replicas().peer(node.replica().name()) != nullptr);
  options_.nodes.push_back(&node);
  role_.add_store(node.replica().name());
  members_.set_desired(node.replica().name(), true);
  apply_pauses(role_.state(), group_->replicas(), options_.nodes);
  lease_->set_nodes(options_.nodes);
}

Result<void> PrimaryReplica::remove_node(OtherNode& node) {
  const std::string& store = node.replica().name();
  GODWIT_CHECK(check_released(store));
  std::erase(options_.nodes, &node);
  role_.remove_store(store);
  lease_->set_nodes(options_.nodes);
  return {};
}

Task<void> PrimaryReplica::add_target(const Context& context, group::ReplicaStore store,
                                      const group::TargetRole& role) {
  GODWIT_CO_CHECK(check_targets_may_change(role_));
  GODWIT_CO_CHECK(check_one_vote(group_->replicas(), role));
  const std::string name = store.name;
  role_.begin_reconfiguration();
  auto added = co_await group_->add_store(context, std::move(store), role);
  if (added) role_.add_store(name);
  role_.end_reconfiguration();
  if (!added) co_return added;
  members_.set_desired(name, true);
  apply_pauses(role_.state(), group_->replicas(), options_.nodes);
  co_return added;
}

Result<void> PrimaryReplica::check_removable(const std::string& target) const {
  GODWIT_CHECK(check_targets_may_change(role_));
  const ReplicaSet& replicas = group_->replicas();
  GODWIT_CHECK(replicas.pair_of(target));
  const auto can_acknowledge = [&](const replica::Peer* peer) {
    const std::string& name = peer->name();
    return name != target && may_acknowledge(replicas, name, role_.primary(), Mode::semi_sync) &&
           !replicas.roster().of(name).is_leaving;
  };
  const auto remaining = std::ranges::count_if(replicas.peers(), can_acknowledge);
  const std::size_t required = replicas.options().min_sync_replicas;
  if (replicas.options().mode == Mode::semi_sync && std::cmp_less(remaining, required)) {
    return fail(
        Error(Code::invalid_argument,
              fmt::format("min_sync_replicas is {}, but {} targets would be left to acknowledge",
                          required, remaining))
            .with_hint("add another target first, or use `godwit targets replace`"));
  }
  return {};
}

Result<void> PrimaryReplica::check_released(const std::string& store) const {
  if (store == role_.primary() || role_.is_reconfiguring()) {
    return fail(Code::precondition_failed, fmt::format("'{}' is or may become the primary", store));
  }
  const replica::Peer* const peer = group_->replicas().peer(store);
  if (!role_.state().has(store) || peer == nullptr || members_.is_lost(*peer)) return {};
  const Member* const primary = lease_->locate_primary().local;
  if (primary != nullptr && primary->replica->self().holes > 0) {
    return fail(
        Error(Code::precondition_failed,
              fmt::format("'{}' was not removed: it may have the only copy of the primary's holes",
                          store))
            .with_hint("resolve the dead letters in `godwit review` first"));
  }
  return fail(
      Error(
          Code::precondition_failed,
          fmt::format("'{}' was not removed: the other targets do not hold its writes yet", store))
          .with_hint(
              "try again when they have caught up, or remove it from the config and reload"));
}

Task<void> PrimaryReplica::detach_target(const std::string& target) {
  GODWIT_CO_CHECK(check_released(target));
  if (group_->replicas().members().size() == 1)
    co_return fail(Code::precondition_failed,
                   fmt::format("'{}' is this node's last store", target));
  role_.remove_store(target);
  co_return co_await group_->remove_store(target);
}

Task<void> PrimaryReplica::remove_target(const Context& context, const std::string& target) {
  GODWIT_CO_CHECK(check_removable(target));
  const bool was_desired = !group_->replicas().roster().of(target).is_leaving;
  members_.set_desired(target, false);
  // Members releases the store by the same rules as after a reload.
  const Context limited = context.with_timeout(kMaxRemovalWait);
  Result<void> removed;
  while (removed && !check_released(target) && limited.check()) {
    const std::uint64_t changes = role_.state().changes;
    removed = co_await members_.advance(context);
    if (changes == role_.state().changes) co_await role_.sleep(limited, kRemovalInterval);
  }
  if (removed) removed = co_await detach_target(target);
  if (!removed) {
    if (was_desired && group_->replicas().find(target)) {
      members_.set_desired(target, true);
      group_->replicas().failures().report({"cancel the removal", target},
                                           co_await members_.advance(context));
    }
    co_return removed;
  }
  // A lost store leaves the in-sync set first, and then the members. `run` repeats a step that
  // fails.
  for (int step = 0; step < 2; ++step) std::ignore = co_await members_.advance(context);
  co_return Result<void>();
}

}  // namespace godwit::primary

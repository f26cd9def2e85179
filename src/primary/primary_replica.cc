#include "primary/primary_replica.h"

#include <algorithm>
#include <utility>

namespace godwit::primary {
namespace {

Result<void> check_options(const WriteOptions& options) {
  if (!options.region.empty()) {
    return fail(
        Error(Code::unsupported, "the primary accepts all writes, so a write cannot name a region")
            .with_hint("omit the region, or use the multi_primary topology"));
  }
  if (options.time) {
    return fail(Error(Code::unsupported, "the primary assigns the time of each write")
                    .with_hint("omit the time, or use the multi_primary topology"));
  }
  if (options.merge) {
    return fail(Error(Code::unsupported, "a group with a primary does not support merging puts")
                    .with_hint("omit merge, or use a topology without a primary"));
  }
  return {};
}

PrimaryRole::Options role_options(const PrimaryReplicaOptions& options, Group& stores) {
  PrimaryRole::Options role{.group = stores.options().group, .first = options.first};
  role.on_change = [&stores](const GroupState& state) {
    stores.replicas().set_primary(state.primary, state.epoch);
    for (const std::string& former : state.fenced) {
      if (const auto member = stores.replicas().find(former))
        (*member)->replica->importer().record_demotion();
    }
  };
  for (const replica::Peer* const each : stores.replicas().peers())
    role.stores.insert(each->name());
  return role;
}

PrimaryLease::Options lease_options(const PrimaryReplicaOptions& options) {
  // etcd takes up to two seconds to elect a new leader, and the lease must survive that.
  constexpr std::chrono::seconds kShortest(3);
  const auto window = std::chrono::ceil<std::chrono::seconds>(options.failover.detection_window);
  return {.others = options.nodes,
          .ttl = std::max(kShortest, window),
          .timeout = options.failover.check_timeout};
}

/// Poll interval of a call that waits for a primary.
constexpr Duration kPrimaryPollInterval = std::chrono::milliseconds(20);

}  // namespace

PrimaryReplica::PrimaryReplica(World& world, Coordinator& coordinator,
                               PrimaryReplicaOptions options, std::unique_ptr<Group> stores)
    : world_(world),
      options_(std::move(options)),
      stores_(std::move(stores)),
      role_(world, coordinator, role_options(options_, *stores_)),
      lease_(options_.nodes.empty()
                 ? nullptr
                 : std::make_unique<PrimaryLease>(world, coordinator, role_, *stores_,
                                                  lease_options(options_))),
      takeover_(world, *stores_, role_, lease_.get()),
      check_(world, options_.failover),
      tasks_(world.executor()) {}

Task<std::unique_ptr<PrimaryReplica>> PrimaryReplica::open(const Context& context,
                                                           Coordinator& coordinator,
                                                           PrimaryReplicaOptions options,
                                                           std::unique_ptr<Group> stores) {
  World& world = context.world();
  auto group = std::unique_ptr<PrimaryReplica>(
      new PrimaryReplica(world, coordinator, std::move(options), std::move(stores)));
  Result<void> synced;
  if (!group->options_.has_etcd) synced = co_await group->role_.sync(context);
  if (!synced) {
    (void)co_await group->close();
    co_return std::unexpected(std::move(synced).error());
  }
  const Context background =
      Context(world).with_cancel(group->stopped_.token()).with_request_id("watch");
  if (group->lease_) group->tasks_.spawn(group->lease_->run(background));
  if (!group->lease_) group->tasks_.spawn(group->ping_targets(background));
  group->tasks_.spawn(group->takeover_.run(background));
  group->tasks_.spawn(group->watch(background));
  co_return group;
}

Task<void> PrimaryReplica::close() {
  stopped_.cancel();
  co_await tasks_.join();
  co_return co_await stores_->close();
}

// Locating the primary.

PrimaryReplica::Primary PrimaryReplica::locate() const {
  const auto* const other = lease_ ? lease_->find(role_.primary()) : nullptr;
  if (other != nullptr) return {.there = other->node};
  return {.here = *stores_->replicas().find(role_.primary())};
}

replica::Peer& PrimaryReplica::primary_peer() const {
  const Primary primary = locate();
  if (primary.here != nullptr) return *primary.here->replica;
  return primary.there->replica();
}

/// Checks that the primary's node accepts calls, as far as this node knows.
Result<void> PrimaryReplica::check_serving() const {
  if (!lease_ || lease_->may_serve()) return {};
  const auto* const other = lease_->find(role_.primary());
  if (other != nullptr && !other->failure && role_.epoch() > 0) return {};
  std::string why = "the primary " + role_.primary();
  if (role_.epoch() == 0) {
    why = "no node knows yet which store is the primary";
  } else if (other != nullptr) {
    why += " is unreachable: " + other->failure->message();
  } else {
    why += " has no lease and cannot reach all other nodes";
  }
  if (lease_->trouble()) why += "; etcd: " + lease_->trouble()->message();
  return fail(Code::unavailable, std::move(why));
}

/// Waits for a serving primary, throughout a switchover or for the duration of a failover.
Task<PrimaryReplica::Primary> PrimaryReplica::until_serving(const Context& context) {
  constexpr Duration kLongestFailover = std::chrono::seconds(8);
  const MonoTime until = world_.mono_now() + options_.failover.detection_window + kLongestFailover;
  while (true) {
    GODWIT_CO_CHECK(stores_->replicas().check_membership());
    Result<void> serving;
    if (!role_.is_held()) {
      serving = check_serving();
      if (serving) co_return locate();
      const bool is_stuck = hold_ && watched_.epoch == role_.epoch();
      if (is_stuck || world_.mono_now() >= until) co_return std::unexpected(serving.error());
    }
    const auto waited = co_await role_.until_changed(context, kPrimaryPollInterval);
    if (!waited) co_return std::unexpected(serving ? waited.error() : serving.error());
  }
}

/// Returns true if a call that failed at the primary of `epoch` should be retried. If the primary
/// still responds, the error stands. Otherwise waits for the primary to recover or be replaced.
asio::awaitable<bool> PrimaryReplica::is_worth_retrying(const Context& context, const Error& error,
                                                        std::uint32_t epoch) {
  const bool may_pass = may_succeed_elsewhere(error) || error.code() == Code::cancelled;
  if (!may_pass || !context.check()) co_return false;
  const auto is_moving = [&] { return role_.epoch() != epoch || role_.is_held(); };
  if (is_moving()) co_return true;
  const CancelScope until_given_up(context, role_.given_up());
  const Primary primary = locate();
  if (primary.there != nullptr) {
    co_await lease_->exchange(until_given_up.context(), primary.there->replica().name());
    co_return is_moving() || !check_serving();
  }
  primary.here->replica->note_failure();
  const auto answer =
      co_await ping(until_given_up.context(), *primary.here, options_.failover.check_timeout);
  if (answer) co_return is_moving();
  const MonoTime failed = world_.mono_now();
  while (!is_moving() && check_.last_success() < failed) {
    if (hold_ || !options_.failover.automatic) co_return false;
    const auto waited = co_await role_.until_changed(context, kPrimaryPollInterval);
    if (!waited) co_return false;
  }
  co_return true;
}

// Writes.

Task<Receipt> PrimaryReplica::put(const Context& context, const std::string& key,
                                  const transfer::Incoming& body, const WriteOptions& options) {
  GODWIT_CO_TRY(transfer::BegunBody held, co_await transfer::begin_body(body));
  ClientWrite put{.key = key, .body = &held, .options = options};
  co_return co_await write(context, put);
}

Task<Receipt> PrimaryReplica::remove(const Context& context, const std::string& key,
                                     const WriteOptions& options) {
  ClientWrite removal{.key = key, .body = nullptr, .options = options};
  co_return co_await write(context, removal);
}

Task<UploadStore> PrimaryReplica::uploads(const Context& context, const std::string& store) {
  GODWIT_CO_TRY(const Primary primary, co_await until_serving(context));
  const std::string name = role_.primary();
  if (!store.empty() && store != name) co_return upload_elsewhere(store);
  if (primary.there != nullptr) co_return UploadStore{name, &primary.there->uploads()};
  check_.record_use();
  co_return co_await stores_->uploads(context, name);
}

Task<Receipt> PrimaryReplica::write(const Context& context, ClientWrite& write) {
  GODWIT_CO_CHECK(check_options(write.options));
  Outcome so_far = Outcome::not_applied;
  while (true) {
    // A switchover waits for large uploads to finish, so do not start new ones during it.
    while (is_moving_ && write.is_large())
      GODWIT_CO_CHECK(co_await role_.until_changed(context, kPrimaryPollInterval));
    auto primary = co_await until_serving(context);
    if (!primary) co_return fail(std::move(primary).error().with(so_far));
    const std::uint32_t epoch = role_.epoch();
    auto written = co_await write_at(context, *primary, write);
    if (written || written.error().outcome() == Outcome::applied) co_return written;
    bool is_repeated = !write.is_large();
    if (written.error().outcome() == Outcome::unknown) {
      so_far = Outcome::unknown;
      // A retry must replace this attempt, and only the node that made the attempt knows its dot.
      is_repeated = is_repeated && primary->here != nullptr && !write.options.expected;
    }
    if (is_repeated) is_repeated = co_await is_worth_retrying(context, written.error(), epoch);
    if (!is_repeated) co_return fail(std::move(written).error().with(so_far));
    world_.mark("a write is made at the next primary");
  }
}

Task<Receipt> PrimaryReplica::write_at(const Context& context, Primary primary,
                                       ClientWrite& write) {
  const CancelScope until_given_up(context, role_.given_up());
  Result<Receipt> written;
  if (primary.here != nullptr) {
    const std::size_t uploads = write.is_large() ? 1 : 0;
    uploads_ += uploads;
    written = co_await write_here(until_given_up.context(), *primary.here, write);
    uploads_ -= uploads;
  } else {
    written = co_await primary.there->write(until_given_up.context(), role_.state(), write);
  }
  if (written || written.error().code() != Code::cancelled || !context.check()) co_return written;
  co_return fail(Error(Code::unavailable, "the primary was lost during the write")
                     .with(written.error().outcome()));
}

Task<Receipt> PrimaryReplica::write_here(const Context& context, Member& primary,
                                         ClientWrite& write) {
  const PrimaryRole::Write in_flight(role_);
  check_.record_use();
  if (!takeover_.is_done() && write.options.expected) {
    GODWIT_CO_CHECK(co_await takeover_.fetch(context, primary, write.key));
  } else if (!takeover_.is_done()) {
    GODWIT_CO_TRY(const auto known, co_await takeover_.known_of(context, primary, write.key));
    write.replaced.join(known);
  }
  const std::vector<Member*> order{&primary};
  auto put = co_await stores_->writes().write_to(context, order, write);
  if (write.body == nullptr) co_return put;
  if (put) {
    refusal_.reset();
  } else if (put.error().code() == Code::no_space ||
             put.error().code() == Code::permission_denied) {
    const bool is_of_store = put.error().where().store == primary.replica->store().identity().url;
    refusal_ = {.since = refusal_ ? refusal_->since : world_.wall_now(),
                .store = is_of_store ? primary.name() : "",
                .why = put.error().to_string()};
  }
  co_return put;
}

Result<void> PrimaryReplica::check_writer(const std::string& store) const {
  if (!role_.state().fenced.contains(store)) return {};
  return fail(Code::unavailable, role_.primary() + " has taken over from " + store);
}

// Status and metrics.

GroupStatus PrimaryReplica::status() const {
  GroupStatus status = stores_->status();
  status.topology = Topology::primary_replica;
  status.primary = role_.primary();
  status.epoch = role_.epoch();
  status.write_quorum = 0;
  status.read_quorum = 0;
  const auto primary = std::ranges::find(status.targets, status.primary, &TargetStatus::name);
  status.primary_region = primary->region;
  // Until its next tick, the watch loop's state describes the former primary.
  const bool is_watched = watched_.epoch == role_.epoch();
  status.primary_health = is_watched ? health_.health() : Health::unknown;
  // The watch loop records the first check only at its next tick.
  const bool has_answered = !lease_ && check_.last_success() != MonoTime();
  if (status.primary_health == Health::unknown && has_answered) {
    status.primary_health = Health::healthy;
  }
  if (is_watched) status.primary_error = health_.last_error();
  // Targets are not caught up while the primary lacks writes of a former primary, or while the
  // primary's contents are unknown because its store is unchecked or its node is unreachable.
  const Member* const here = locate().here;
  const bool is_known =
      here != nullptr ? here->health.health() != Health::unknown : check_serving().has_value();
  status.targets.erase(primary);
  for (replica::Peer* const peer : stores_->replicas().peers()) {
    const auto target = std::ranges::find(status.targets, peer->name(), &TargetStatus::name);
    if (target == status.targets.end()) continue;
    const bool is_read = here == nullptr || stores_->replicas().follower(*here, *peer).has_all();
    target->caught_up = target->caught_up && is_known && (is_read || peer->self().is_paused);
  }
  status.refusal = refusal_;
  if (is_watched) status.failover_hold = hold_;
  const WallTime last_failover = role_.state().failovers.last;
  if (last_failover != WallTime()) status.last_failover = last_failover;
  status.failover_is_paused = role_.state().failover_is_paused;
  if (options_.has_etcd && lease_->trouble()) status.etcd_error = lease_->trouble()->to_string();
  return status;
}

ReplicationMetrics PrimaryReplica::metrics() const {
  ReplicationMetrics metrics = stores_->metrics();
  std::erase_if(metrics.targets,
                [this](const TargetMetrics& each) { return each.name == role_.primary(); });
  metrics.failovers = failovers_;
  metrics.hedged_reads = hedges_.begun;
  metrics.hedges_won = hedges_.won;
  return metrics;
}

asio::awaitable<std::vector<StoreProbe>> PrimaryReplica::probe(const Context& context) {
  std::vector<StoreProbe> probes = co_await stores_->probe(context);
  std::ranges::partition(probes,
                         [this](const StoreProbe& each) { return each.store == role_.primary(); });
  co_return probes;
}

}  // namespace godwit::primary

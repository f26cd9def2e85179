#include "sim/cluster.h"

#include <algorithm>
#include <array>
#include <utility>

#include <stdexcept>
#include "coordination/witness.h"
#include "node/core/settings.h"
#include "replica/format/marker.h"
#include "sim/region.h"
#include "store/escaping/overflow.h"
#include "store/layers/etag_fence.h"
#include "store/layers/shard_view.h"
#include "store/memory/memory_store.h"
#include "store/objects.h"

namespace godwit::sim {

using namespace std::chrono_literals;

namespace {

constexpr int kHomePort = 81;

std::string data_dir_of(const Cluster::Node& node, const std::string& group) {
  return (group == Cluster::kHomeGroup ? "/home-" : "/data-") + node.name;
}

const std::string& first_primary(const Cluster::Options& cluster, const std::string& group) {
  return cluster.stores.at(group == Cluster::kHomeGroup ? 1 : 0);
}

const std::string& host_of(const Cluster::Options& cluster, const std::string& store) {
  return cluster.hosts.contains(store) ? cluster.hosts.at(store) : store;
}

group::GroupOptions group_options(const Cluster::Options& cluster, const Cluster::Node& node,
                                  const Cluster::GroupRunner& runner) {
  group::GroupOptions options{
      .group = runner.group_name,
      .region = node.name,
      .data_dir = data_dir_of(node, runner.group_name),
      .is_shared = cluster.is_shared,
      .topology = cluster.topology,
      .mode = cluster.mode,
      .on_insufficient_acks = cluster.on_insufficient_acks,
      .late_write_window = cluster.timeouts.late_write_window,
      .health_check_interval = cluster.timeouts.health_check_interval,
      .keep_versions = cluster.keep_versions,
      .scrub_interval = cluster.scrub_interval,
      .detection = cluster.detection,
      .remote = runner.links->peers(),
      .log = &cluster.log(runner.is_home() ? node.name + " (home)" : node.name)};
  options.max_kept_bytes = cluster.max_kept_bytes;
  for (const std::string& store : cluster.read_replicas)
    options.roles[store].is_read_replica = true;
  if (cluster.topology == Topology::primary_replica) {
    options.primary = options.configured_primary = first_primary(cluster, runner.group_name);
    options.remembers_state = !cluster.nodes && !cluster.is_shared;
  } else if (cluster.topology == Topology::leaderless) {
    options.mode = Mode::semi_sync;
    options.min_sync_replicas = node.config.size() / 2;
    options.read_quorum = node.config.size() / 2 + 1;
  }
  return options;
}

/// Returns a config that lists those of `stores` that other nodes serve.
GroupConfig remote_stores(const Cluster::Options& cluster, const Cluster::Node& node,
                          const std::string& group, const Cluster::Names& stores) {
  GroupConfig config{{.name = group}};
  const std::string port = group == Cluster::kHomeGroup ? ":" + std::to_string(kHomePort) : "";
  for (const std::string& name : stores) {
    if (!cluster.nodes || host_of(cluster, name) == node.name) continue;
    // Like the initial stores, an added store has no timeout besides that of the write.
    config.stores.push_back({.name = name,
                             .region = name,
                             .is_read_replica = cluster.read_replicas.contains(name),
                             .sync_timeout = {},
                             .node = "http://" + host_of(cluster, name) + port});
  }
  return config;
}

http::Handler handler_of(Cluster::GroupRunner& runner) {
  return [&runner](http::Exchange& exchange) {
    if (!runner.server) return http::refuse_call(exchange, 404);
    // `Links` updates only a server that listens on a socket.
    runner.server->set_known(runner.links->known_nodes());
    return runner.server->answer(exchange);
  };
}

asio::awaitable<void> close_group(Cluster::GroupRunner& runner) {
  co_await runner.membership->stop();
  runner.membership.reset();
  (void)co_await runner.replicas().close();
  if (runner.group) runner.last_primary = runner.group->primary();
  co_await runner.links->stop();
  if (runner.coordinator) (void)co_await runner.coordinator->close();
  runner.server.reset();
  runner.group.reset();
  runner.without_primary.reset();
  runner.links.reset();
}

}  // namespace

group::RoutedGroup& Cluster::GroupRunner::replicas() const {
  if (group) return *group;
  return *without_primary;
}

group::Group& Cluster::GroupRunner::stores() const {
  return group ? group->stores() : *without_primary;
}

/// A node's connection to etcd or the witness, with latency and lost messages.
class Cluster::Route {
 public:
  Route(Cluster& cluster, const Node& node) : cluster_(cluster), node_(node) {}

  Task<void> travel(const Context& context) {
    const Duration round_trip = cluster_.options_.round_trip + cluster_.options_.coordinator_delay;
    const Duration one_way = round_trip / 2 + up_to(cluster_.world_, 20ms);
    GODWIT_CO_CHECK(co_await context.sleep(one_way));
    if (node_.is_claiming) co_return Result<void>();
    if (node_.reaches_etcd && !happens(cluster_.world_, cluster_.lost_)) co_return Result<void>();
    (void)co_await context.sleep(up_to(cluster_.world_, 1s));
    co_return fail(Code::unavailable, "no answer");
  }

  template <class T>
  Task<T> ask(const Context& context, Task<T> call) {
    GODWIT_CO_CHECK(co_await travel(context));
    Result<T> answer = co_await std::move(call);
    auto back = co_await travel(context);
    if (!back) co_return fail(std::move(back).error().with(godwit::Outcome::unknown));
    co_return answer;
  }

 private:
  Cluster& cluster_;
  const Node& node_;
};
class Cluster::WayToEtcd final : public Coordinator {
 public:
  WayToEtcd(Cluster& cluster, const Node& node) : cluster_(cluster), route_(cluster, node) {}

  Task<GroupSnapshot> read(const Context& context, const std::string& group) override {
    return route_.ask(context, etcd().read(cluster_.context_, group));
  }
  Task<std::uint64_t> compare_and_swap(const Context& context, const std::string& group,
                                       const GroupSnapshot& next) override {
    return route_.ask(context, etcd().compare_and_swap(cluster_.context_, group, next));
  }
  Task<LeaseId> grant_lease(const Context& context, std::chrono::seconds ttl) override {
    return route_.ask(context, etcd().grant_lease(cluster_.context_, ttl));
  }
  Task<void> renew_lease(const Context& context, LeaseId lease) override {
    return route_.ask(context, etcd().renew_lease(cluster_.context_, lease));
  }
  Task<void> check_lease(const Context& context, LeaseId lease) override {
    return route_.ask(context, etcd().check_lease(cluster_.context_, lease));
  }
  Task<void> revoke_lease(const Context& context, LeaseId lease) override {
    return route_.ask(context, etcd().revoke_lease(cluster_.context_, lease));
  }
  Task<void> close() override { co_return Result<void>(); }

 private:
  Coordinator& etcd() { return *cluster_.etcd_.back(); }

  Cluster& cluster_;
  Route route_;
};

/// The witness's bucket as a node sees it. The witness only gets and puts objects.
class Cluster::WayToWitness final : public Store {
 public:
  WayToWitness(Cluster& cluster, const Node& node) : cluster_(cluster), route_(cluster, node) {}

  const StoreIdentity& identity() const override { return bucket().identity(); }
  const Capabilities& capabilities() const override { return bucket().capabilities(); }
  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    ++cluster_.witness_requests_.reads;
    return route_.ask(context, bucket().get(cluster_.context_, key, options));
  }
  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    ++cluster_.witness_requests_.writes;
    return route_.ask(context, bucket().put(cluster_.context_, key, upload, options));
  }
  Task<void> close() override { co_return Result<void>(); }

  Task<ObjectInfo> head(const Context& /*context*/, const std::string& /*key*/) override {
    std::abort();
  }
  Task<PutResult> copy(const Context& /*context*/, const std::string& /*key*/,
                       const CopySource& /*source*/, const PutOptions& /*options*/) override {
    std::abort();
  }
  Task<std::vector<Result<void>>> remove(const Context& /*context*/,
                                         std::span<const std::string> /*keys*/,
                                         const RemoveOptions& /*options*/) override {
    std::abort();
  }
  std::unique_ptr<Listing> list(const ListOptions& /*options*/) override { std::abort(); }
  Multipart* multipart() override { return nullptr; }
  Task<void> flush(const Context& /*context*/) override { std::abort(); }

 private:
  Store& bucket() const { return *cluster_.witness_; }

  Cluster& cluster_;
  Route route_;
};

Cluster::Timeouts Cluster::default_timeouts() {
  const group::GroupOptions defaults;
  return {.call = 60s,  // as in the admin API
          .late_write_window = defaults.late_write_window,
          .health_check_interval = defaults.health_check_interval};
}

Cluster::Timeouts Cluster::short_timeouts() {
  return {.call = 8s, .late_write_window = 10s, .health_check_interval = 2s};
}

Cluster::Cluster(SimWorld& world, Options options)
    : world_(world),
      context_(world),
      options_(std::move(options)),
      network_(world),
      landings_(world.executor()) {
  registry_.add(memory_scheme());
  witness_ = registry_.open(world, {.scheme = "memory", .name = "witness"}).value();
  network_.set_round_trip(options_.round_trip);
  const bool has_home = options_.s3 && options_.s3->locations.contains(kGroup);
  if (has_home) groups_.emplace_back(kHomeGroup);
  const Names members(options_.stores.begin(), options_.stores.end());
  Names all = members;
  all.insert(options_.spares.begin(), options_.spares.end());
  for (const std::string& name : all) {
    stores_[name] = open_store(name, kGroup);
    if (has_home) home_stores_[name] = open_store(name, kHomeGroup);
    if (options_.nodes ? options_.hosts.contains(name) : !nodes_.empty()) continue;
    nodes_.push_back({GroupRunner(), name, kv::SimEngine([&world] { return world.random(); }),
                      std::make_unique<NodeWorld>(world, options_.environment),
                      members.contains(name) ? members : Names()});
    if (options_.clock_skew > 0s) nodes_.back().world->reboot();
  }
}

Cluster::Node& Cluster::node_of(const std::string& store) {
  return options_.nodes ? *std::ranges::find(nodes_, host_of(options_, store), &Node::name)
                        : nodes_.front();
}

Cluster::Names Cluster::members(const Node& node, const std::string& group) const {
  // Every node needs a store in the home group, so only a single node can leave that group as it
  // is.
  return group == kHomeGroup && !options_.nodes ? Names{"a", "b"} : node.config;
}

std::unique_ptr<Store> Cluster::open_store(const std::string& name, const std::string& group) {
  const std::string prefix = group == kHomeGroup ? "home-" : "";
  return registry_.open(world_, {.scheme = "memory", .name = prefix + name}).value();
}

std::unique_ptr<Store> Cluster::view_of(const std::string& name, const std::string& group) {
  return with_shard_view(escaping::with_overflow(world_, open_store(name, group)), options_.shard,
                         nullptr);
}

std::vector<Store*> Cluster::stores() {
  std::vector<Store*> all;
  for (const auto& [name, store] : stores_) all.push_back(store.get());
  return all;
}

void Cluster::lose(double share) {
  lost_ = share;
  network_.lose(share);
}

std::string Cluster::primary(const std::string& group) const {
  std::pair<std::uint32_t, std::string> latest{0, first_primary(options_, group)};
  for (const Node& node : nodes_) {
    if (!node.is_up || !node.group) continue;
    const GroupRunner& runner = node.runner(group);
    latest = std::max(latest, {runner.stores().replicas().roles().epoch, runner.group->primary()});
  }
  return latest.second;
}

const std::vector<Cluster::Promotion>& Cluster::promotions(const std::string& group) {
  GroupState& watched = watched_states_[group];
  for (Node& node : nodes_) {
    if (!node.runner(group).group) continue;
    const GroupState& state = node.runner(group).group->role().state();
    if (state.epoch <= watched.epoch) continue;
    if (state.failovers != watched.failovers)
      promotions_[group].push_back({world_.mono_now(), state.epoch, state.is_forced});
    watched = state;
  }
  return promotions_[group];
}

std::size_t Cluster::serving() {
  const auto serves = [](Node& node) { return node.is_up && node.group->receive({}).is_serving; };
  return static_cast<std::size_t>(std::ranges::count_if(nodes_, serves));
}

asio::awaitable<void> Cluster::empty_etcd() {
  for (const std::string& group : groups_) {
    const std::string key = group + ".state";
    if (options_.witness) (co_await remove_one(context_, *witness_, key)).value();
  }
  const std::string directory = "/etcd-" + std::to_string(etcd_.size());
  auto opened = co_await LocalCoordinator::open(context_, directory);
  etcd_.push_back(std::move(opened).value());
}

asio::awaitable<void> Cluster::open() {
  co_await empty_etcd();
  // A machine refuses connections until its daemon has started. It is not silent.
  for (const Node& node : nodes_) {
    if (!node.config.empty()) network_.refuse(node.name, true);
  }
  for (Node& node : nodes_) {
    if (!node.config.empty()) co_await start(node);
  }
}

asio::awaitable<void> Cluster::close() {
  for (Node& node : nodes_) {
    if (node.is_up) co_await end(node);
  }
  co_await landings_.join();
}

std::unique_ptr<Store> Cluster::reach(const std::string& store, const std::string& group) {
  const bool is_home = group == kHomeGroup;
  const auto on_put = [this, store, is_home](const std::string& key, const Metadata& /*metadata*/) {
    if (is_home) keys_written_at_home_.insert(key);
    on_change_(store);
  };
  const auto lateness = [this]() -> std::optional<Duration> {
    if (!happens(world_, options_.late)) return std::nullopt;
    return up_to(world_, options_.timeouts.late_write_window / 2);
  };
  Border border{.away = &away_[store],
                .stalls = &stalled_[store],
                .rejected_keys = &rejected_keys_[store],
                .on_put = on_put,
                .on_remove = [this, store] { on_change_(store); },
                .lateness = lateness,
                .land = [this](asio::awaitable<void> late) { landings_.spawn(std::move(late)); },
                .region = (is_home ? home_stores_ : stores_).at(store).get(),
                .world = &world_};
  auto reached = with_border(open_store(store, group), std::move(border));
  if (options_.wrap) reached = options_.wrap(store, std::move(reached));
  if (options_.is_shared) reached = with_etag_fence(std::move(reached));
  const replica::MarkerNames names{group, store, options_.shard.count};
  reached = with_shard_view(std::move(reached), options_.shard,
                            std::bind_front(replica::ensure_marker_names, names));
  if (options_.round_trip == 0s) return reached;
  const bool is_local =
      node_of(store).name == host_of(options_, store) && !options_.read_replicas.contains(store);
  return with_latency(std::move(reached), is_local ? 0s : options_.round_trip);
}

asio::awaitable<void> Cluster::start(Node& node) {
  NodeWorld& world = *node.world;
  const Duration skew = options_.clock_skew;
  if (skew > 0s) world.set_clock_error(up_to(world_, skew) - skew / 2);
  node.engine.restart();
  node.reaches_etcd = true;
  node.ended = CancelSource();
  // A single daemon refuses to start without its primary, so the operator lists that store again.
  if (!options_.nodes && !node.last_primary.empty()) node.config.insert(node.last_primary);
  if (options_.is_shared && options_.etcd && !options_.witness) {
    // So does the owner of a shared replica.
    for (const std::string& group : groups_) {
      const GroupSnapshot recorded = (co_await etcd_.back()->read(context_, group)).value();
      if (recorded.state.epoch > 0) node.config.insert(recorded.state.primary);
    }
  }
  network_.connect(node.name, handler_of(node));
  network_.listen(node.name, kHomePort, handler_of(node.home));
  network_.refuse(node.name, false);
  for (const std::string& group : groups_) co_await start_group(node, node.runner(group));
  if (options_.s3) start_gateway(node);
  node.is_up = true;
}

asio::awaitable<void> Cluster::start_group(Node& node, GroupRunner& runner) {
  NodeWorld& world = *node.world;
  std::vector<group::ReplicaStore> own;
  for (const std::string& name : members(node, runner.group_name)) {
    if (&node_of(name) != &node) continue;
    away_[name] = false;
    own.push_back({name, name, reach(name, runner.group_name)});
  }
  const peers::Transports ways{network_.of(node.name), network_.of(node.name)};
  runner.links = std::make_unique<peers::Links>(
      world, ways, peers::NodeInfo{.store = node.name},
      node::remote_replicas_of(remote_stores(options_, node, runner.group_name, node.config))
          .value());
  const Context context(world);
  auto stores = co_await group::Group::open(context, node.engine,
                                            group_options(options_, node, runner), std::move(own));
  if (options_.topology == Topology::primary_replica) {
    co_await start_primary_role(node, runner, std::move(stores).value());
  } else {
    runner.without_primary = std::move(stores).value();
  }
  const peers::PeerServerOptions serving{.known = runner.links->known_nodes()};
  const peers::Served served{runner.stores(), runner.group.get()};
  runner.server = std::make_unique<peers::PeerServer>(world, serving, served);
  runner.membership = std::make_unique<node::Membership>(world, *runner.links, served);
}

asio::awaitable<void> Cluster::start_primary_role(Node& node, GroupRunner& runner,
                                                  std::unique_ptr<group::Group> stores) {
  const Context context(*node.world);
  const bool has_shared_coordinator = options_.nodes && options_.etcd;
  runner.coordinator = std::make_unique<WayToEtcd>(*this, node);
  if (options_.witness)
    runner.coordinator =
        make_witness(std::make_unique<WayToWitness>(*this, node), runner.group_name);
  if (!has_shared_coordinator) {
    auto local = co_await LocalCoordinator::open(context, data_dir_of(node, runner.group_name));
    runner.coordinator = std::move(local).value();
  }
  primary::PrimaryReplicaOptions roles{.first = first_primary(options_, runner.group_name),
                                       .max_staleness = options_.max_staleness,
                                       .failover = options_.failover,
                                       .nodes = runner.links->nodes(),
                                       .has_shared_coordinator = has_shared_coordinator};
  if (options_.s3) {
    // S3 requests cannot carry a read preference, so vary the node's default preference at random.
    constexpr std::array kPreferences{ReadPreference::primary, ReadPreference::secondary,
                                      ReadPreference::nearest};
    roles.read_preference = kPreferences[world_.random() % kPreferences.size()];
  }
  if (options_.is_shared) roles.expects_takeover = [](const std::string&) { return true; };
  node.is_claiming = options_.is_shared;
  auto group = co_await primary::PrimaryReplica::open(context, *runner.coordinator,
                                                      std::move(roles), std::move(stores));
  node.is_claiming = false;
  if (!group) throw std::runtime_error("a node cannot start: " + group.error().to_string());
  runner.group = *std::move(group);
  runner.group->events().subscribe([this, name = runner.group_name](const Event& event) {
    if (event.type == EventType::primary_moved) moves_.emplace(world_.mono_now(), event.message);
    if (event.type == EventType::failover_triggered) promotions(name);
  });
}

void Cluster::start_gateway(Node& node) {
  const http::Credentials credentials{.access_key = "simulator", .secret_key = "secret"};
  objects::Config config = *options_.s3;
  config.keys.push_back(
      {credentials.access_key, credentials.secret_key, {"*"}, {"*"}, {"*"}, {"*"}});
  objects::Groups groups;
  for (const std::string& name : groups_) {
    const GroupRunner& runner = node.runner(name);
    const objects::Group group{.replicas = &runner.replicas(),
                               .context = Context(*node.world),
                               .region = node.name,
                               .timeout = options_.timeouts.call,
                               .has_primary = runner.group != nullptr,
                               .failures = &runner.stores().replicas().failures()};
    groups.emplace(name, group);
  }
  node.gateway = std::make_unique<gateway::Gateway>(*node.world, std::move(config),
                                                    std::move(groups), options_.log(node.name));
  if (options_.reach_webhooks)
    node.gateway->notifier().set_transport(options_.reach_webhooks(*node.world));
  node.s3 = std::make_unique<test::GatewayClient>(*node.gateway, credentials);
}

Task<void> Cluster::reconfigure(Node& node, Names stores) {
  if (node.is_up && options_.nodes) {
    const Names before = node.config;
    for (const std::string& group : groups_) {
      GroupRunner& runner = node.runner(group);
      GODWIT_CO_CHECK(runner.membership->change_to(remote_stores(options_, node, group, stores)));
      if (options_.hosts.empty()) continue;
      const Result<void> changed = co_await change_targets(node, runner, stores);
      node.config = before;
      GODWIT_CO_CHECK(changed);
    }
  } else if (node.is_up) {
    GODWIT_CO_CHECK(co_await change_targets(node, node, stores));
  }
  node.config = std::move(stores);
  co_return Result<void>();
}

/// Adds and then removes the node's own targets, as the daemon's reload does.
Task<void> Cluster::change_targets(Node& node, GroupRunner& runner, const Names& stores) {
  const Context context = Context(*node.world).with_timeout(options_.timeouts.call);
  const group::ReplicaSet& replicas = runner.stores().replicas();
  for (const std::string& name : stores) {
    if (node.config.contains(name) || &node_of(name) != &node) continue;
    if (!runner.membership->keep(name) && !replicas.find(name)) {
      away_[name] = false;
      const group::TargetRole role = replicas.role_of(name);
      GODWIT_CO_CHECK(co_await runner.group->add_target(
          context, {name, name, reach(name, runner.group_name)}, role));
    }
    node.config.insert(name);
  }
  for (const std::string& name : Names(node.config)) {
    if (stores.contains(name) || &node_of(name) != &node) continue;
    if (replicas.find(name)) GODWIT_CO_CHECK(runner.membership->retire(name));
    node.config.erase(name);
  }
  co_return Result<void>();
}

asio::awaitable<void> Cluster::stop(Node& node) {
  const Context context(*node.world);
  for (const std::string& group : groups_) {
    const GroupRunner& runner = node.runner(group);
    if (runner.group) co_await runner.group->planned_stop().hand_over(context);
    co_await runner.server->drain(context);
    // As in a daemon, the stop continues if the coordinator is unreachable.
    const Context last = context.with_timeout(12s);
    if (runner.group) (void)co_await runner.group->planned_stop().finish(last);
  }
  // Let responses in flight arrive, as a real socket would after the close.
  (void)co_await context_.sleep(50ms + options_.round_trip);
  network_.refuse(node.name, true);
  co_await end(node);
}

asio::awaitable<void> Cluster::kill(Node& node, Crash how) {
  node.engine.crash(how);
  node.engine.faults() = {};
  node.reaches_etcd = false;
  network_.refuse(node.name, how == Crash::process);
  for (const auto& [name, store] : stores_) away_[name] = away_[name] || &node_of(name) == &node;
  // Unlike a real crash, `end` updates the rollback-detection file, so save and restore the file.
  std::map<std::string, std::string> saved;
  for (const std::string& group : groups_) {
    const std::string path = data_dir_of(node, group) + "/markers-" + group;
    if (const auto markers = read_file(world_.disk(), path, kMiB)) saved[path] = *markers;
  }
  co_await end(node);
  for (const auto& [path, markers] : saved)
    (void)replace_file(world_.disk(), path, as_bytes(markers));
  if (how == Crash::power && options_.clock_skew > 0s) node.world->reboot();
}

void Cluster::freeze(Node& node, Duration duration) {
  node.world->freeze_for(duration);
  network_.stall(node.name, duration);
}

asio::awaitable<void> Cluster::end(Node& node) {
  node.is_up = false;
  node.ended.cancel();
  TaskGroup stopping(world_.executor());
  if (node.gateway) stopping.spawn(node.gateway->stop(0s));
  co_await network_.disconnect(node.name);
  co_await stopping.join();
  while (node.calls > 0) (void)co_await context_.sleep(10ms);
  node.s3.reset();
  node.gateway.reset();
  for (const std::string& group : groups_) co_await close_group(node.runner(group));
}

}  // namespace godwit::sim

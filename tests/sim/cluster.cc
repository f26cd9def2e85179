#include "sim/cluster.h"

#include <algorithm>
#include <random>
#include <stdexcept>
#include <utility>

#include "coordination/witness.h"
#include "http/calls.h"
#include "replica/format/marker.h"
#include "sim/disk_image.h"
#include "sim/region.h"
#include "store/escaping/overflow.h"
#include "store/file/file_store.h"
#include "store/layers/etag_fence.h"
#include "store/layers/forwarding.h"
#include "store/layers/shard_view.h"
#include "store/memory/memory_store.h"
#include "store/objects.h"

namespace godwit::sim {

using namespace std::chrono_literals;

namespace {

constexpr int kHomePort = 81;

const std::string& first_primary(const Cluster::Options& cluster, const std::string& group) {
  return cluster.stores.at(group == Cluster::kHomeGroup ? 1 : 0);
}

const std::string& host_of(const Cluster::Options& cluster, const std::string& store) {
  return cluster.hosts.contains(store) ? cluster.hosts.at(store) : store;
}

/// Returns the config of a node, which lists `stores` for `group`.
GroupConfig config_of(const Cluster::Options& cluster, const Cluster::Node& node,
                      const std::string& group, const Cluster::Names& stores) {
  GroupConfig config{{.name = group,
                      .data_dir = data_dir_of(node, group),
                      .region = node.name,
                      .topology = cluster.topology,
                      .mode = cluster.mode,
                      .on_insufficient_acks = cluster.on_insufficient_acks,
                      .diverged_writes = DivergedWrites::review,
                      .max_staleness = cluster.max_staleness,
                      .keep_versions = cluster.keep_versions,
                      .read_cache_size = cluster.read_cache_size,
                      .scrub_interval = cluster.scrub_interval,
                      .health_check_interval = cluster.timeouts.health_check_interval,
                      .failover = cluster.failover,
                      .detection = cluster.detection,
                      .late_write_window = cluster.timeouts.late_write_window}};
  config.configured_primary = first_primary(cluster, group);
  config.conflict_resolution = cluster.conflict_resolution;
  config.sheds_overload = cluster.is_daemon;
  const std::string port = group == Cluster::kHomeGroup ? ":" + std::to_string(kHomePort) : "";
  for (const std::string& name : stores) {
    const bool is_remote = cluster.nodes && host_of(cluster, name) != node.name;
    // Like the initial stores, an added store has no timeout besides that of the write.
    config.stores.push_back({.name = name,
                             .region = name,
                             .is_read_replica = cluster.read_replicas.contains(name),
                             .sync_timeout = {},
                             .node = is_remote ? "http://" + host_of(cluster, name) + port : ""});
  }
  return config;
}

/// Keeps a group's handler in `GroupRunner::port`, to which the simulated network delivers.
class PortServer final : public http::Server {
 public:
  PortServer(http::Handler& port, http::Handler handler) : port_(port) {
    port_ = std::move(handler);
  }

  http::Endpoint endpoint() const override { return {}; }
  std::size_t connections() const override { return 0; }
  Result<void> renew_certificate(const http::TlsOptions& /*own*/) override { return {}; }
  /// REQUIRES: the node is disconnected from the network.
  asio::awaitable<void> stop(Duration /*grace*/) override {
    port_ = {};
    co_return;
  }

 private:
  http::Handler& port_;
};

class TieredStore final : public ForwardingStore {
 public:
  TieredStore(std::unique_ptr<Store> store, const Tiers& tiers)
      : ForwardingStore(std::move(store)), capabilities_(inner().capabilities()) {
    capabilities_.tiers = tiers;
  }
  const Capabilities& capabilities() const override { return capabilities_; }

 private:
  Capabilities capabilities_;
};

http::Handler handler_of(Cluster::GroupRunner& runner) {
  return [&runner](http::Exchange& exchange) {
    return runner.port ? runner.port(exchange) : http::refuse_call(exchange, 404);
  };
}

asio::awaitable<void> close_group(Cluster::GroupRunner& runner) {
  runner.background.cancel();
  (void)co_await runner.group->close();
  if (runner.state() != nullptr) runner.last_primary = runner.state()->primary;
  if (runner.coordinator) (void)co_await runner.coordinator->close();
  runner.group.reset();
}

/// The disk has its own random numbers, so that reading the disk does not change the run's timing.
void add_disk(World& shared, Cluster::Node& node) {
  node.disk = std::make_unique<SimDisk>(std::mt19937_64(shared.random()),
                                        [&world = *node.world] { return world.wall_now(); });
  node.world->mount(*node.disk, NodeWorld::User::process);
  node.observer = std::make_unique<NodeWorld>(shared);
  node.observer->mount(*node.disk, NodeWorld::User::observer);
}

}  // namespace

std::string data_dir_of(const Cluster::Node& node, const std::string& group) {
  return (group == Cluster::kHomeGroup ? "/home-" : "/data-") + node.name;
}

SimDisk& disk_of(const Cluster::Node& node) { return dynamic_cast<SimDisk&>(node.world->disk()); }

std::optional<std::string> folder_of(const Cluster::Options& cluster, const std::string& store,
                                     const std::string& group) {
  if (!cluster.directories || cluster.read_replicas.contains(store)) return std::nullopt;
  return "/stores/" + group + "-" + store;
}

std::map<std::string, std::uint64_t> plain_files_of(const Cluster::Node& node) {
  std::map<std::string, std::uint64_t> inodes;
  for (const std::string& folder : node.folders) inodes.merge(plain_files(*node.disk, folder));
  return inodes;
}

/// A node's connection to etcd or the witness, with latency and lost messages.
class Cluster::Route {
 public:
  Route(Cluster& cluster, const Node& node) : cluster_(cluster), node_(node) {}

  Task<void> travel(const Context& context) {
    const Duration round_trip = cluster_.options_.round_trip + cluster_.options_.coordinator_delay;
    const Duration one_way = round_trip / 2 + up_to(cluster_.world_, 20ms);
    GODWIT_CO_CHECK(co_await context.sleep(one_way));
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
  const GroupSettings defaults;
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
  registry_.add(file::file_scheme());
  witness_ = registry_.open(world, {.scheme = "memory", .name = "witness"}).value();
  network_.set_round_trip(options_.round_trip);
  network_.set_link_rate(options_.link_rate);
  const bool has_home = options_.s3 && options_.s3->locations.contains(kGroup);
  if (has_home) groups_.emplace_back(kHomeGroup);
  const Names members(options_.stores.begin(), options_.stores.end());
  Names all = members;
  all.insert(options_.spares.begin(), options_.spares.end());
  for (const std::string& name : all) {
    if (options_.nodes ? options_.hosts.contains(name) : !nodes_.empty()) continue;
    nodes_.push_back({GroupRunner(), name, kv::SimEngine([&world] { return world.random(); }),
                      std::make_unique<NodeWorld>(world, options_.environment),
                      members.contains(name) ? members : Names()});
    if (options_.clock_skew > 0s) nodes_.back().world->reboot();
    if (options_.directories) add_disk(world, nodes_.back());
  }
  OwnerDirectory::View view;
  for (const std::string& name : all) view.candidates[name] = {"another machine"};
  owners_.publish(std::move(view));
  for (const std::string& name : all) {
    stores_[name] = open_store(name, kGroup, NodeWorld::User::observer);
    if (has_home) home_stores_[name] = open_store(name, kHomeGroup, NodeWorld::User::observer);
    for (const std::string& group : groups_) {
      const std::optional<std::string> folder = folder_of(options_, name, group);
      if (!folder) continue;
      node_of(name).folders.push_back(*folder);
      disk_of(node_of(name)).make_directory(*folder, Access::shared).value();
      disk_of(node_of(name)).sync_all(*folder).value();
    }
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

std::unique_ptr<Store> Cluster::open_store(const std::string& name, const std::string& group,
                                           NodeWorld::User user) {
  if (const std::optional<std::string> folder = folder_of(options_, name, group)) {
    // A process uses the options of node::StoreOpener.
    const bool is_process = user == NodeWorld::User::process;
    StoreSpec spec{.scheme = "file", .prefix = *folder, .options = {{"escape_keys", "yes"}}};
    if (is_process) spec.options.insert({{"missing", "empty"}, {"metadata_copies", "no"}});
    const Node& node = node_of(name);
    return registry_.open(is_process ? *node.world : *node.observer, spec).value();
  }
  const std::string prefix = group == kHomeGroup ? "home-" : "";
  return registry_.open(world_, {.scheme = "memory", .name = prefix + name}).value();
}

std::unique_ptr<Store> Cluster::view_of(const std::string& name, const std::string& group) {
  auto store = open_store(name, group, NodeWorld::User::observer);
  return with_shard_view(escaping::with_overflow(world_, std::move(store)), options_.shard,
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
    const GroupState* const state = node.runner(group).state();
    if (node.is_up && state != nullptr) latest = std::max(latest, {state->epoch, state->primary});
  }
  return latest.second;
}

const std::vector<Cluster::Promotion>& Cluster::promotions(const std::string& group) {
  GroupState& watched = watched_states_[group];
  for (Node& node : nodes_) {
    if (node.runner(group).state() == nullptr) continue;
    const GroupState& state = *node.runner(group).state();
    if (state.epoch <= watched.epoch) continue;
    if (state.failovers != watched.failovers)
      promotions_[group].push_back({world_.mono_now(), state.epoch, state.is_forced});
    watched = state;
  }
  return promotions_[group];
}

std::size_t Cluster::serving() {
  const auto serves = [](Node& node) { return node.is_up && node.group->is_serving(); };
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
    return up_to(world_, options_.timeouts.late_write_window);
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
  auto reached = with_border(open_store(store, group, NodeWorld::User::process), std::move(border));
  if (options_.tiers.is_used() && !folder_of(options_, store, group))
    reached = std::make_unique<TieredStore>(std::move(reached), options_.tiers);
  if (options_.wrap) reached = options_.wrap(store, std::move(reached));
  if (options_.is_shared) reached = with_etag_fence(std::move(reached));
  const replica::MarkerNames names{group, store, options_.shard.count};
  reached = with_shard_view(std::move(reached), options_.shard,
                            std::bind_front(replica::ensure_marker_names, names));
  const std::string& site = node_of(store).name;
  const bool is_local = site == host_of(options_, store) &&
                        !options_.read_replicas.contains(store) &&
                        (options_.nodes || !options_.is_first_store_distant);
  if (!is_local && options_.link_rate > 0)
    reached =
        across_links(std::move(reached), network_.link(site, store), network_.link(store, site));
  if (options_.round_trip == 0s) return reached;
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
  network_.connect(node.name, handler_of(node));
  network_.listen(node.name, kHomePort, handler_of(node.home));
  network_.refuse(node.name, false);
  for (const std::string& group : groups_) co_await start_group(node, node.runner(group));
  if (options_.s3) start_gateway(node);
  node.is_up = true;
}

asio::awaitable<void> Cluster::start_group(Node& node, GroupRunner& runner) {
  const Context context(*node.world);
  const std::string& name = runner.group_name;
  if (options_.topology == Topology::primary_replica && options_.nodes)
    co_await open_coordinator(node, runner);
  runner.background = CancelSource();
  GroupSetup setup{.config = config_of(options_, node, name, members(node, name)),
                   .engine = node.engine,
                   .to_nodes = network_.of(node.name),
                   .log = options_.log(runner.is_home() ? node.name + " (home)" : node.name),
                   .background = context.with_cancel(runner.background.token()),
                   .coordinator = runner.coordinator.get(),
                   .has_shared_coordinator = options_.nodes && options_.etcd,
                   .varies_read_preference = options_.s3.has_value(),
                   .tuning = options_.tuning};
  if (options_.is_shared) setup.hosting.owners = &owners_;
  setup.hosting.listen = [&runner](World& /*world*/, const http::ServerOptions& /*options*/,
                                   http::Handler handler) -> Result<std::unique_ptr<http::Server>> {
    return std::make_unique<PortServer>(runner.port, std::move(handler));
  };
  for (const std::string& store : members(node, name)) {
    if (&node_of(store) != &node) continue;
    away_[store] = false;
    setup.local_stores[store] = reach(store, name);
  }
  const Duration timeout = std::exchange(node.first_open_timeout, {});
  const Context limited = timeout > Duration() ? context.with_timeout(timeout) : context;
  auto group = co_await open_group(limited, std::move(setup));
  // A supervisor restarts a daemon whose store has lost several responses in a row.
  if (!group && (timeout > Duration() || group.error().message() == "the response was lost"))
    co_return co_await start_group(node, runner);
  if (!group) throw std::runtime_error("a node cannot start: " + group.error().to_string());
  runner.group = *std::move(group);
  runner.replicas().events().subscribe([this, name](const Event& event) {
    if (event.type == EventType::primary_moved) moves_.emplace(world_.mono_now(), event.message);
    if (event.type == EventType::failover_triggered) promotions(name);
  });
}

asio::awaitable<void> Cluster::open_coordinator(Node& node, GroupRunner& runner) {
  if (!options_.etcd) {
    const Context context(*node.world);
    auto local = co_await LocalCoordinator::open(context, data_dir_of(node, runner.group_name));
    runner.coordinator = std::move(local).value();
  } else if (options_.witness) {
    runner.coordinator =
        make_witness(std::make_unique<WayToWitness>(*this, node), runner.group_name);
  } else {
    runner.coordinator = std::make_unique<WayToEtcd>(*this, node);
  }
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
                               .has_primary = runner.state() != nullptr,
                               .failures = &runner.group->failures()};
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
    // The daemon's reload changes the other nodes' stores first, and keeps its own meanwhile.
    const auto is_own = [&](const std::string& name) { return &node_of(name) == &node; };
    Names first = stores;
    if (!options_.hosts.empty()) {
      std::erase_if(first, is_own);
      std::ranges::copy_if(before, std::inserter(first, first.end()), is_own);
    }
    for (const std::string& group : groups_) {
      GroupRunner& runner = node.runner(group);
      GODWIT_CO_CHECK(runner.group->targets().set_remote(config_of(options_, node, group, first)));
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
  for (const std::string& name : stores) {
    if (node.config.contains(name) || &node_of(name) != &node) continue;
    if (!has_store(runner.replicas().status(), name)) away_[name] = false;
    GODWIT_CO_CHECK(
        co_await runner.group->add_target(context, name, reach(name, runner.group_name)));
    node.config.insert(name);
  }
  for (const std::string& name : Names(node.config)) {
    if (stores.contains(name) || &node_of(name) != &node) continue;
    if (has_store(runner.replicas().status(), name))
      GODWIT_CO_CHECK(runner.group->targets().retire(name));
    node.config.erase(name);
  }
  co_return Result<void>();
}

asio::awaitable<void> Cluster::stop(Node& node) {
  constexpr Duration kNoLimit = 1h;
  for (const std::string& group : groups_) {
    GroupRunner& runner = node.runner(group);
    co_await runner.group->shutdown().hand_over(kNoLimit);
    runner.background.cancel();
    co_await runner.group->shutdown().finish();
  }
  // Let responses in flight arrive, as a real socket would after the close.
  (void)co_await context_.sleep(50ms + options_.round_trip);
  network_.refuse(node.name, true);
  co_await end(node);
}

asio::awaitable<void> Cluster::kill(Node& node, Crash how) {
  if (node.disk) node.disk->crash(how);
  node.engine.crash(how);
  node.engine.faults() = {};
  node.reaches_etcd = false;
  network_.refuse(node.name, how == Crash::process);
  for (const auto& [name, store] : stores_) away_[name] = away_[name] || &node_of(name) == &node;
  co_await end(node);
  if (node.disk) node.disk->restart();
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

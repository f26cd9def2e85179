#include "sim/swarm/fleet.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "coordination/etcd_coordinator.h"
#include "coordination/ownership.h"
#include "gateway/gateway.h"
#include "http/inlet.h"
#include "node/stores/hosting.h"
#include "peers/tunnel_server.h"
#include "replica/format/marker.h"
#include "sim/core.h"
#include "sim/region.h"
#include "store/layers/etag_fence.h"
#include "store/layers/shard_view.h"
#include "store/memory/memory_store.h"

namespace godwit::swarm {
namespace {

using namespace std::chrono_literals;
using peers::Door;

constexpr const char* kFleetGroup = "g";
constexpr const char* kFleetKey = "simulator";
constexpr const char* kFleetSecret = "secret";

/// A catalog in PostgreSQL: an owner that opens it makes all calls of the former owner fail.
class SharedCatalog final : public kv::Engine {
 public:
  SharedCatalog(kv::SimEngine& database, std::function<bool()> is_owner)
      : database_(database), is_owner_(std::move(is_owner)) {}

  Result<std::unique_ptr<kv::Database>> open(const std::string& /*directory*/,
                                             const kv::DatabaseOptions& options) override {
    if (!is_owner_()) return fail(Code::unavailable, "the tenure has ended");
    database_.crash(Crash::power);
    database_.restart();
    return database_.open("catalog", options);
  }

 private:
  kv::SimEngine& database_;
  const std::function<bool()> is_owner_;
};

}  // namespace

/// A machine's way to the node ports. `may_send` is `http::ClientOptions::may_send`.
class Fleet::Wire final : public http::Transport {
 public:
  Wire(Fleet& fleet, const Machine& from, std::function<bool()> may_send)
      : fleet_(fleet), from_(from), may_send_(std::move(may_send)) {}

  Task<http::Response> send(const Context& context, http::Request& request) override {
    std::string body;
    if (request.body != nullptr) {
      GODWIT_CO_TRY(body, co_await read_all(*request.body, kGiB));
    }
    GODWIT_CO_CHECK(co_await context.sleep(1ms));
    if (!may_send_()) co_return fail(Code::unavailable, "this node no longer owns the shard");
    const Machine& to = *std::ranges::find(fleet_.machines_, request.endpoint.host, &Machine::name);
    if (&to != &from_ && to.faults.port_drops) {
      // A pooled connection takes the request, so the sender cannot tell that it was dropped.
      const Result<void> waited = co_await context.sleep(5s);
      co_return fail((waited ? Error(Code::timed_out, "no response") : Error(waited.error()))
                         .with(Outcome::unknown));
    }
    if (&to != &from_ && (to.faults.port_refuses || to.faults.is_dead || !to.process))
      co_return fail(http::connection_refused("refused"));
    http::Transport& way = fleet_.network_.of(from_.name);
    if (!is_fragile(request) || !sim::happens(fleet_.world_, fleet_.broken_share_))
      co_return co_await deliver(context, way, request, std::move(body));
    fleet_.late_tunnels_.spawn(deliver_late(Context(fleet_.world_), way, request, std::move(body)));
    co_return fail(Error(Code::unavailable, "the connection was reset").with(Outcome::unknown));
  }
  Task<void> close() override { co_return Result<void>(); }

 private:
  static bool is_fragile(const http::Request& request) {
    if (request.target != peers::kTunnelPath) return false;
    const auto inner =
        peers::Tunnelled::decode(request.headers.find(http::kArgumentsHeader).value_or(""));
    return inner && !inner->is_read() && inner->head.target.contains(kFragile);
  }
  static Task<http::Response> deliver(Context context, http::Transport& way, http::Request request,
                                      std::string bytes) {
    ViewBody body(as_bytes(bytes));
    request.body = &body;
    request.body_size = bytes.size();
    co_return co_await way.send(context, request);
  }
  static asio::awaitable<void> deliver_late(Context context, http::Transport& way,
                                            http::Request request, std::string bytes) {
    (co_await context.sleep(sim::up_to(context.world(), 10s))).value();
    const auto response = co_await deliver(context, way, std::move(request), std::move(bytes));
    if (!response) co_return;
    if (response->status < 300) context.world().mark("a late tunnel is served");
    if (response->status == peers::kWriteInterrupted)
      context.world().mark("a late tunnel has lost its permit");
  }

  Fleet& fleet_;
  const Machine& from_;
  const std::function<bool()> may_send_;
};

/// One shard during one tenure. Connects the product's parts as `node::Session` does.
class Fleet::OwnedShard {
 public:
  OwnedShard(Fleet& fleet, Machine& machine, node::Hosting hosting)
      : fleet_(fleet), machine_(machine), hosting_(std::move(hosting)) {
    for (const Door door : {Door::s3, Door::shards, Door::peers})
      doors_.try_emplace(door, world_, http::Endpoint(), is_owner_);
  }

  Task<void> open(peers::TunnelClient& tunnels) {
    sim::GroupSetup setup{.config = config(),
                          .engine = catalog_,
                          .to_nodes = to_owners_,
                          .log = log_,
                          .background = context_,
                          .hosting = hosting_,
                          .coordinator = coordinator_.get(),
                          .has_shared_coordinator = true,
                          .tuning = fleet_.options_.tuning};
    setup.hosting.listen = doors_.at(Door::peers).factory();
    setup.local_stores[machine_.region] = reach_store();
    GODWIT_CO_TRY(group_, co_await sim::open_group(context_, std::move(setup)));
    group_->objects().events().subscribe([this](const Event& event) {
      if (event.type == EventType::failover_triggered) fleet_.has_failed_over_ = true;
    });
    GODWIT_CO_CHECK(open_gateway(tunnels));
    is_open_ = true;
    co_return Result<void>();
  }

  asio::awaitable<void> close() {
    is_open_ = false;
    if (gateway_) co_await gateway_->stop(1s);
    if (group_ && hosting_.has_successor()) co_await group_->shutdown().hand_over(0s);
    if (group_) std::ignore = co_await group_->close();  // fails after the tenure
    (co_await to_owners_.close()).value();
  }

  [[nodiscard]] bool is_open() const { return is_open_; }
  [[nodiscard]] http::Inlet& door(Door name) { return doors_.at(name); }
  [[nodiscard]] bool is_well() const {
    if (!is_open_ || !is_owner_()) return false;
    const GroupStatus status = group_->objects().status();
    return status.primary_health == Health::healthy &&
           std::ranges::all_of(status.targets, [](const TargetStatus& target) {
             return target.health == Health::healthy && target.standing == Standing::in_sync;
           });
  }

 private:
  [[nodiscard]] GroupConfig config() const {
    GroupConfig config{{.name = kFleetGroup,
                        .data_dir = fmt::format("/data-{}-{}", machine_.name, hosting_.shard.index),
                        .region = machine_.region,
                        .mode = fleet_.options_.mode,
                        .on_insufficient_acks = fleet_.options_.on_insufficient_acks,
                        .diverged_writes = DivergedWrites::review,
                        .failover = {.cooldown = {}, .max_per_day = 1000}}};
    config.configured_primary = fleet_.options_.regions.begin()->first;
    for (const auto& [region, nodes] : fleet_.options_.regions) {
      const std::string host = OwnerDirectory::host_of(region, hosting_.shard.index);
      const std::string url = "http://" + host + hosting_.shard.path();
      config.stores.push_back(
          {.name = region, .region = region, .node = region == machine_.region ? "" : url});
    }
    return config;
  }

  std::unique_ptr<Store> reach_store() {
    const sim::Border border{
        .away = &lacks_store_,
        .stalls = &machine_.faults.store_stalls,
        .on_call = [this] { lacks_store_ = machine_.faults.lacks_store || !is_owner_(); },
        .lateness = [] { return std::nullopt; },
        .region = fleet_.stores_.at(machine_.region).get()};
    auto store =
        sim::with_latency(sim::with_border(fleet_.open_store(machine_.region), border), 0s);
    const replica::MarkerNames names{kFleetGroup, machine_.region, hosting_.shard.count};
    return with_shard_view(with_etag_fence(std::move(store)), hosting_.shard,
                           std::bind_front(replica::ensure_marker_names, names));
  }

  Result<void> open_gateway(peers::TunnelClient& tunnels) {
    objects::Config config{.new_buckets_in = kFleetGroup,
                           .keys_in = kFleetGroup,
                           .cluster_secret = "the secret of the simulated cluster"};
    config.keys.push_back({kFleetKey, kFleetSecret, {"*"}, {"*"}, {"*"}, {"*"}});
    objects::Groups groups;
    groups.emplace(kFleetGroup, objects::Group{.replicas = &group_->objects(),
                                               .context = context_,
                                               .region = machine_.region,
                                               .timeout = 60s,
                                               .has_primary = true,
                                               .failures = &group_->failures()});
    gateway_ =
        std::make_unique<gateway::Gateway>(world_, std::move(config), std::move(groups), log_);
    GODWIT_CHECK(gateway_->join_shards(hosting_.shard, tunnels, doors_.at(Door::shards).factory()));
    return gateway_->listen({}, doors_.at(Door::s3).factory());
  }

  Fleet& fleet_;
  Machine& machine_;
  const node::Hosting hosting_;
  World& world_ = *machine_.world;
  const Context context_{world_};
  LogSink& log_ = fleet_.story_.log_of(fmt::format("{}/{}", machine_.name, hosting_.shard.index));
  const std::function<bool()> is_owner_ = [this] {
    return hosting_.tenure->is_valid() && !machine_.faults.is_dead;
  };
  bool lacks_store_ = false;
  bool is_open_ = false;
  std::map<Door, http::Inlet> doors_;
  SharedCatalog catalog_{
      fleet_.catalogs_.at(OwnerDirectory::host_of(machine_.region, hosting_.shard.index)),
      is_owner_};
  const std::unique_ptr<Coordinator> coordinator_ = make_etcd_coordinator(
      std::make_unique<sim::SimEtcd>(fleet_.etcd_,
                                     [this] { return is_owner_() && !machine_.faults.lacks_etcd; }),
      hosting_.shard.path());
  Wire wire_{fleet_, machine_, is_owner_};
  OwnerTransport to_owners_{world_, wire_, *hosting_.owners};
  std::unique_ptr<sim::SimGroup> group_;
  std::unique_ptr<gateway::Gateway> gateway_;
};

/// A daemon: the ports of a node, and the shards that it owns.
class Fleet::Process {
 public:
  Process(Fleet& fleet, Machine& machine) : fleet_(fleet), machine_(machine) {
    addresses_.url = "http://" + machine.name;
    addresses_.loopback.endpoint.host = machine.name;
    ownership_.start();
  }

  asio::awaitable<void> stop() {
    is_stopping_ = true;
    co_await ownership_.leave();
    while (clients_ > 0) (co_await context_.sleep(50ms)).value();
    co_await ownership_.stop();
    (co_await tunnels_.close()).value();
  }

  asio::awaitable<test::S3Response> send(test::S3Request request) {
    if (is_stopping_) co_return test::S3Response();
    ++clients_;
    test::S3Response response = co_await s3_.send(std::move(request));
    --clients_;
    co_return machine_.faults.is_dead ? test::S3Response() : std::move(response);
  }

  /// Serves the port for other nodes. A request without a response has its connection reset.
  static asio::awaitable<void> serve_node(Machine& machine, http::Exchange& exchange) {
    const std::shared_ptr<Process> self = machine.process;
    if (!self || machine.faults.is_dead) co_return;
    const std::string& target = exchange.head().target;
    if (target == peers::kTunnelPath) co_return co_await self->server_.answer(exchange, "");
    for (Shard shard = self->all_; shard.index < shard.count; ++shard.index) {
      if (target.starts_with(shard.path()))
        co_await self->serve(Door::peers, shard.index, exchange);
    }
  }

  /// Returns true if this node takes shards, and serves its share of them well.
  [[nodiscard]] bool is_settled() const {
    const std::size_t nodes = fleet_.options_.regions.at(machine_.region);
    for (std::uint32_t shard = 0; shard < all_.count; ++shard) {
      if (addresses_.owner_of(shard).node.empty()) return false;
    }
    return addresses_.owners.candidates_in(machine_.region).size() == nodes &&
           shards_.size() >= all_.count / nodes && shards_.size() * nodes < all_.count + nodes &&
           std::ranges::all_of(shards_, [](const auto& shard) { return shard.second.is_well(); });
  }

 private:
  Task<void> run_shard(std::uint32_t index, std::shared_ptr<Tenure> tenure, CancelToken stop) {
    fleet_.story_.add(fmt::format("{} owns shard {}", machine_.name, index));
    const node::Hosting hosting{.shard = {index, all_.count},
                                .owners = &addresses_.owners,
                                .tenure = std::move(tenure),
                                .region = machine_.region,
                                .node = machine_.name};
    OwnedShard& shard = shards_.try_emplace(index, fleet_, machine_, hosting).first->second;
    const Result<void> opened = co_await shard.open(tunnels_);
    if (!opened) fleet_.story_.add("the shard does not open: " + opened.error().to_string());
    while (opened) {
      if (!co_await world_.sleep_until(world_.mono_now() + 1h, stop)) break;
    }
    co_await shard.close();
    shards_.erase(index);
    co_return opened;
  }

  Task<void> test_store(const Context& context) const {
    const Faults faults = machine_.faults;
    GODWIT_CO_CHECK(co_await context.sleep(faults.store_stalls ? 5s : 30ms));
    if (faults.lacks_store || faults.store_stalls) co_return fail(Code::unavailable, "no store");
    co_return Result<void>();
  }

  [[nodiscard]] bool is_open(std::uint32_t index) const {
    return shards_.contains(index) && shards_.at(index).is_open();
  }

  asio::awaitable<bool> serve(Door door, std::uint32_t index, http::Exchange& exchange) {
    if (door == Door::peers ? !shards_.contains(index) : !is_open(index)) co_return false;
    co_return co_await shards_.at(index).door(door).serve(exchange);
  }

  asio::awaitable<void> serve_s3(http::Exchange& exchange) {
    co_await machine_.world->until_running();
    const std::uint32_t index = all_.index_of(exchange.head().target.substr(1));
    http::ServerResponse failure{.status = 503};
    if (!co_await serve(Door::s3, index, exchange)) {
      const peers::Tunnelled request{Door::s3, index, exchange.head(), exchange.body_size()};
      const Result<unsigned> relayed = co_await tunnels_.relay(exchange, request);
      if (!relayed) failure.body = relayed.error().to_string();
    }
    if (!exchange.has_responded()) (co_await exchange.respond(std::move(failure))).value();
  }

  Fleet& fleet_;
  Machine& machine_;
  World& world_ = *machine_.world;
  const Context context_{world_};
  const Shard all_{.count = fleet_.options_.shards};
  LogSink& log_ = fleet_.story_.log_of(machine_.name);
  peers::Addresses addresses_{machine_.region, machine_.name, ""};
  Wire wire_{fleet_, machine_, [this] { return !machine_.faults.is_dead; }};
  peers::TunnelClient tunnels_{world_, addresses_, wire_};
  peers::TunnelServer server_{
      world_,
      log_,
      addresses_,
      tunnels_,
      {.is_open = std::bind_front(&Process::is_open, this),
       .why_closed = [](std::uint32_t /*shard*/) { return "the shard is not open"; },
       .serve = std::bind_front(&Process::serve, this)}};
  test::GatewayClient s3_{world_,
                          std::bind_front(&Process::serve_s3, this),
                          {.access_key = kFleetKey, .secret_key = kFleetSecret}};
  sim::SimEtcd etcd_{fleet_.etcd_,
                     [this] { return !machine_.faults.is_dead && !machine_.faults.lacks_etcd; }};
  std::map<std::uint32_t, OwnedShard> shards_;
  std::size_t clients_ = 0;
  bool is_stopping_ = false;
  Ownership ownership_{
      world_,
      etcd_,
      addresses_.owners,
      log_,
      {.prefix = "/regions",
       .region = machine_.region,
       .node = machine_.name,
       .url = "http://" + machine_.name,
       .shards = all_.count,
       .serve = std::bind_front(&Process::run_shard, this),
       .probe = [this] { return context_.sleep(10ms); },
       .self_test = std::bind_front(&Process::test_store, this),
       .ping = std::bind_front(&peers::TunnelClient::ping, &tunnels_),
       .pings_received = std::bind_front(&peers::TunnelClient::pings_received, &tunnels_)}};
};

Fleet::Fleet(World& world, Story& story, Options options)
    : world_(world), story_(story), options_(std::move(options)) {
  registry_.add(memory_scheme());
  for (const auto& [region, nodes] : options_.regions) {
    stores_[region] = open_store(region);
    for (std::uint32_t shard = 0; shard < options_.shards; ++shard)
      catalogs_.try_emplace(OwnerDirectory::host_of(region, shard),
                            [&world] { return world.random(); });
    for (std::size_t number = 1; number <= nodes; ++number) {
      machines_.push_back(
          {fmt::format("{}-{}", region, number), region, std::make_unique<sim::NodeWorld>(world)});
      Machine& machine = machines_.back();
      machine.world->reboot();
      network_.connect(machine.name, std::bind_front(Process::serve_node, std::ref(machine)));
    }
  }
}

std::unique_ptr<Store> Fleet::open_store(const std::string& region) {
  return registry_.open(world_, {.scheme = "memory", .name = region}).value();
}

void Fleet::start(Machine& machine) {
  network_.cut(machine.name, false);
  machine.process = std::make_shared<Process>(*this, machine);
}

asio::awaitable<void> Fleet::end(Machine& machine) {
  network_.cut(machine.name, machine.faults.is_dead);
  co_await machine.process->stop();
  machine.process.reset();
}

void Fleet::freeze(Machine& machine, Duration duration) {
  machine.world->freeze_for(duration);
  network_.stall(machine.name, duration);
}

asio::awaitable<void> Fleet::close() {
  co_await late_tunnels_.join();
  for (const Machine& machine : machines_) co_await network_.disconnect(machine.name);
}

asio::awaitable<test::S3Response> Fleet::send(Machine& machine, test::S3Request request) {
  if (!machine.process) co_return test::S3Response();
  co_return co_await machine.process->send(std::move(request));
}

bool Fleet::is_settled() const {
  return std::ranges::all_of(machines_, [](const Machine& machine) {
    return machine.process && machine.process->is_settled();
  });
}

}  // namespace godwit::swarm

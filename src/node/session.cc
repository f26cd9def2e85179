#include "node/session.h"

#include <algorithm>
#include <array>
#include <functional>
#include <utility>

#include "coordination/etcd_coordinator.h"
#include "coordination/local_coordinator.h"
#include "kv/ballast.h"
#include "node/drain.h"
#include "node/settings.h"
#include "node/witness_opener.h"
#include "objects/tasks/replay.h"
#include "world/disk.h"
#include "world/window.h"

namespace godwit::node {
namespace {

/// How often `close` checks the status of the targets, which partly comes from other nodes.
constexpr Duration kDrainPollInterval = std::chrono::milliseconds(5);
/// Minimum time that `close` allows for a switchover to another node.
constexpr Duration kMinHandOverTimeout = std::chrono::seconds(5);
/// Allows for a read and a write of the slowest witness that the lease supports.
constexpr Duration kHoldFailoverTimeout = std::chrono::seconds(12);
/// How long the calls of other regions can delay a takeover by another node of this region.
constexpr Duration kTakeoverDrain = std::chrono::milliseconds(500);
/// Minimum timeout for connections to other nodes. A live node sends data at least once per second.
constexpr Duration kMinNodeTimeout = std::chrono::seconds(3);

primary::PrimaryReplicaOptions primary_options_of(const GroupConfig& config, const Plan& plan,
                                                  const Hosting& hosting, peers::Links& links) {
  primary::PrimaryReplicaOptions roles{
      .first = config.configured_primary,
      .read_preference = config.read_preference,
      .max_staleness = config.max_staleness,
      .failover = config.failover,
      .nodes = links.nodes(),
      .has_shared_coordinator = plan.witness || !config.etcd.endpoints.empty()};
  if (hosting.owners != nullptr) {
    roles.expects_takeover = [owners = hosting.owners](const std::string& region) {
      return !owners->candidates_in(region).empty();
    };
    roles.offer_to_region = std::bind_front(&Hosting::offer_shard, &hosting, config.name);
  }
  roles.on_change = std::bind_front(update_settings, std::ref(links));
  return roles;
}

}  // namespace

Result<void> prepare_data_dir(Disk& disk, const Plan& plan) {
  for (const Member& member : plan.members) {
    GODWIT_CHECK(check_data_dir(disk, member, plan.data_dir));
  }
  const std::array own_files{plan.data_dir + "/coordinator", plan.data_dir + kOwnerLock};
  return in_field("data_dir", make_private_directory(disk, plan.data_dir, own_files));
}

Session::Session(Engine& engine, std::shared_ptr<LogSink> log, Hosting hosting)
    : engine_(engine), log_(std::move(log)), hosting_(std::move(hosting)), handlers_(this->log()) {}

Task<void> Session::open(const GroupConfig& config) {
  GODWIT_CO_TRY(const Plan plan, make_plan(config));
  region_ = config.region;
  call_timeout_ = config.call_timeout;
  http::ClientOptions client;
  client.tls.ca_file = config.ca_file;
  if (hosting_.tenure) client.may_send = std::bind_front(&Tenure::is_valid, hosting_.tenure);
  // A full window of background work must leave the usual number of connections to clients.
  client.connections_per_host += Window::max_size(world());
  client_ = http::make_client(world(), client);
  client.connect_timeout = client.idle_timeout =
      std::max(config.health_check_timeout, kMinNodeTimeout);
  node_client_ = http::make_client(world(), client);
  opener_.emplace(world(), *client_, databases_, plan.data_dir,
                  SlowCalls{log_.get(), config.slow_call},
                  config.sheds_overload ? OnOverload::shed : OnOverload::wait);
  opener_->confine(config.name, hosting_);
  Result<void> opened = co_await open_group(context({}), config, plan);
  if (opened) opened = listen_to_nodes(config.nodes);
  if (!opened) {
    (void)co_await release();  // ignore errors, so that the failure to open is reported
    co_return opened;
  }
  membership_.emplace(world(), *links_, peers::Served{*stores_, with_primary_});
  group_->events().subscribe([this](const Event& event) { handlers_.push(event); });
  if (with_primary_ != nullptr && config.diverged_writes == DivergedWrites::replay) {
    replays_.emplace(world().executor());
    replays_->spawn(objects::run_replays(streaming_context({}, "replay"), *group_, *stores_));
  }
  co_return opened;
}

Task<void> Session::open_group(const Context& context, const GroupConfig& config,
                               const Plan& plan) {
  auto prepare = [&disk = world().disk(), &config, &plan] {
    // A start writes several small files before it opens the catalogs.
    for (const Member& member : plan.members)
      kv::Ballast(group::catalog_directory(plan.data_dir, config.name, member.name))
          .release_if_full();
    return prepare_data_dir(disk, plan);
  };
  GODWIT_CO_CHECK(co_await run_blocking(world(), std::move(prepare)));
  const bool has_primary = config.topology == Topology::primary_replica;
  if (has_primary) GODWIT_CO_CHECK(co_await open_coordinator(context, config, plan));
  GODWIT_CO_TRY(std::vector<peers::RemoteOptions> remote, remote_replicas_of(config));
  // With several nodes, the current primary is learned from the other nodes or from etcd.
  const bool decides_primary = has_primary && remote.empty();
  GroupSnapshot saved;
  if (decides_primary) {
    GODWIT_CO_TRY(saved, co_await coordinator_->read(context, config.name));
  }
  const bool is_first_open = saved.revision == 0;
  const peers::Transports transports{.nodes = to_owners(*node_client_),
                                     .forwarded = to_owners(*client_)};
  links_ = std::make_unique<peers::Links>(world(), transports, node_info_of(config, plan),
                                          std::move(remote));
  std::vector<group::ReplicaStore> stores;
  for (const Member& member : plan.members) {
    GODWIT_CO_TRY(auto store, opener_->open(member));
    catalogs_.place(home_of(world(), plan.data_dir, config.name, member, hosting_));
    // Create a store's directory only at the first open. Later, its absence means a lost disk.
    if (is_first_open) co_await opener_->try_create(context, member, *store);
    const StoreConfig& settings = used_stores_[member.name] = *config.find_store(member.name);
    stores.push_back({.name = member.name, .region = settings.region, .store = std::move(store)});
  }
  GODWIT_CO_TRY(group::GroupOptions options, group_options_of(config, plan, links_->peers()));
  options.log = &log();
  options.is_shared = hosting_.tenure != nullptr;
  options.remembers_state = decides_primary && !options.is_shared;
  options.uses_dumps = options.remembers_state && hosting_.shard.count == 1 &&
                       std::ranges::all_of(plan.members, &std::string::empty, &Member::catalog);
  auto naming = options.remembers_state && is_first_open
                    ? group::recall_names(context, options, stores)
                    : group::load_names(world(), options);
  GODWIT_CO_TRY(options.names, co_await std::move(naming));
  if (decides_primary)
    options.primary = is_first_open ? config.configured_primary : saved.state.primary;
  GODWIT_CO_TRY(auto base, co_await group::Group::open(context, catalogs_, std::move(options),
                                                       std::move(stores)));
  stores_ = base.get();
  jobs_ = std::make_unique<repair::Jobs>(world(), *stores_);
  if (!has_primary) {
    group_ = std::move(base);
    co_return Result<void>();
  }
  primary::PrimaryReplicaOptions roles = primary_options_of(config, plan, hosting_, *links_);
  auto find_epoch = [&] { return world().disk().stat(plan.data_dir + "/coordinator"); };
  if (hosting_.tenure)
    roles.has_saved_epoch = (co_await run_blocking(world(), find_epoch)).has_value();
  GODWIT_CO_TRY(auto group, co_await primary::PrimaryReplica::open(
                                context, *coordinator_, std::move(roles), std::move(base)));
  with_primary_ = group.get();
  group_ = std::move(group);
  co_return Result<void>();
}

Task<void> Session::open_coordinator(const Context& context, const GroupConfig& config,
                                     const Plan& plan) {
  if (plan.witness) {
    auto check = [&config] { return check_places(std::span(&config, 1), ""); };
    GODWIT_CO_CHECK(co_await run_blocking(world(), std::move(check)));
    GODWIT_CO_TRY(coordinator_, open_witness(world(), *node_client_, *plan.witness, config.name));
    co_return Result<void>();
  }
  const EtcdConfig& shared = hosting_.tenure ? hosting_.etcd : config.etcd;
  if (shared.endpoints.empty()) {
    auto local = co_await LocalCoordinator::open(context, plan.data_dir + "/coordinator");
    GODWIT_CO_TRY(coordinator_, in_field("data_dir", std::move(local)));
    co_return Result<void>();
  }
  etcd::Options options = etcd_options_of(shared, config);
  GODWIT_CO_TRY(auto client, etcd::Client::make(*node_client_, options));
  etcd_members_.emplace(world(), *node_client_, std::move(options), log());
  coordinator_ = make_etcd_coordinator(std::move(client), shared.prefix);
  co_return Result<void>();
}

Result<void> Session::listen_to_nodes(const NodeLink& nodes) {
  if (nodes.listen.empty()) return {};
  GODWIT_TRY(http::ServerOptions port, peers::port_options_of(nodes, log()));
  peers::PeerServerOptions options{.http = std::move(port),
                                   .token = nodes.token,
                                   .listen = hosting_.listen,
                                   .path = hosting_.shard.path()};
  return in_field("nodes.listen", links_->listen(std::move(options), {*stores_, with_primary_}));
}

/// Returns a transport that also reaches the owners in regions with several nodes.
http::Transport& Session::to_owners(http::Transport& client) {
  if (hosting_.owners == nullptr) return client;
  return owner_transports_.emplace_back(world(), client, *hosting_.owners);
}

Task<CloseReport> Session::close(Duration drain_for) {
  GODWIT_ASSERT(engine_.is_refusing());
  const Context draining = Context(world()).with_timeout(drain_for);
  catalogs_.stop_waiting();
  if (hosting_.has_successor()) {
    co_await links_->drain(context(kTakeoverDrain));
  } else if (with_primary_ != nullptr) {
    const Context handing_over = context(std::max(drain_for, kMinHandOverTimeout), "close");
    co_await with_primary_->planned_stop().hand_over(handing_over);
    co_await links_->drain(handing_over);
  }
  Result<void> in_time = co_await engine_.wait_until_idle(draining);
  if (in_time) co_await drain(draining, *this);
  while (in_time && has_writes_in_doubt()) in_time = co_await draining.sleep(kDrainPollInterval);
  cancel_.cancel();
  if (replays_) co_await replays_->join();
  replays_.reset();
  GODWIT_CO_CHECK(co_await engine_.wait_until_idle(Context(world())));
  // The region's other nodes may have begun to stop too, so ask for a successor again.
  if (with_primary_ != nullptr && !hosting_.has_successor()) {
    const Context last = Context(world()).with_timeout(kHoldFailoverTimeout);
    stores_->replicas().failures().report({"record a planned stop", ""},
                                          co_await with_primary_->planned_stop().finish(last));
  }
  const Context cancelled = context(drain_for);  // only the report is needed
  const Callers none;
  CloseReport report = co_await drain_and_report(cancelled, *this, none);
  GODWIT_CO_CHECK(co_await release());
  co_return report;
}

/// Closes everything, continuing after errors. Returns the first error.
Task<void> Session::release() {
  Result<void> first;
  const auto record = [&first](Result<void> result) {
    if (first && !result) first = std::move(result);
  };
  catalogs_.stop_waiting();
  released_.cancel();
  if (membership_) co_await membership_->stop();
  membership_.reset();
  if (jobs_) co_await jobs_->stop();
  if (links_) co_await links_->stop_listening();
  if (group_) record(co_await group_->close());
  if (links_) co_await links_->stop();
  jobs_.reset();
  links_.reset();
  stores_ = nullptr;
  with_primary_ = nullptr;
  group_.reset();
  used_stores_.clear();
  if (coordinator_) record(co_await coordinator_->close());
  coordinator_.reset();
  if (etcd_members_) co_await etcd_members_->stop();
  etcd_members_.reset();
  for (OwnerTransport& transport : owner_transports_) record(co_await transport.close());
  for (auto* const client : {&client_, &node_client_}) {
    record(co_await (*client)->close());
    client->reset();
  }
  handlers_.stop();
  co_return first;
}

/// Returns true if `close` should wait for the outcome of a write.
bool Session::has_writes_in_doubt() const {
  const GroupStatus status = group_->status();
  // Do not wait if another node has the primary: writes continue there, so the wait may not end.
  if (with_primary_ != nullptr && !stores_->replicas().find(status.primary)) return false;
  return status.in_doubt > 0;
}

Context Session::context(Duration timeout, const std::string& request_id) const {
  return streaming_context(timeout > Duration::zero() ? timeout : call_timeout_, request_id);
}

Context Session::streaming_context(Duration timeout, const std::string& request_id) const {
  const Context context = Context(world())
                              .with_cancel(cancel_.token())
                              .with_retry_budget(budget_)
                              .with_request_id(request_id);
  return timeout > Duration::zero() ? context.with_timeout(timeout) : context;
}

GroupStatus Session::status() const {
  GroupStatus status = group_->status();
  status.handler_errors = handlers_.errors();
  status.events_dropped = handlers_.dropped();
  if (links_) status.nodes = links_->versions();
  if (!etcd_members_) return status;
  for (auto& [endpoint, error] : etcd_members_->members()) {
    status.etcd_members.push_back({std::move(endpoint), std::move(error)});
  }
  return status;
}

Result<primary::PrimaryReplica*> Session::with_primary() {
  if (with_primary_ != nullptr) return with_primary_;
  return fail(
      Error(Code::unsupported, "the group has no primary and no targets")
          .with_hint(
              "all stores accept writes; to change the stores, edit `replicas` in the config"));
}

}  // namespace godwit::node

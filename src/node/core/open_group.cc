#include <algorithm>
#include <functional>
#include <utility>

#include "kv/ballast.h"
#include "node/core/core.h"
#include "node/core/settings.h"
#include "node/log_core/log_group.h"
#include "repair/replay.h"
#include "store/coding/coding_spec.h"
#include "world/test_hooks.h"

namespace godwit::node {
namespace {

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

Task<void> open_replicas(const Context& context, Core& core, const GroupConfig& config,
                         const Plan& plan) {
  auto prepare = [&disk = core.world.disk(), &config, &plan] {
    // A start writes several small files before it opens the catalogs.
    for (const Member& member : plan.members)
      kv::Ballast(group::catalog_directory(plan.data_dir, config.name, member.name))
          .release_if_full();
    return prepare_data_dir(disk, plan);
  };
  GODWIT_CO_CHECK(co_await run_blocking(core.world, std::move(prepare)));
  const bool has_primary = config.topology == Topology::primary_replica;
  Coordinator* coordinator = nullptr;
  if (has_primary) {
    GODWIT_CO_TRY(coordinator, co_await core.open_coordinator());
  }
  GODWIT_CO_TRY(std::vector<peers::RemoteOptions> remote, remote_replicas_of(config));
  // With several nodes, the current primary is learned from the other nodes or from etcd.
  const bool decides_primary = has_primary && remote.empty();
  GroupSnapshot saved;
  if (decides_primary) {
    GODWIT_CO_TRY(saved, co_await coordinator->read(context, config.name));
  }
  const bool is_first_open = saved.revision == 0;
  const peers::Transports transports{.nodes = core.to_nodes, .forwarded = core.for_forwarding};
  core.links = std::make_unique<peers::Links>(core.world, transports, node_info_of(config, plan),
                                              std::move(remote), core.opener.tracer());
  std::vector<group::ReplicaStore> stores;
  for (const Member& member : plan.members) {
    GODWIT_CO_TRY(auto store, core.opener.open(member));
    core.catalogs.place(home_of(core.world, plan.data_dir, config.name, member, core.hosting));
    // Create a store's directory only at the first open. Later, its absence means a lost disk.
    if (is_first_open) co_await core.opener.try_create(context, member, *store);
    const StoreConfig& settings = core.used_stores[member.name] = *config.find_store(member.name);
    stores.push_back({.name = member.name, .region = settings.region, .store = std::move(store)});
  }
  GODWIT_CO_TRY(group::GroupOptions options, group_options_of(config, plan, core.links->peers()));
  options.log = &core.log;
  options.is_shared = core.hosting.tenure != nullptr;
  options.remembers_state = decides_primary && !options.is_shared;
  options.uses_dumps = options.remembers_state && core.hosting.shard.count == 1 &&
                       std::ranges::all_of(plan.members, &std::string::empty, &Member::catalog);
  auto naming = options.remembers_state && is_first_open
                    ? group::recall_names(context, options, stores)
                    : group::load_names(core.world, options);
  GODWIT_CO_TRY(options.names, co_await std::move(naming));
  if (decides_primary)
    options.primary = is_first_open ? config.configured_primary : saved.state.primary;
  GODWIT_CO_TRY(auto base, co_await group::Group::open(context, core.catalogs, std::move(options),
                                                       std::move(stores)));
  core.stores = base.get();
  core.jobs.emplace(core.world, *core.stores);
  if (!has_primary) {
    core.routed = std::move(base);
    co_return Result<void>();
  }
  primary::PrimaryReplicaOptions roles =
      primary_options_of(config, plan, core.hosting, *core.links);
  core.commands.emplace(core.background, config, plan.data_dir, command_parts_of(*core.stores));
  if (!config.failover.before_command.empty())
    roles.may_move = std::bind_front(&FailoverCommands::run_before, &*core.commands);
  auto find_epoch = [&] { return core.world.disk().stat(plan.data_dir + "/coordinator"); };
  if (core.hosting.tenure)
    roles.has_saved_epoch = (co_await run_blocking(core.world, find_epoch)).has_value();
  GODWIT_CO_TRY(auto group, co_await primary::PrimaryReplica::open(
                                context, *coordinator, std::move(roles), std::move(base)));
  core.with_primary = group.get();
  core.routed = std::move(group);
  co_return Result<void>();
}

Result<void> listen_to_nodes(Core& core, const NodeLink& nodes) {
  if (nodes.listen.empty()) return {};
  GODWIT_TRY(http::ServerOptions port, peers::port_options_of(nodes, core.log));
  peers::PeerServerOptions options{.http = std::move(port),
                                   .token = nodes.token,
                                   .listen = core.hosting.listen,
                                   .path = core.hosting.shard.path()};
  return in_field("nodes.listen",
                  core.links->listen(std::move(options), {*core.stores, core.with_primary}));
}

class CoreGroup final : public OpenGroup {
 public:
  explicit CoreGroup(GroupResources resources) : core_(std::move(resources)) {}

  Task<void> open(const Context& context, const GroupConfig& config, const Plan& plan) {
    GODWIT_CO_CHECK(co_await open_replicas(context, core_, config, plan));
    GODWIT_CO_CHECK(listen_to_nodes(core_, config.nodes));
    core_.membership.emplace(core_.world, *core_.links,
                             peers::Served{*core_.stores, core_.with_primary});
    if (core_.commands) core_.commands->start(*core_.routed);
    if (core_.with_primary != nullptr && config.diverged_writes == DivergedWrites::replay) {
      core_.replays.spawn(repair::run_replays(core_.background.with_request_id("replay"),
                                              *core_.routed, *core_.stores));
    }
    co_return Result<void>();
  }
  /// Also closes a group whose `open` has failed.
  Task<void> close() override {
    core_.catalogs.stop_waiting();
    if (core_.commands) co_await core_.commands->stop();
    if (core_.membership) co_await core_.membership->stop();
    if (core_.jobs) co_await core_.jobs->stop();
    if (core_.links) co_await core_.links->stop_listening();
    Result<void> closed;
    if (core_.routed) closed = co_await core_.routed->close();
    if (core_.links) co_await core_.links->stop();
    co_return closed;
  }

  group::GroupInterface& objects() override { return *core_.routed; }
  Targets& targets() override { return *targets_; }
  Failover& failover() override { return *failover_; }
  Upkeep& upkeep() override { return *upkeep_; }
  Archive& archive() override { return *archive_; }
  OtherNodes& other_nodes() override { return *other_nodes_; }
  Shutdown& shutdown() override { return *shutdown_; }
  FailureLog& failures() override { return core_.stores->replicas().failures(); }
  void set_alerts(const AlertLimits& alerts) override { core_.stores->set_alerts(alerts); }
  void expect_loss_of_data_dir() override { core_.stores->dumps().request(); }

 private:
  Core core_;
  const std::unique_ptr<Targets> targets_ = targets_of(core_);
  const std::unique_ptr<Failover> failover_ = failover_of(core_);
  const std::unique_ptr<Upkeep> upkeep_ = upkeep_of(core_);
  const std::unique_ptr<Archive> archive_ = archive_of(core_);
  const std::unique_ptr<OtherNodes> other_nodes_ = other_nodes_of(core_);
  const std::unique_ptr<Shutdown> shutdown_ = shutdown_of(core_);
};

Task<LogGroupSetup::Member> open_log_store(GroupResources resources, std::string data_dir,
                                           std::string group, Context context, StoreConfig config,
                                           LogGroupSetup::Occasion occasion) {
  using Occasion = LogGroupSetup::Occasion;
  World& world = resources.world;
  GODWIT_CO_TRY(Member member, member_of(config));
  if (occasion == Occasion::addition)
    GODWIT_CO_CHECK(co_await resources.opener.check_location(member));
  // The log has each row. Only the encoding of an object is in that object's metadata alone.
  if (StoreSpec spec = member.spec; spec.scheme == "file") {
    GODWIT_CO_TRY(const auto coding, coding::take_coding(spec));
    if (!coding) member.spec.options.try_emplace("metadata_copies", "no");
  }
  const CatalogHome home = home_of(world, data_dir, group, member, resources.hosting);
  GODWIT_CO_TRY(std::unique_ptr<Store> store, resources.opener.open(member));
  resources.catalogs.place(home);
  // Create a store's directory only at the first open. Later, its absence means a lost disk.
  const auto has_catalog = [&] { return world.disk().stat(home.directory).has_value(); };
  bool is_known = false;
  if (occasion != Occasion::addition) is_known = co_await run_blocking(world, has_catalog);
  if (!is_known) co_await resources.opener.try_create(context, member, *store);
  co_return LogGroupSetup::Member{std::move(store), home.directory};
}

Task<std::unique_ptr<OpenGroup>> open_on_log(const Context& context, const GroupConfig& config,
                                             const Plan& plan, GroupResources resources) {
  World& world = resources.world;
  GODWIT_CO_CHECK(
      co_await run_blocking(world, [&] { return prepare_data_dir(world.disk(), plan); }));
  LogGroupSetup setup{
      .open_store = std::bind_front(open_log_store, resources, plan.data_dir, config.name),
      .engine = resources.catalogs,
      .log = resources.log,
      .background = resources.background,
      .data_dir = plan.data_dir,
      .hosting = resources.hosting};
  if (const std::optional<std::string> pause = read_test_hook(world, TestHook::loss_pause)) {
    GODWIT_CO_TRY(setup.tuning.pause_after_loss, parse_duration(*pause));
  }
  if (!config.remote_stores().empty()) {
    Coordinator* coordinator = nullptr;
    if (config.topology == Topology::primary_replica) {
      GODWIT_CO_TRY(coordinator, co_await resources.open_coordinator());
    }
    GODWIT_CO_TRY(auto port, peers::port_options_of(config.nodes, resources.log));
    // Each site may reach the same service at another address.
    std::string shared = config.etcd.endpoints.empty() ? "" : "etcd, below " + config.etcd.prefix;
    if (plan.witness) shared = without_options(plan.witness->spec.to_url());
    setup.nodes.emplace(coordinator, std::move(shared),
                        log::Transports{resources.to_nodes, resources.for_forwarding},
                        resources.hosting.listen, std::move(port), resources.hosting.shard.path());
  }
  co_return co_await open_log_group(context, config, std::move(setup));
}

}  // namespace

Task<std::unique_ptr<OpenGroup>> open_group(const Context& context, const GroupConfig& config,
                                            const Plan& plan, GroupResources resources) {
  if (read_test_hook(resources.world, TestHook::core) == "log")
    co_return co_await open_on_log(context, config, plan, std::move(resources));
  if (config.failover.write_pause != FailoverConfig().write_pause)
    co_return invalid_setting("failover.write_pause", "has no effect in this release");
  auto group = std::make_unique<CoreGroup>(std::move(resources));
  const Result<void> opened = co_await group->open(context, config, plan);
  if (opened) co_return std::move(group);
  std::ignore = co_await group->close();  // the failure to open explains more
  co_return fail(opened.error());
}

}  // namespace godwit::node

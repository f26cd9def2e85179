#include "sim/old_core/old_group.h"

#include <fmt/format.h>

#include <array>
#include <tuple>
#include <utility>

#include "node/core/settings.h"
#include "repair/replay.h"

namespace godwit::sim {
namespace {

group::GroupOptions options_of(const GroupSetup& setup, peers::Links& links) {
  const GroupConfig& config = setup.config;
  group::GroupOptions options{.group = config.name,
                              .region = config.region,
                              .data_dir = config.data_dir,
                              .is_shared = setup.is_shared,
                              .topology = config.topology,
                              .mode = config.mode,
                              .on_insufficient_acks = config.on_insufficient_acks,
                              .diverged_writes = config.diverged_writes,
                              .late_write_window = config.late_write_window,
                              .health_check_interval = config.health_check_interval,
                              .max_kept_bytes = setup.max_kept_bytes,
                              .keep_versions = config.keep_versions,
                              .scrub_interval = config.scrub_interval,
                              .detection = config.detection,
                              .remote = links.peers(),
                              .log = &setup.log};
  for (const StoreConfig& store : config.stores) {
    if (store.is_read_replica) options.roles[store.name].is_read_replica = true;
  }
  if (config.topology == Topology::primary_replica) {
    options.primary = options.configured_primary = config.configured_primary;
    options.remembers_state = options.remote.empty() && !setup.is_shared;
  } else if (config.topology == Topology::leaderless) {
    options.mode = Mode::semi_sync;
    options.min_sync_replicas = config.stores.size() / 2;
    options.read_quorum = config.stores.size() / 2 + 1;
  }
  if (setup.program == Program::library) {
    const FailoverConfig& checks = config.failover;
    options.other_process_timeout = 3 * checks.check_interval + checks.check_timeout;
    options.uses_dumps = true;
  }
  return options;
}

/// Connects the parts of the old core as node/core/open_group.cc does, and uses the product's
/// implementations of the interface's parts.
class OldGroup final : public SimGroup {
 public:
  explicit OldGroup(GroupSetup setup) : setup_(std::move(setup)) {}

  Task<void> open(const Context& context) {
    const GroupConfig& config = setup_.config;
    GODWIT_CO_TRY(std::vector<peers::RemoteOptions> remote, node::remote_replicas_of(config));
    const bool has_other_nodes = !remote.empty();
    core_.links =
        std::make_unique<peers::Links>(world_, peers::Transports{setup_.to_nodes, setup_.to_nodes},
                                       peers::NodeInfo{.store = config.region}, std::move(remote));
    GODWIT_CO_CHECK(co_await open_replicas(context));
    const peers::Served served{*core_.stores, core_.with_primary};
    if (has_other_nodes) {
      GODWIT_CO_CHECK(core_.links->listen(
          {.listen = setup_.hosting.listen, .path = setup_.hosting.shard.path()}, served));
    }
    core_.membership.emplace(world_, *core_.links, served);
    core_.jobs.emplace(world_, *core_.stores);
    if (core_.with_primary == nullptr) co_return Result<void>();
    core_.commands.emplace(core_.background, config, config.data_dir,
                           node::command_parts_of(*core_.stores));
    if (config.diverged_writes == DivergedWrites::replay)
      core_.replays.spawn(repair::run_replays(core_.background, *core_.routed, *core_.stores));
    co_return Result<void>();
  }

  /// Also closes a group whose `open` has failed, or whose process was killed before `finish`.
  Task<void> close() override {
    co_await core_.replays.join();
    if (core_.membership) co_await core_.membership->stop();
    if (core_.jobs) co_await core_.jobs->stop();
    if (core_.links) co_await core_.links->stop_listening();
    Result<void> closed;
    if (core_.routed) closed = co_await core_.routed->close();
    if (core_.links) co_await core_.links->stop();
    co_return closed;
  }

  group::GroupInterface& objects() override { return *core_.routed; }
  node::Targets& targets() override { return *targets_; }
  node::Failover& failover() override { return *failover_; }
  node::Upkeep& upkeep() override { return *upkeep_; }
  node::Archive& archive() override { return *archive_; }
  node::OtherNodes& other_nodes() override { return *other_nodes_; }
  node::Shutdown& shutdown() override { return *shutdown_; }
  FailureLog& failures() override { return core_.stores->replicas().failures(); }
  void set_alerts(const AlertLimits& alerts) override { core_.stores->set_alerts(alerts); }
  void expect_loss_of_data_dir() override { core_.stores->dumps().request(); }

  const GroupState* state() const override {
    return core_.with_primary == nullptr ? nullptr : &core_.with_primary->role().state();
  }
  bool is_serving() override { return core_.primary_role().receive({}).is_serving; }
  Task<void> add_target(const Context& context, std::string name,
                        std::unique_ptr<Store> store) override {
    const group::ReplicaSet& replicas = core_.stores->replicas();
    if (core_.membership->keep(name) || replicas.find(name)) co_return Result<void>();
    const group::TargetRole role = replicas.role_of(name);
    group::ReplicaStore target{name, name, std::move(store)};
    co_return co_await core_.primary_role().add_target(context, std::move(target), role);
  }
  std::map<std::string, std::uint64_t> last_write_ids() const override {
    std::map<std::string, std::uint64_t> all;
    for (const group::Member* const member : core_.stores->replicas().members())
      all[fmt::to_string(member->replica->self().id)] = member->replica->self().counter;
    return all;
  }

  node::Core& core() { return core_; }

 private:
  Task<void> open_replicas(const Context& context) {
    group::GroupOptions options = options_of(setup_, *core_.links);
    if (setup_.program == Program::library) {
      GODWIT_CO_TRY(const auto saved, co_await setup_.coordinator->read(context, options.group));
      if (saved.revision != 0) options.primary = saved.state.primary;
    }
    std::vector<group::ReplicaStore> stores;
    for (auto& [name, store] : setup_.local_stores)
      stores.push_back({name, name, std::move(store)});
    GODWIT_CO_TRY(auto base, co_await group::Group::open(context, setup_.engine, std::move(options),
                                                         std::move(stores)));
    core_.stores = base.get();
    if (setup_.coordinator == nullptr) {
      core_.routed = std::move(base);
      co_return Result<void>();
    }
    GODWIT_CO_TRY(auto routed, co_await primary::PrimaryReplica::open(context, *setup_.coordinator,
                                                                      roles(), std::move(base)));
    core_.with_primary = routed.get();
    core_.routed = std::move(routed);
    co_return Result<void>();
  }

  primary::PrimaryReplicaOptions roles() {
    const GroupConfig& config = setup_.config;
    primary::PrimaryReplicaOptions roles{.first = config.configured_primary,
                                         .read_preference = config.read_preference,
                                         .max_staleness = config.max_staleness,
                                         .failover = config.failover,
                                         .nodes = core_.links->nodes(),
                                         .has_shared_coordinator = setup_.has_shared_coordinator};
    if (setup_.varies_read_preference) {
      constexpr std::array kPreferences{ReadPreference::primary, ReadPreference::secondary,
                                        ReadPreference::nearest};
      roles.read_preference = kPreferences[world_.random() % kPreferences.size()];
    }
    const node::Hosting& hosting = setup_.hosting;
    if (setup_.is_shared) {
      roles.expects_takeover = [owners = hosting.owners](const std::string& region) {
        return owners == nullptr || !owners->candidates_in(region).empty();
      };
    }
    if (hosting.owners != nullptr)
      roles.offer_to_region = std::bind_front(&node::Hosting::offer_shard, &hosting, config.name);
    return roles;
  }

  GroupSetup setup_;
  World& world_ = setup_.background.world();
  // `Core` requires the two openers, which only `Targets::add` would use.
  kv::RocksEngine databases_;
  node::StoreOpener opener_{world_, setup_.to_nodes, databases_, "", nullptr, OnOverload::wait};
  node::CatalogOpener catalogs_{setup_.log};
  node::Core core_{node::GroupResources{.world = world_,
                                        .log = setup_.log,
                                        .background = setup_.background,
                                        .hosting = setup_.hosting,
                                        .opener = opener_,
                                        .catalogs = catalogs_,
                                        .to_nodes = setup_.to_nodes,
                                        .for_forwarding = setup_.to_nodes,
                                        .open_coordinator = {}}};
  const std::unique_ptr<node::Targets> targets_ = node::targets_of(core_);
  const std::unique_ptr<node::Failover> failover_ = node::failover_of(core_);
  const std::unique_ptr<node::Upkeep> upkeep_ = node::upkeep_of(core_);
  const std::unique_ptr<node::Archive> archive_ = node::archive_of(core_);
  const std::unique_ptr<node::OtherNodes> other_nodes_ = node::other_nodes_of(core_);
  const std::unique_ptr<node::Shutdown> shutdown_ = node::shutdown_of(core_);
};

}  // namespace

Task<std::unique_ptr<SimGroup>> open_group(const Context& context, GroupSetup setup) {
  auto group = std::make_unique<OldGroup>(std::move(setup));
  const Result<void> opened = co_await group->open(context);
  if (opened) co_return std::move(group);
  std::ignore = co_await group->close();  // the failure to open explains more
  co_return fail(opened.error());
}

node::Core& core_of(SimGroup& group) { return dynamic_cast<OldGroup&>(group).core(); }

}  // namespace godwit::sim

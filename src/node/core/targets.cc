#include "node/core/targets.h"

#include <fmt/core.h>

#include "kv/patience.h"
#include "node/core/stored_group.h"
#include "objects/protocol/config.h"
#include "objects/public_access.h"
#include "store/apart.h"

namespace godwit::node {
namespace {

class LogTargets final : public Targets {
 public:
  using Name = const std::string&;

  LogTargets(log::PrimaryGroup& group, LogStores& opener, const GroupConfig& config,
             const NodesSetup* nodes)
      : group_(group), stores_(group.stores()), opener_(opener), config_(config), nodes_(nodes) {}

  Task<void> pause(const Context& context, Name target) override {
    return stores_.pause_target(context, target, true);
  }
  Task<void> resume(const Context& context, Name target) override {
    return stores_.pause_target(context, target, false);
  }
  Result<void> set_workers(Name target, std::size_t count) override {
    GODWIT_TRY(log::Member* const member, stores_.find(target));
    log::MemberOptions options = member->options();
    options.workers = count;
    member->set_limits(options);
    return {};
  }
  void set_role(const StoreConfig& target) override {
    if (const auto member = stores_.find(target.name))
      (*member)->set_limits(member_options_of(config_, target));
  }
  Result<void> set_reads_suspended(Name target, bool is_suspended) override {
    GODWIT_TRY(log::Member* const member, stores_.find_target(target));
    member->set_serves_reads(!is_suspended);
    return {};
  }

  Result<void> set_remote(const GroupConfig& config) override {
    if (nodes_ == nullptr && config.remote_stores().empty()) return {};
    if (nodes_ != nullptr) return reconfigure(config);
    return fail(Error(Code::unsupported, "a group gets its first other node only at a start")
                    .with_hint("restart this node"));
  }
  Task<void> add(const Context& context, const StoreConfig& target) override {
    GODWIT_CO_CHECK(check_new(target.name));
    if (nodes_ == nullptr && local_set().keep(target.name)) co_return Result<void>();
    if (!stores_.find(target.name)) {
      GODWIT_CO_TRY(log::ReplicaSet::Setup store, co_await opener_.add(context, target));
      for (const log::Member* const other : stores_.members()) {
        if (!other->is_leaving)
          GODWIT_CO_CHECK(check_apart(store.store.identity(), other->store().identity()));
      }
      group_.prepare(store.options);
      if (nodes_ == nullptr) co_return co_await local_set().add(context, store);
      GODWIT_CO_CHECK(co_await node_set().add(context, store));
    }
    GroupConfig wanted = config_;
    wanted.stores.push_back(target);
    co_return reconfigure(std::move(wanted));
  }
  Task<void> remove(const Context& context, Name target) override {
    if (nodes_ == nullptr) co_return co_await local_set().remove(context, target);
    co_return fail(Error(Code::precondition_failed, "the group has several nodes")
                       .with_hint("edit the config on all nodes, and reload"));
  }
  Result<void> retire(Name target) override {
    if (nodes_ == nullptr) return local_set().retire(target);
    GroupConfig wanted = config_;
    std::erase_if(wanted.stores, [&](const StoreConfig& store) { return store.name == target; });
    return reconfigure(std::move(wanted));
  }
  Result<void> check_successor(Name target, Name successor) const override {
    GODWIT_CHECK(stores_.find_target(target));
    return check_new(successor);
  }
  Task<std::uint64_t> check_replaceable(const Context& context, Name target) override {
    return stores_.check_replaceable(context, target);
  }
  Task<std::uint64_t> replace(const Context& context, Name target) override {
    return stores_.replace(context, target);
  }

 private:
  log::LocalSet& local_set() const { return dynamic_cast<log::LocalSet&>(stores_); }
  log::NodeSet& node_set() const { return dynamic_cast<log::NodeSet&>(stores_); }
  Result<void> reconfigure(GroupConfig wanted) {
    GODWIT_TRY(log::Cluster cluster, cluster_of(wanted, *nodes_));
    GODWIT_CHECK(node_set().reconfigure(std::move(cluster.config)));
    config_ = std::move(wanted);
    return {};
  }
  Result<void> check_new(Name store) const {
    const Result<log::Member*> member = stores_.find(store);
    if (!member || (*member)->is_leaving) return {};
    return fail(Code::invalid_argument, fmt::format("'{}' is already in the group", store));
  }

  log::PrimaryGroup& group_;
  log::ReplicaSet& stores_;
  LogStores& opener_;
  GroupConfig config_;  ///< With several nodes, this copy has the present stores.
  const NodesSetup* const nodes_;
};

}  // namespace

log::MemberOptions member_options_of(const GroupConfig& config, const StoreConfig& store) {
  // A library's user chooses a policy in order to write in several regions.
  const bool has_policy = !config.sheds_overload && config.conflict_resolution &&
                          config.conflict_resolution != ConflictPolicy::primary_wins;
  const bool submits_changes =
      has_policy || (config.detection.others_write && store.name == config.configured_primary);
  const auto is_bucket = [](std::string_view name) {
    return objects::check_bucket_name(name).has_value();
  };
  return {
      .replica = {.group = config.name,
                  .store = store.name,
                  .region = store.region,
                  .installer = {.late_write_window = config.late_write_window,
                                .submits_changes =
                                    submits_changes && config.topology == Topology::primary_replica,
                                .retries = std::make_shared<log::InstallRetries>(
                                    store.max_retry_attempts, store.retry_delay,
                                    store.max_retry_delay)},
                  .is_bucket = config.has_buckets ? is_bucket : log::Importer::BucketTest()},
      .is_read_replica = store.is_read_replica,
      .priority = store.priority,
      .workers = store.workers,
      .sync_timeout = store.sync_timeout > Duration() ? store.sync_timeout : std::chrono::days(365),
      .check_interval = config.health_check_interval,
      .check_timeout = config.health_check_timeout,
      .bandwidth = transfer::BandwidthTimetable::parse(store.bandwidth)
                       .value_or(transfer::BandwidthTimetable()),
      .tighten_bucket = objects::without_revoked_access,
      .node = store.node.empty() && !config.remote_stores().empty() ? "here" : store.node};
}

log::GroupOptions group_options_of(const GroupConfig& config) {
  const bool keeps_losers = config.conflict_resolution == ConflictPolicy::manual;
  return {.stores = {},
          .region = config.region,
          .detection = config.detection,
          // Only a daemon sheds overload.
          .waits_for_installs = !config.sheds_overload || config.detection.others_write,
          .keep_versions = config.keep_versions,
          .review_retention = keeps_losers ? Duration() : config.conflict_retention,
          .cache = config.read_cache_size > 0
                       ? std::make_shared<log::BodyCache>(config.read_cache_size)
                       : nullptr};
}

Task<std::vector<log::ReplicaSet::Setup>> LogStores::open_local(const Context& context,
                                                                std::vector<StoreConfig> stores) {
  std::erase_if(stores, [](const StoreConfig& store) { return !store.node.empty(); });
  std::vector<OpenStore> opened;
  for (const StoreConfig& store : stores) {
    GODWIT_CO_TRY(OpenStore next,
                  co_await open_store(context, store, LogGroupSetup::Occasion::start));
    for (std::size_t i = 0; i < opened.size(); ++i) {
      if (Result<void> apart = check_apart(next.store.identity(), opened[i].store.identity());
          !apart)
        co_return fail(std::move(apart).error().with_context(
            fmt::format("'{}' and '{}'", stores[i].name, store.name)));
    }
    opened.push_back(std::move(next));
  }
  std::vector<log::ReplicaSet::Setup> setups;
  for (std::size_t i = 0; i < opened.size(); ++i) {
    GODWIT_CO_TRY(log::ReplicaSet::Setup setup, co_await add_catalog(stores[i], opened[i]));
    setups.push_back(std::move(setup));
  }
  co_return setups;
}

Task<log::ReplicaSet::Setup> LogStores::add(const Context& context, const StoreConfig& store) {
  GODWIT_CO_TRY(const OpenStore opened,
                co_await open_store(context, store, LogGroupSetup::Occasion::addition));
  co_return co_await add_catalog(store, opened);
}

Task<LogStores::OpenStore> LogStores::open_store(const Context& context, const StoreConfig& store,
                                                 LogGroupSetup::Occasion occasion) {
  GODWIT_CO_TRY(LogGroupSetup::Member member, co_await setup_.open_store(context, store, occasion));
  co_return OpenStore{*stores_.emplace_back(std::move(member.store)), member.catalog_directory};
}

Task<log::ReplicaSet::Setup> LogStores::add_catalog(const StoreConfig& store,
                                                    const OpenStore& member) {
  Store& opened = member.store;
  std::unique_ptr<kv::Database>& database = databases_[member.catalog_directory];
  if (!database) {
    const auto open_catalog = [&] { return setup_.engine.open(member.catalog_directory, {}); };
    GODWIT_CO_TRY(database, in_field("data_dir", co_await run_blocking(world_, open_catalog)));
    if (database->is_remote())
      database = kv::with_patience(std::move(database), config_.health_check_timeout);
  }
  log::MemberOptions options = member_options_of(config_, store);
  options.replica.max_inline_size = setup_.tuning.max_inline_size;
  options.replica.segments_per_checkpoint = setup_.tuning.segments_per_checkpoint;
  options.replica.stored_group = stored_group_;
  options.replica.reserve_size = setup_.tuning.reserve_size;
  // A service checks its own disks, and may bill every byte that is read.
  const Duration scrub_interval = std::chrono::days(opened.capabilities().no_late_writes ? 30 : 0);
  options.scrub_interval = config_.scrub_interval.value_or(scrub_interval);
  co_return log::ReplicaSet::Setup{opened, *database, std::move(options)};
}

Task<void> LogStores::recall_names(const Context& context,
                                   std::span<log::ReplicaSet::Setup> stores) {
  GODWIT_CO_TRY(stored_group_, co_await recall_stored_group(context, stores));
  if (stored_group_.empty()) co_return Result<void>();
  setup_.log.write(LogLevel::info, "continuing a group that another program has named",
                   {{"stored_name", stored_group_}});
  for (log::ReplicaSet::Setup& store : stores) store.options.replica.stored_group = stored_group_;
  co_return Result<void>();
}

Task<void> LogStores::close() {
  co_await run_blocking(world_, [this] { return std::exchange(databases_, {}).size(); });
  Result<void> closed;
  for (const std::unique_ptr<Store>& store : stores_) {
    Result<void> own = co_await store->close();
    if (closed) closed = std::move(own);
  }
  co_return closed;
}

std::unique_ptr<Targets> targets_of(log::PrimaryGroup& group, LogStores& stores,
                                    const GroupConfig& config, const NodesSetup* nodes) {
  return std::make_unique<LogTargets>(group, stores, config, nodes);
}

}  // namespace godwit::node

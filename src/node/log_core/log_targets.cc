#include "node/log_core/log_targets.h"

#include <fmt/core.h>

#include "objects/public_access.h"

namespace godwit::node {
namespace {

std::unexpected<Error> needs_one_store_per_node() {
  return fail(
      Error(Code::unsupported, "on the log, one process serves all stores, or each node serves one")
          .with_hint("change the config, and restart the nodes"));
}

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
    if (nodes_ == nullptr || !has_one_store_per_node(config)) return needs_one_store_per_node();
    GODWIT_TRY(log::Cluster cluster, cluster_of(config, *nodes_));
    return dynamic_cast<log::NodeSet&>(stores_).reconfigure(std::move(cluster.config));
  }

  Task<void> add(const Context& context, const StoreConfig& target) override {
    GODWIT_CO_TRY(log::LocalSet* const set, local_set());
    if (set->keep(target.name)) co_return Result<void>();
    GODWIT_CO_CHECK(check_new(target.name));
    GODWIT_CO_TRY(log::ReplicaSet::Setup store,
                  co_await opener_.open(context, target, LogGroupSetup::Occasion::addition));
    group_.prepare(store.options.replica);
    co_return co_await set->add(context, store);
  }
  Task<void> remove(const Context& context, Name target) override {
    GODWIT_CO_TRY(log::LocalSet* const set, local_set());
    co_return co_await set->remove(context, target);
  }
  Result<void> retire(Name target) override {
    GODWIT_TRY(log::LocalSet* const set, local_set());
    return set->retire(target);
  }
  Result<void> check_successor(Name target, Name successor) const override {
    GODWIT_CHECK(local_set());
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
  Result<log::LocalSet*> local_set() const {
    if (nodes_ != nullptr) return needs_one_store_per_node();
    return &dynamic_cast<log::LocalSet&>(stores_);
  }
  Result<void> check_new(Name store) const {
    const Result<log::Member*> member = stores_.find(store);
    if (!member || (*member)->is_leaving) return {};
    return fail(Code::invalid_argument, fmt::format("'{}' is already in the group", store));
  }

  log::PrimaryGroup& group_;
  log::ReplicaSet& stores_;
  LogStores& opener_;
  const GroupConfig& config_;
  const NodesSetup* const nodes_;
};

}  // namespace

log::MemberOptions member_options_of(const GroupConfig& config, const StoreConfig& store) {
  // A library's user chooses a policy in order to write in several regions.
  const bool has_policy = !config.sheds_overload && config.conflict_resolution &&
                          config.conflict_resolution != ConflictPolicy::primary_wins;
  const bool submits_changes =
      has_policy || (config.detection.others_write && store.name == config.configured_primary);
  return {
      .replica = {.group = config.name,
                  .store = store.name,
                  .region = store.region,
                  .installer = {.late_write_window = config.late_write_window,
                                .submits_changes = submits_changes &&
                                                   config.topology == Topology::primary_replica}},
      .is_read_replica = store.is_read_replica,
      .priority = store.priority,
      .workers = store.workers,
      .sync_timeout = store.sync_timeout > Duration() ? store.sync_timeout : std::chrono::days(365),
      .check_interval = config.health_check_interval,
      .check_timeout = config.health_check_timeout,
      .bandwidth = transfer::BandwidthTimetable::parse(store.bandwidth)
                       .value_or(transfer::BandwidthTimetable()),
      .tighten_bucket = objects::without_revoked_access};
}

log::GroupOptions group_options_of(const GroupConfig& config) {
  const bool keeps_losers = config.conflict_resolution == ConflictPolicy::manual;
  return {.stores = {},
          .region = config.region,
          .detection = config.detection,
          // Only a daemon sheds overload.
          .waits_for_installs = !config.sheds_overload || config.detection.others_write,
          .keep_versions = config.keep_versions,
          .review_retention = keeps_losers ? Duration() : config.conflict_retention};
}

Task<log::ReplicaSet::Setup> LogStores::open(const Context& context, const StoreConfig& store,
                                             LogGroupSetup::Occasion occasion) {
  GODWIT_CO_TRY(LogGroupSetup::Member member, co_await setup_.open_store(context, store, occasion));
  Store& opened = *stores_.emplace_back(std::move(member.store));
  std::unique_ptr<kv::Database>& database = databases_[member.catalog_directory];
  if (!database) {
    const auto open_catalog = [&] { return setup_.engine.open(member.catalog_directory, {}); };
    GODWIT_CO_TRY(database, co_await run_blocking(world_, open_catalog));
  }
  log::MemberOptions options = member_options_of(config_, store);
  options.replica.max_inline_size = setup_.tuning.max_inline_size;
  options.replica.segments_per_checkpoint = setup_.tuning.segments_per_checkpoint;
  options.replica.reserve_size = setup_.tuning.reserve_size;
  // A service checks its own disks, and may bill every byte that is read.
  const Duration scrub_interval = std::chrono::days(opened.capabilities().no_late_writes ? 30 : 0);
  options.scrub_interval = config_.scrub_interval.value_or(scrub_interval);
  co_return log::ReplicaSet::Setup{opened, *database, std::move(options)};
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

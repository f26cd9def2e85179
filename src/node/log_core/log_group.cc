#include "node/log_core/log_group.h"

#include "log/primary/local_set.h"
#include "node/log_core/log_archive.h"
#include "node/log_core/log_upkeep.h"

namespace godwit::node {
namespace {

std::unexpected<Error> not_built() {
  return fail(Code::unsupported, "a group on the log does not have this operation yet");
}

template <class T = void>
Task<T> refuse() {
  co_return not_built();
}

class LogRoles final : public Targets, public Failover, public OtherNodes {
 public:
  using Name = const std::string&;

  explicit LogRoles(log::ReplicaSet& stores) : stores_(stores) {}

  Task<void> pause(const Context& context, Name target) override {
    return stores_.pause_target(context, target, true);
  }
  Task<void> resume(const Context& context, Name target) override {
    return stores_.pause_target(context, target, false);
  }
  Result<void> set_workers(Name, std::size_t) override { return not_built(); }
  Result<void> set_remote(const GroupConfig&) override { return not_built(); }
  Result<void> set_reads_suspended(Name target, bool is_suspended) override {
    GODWIT_TRY(log::Member* const member, stores_.find_target(target));
    member->set_serves_reads(!is_suspended);
    return {};
  }
  Task<void> add(const Context&, const StoreConfig&) override { return refuse(); }
  Task<void> remove(const Context&, Name) override { return refuse(); }
  Result<void> retire(Name) override { return not_built(); }
  Result<void> check_successor(Name, Name) const override { return not_built(); }
  Task<std::uint64_t> check_replaceable(const Context&, Name) override {
    return refuse<std::uint64_t>();
  }
  Task<std::uint64_t> replace(const Context&, Name) override { return refuse<std::uint64_t>(); }
  void set_role(const StoreConfig&) override {}

  Task<MoveReport> move_primary(const Context& context, const MoveOptions& options) override {
    return stores_.move_primary(context, options);
  }
  Task<void> pause_failover(const Context& context) override {
    return stores_.pause_failover(context, true);
  }
  Task<void> resume_failover(const Context& context) override {
    return stores_.pause_failover(context, false);
  }
  void set_configured_primary(Name) override {}

  bool empty() const override { return true; }
  std::vector<NodeVersion> versions() const override { return {}; }
  Result<void> renew(const NodeLink&) override { return {}; }
  std::map<std::string, SecretIds> exchange_secret_ids(const SecretIds&) override { return {}; }
  void set_handler(Handler) override {}
  Task<std::string> send(const Context&, Name, const http::Envelope&, const std::string&) override {
    return refuse<std::string>();
  }

 private:
  log::ReplicaSet& stores_;
};

/// Every acknowledged write is in the log, so a stop waits only for the targets and the installs.
class LogShutdown final : public Shutdown {
 public:
  /// `nodes` is null if this process serves all stores.
  LogShutdown(log::PrimaryGroup& group, LogNodes* nodes) : group_(group), nodes_(nodes) {}

  void begin() override {}
  asio::awaitable<void> hand_over(Duration drain_for) override {
    constexpr Duration kMinTimeout = std::chrono::seconds(10);
    if (nodes_ == nullptr) co_return;
    const Context context = Context(group_.world()).with_timeout(std::max(drain_for, kMinTimeout));
    co_await nodes_->stores().hand_over(context);
    co_await nodes_->server().drain(context.with_timeout(kMinTimeout));
  }
  asio::awaitable<void> drain(const Context& context) override {
    return group_.stores().drain(context);
  }
  asio::awaitable<CloseReport> finish() override {
    const Context unlimited(group_.world());
    if (nodes_ != nullptr) co_await nodes_->stores().stop_serving(unlimited);
    has_finished_ = true;
    co_return report();
  }
  asio::awaitable<CloseReport> await_callers(const Context& context, Callers callers) override {
    while (callers.are_running() && co_await context.sleep(std::chrono::milliseconds(5))) {
    }
    co_await drain(context);
    co_return report();
  }
  std::uint64_t count_unanswered_writes(const OwnKeys&) override { return report().in_doubt; }
  [[nodiscard]] bool has_finished() const { return has_finished_; }

 private:
  /// Another node's primary does its own work.
  CloseReport report() const {
    if (!group_.stores().has_primary()) return {.drained = true};
    CloseReport report{.in_doubt = group_.replica().journal().unapplied()};
    for (const TargetStatus& target : group_.status().targets) {
      if (!target.caught_up || target.dead_letters > 0)
        report.backlogs.push_back(
            {target.name, target.tasks, target.dead_letters, target.last_error});
    }
    report.drained =
        report.in_doubt + group_.replica().installer().backlog() == 0 && report.backlogs.empty();
    return report;
  }

  log::PrimaryGroup& group_;
  LogNodes* const nodes_;
  bool has_finished_ = false;
};

log::MemberOptions options_of(const GroupConfig& config, const StoreConfig& store,
                              const Capabilities& capabilities, const LogTuning& tuning) {
  // A service checks its own disks, and may bill every byte that is read.
  const Duration scrub_interval = std::chrono::days(capabilities.no_late_writes ? 30 : 0);
  return {
      .replica = {.group = config.name,
                  .store = store.name,
                  .region = store.region,
                  .installer = {.late_write_window = config.late_write_window},
                  .max_inline_size = tuning.max_inline_size,
                  .segments_per_checkpoint = tuning.segments_per_checkpoint,
                  .reserve_size = tuning.reserve_size},
      .is_read_replica = store.is_read_replica,
      .sync_timeout = store.sync_timeout > Duration() ? store.sync_timeout : std::chrono::days(365),
      .check_interval = config.health_check_interval,
      .check_timeout = config.health_check_timeout,
      .scrub_interval = config.scrub_interval.value_or(scrub_interval),
      .bandwidth = transfer::BandwidthTimetable::parse(store.bandwidth)
                       .value_or(transfer::BandwidthTimetable())};
}

log::GroupOptions options_of(const GroupConfig& config, const LogTuning& tuning) {
  const log::Policy policy{.mode = config.mode,
                           .min_sync_replicas = config.min_sync_replicas,
                           .degrades = config.on_insufficient_acks == OnInsufficientAcks::degrade,
                           .fails_over = config.failover.automatic,
                           .replays = config.diverged_writes == DivergedWrites::replay,
                           .pause_after_loss = tuning.pause_after_loss};
  return {.stores = {policy, config.failover},
          .read_preference = config.read_preference,
          .region = config.region,
          .detection = config.detection,
          // Only a daemon sheds overload.
          .waits_for_installs = !config.sheds_overload || config.detection.others_write,
          .keep_versions = config.keep_versions,
          .review_retention = config.conflict_retention};
}

class LogGroup final : public OpenGroup {
 public:
  LogGroup(World& world, LogGroupSetup setup)
      : world_(world), setup_(std::move(setup)), failures_(world, setup_.log) {}

  Task<void> open(const Context& context, const GroupConfig& config) {
    std::vector<log::ReplicaSet::Setup> stores;
    for (const StoreConfig& store : by_priority(config)) {
      if (!store.node.empty()) continue;
      const LogGroupSetup::Member& member = setup_.members.at(store.name);
      const auto open_catalog = [&] { return setup_.engine.open(member.catalog_directory, {}); };
      GODWIT_CO_TRY(databases_.emplace_back(), co_await run_blocking(world_, open_catalog));
      stores.push_back({*member.store, *databases_.back(),
                        options_of(config, store, member.store->capabilities(), setup_.tuning)});
    }
    const log::GroupOptions options = options_of(config, setup_.tuning);
    std::optional<log::Cluster> cluster;
    if (setup_.nodes) {
      const auto describe = [&](const StoreConfig& store) {
        return options_of(config, store, {}, {});
      };
      GODWIT_CO_TRY(log::Cluster others, cluster_of(config, *setup_.nodes, describe));
      cluster.emplace(std::move(others));
    }
    const auto make_set = [&](auto own) -> std::unique_ptr<log::ReplicaSet> {
      if (!cluster) return std::make_unique<log::LocalSet>(world_, own, options.stores, failures_);
      return std::make_unique<log::NodeSet>(world_, own.front(), *cluster, options.stores,
                                            failures_);
    };
    GODWIT_CO_TRY(group_, co_await log::PrimaryGroup::open(context, std::move(stores), make_set,
                                                           options, failures_));
    if (cluster) nodes_.emplace(*group_, dynamic_cast<log::NodeSet&>(group_->stores()), config);
    roles_.emplace(group_->stores());
    upkeep_ = upkeep_of(*group_);
    archive_ = archive_of(*group_);
    shutdown_.emplace(*group_, nodes_ ? &*nodes_ : nullptr);
    co_return nodes_ ? in_field("nodes.listen", nodes_->listen(*setup_.nodes)) : Result<void>();
  }
  /// Also closes a group whose `open` has failed.
  Task<void> close() override {
    if (nodes_) co_await nodes_->stop_listening();
    if (nodes_ && !shutdown_->has_finished()) {
      co_await group_->close_within({});
    } else if (group_) {
      GODWIT_CO_CHECK(co_await group_->close());
    }
    co_await run_blocking(world_, [this] { return std::exchange(databases_, {}).size(); });
    Result<void> closed;
    for (const auto& [name, member] : setup_.members) {
      Result<void> own = co_await member.store->close();
      if (closed) closed = std::move(own);
    }
    co_return closed;
  }

  group::GroupInterface& objects() override {
    if (nodes_) return nodes_->group();
    return *group_;
  }
  Targets& targets() override { return *roles_; }
  Failover& failover() override { return *roles_; }
  OtherNodes& other_nodes() override {
    if (nodes_) return *nodes_;
    return *roles_;
  }
  Upkeep& upkeep() override { return *upkeep_; }
  Archive& archive() override { return *archive_; }
  Shutdown& shutdown() override { return *shutdown_; }
  FailureLog& failures() override { return failures_; }
  void set_alerts(const AlertLimits&) override {}
  /// The store always has everything.
  void expect_loss_of_data_dir() override {}

 private:
  World& world_;
  LogGroupSetup setup_;
  FailureLog failures_;
  std::vector<std::unique_ptr<kv::Database>> databases_;
  std::unique_ptr<log::PrimaryGroup> group_;
  std::optional<LogNodes> nodes_;
  std::optional<LogRoles> roles_;
  std::unique_ptr<Upkeep> upkeep_;
  std::unique_ptr<Archive> archive_;
  std::optional<LogShutdown> shutdown_;
};

}  // namespace

Task<std::unique_ptr<OpenGroup>> open_log_group(const Context& context, const GroupConfig& config,
                                                LogGroupSetup setup) {
  GODWIT_ASSERT(setup.members.size() == (setup.nodes ? 1 : config.stores.size()));
  auto group = std::make_unique<LogGroup>(context.world(), std::move(setup));
  const Result<void> opened = co_await group->open(context, config);
  if (opened) co_return std::move(group);
  std::ignore = co_await group->close();  // The failure to open explains more.
  co_return fail(opened.error());
}

}  // namespace godwit::node

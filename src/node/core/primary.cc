#include "node/core/primary.h"

#include "crdt/merge.h"
#include "node/core/archive.h"
#include "node/core/mesh.h"
#include "node/core/takeovers.h"
#include "node/core/targets.h"
#include "node/core/upkeep.h"
#include "node/interface/failover_commands.h"

namespace godwit::node {
namespace {

class LogFailover final : public Failover {
 public:
  LogFailover(log::ReplicaSet& stores, FailoverCommands& commands)
      : stores_(stores), commands_(commands) {}

  Task<MoveReport> move_primary(const Context& context, const MoveOptions& options) override {
    GODWIT_CO_TRY(MoveReport report, co_await stores_.move_primary(context, options));
    if (!options.dry_run) GODWIT_CO_CHECK(co_await commands_.await_after(context, report));
    co_return report;
  }
  Task<void> pause_failover(const Context& context) override {
    return stores_.pause_failover(context, true);
  }
  Task<void> resume_failover(const Context& context) override {
    return stores_.pause_failover(context, false);
  }
  Task<void> resume_writes(const Context& context) override {
    GODWIT_CO_TRY(const auto leader, co_await stores_.leader(context));
    if (leader->check_loss()) co_return Result<void>();
    std::vector<log::StagedBody> no_bodies;
    GODWIT_CO_CHECK(
        co_await leader->write(context, log::end_write_pause, no_bodies, stores_.policy().mode));
    co_return co_await stores_.confirm(context, *leader);
  }
  void set_configured_primary(const std::string& store) override {
    stores_.set_configured_primary(store);
  }

 private:
  log::ReplicaSet& stores_;
  FailoverCommands& commands_;
};

class NoOtherNodes final : public OtherNodes {
 public:
  bool empty() const override { return true; }
  std::vector<NodeVersion> versions() const override { return {}; }
  Result<void> renew(const NodeLink&) override { return {}; }
  std::map<std::string, SecretIds> exchange_secret_ids(const SecretIds&) override { return {}; }
  void set_handler(Handler) override {}
  Task<std::string> send(const Context&, const std::string&, const http::Envelope&,
                         const std::string&) override {
    co_return fail(Code::not_found, "the group has no other node");
  }
};

/// Every acknowledged write is in the log, so a stop waits only for the targets and the installs.
class LogShutdown final : public Shutdown {
 public:
  /// `nodes` is null if this process serves all stores.
  LogShutdown(log::PrimaryGroup& group, LogNodes* nodes, const Hosting& hosting)
      : group_(group), nodes_(nodes), hosting_(hosting) {}

  void begin() override {
    if (nodes_ != nullptr) nodes_->stores().begin_stop();
  }
  asio::awaitable<void> hand_over(Duration drain_for) override {
    constexpr Duration kMinTimeout = std::chrono::seconds(10);
    if (nodes_ == nullptr) co_return;
    const Context context = Context(group_.world()).with_timeout(std::max(drain_for, kMinTimeout));
    // Another node of the region keeps the role, and its clients wait for this node.
    const bool keeps_role = hosting_.has_successor();
    if (!keeps_role) co_await nodes_->stores().hand_over(context);
    co_await nodes_->server().drain(
        context.with_timeout(keeps_role ? kMinTimeout / 20 : kMinTimeout));
  }
  asio::awaitable<void> drain(const Context& context) override {
    return group_.stores().drain(context);
  }
  asio::awaitable<CloseReport> finish() override {
    const Context unlimited(group_.world());
    if (nodes_ != nullptr && !hosting_.has_successor())
      co_await nodes_->stores().stop_serving(unlimited);
    has_finished_ = true;
    CloseReport left = report();
    has_given_up_ = !left.drained;
    co_return left;
  }
  asio::awaitable<CloseReport> await_callers(const Context& context, Callers callers) override {
    while (callers.are_running()) {
      if (!co_await context.sleep(std::chrono::milliseconds(5))) break;
    }
    co_await drain(context);
    CloseReport left = report();
    if (left.drained || !callers.have_company()) co_return left;
    // The other processes answer for their later writes.
    log::ReplicaSet& stores = group_.stores();
    if (co_await group_.replica().sequencer().drain(context.with_timeout(kLastInstallsTimeout)))
      left.in_doubt = 0;
    for (log::Peer* const store : stores.peers()) {
      const Context brief = context.with_timeout(kLastInstallsTimeout);
      if (store->report().holes > 0) continue;
      if (!co_await stores.catch_up(brief, *store)) continue;
      std::erase_if(left.backlogs, [store](auto& each) { return each.target == store->name(); });
    }
    left.drained = left.in_doubt == 0 && left.backlogs.empty();
    co_return left;
  }
  std::uint64_t count_unanswered_writes(const OwnKeys&) override { return report().in_doubt; }
  [[nodiscard]] bool has_finished() const { return has_finished_; }
  /// Returns true if the stop has waited for the stores as long as its caller wants.
  [[nodiscard]] bool has_given_up() const { return has_given_up_; }

 private:
  /// Counts the plain objects that `store` lacks because it keeps throttling their installs.
  std::uint64_t count_throttled(const std::string& store) const {
    const Result<log::Member*> member = group_.stores().find(store);
    if (!member || (*member)->replica() == nullptr) return 0;
    return static_cast<std::uint64_t>(
        std::ranges::count((*member)->replica()->installer().refusals(), Code::throttled,
                           [](const auto& refused) { return refused.second.error.code(); }));
  }

  /// Another node's primary does its own work.
  CloseReport report() const {
    if (!group_.stores().has_primary()) return {.drained = true};
    CloseReport report{.in_doubt = group_.replica().journal().unapplied()};
    for (const TargetStatus& target : group_.status().targets) {
      const std::uint64_t throttled = count_throttled(target.name);
      if (target.caught_up && target.dead_letters + throttled == 0) continue;
      const bool is_paused = target.state == State::paused;
      report.backlogs.push_back({target.name, std::max(target.tasks, throttled),
                                 target.dead_letters,
                                 is_paused ? "replication is paused" : target.last_error});
    }
    report.drained =
        report.in_doubt + group_.replica().installer().backlog() == 0 && report.backlogs.empty();
    return report;
  }

  log::PrimaryGroup& group_;
  LogNodes* const nodes_;
  const Hosting& hosting_;
  bool has_finished_ = false;
  bool has_given_up_ = false;
};

Result<log::GroupOptions> options_of(const GroupConfig& config, const LogTuning& tuning) {
  log::Policy policy{
      .mode = config.mode,
      .min_sync_replicas = config.min_sync_replicas,
      .degrades = config.on_insufficient_acks == OnInsufficientAcks::degrade,
      .fails_over = config.failover.automatic,
      .replays = config.diverged_writes == DivergedWrites::replay,
      .pause_after_loss = tuning.pause_after_loss.value_or(config.failover.write_pause)};
  if (config.conflict_resolution || config.detection.others_write)
    policy.on_conflict = config.conflict_policy();
  if (policy.on_conflict == ConflictPolicy::merge) {
    Mergers mergers;
    for (const auto& [name, merger] : config.mergers) GODWIT_CHECK(mergers.add(name, merger));
    GODWIT_TRY(const AnnotatedMerger merger, mergers.find(config.merger));
    policy.merger = [merger](const MergeInput& input) -> Result<std::string> {
      GODWIT_TRY(MergeSide merged, merger(input));
      return std::move(merged.body);
    };
  }
  log::GroupOptions options = group_options_of(config);
  options.stores = {policy, config.failover, config.max_staleness};
  options.read_preference = config.read_preference;
  options.alerts = limits_of(config, config.alerts);
  return options;
}

class LogGroup final : public OpenGroup {
 public:
  LogGroup(World& world, GroupConfig config, LogGroupSetup setup)
      : world_(world),
        config_(std::move(config)),
        setup_(std::move(setup)),
        failures_(world, setup_.log),
        events_(world),
        commands_(setup_.background, config_, setup_.data_dir,
                  {events_, failures_, [this](const std::string& store) {
                     return group_->stores().find(store).has_value();
                   }}) {}

  Task<void> open(const Context& context) {
    GODWIT_CO_TRY(log::GroupOptions options, options_of(config_, setup_.tuning));
    GODWIT_CO_TRY(auto stores, co_await stores_.open_local(context, by_priority(config_)));
    if (!setup_.nodes) GODWIT_CO_CHECK(co_await stores_.recall_names(context, stores));
    if (!config_.failover.before_command.empty() || setup_.hosting.owners != nullptr)
      options.stores.may_move = std::bind_front(&LogGroup::may_move, this);
    std::optional<log::Cluster> cluster;
    if (setup_.nodes) {
      GODWIT_CO_TRY(log::Cluster others, cluster_of(config_, *setup_.nodes));
      cluster.emplace(std::move(others));
    }
    const auto make_set = [&](auto own) -> std::unique_ptr<log::ReplicaSet> {
      if (!cluster) return std::make_unique<log::LocalSet>(world_, own, options.stores, failures_);
      return std::make_unique<log::NodeSet>(world_, own, *cluster, options.stores, failures_);
    };
    GODWIT_CO_TRY(group_, co_await log::PrimaryGroup::open(context, std::move(stores), make_set,
                                                           options, failures_, events_));
    if (cluster)
      nodes_.emplace(*group_, dynamic_cast<log::NodeSet&>(group_->stores()), config_,
                     *setup_.nodes);
    targets_ = targets_of(*group_, stores_, config_, setup_.nodes ? &*setup_.nodes : nullptr);
    failover_.emplace(group_->stores(), commands_);
    commands_.start(objects());
    if (setup_.hosting.tenure) takeovers_.start(group_->stores(), setup_.background);
    upkeep_ = upkeep_of(*group_, failures_);
    archive_ = archive_of(*group_);
    shutdown_.emplace(*group_, nodes_ ? &*nodes_ : nullptr, setup_.hosting);
    co_return nodes_ ? in_field("nodes.listen", nodes_->listen(*setup_.nodes)) : Result<void>();
  }
  /// Also closes a group whose `open` has failed.
  Task<void> close() override {
    co_await commands_.stop();
    co_await takeovers_.stop();
    if (nodes_) co_await nodes_->stop_listening();
    // The next owner of the stores finishes the installs.
    if ((nodes_ && !shutdown_->has_finished()) || (group_ && setup_.hosting.has_successor())) {
      co_await group_->close_within({});
    } else if (shutdown_ && shutdown_->has_given_up()) {
      co_await group_->close_within(kLastInstallsTimeout);
    } else if (group_) {
      GODWIT_CO_CHECK(co_await group_->close());
    }
    co_return co_await stores_.close();
  }

  group::GroupInterface& objects() override {
    if (nodes_) return nodes_->group();
    return *group_;
  }
  Targets& targets() override { return *targets_; }
  Failover& failover() override { return *failover_; }
  OtherNodes& other_nodes() override {
    if (nodes_) return *nodes_;
    return no_other_nodes_;
  }
  Upkeep& upkeep() override { return *upkeep_; }
  Archive& archive() override { return *archive_; }
  Shutdown& shutdown() override { return *shutdown_; }
  FailureLog& failures() override { return failures_; }
  void set_alerts(const AlertLimits& alerts) override {
    group_->monitor().set_limits(limits_of(config_, alerts));
  }

 private:
  Task<void> may_move(const Context& context, const std::string& from, const std::string& to,
                      const MoveOptions& options) {
    if (options.automatic && options.kind == MoveKind::failover && group_)
      GODWIT_CO_CHECK(takeovers_.check_none_expected(group_->stores()));
    if (config_.failover.before_command.empty()) co_return Result<void>();
    co_return co_await commands_.run_before(context, from, to, options);
  }

  World& world_;
  const GroupConfig config_;
  const LogGroupSetup setup_;
  FailureLog failures_;
  Events events_;
  FailoverCommands commands_;
  LogStores stores_{world_, config_, setup_};
  Takeovers takeovers_{world_, config_, setup_.hosting};
  std::unique_ptr<log::PrimaryGroup> group_;
  std::optional<LogNodes> nodes_;
  NoOtherNodes no_other_nodes_;
  std::unique_ptr<Targets> targets_;
  std::optional<LogFailover> failover_;
  std::unique_ptr<Upkeep> upkeep_;
  std::unique_ptr<Archive> archive_;
  std::optional<LogShutdown> shutdown_;
};

}  // namespace

Task<std::unique_ptr<OpenGroup>> open_log_group(const Context& context, const GroupConfig& config,
                                                LogGroupSetup setup) {
  if (config.topology != Topology::primary_replica)
    co_return co_await open_mesh(context, config, std::move(setup));
  auto group = std::make_unique<LogGroup>(context.world(), config, std::move(setup));
  const Result<void> opened = co_await group->open(context);
  if (opened) co_return std::move(group);
  std::ignore = co_await group->close();  // The failure to open explains more.
  co_return fail(opened.error());
}

}  // namespace godwit::node

#include "node/core/mesh.h"

#include <fmt/core.h>

#include "base/duration.h"
#include "base/version.h"
#include "mesh/mesh_server.h"
#include "node/core/targets.h"

namespace godwit::node {
namespace {

/// The interface requires a primary for the calls that return this error.
std::unexpected<Error> lacks_primary() {
  return fail(Code::unsupported, "the group has no primary");
}

class NoFailover final : public Failover {
 public:
  Task<MoveReport> move_primary(const Context&, const MoveOptions&) override {
    co_return lacks_primary();
  }
  Task<void> pause_failover(const Context&) override { co_return lacks_primary(); }
  Task<void> resume_failover(const Context&) override { co_return lacks_primary(); }
  void set_configured_primary(const std::string&) override {}
};

class MeshTargets final : public Targets {
 public:
  using Name = const std::string&;

  MeshTargets(mesh::MeshSet& stores, const GroupConfig& config)
      : stores_(stores), config_(config) {}

  Task<void> pause(const Context& context, Name target) override {
    GODWIT_CO_TRY(mesh::MeshStore* const store, stores_.find(target));
    co_return co_await store->set_paused(context, true);
  }
  Task<void> resume(const Context& context, Name target) override {
    GODWIT_CO_TRY(mesh::MeshStore* const store, stores_.find(target));
    co_return co_await store->set_paused(context, false);
  }
  Result<void> set_workers(Name target, std::size_t count) override {
    GODWIT_TRY(mesh::MeshStore* const store, stores_.find(target));
    log::MemberOptions options = store->options();
    options.workers = count;
    store->set_limits(options);
    return {};
  }
  void set_role(const StoreConfig& target) override {
    if (const auto store = stores_.find(target.name))
      (*store)->set_limits(member_options_of(config_, target));
  }
  Result<void> set_remote(const GroupConfig& config) override {
    GODWIT_TRY(const std::vector<log::NodeAddress> addresses, addresses_of(config));
    if (config.topology == Topology::leaderless || addresses.empty() || stores_.remote().empty()) {
      return fail(Error(Code::unsupported, "the group cannot change these stores while it runs")
                      .with_hint("change the config, and restart the nodes"));
    }
    stores_.set_remote(addresses);
    return {};
  }

  Result<void> set_reads_suspended(Name, bool) override { return lacks_primary(); }
  Task<void> add(const Context&, const StoreConfig&) override { co_return lacks_primary(); }
  Task<void> remove(const Context&, Name) override { co_return lacks_primary(); }
  Result<void> retire(Name) override { return lacks_primary(); }
  Result<void> check_successor(Name, Name) const override { return lacks_primary(); }
  Task<std::uint64_t> check_replaceable(const Context&, Name) override {
    co_return lacks_primary();
  }
  Task<std::uint64_t> replace(const Context&, Name) override { co_return lacks_primary(); }

 private:
  mesh::MeshSet& stores_;
  const GroupConfig& config_;
};

class MeshNodes final : public OtherNodes {
 public:
  MeshNodes(mesh::MeshGroup& group, const GroupConfig& config)
      : world_(group.world()),
        stores_(group.stores()),
        calls_(world_, stores_, fmt::format("/{}/", config.name), config.nodes.token) {}

  /// Errors: those of http::listen.
  Result<void> listen(const NodesSetup& setup) {
    GODWIT_TRY(server_, setup.listen(world_, setup.port,
                                     std::bind_front(&mesh::MeshServer::answer, &calls_)));
    return {};
  }
  asio::awaitable<void> stop_listening() {
    // The other nodes' queries wait for changes, and lose nothing if they are cut off.
    if (server_) co_await server_->stop({});
    server_.reset();
  }

  bool empty() const override { return stores_.remote().empty(); }
  std::vector<NodeVersion> versions() const override {
    if (empty()) return {};
    const auto [oldest, newest] = log::kProtocols;
    std::vector<NodeVersion> versions{{stores_.facts().store, kVersion, oldest, newest}};
    for (const mesh::RemoteStore& other : stores_.remote()) {
      const std::string& release = other.news().release;
      if (!release.empty()) versions.push_back({other.name(), release, oldest, newest});
    }
    return versions;
  }
  Result<void> renew(const NodeLink& link) override {
    if (server_) GODWIT_CHECK(renew_certificate(*server_, link));
    calls_.set_token(link.token);
    for (mesh::RemoteStore& other : stores_.remote()) other.set_token(link.token);
    return {};
  }
  std::map<std::string, SecretIds> exchange_secret_ids(const SecretIds& own) override {
    stores_.facts().secret_ids = own;
    std::map<std::string, SecretIds> known;
    for (const mesh::RemoteStore& other : stores_.remote()) {
      if (!other.news().secret_ids.empty()) known[other.name()] = other.news().secret_ids;
    }
    return known;
  }
  void set_handler(Handler handler) override { calls_.set_admin_handler(std::move(handler)); }
  Task<std::string> send(const Context& context, const std::string& store,
                         const http::Envelope& envelope, const std::string& body) override {
    const auto other = std::ranges::find(stores_.remote(), store, &mesh::Peer::name);
    if (other == stores_.remote().end())
      co_return fail(Code::not_found, fmt::format("no other node serves a store '{}'", store));
    http::Envelope sized = envelope;
    sized.body_size = body.size();
    co_return co_await other->administer(context, sized.encode(), body);
  }

 private:
  World& world_;
  mesh::MeshSet& stores_;
  mesh::MeshServer calls_;
  std::unique_ptr<http::Server> server_;
};

/// Every acknowledged write is in a log, so a stop waits only for the copies and the installs.
class MeshShutdown final : public Shutdown {
 public:
  explicit MeshShutdown(mesh::MeshGroup& group) : group_(group) {}

  void begin() override {}
  asio::awaitable<void> hand_over(Duration) override { co_return; }
  asio::awaitable<void> drain(const Context& context) override {
    return group_.stores().drain(context);
  }
  asio::awaitable<CloseReport> finish() override {
    CloseReport left = report();
    patience = left.drained ? std::chrono::seconds(30) : kLastInstallsTimeout;
    co_return left;
  }
  asio::awaitable<CloseReport> await_callers(const Context& context, Callers callers) override {
    while (callers.are_running()) {
      if (!co_await context.sleep(std::chrono::milliseconds(5))) break;
    }
    co_await drain(context);
    co_return report();
  }
  std::uint64_t count_unanswered_writes(const OwnKeys&) override { return report().in_doubt; }

  Duration patience{};  ///< for the installs that remain at the close

 private:
  /// Another node's store counts only with the changes that it lacks from this node's stores.
  CloseReport report() const {
    CloseReport report;
    for (TargetStatus& target : group_.status().targets) {
      if (target.is_remote) target.tasks = target.dead_letters = 0;
      for (const mesh::MeshStore& source : group_.stores().stores())
        target.tasks = std::max(target.tasks, source.report().backlogs[target.name].keys);
      if (target.tasks + target.dead_letters > 0)
        report.backlogs.push_back(
            {target.name, target.tasks, target.dead_letters, target.last_error});
    }
    for (const mesh::MeshStore& store : group_.stores().stores()) {
      if (store.group() != nullptr)
        report.in_doubt += store.group()->replica().journal().unapplied();
    }
    report.drained = report.in_doubt == 0 && report.backlogs.empty();
    return report;
  }

  mesh::MeshGroup& group_;
};

Result<mesh::MeshGroup::Options> mesh_options_of(const GroupConfig& config) {
  mesh::MeshGroup::Options options{
      .mesh = {.stores = {group_options_of(config), config.conflict_policy(),
                          config.max_clock_drift},
               .topology = config.topology,
               .mode = config.mode,
               .min_sync_replicas = config.min_sync_replicas},
      .alerts = limits_of(config, config.alerts)};
  options.mesh.stores.group.stores.policy.fails_over = false;
  if (config.topology == Topology::leaderless) {
    options.mesh.write_quorum = quorums_of(config).write;
    options.mesh.read_quorum = quorums_of(config).read;
  }
  if (config.conflict_resolution != ConflictPolicy::merge) return options;
  Mergers mergers;
  for (const auto& [name, merger] : config.mergers) GODWIT_CHECK(mergers.add(name, merger));
  GODWIT_TRY(options.merger, mergers.find(config.merger));
  return options;
}

/// Returns the settings without which the stores would not converge, or a quorum would not hold.
log::SharedSettings settings_of(const GroupConfig& config, const mesh::MeshOptions& options) {
  log::SharedSettings settings{
      {"topology", std::string(to_string(config.topology))},
      {"conflict_resolution", std::string(to_string(config.conflict_policy()))},
      {"keep_versions", format_duration(config.keep_versions)},
      {"write_quorum", std::to_string(options.write_quorum)},
      {"read_quorum", std::to_string(options.read_quorum)}};
  if (config.conflict_resolution == ConflictPolicy::merge) settings["merger"] = config.merger;
  return settings;
}

class OpenMesh final : public OpenGroup {
 public:
  OpenMesh(World& world, GroupConfig config, LogGroupSetup setup)
      : world_(world),
        config_(std::move(config)),
        setup_(std::move(setup)),
        failures_(world, setup_.log),
        events_(world) {}

  Task<void> open(const Context& context) {
    GODWIT_CO_TRY(const mesh::MeshGroup::Options options, mesh_options_of(config_));
    GODWIT_CO_TRY(auto stores, co_await stores_.open_local(context, config_.stores));
    std::optional<mesh::Network> network;
    if (setup_.nodes) {
      GODWIT_CO_TRY(std::vector<log::NodeAddress> others, addresses_of(config_));
      network.emplace(setup_.nodes->transports, std::move(others),
                      settings_of(config_, options.mesh));
    }
    group_.emplace(world_, stores, std::move(network), options, failures_, events_);
    targets_.emplace(group_->stores(), config_);
    nodes_.emplace(*group_, config_);
    upkeep_ = upkeep_of(group_->stores(), failures_);
    archive_ = archive_of(group_->stores());
    shutdown_.emplace(*group_);
    GODWIT_CO_CHECK(co_await group_->start(context));
    co_return setup_.nodes ? in_field("nodes.listen", nodes_->listen(*setup_.nodes))
                           : Result<void>();
  }
  /// Also closes a group whose `open` has failed.
  Task<void> close() override {
    if (group_) {
      co_await nodes_->stop_listening();
      co_await group_->close_within(shutdown_->patience);
    }
    co_return co_await stores_.close();
  }

  group::GroupInterface& objects() override { return *group_; }
  Targets& targets() override { return *targets_; }
  Failover& failover() override { return failover_; }
  OtherNodes& other_nodes() override { return *nodes_; }
  Upkeep& upkeep() override { return *upkeep_; }
  Archive& archive() override { return *archive_; }
  Shutdown& shutdown() override { return *shutdown_; }
  FailureLog& failures() override { return failures_; }
  void set_alerts(const AlertLimits& alerts) override {
    group_->set_alerts(limits_of(config_, alerts));
  }

 private:
  World& world_;
  const GroupConfig config_;
  const LogGroupSetup setup_;
  FailureLog failures_;
  Events events_;
  LogStores stores_{world_, config_, setup_};
  std::optional<mesh::MeshGroup> group_;
  std::optional<MeshTargets> targets_;
  NoFailover failover_;
  std::optional<MeshNodes> nodes_;
  std::unique_ptr<Upkeep> upkeep_;
  std::unique_ptr<Archive> archive_;
  std::optional<MeshShutdown> shutdown_;
};

}  // namespace

Task<std::unique_ptr<OpenGroup>> open_mesh(const Context& context, const GroupConfig& config,
                                           LogGroupSetup setup) {
  auto group = std::make_unique<OpenMesh>(context.world(), config, std::move(setup));
  const Result<void> opened = co_await group->open(context);
  if (opened) co_return std::move(group);
  std::ignore = co_await group->close();  // The failure to open explains more.
  co_return fail(opened.error());
}

}  // namespace godwit::node

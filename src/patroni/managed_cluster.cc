#include "patroni/managed_cluster.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <map>
#include <utility>

#include "patroni/dns_cache.h"
#include "patroni/failover.h"
#include "patroni/leader_watch.h"
#include "patroni/machines.h"

namespace godwit::patroni {
namespace {

/// How long `open` waits for etcd before continuing without it.
constexpr Duration kEtcdOpenTimeout = std::chrono::seconds(5);

/// Guesses the members from the configured servers, assuming Patroni's default port.
std::vector<Member> members_of(const std::vector<postgres::Address>& logins) {
  std::vector<Member> members;
  for (const postgres::Address& each : logins) {
    const std::size_t colon = each.name.rfind(':');
    const std::string host = each.name.substr(0, colon);
    Member member{.name = each.name, .host = host};
    std::from_chars(each.name.data() + colon + 1, each.name.data() + each.name.size(), member.port);
    member.api =
        fmt::format("http://{}:8008", host.contains(':') ? fmt::format("[{}]", host) : host);
    members.push_back(std::move(member));
  }
  return members;
}

/// The components that are created before any task starts.
struct Components {
  std::unique_ptr<DnsCache> hosts;
  std::vector<postgres::Address> logins;
  std::unique_ptr<etcd::Client> etcd;  ///< null if Patroni does not use etcd
  std::unique_ptr<Machines> machines;
  std::unique_ptr<postgres::Cluster> servers;
  std::map<std::string, std::string> names;  ///< Patroni's "HOST:PORT" to the name in `servers`
};

std::string name_of(const std::string& host, std::uint16_t port) {
  return fmt::format("{}:{}", host, port);
}

/// Fails with invalid_argument if Patroni has members that the config lacks. The reverse is
/// allowed, because a server that is down may be missing from etcd.
Task<void> compare_servers(const Context& context, Components& components, const State& state) {
  std::string missing;
  for (const Member& each : state.members) {
    const auto login = co_await find_login(context, *components.hosts, components.logins, each);
    if (!login) continue;
    const std::string name = name_of(each.host, each.port);
    if (*login != nullptr) {
      components.names[name] = (*login)->name;
    } else {
      missing += fmt::format("{}{} ({})", missing.empty() ? "" : ", ", each.name, name);
    }
  }
  if (missing.empty()) co_return Result<void>();
  co_return fail(
      Error(Code::invalid_argument, "Patroni members are missing from `servers`: " + missing)
          .with_hint("list every member by its `connect_address` in Patroni"));
}

/// Checks that etcd and the config describe the same cluster. Succeeds if etcd is unreachable.
Task<void> check_against_etcd(World& world, const ClusterConfig& config, Components& components) {
  const Context context = Context(world).with_timeout(kEtcdOpenTimeout);
  const Result<State> state =
      co_await read_state(context, *components.etcd, config.name_space, config.scope);
  if (!state && state.error().retry() == Retry::later) co_return Result<void>();
  if (!state) co_return fail(Error(state.error()));
  co_return co_await compare_servers(context, components, *state);
}

class OpenCluster final : public ManagedCluster {
 public:
  OpenCluster(World& world, http::Transport& transport, ClusterConfig config, Components components,
              const OnEvent& on_event)
      : world_(world),
        config_(std::move(config)),
        components_(std::move(components)),
        api_(transport, config_.login),
        watch_(world, {.etcd = components_.etcd.get(),
                       .prefix = prefix_of(config_.name_space, config_.scope),
                       .api = &api_,
                       .members = members_of(components_.logins),
                       .is_fit = [this](const ServerAddress& each) { return is_fit(each); }}) {
    if (!components_.etcd) return;
    const Failover::Options options{.prefix = prefix_of(config_.name_space, config_.scope),
                                    .has_fence_command = !config_.fence_command.empty(),
                                    .fence_timeout = config_.fence_timeout};
    failover_.emplace(world, watch_, *components_.etcd, api_, *components_.machines, options,
                      on_event);
  }

  /// Starts all tasks, or none if `Proxy::listen` fails.
  Result<void> start() {
    if (!config_.proxy.read_write.empty() || !config_.proxy.read_only.empty()) {
      GODWIT_TRY(proxy_, Proxy::listen(world_, watch_, config_.proxy));
    }
    watch_.start();
    if (failover_) failover_->start();
    return {};
  }

  const ClusterConfig& config() const override { return config_; }

  Status status() const override {
    Status status{.state = watch_.state(),
                  .last_error = watch_.last_error(),
                  .servers = components_.servers->health(),
                  .proxy = proxy_ ? proxy_->counts() : ProxyCounts()};
    if (const ServerAddress* leader = watch_.leader()) status.leader = leader->name;
    for (const ServerAddress& each : watch_.standbys()) status.standbys.push_back(each.name);
    if (!failover_) return status;
    status.sessions_ended = failover_->counts().sessions_ended;
    status.last_failover = failover_->counts().last_failover;
    if (status.last_error.empty()) status.last_error = failover_->counts().last_error;
    return status;
  }

  asio::awaitable<void> close() override {
    if (proxy_) co_await proxy_->close();
    if (failover_) co_await failover_->stop();
    co_await watch_.stop();
    co_await components_.hosts->close();
    // Destroying `servers` joins threads, so do it on the blocking pool.
    auto end = [servers = std::move(components_.servers)]() mutable {
      servers.reset();
      return true;
    };
    (void)co_await run_blocking(world_, std::move(end));
  }

 private:
  /// Returns true if the standby may serve reads. A standby of unknown health is assumed to be fit.
  bool is_fit(const ServerAddress& standby) const {
    const auto configured = components_.names.find(name_of(standby.host, standby.port));
    if (configured == components_.names.end()) return true;
    const postgres::ClusterStatus status = components_.servers->health();
    const auto found =
        std::ranges::find(status.servers, configured->second, &postgres::ServerStatus::name);
    if (found == status.servers.end()) return true;
    const bool lags =
        found->role == postgres::ServerRole::standby && found->health == Health::degraded;
    return !lags && found->health != Health::unhealthy;
  }

  World& world_;
  const ClusterConfig config_;
  Components components_;
  const MemberApi api_;
  LeaderWatch watch_;
  std::optional<Failover> failover_;  ///< absent without etcd
  std::unique_ptr<Proxy> proxy_;      ///< null if no port is configured
};

/// Errors: see `ManagedCluster::open`.
Task<void> open_components(World& world, http::Transport& transport, const ClusterConfig& config,
                           Components& components) {
  GODWIT_CO_TRY(components.logins, addresses_of(config));
  if (!config.etcd.endpoints.empty()) {
    GODWIT_CO_TRY(components.etcd, etcd::Client::make(transport, config.etcd));
    GODWIT_CO_CHECK(co_await check_against_etcd(world, config, components));
  }
  const postgres::ClusterOptions options{.servers = connection_strings(config)};
  auto begin = [options] { return postgres::Cluster::open(options); };
  GODWIT_CO_TRY(components.servers, co_await run_blocking(world, std::move(begin)));
  components.machines =
      make_machines(world, *components.hosts, components.logins, config.fence_command);
  co_return Result<void>();
}

}  // namespace

Task<std::unique_ptr<ManagedCluster>> ManagedCluster::open(World& world, http::Transport& transport,
                                                           ClusterConfig config, OnEvent on_event) {
  Components components{.hosts = std::make_unique<DnsCache>(world)};
  const Result<void> opened = co_await open_components(world, transport, config, components);
  if (!opened) {
    co_await components.hosts->close();
    co_return fail(Error(opened.error()));
  }
  auto cluster = std::make_unique<OpenCluster>(world, transport, std::move(config),
                                               std::move(components), on_event);
  const Result<void> started = cluster->start();
  if (started) co_return std::move(cluster);
  co_await cluster->close();
  co_return fail(Error(started.error()));
}

}  // namespace godwit::patroni

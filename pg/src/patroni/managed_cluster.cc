#include "patroni/managed_cluster.h"

#include <fmt/format.h>

#include <charconv>
#include <utility>

#include "http/dns_cache.h"
#include "patroni/failover.h"
#include "patroni/leader_watch.h"
#include "patroni/machines.h"
#include "patroni/recorder.h"
#include "patroni/server_monitor.h"

namespace godwit::patroni {
namespace {

/// Guesses the members from the configured servers, assuming Patroni's default port.
std::vector<Member> members_of(const std::vector<postgres::Address>& logins, const Login& patroni) {
  const char* const scheme = patroni.tls.certificate_file.empty() ? "http" : "https";
  std::vector<Member> members;
  for (const postgres::Address& each : logins) {
    const std::size_t colon = each.name.rfind(':');
    const std::string host = each.name.substr(0, colon);
    Member member{.name = each.name, .host = host};
    std::from_chars(each.name.data() + colon + 1, each.name.data() + each.name.size(), member.port);
    member.api =
        fmt::format("{}://{}:8008", scheme, host.contains(':') ? fmt::format("[{}]", host) : host);
    members.push_back(std::move(member));
  }
  return members;
}

class OpenCluster final : public ManagedCluster {
 public:
  OpenCluster(World& world, http::Transport& transport, ClusterConfig config,
              std::vector<postgres::Address> logins, std::unique_ptr<etcd::Client> etcd,
              const OnEvent& on_event)
      : world_(world),
        transport_(transport),
        config_(std::move(config)),
        logins_(std::move(logins)),
        etcd_(std::move(etcd)),
        hosts_(world),
        machines_(make_machines(world, hosts_, logins_, config_.fence_command)),
        servers_(world, hosts_, *machines_, logins_),
        api_(transport, config_.login),
        watch_(world,
               {.etcd = etcd_.get(),
                .prefix = prefix_of(config_.name_space, config_.scope),
                .api = &api_,
                .members = members_of(logins_, config_.login),
                .is_fit = [this](const ServerAddress& each) { return servers_.is_fit(each); },
                .amend = [this](State& state) { servers_.amend(state); },
                .round_trip = [this] { return servers_.round_trip(); },
                .is_only_primary = std::bind_front(&ServerMonitor::is_only_primary, &servers_)}) {
    if (!etcd_) return;
    const Failover::Options options{.prefix = prefix_of(config_.name_space, config_.scope),
                                    .has_fence_command = !config_.fence_command.empty(),
                                    .fence_timeout = config_.fence_timeout};
    recorder_.emplace(world, *etcd_, options.prefix, [this] { return servers_.observe(); });
    failover_.emplace(world, watch_, *etcd_, api_, *machines_, options,
                      [this, on_event](Event event) {
                        if (event.type == EventType::failover_triggered) {
                          recorder_->note_revocation(event.target);
                        }
                        on_event(std::move(event));
                      });
  }

  /// Starts all tasks, or none if `Proxy::listen` fails.
  Result<void> start() {
    if (!config_.proxy.read_write.empty() || !config_.proxy.read_only.empty()) {
      GODWIT_TRY(proxy_, Proxy::listen(world_, watch_, config_.proxy));
    }
    watch_.start();
    servers_.start(watch_.state());
    if (failover_) failover_->start();
    if (recorder_) recorder_->start();
    if (etcd_) etcd_members_.emplace(world_, transport_, config_.etcd, null_log());
    return {};
  }

  const ClusterConfig& config() const override { return config_; }

  Status status() const override {
    Status status{.state = watch_.state(),
                  .last_error = watch_.last_error(),
                  .servers = servers_.status(),
                  .is_wrong_cluster = servers_.is_wrong_cluster(),
                  .proxy = proxy_ ? proxy_->counts() : ProxyCounts()};
    if (const ServerAddress* leader = watch_.leader_for_new_sessions()) {
      status.is_leader_unresponsive = servers_.is_unresponsive(leader->name);
      if (!status.is_leader_unresponsive) status.leader = leader->name;
    }
    for (const ServerAddress& each : watch_.standbys()) status.standbys.push_back(each.name);
    if (etcd_members_) status.etcd_members = etcd_members_->members();
    if (!failover_) return status;
    status.sessions_ended = failover_->counts().sessions_ended;
    status.last_failover = failover_->counts().last_failover;
    if (status.last_error.empty()) status.last_error = failover_->counts().last_error;
    if (status.last_error.empty()) status.last_error = recorder_->last_error();
    status.incidents = recorder_->incidents(config_.name);
    if (status.last_error.empty() && status.state && status.state->members.empty()) {
      status.last_error = fmt::format("etcd has no Patroni members under {}; is the scope right?",
                                      prefix_of(config_.name_space, config_.scope));
    }
    return status;
  }

  asio::awaitable<void> close() override {
    if (proxy_) co_await proxy_->close();
    if (failover_) co_await failover_->stop();
    if (recorder_) co_await recorder_->stop();
    if (etcd_members_) co_await etcd_members_->stop();
    co_await watch_.stop();
    co_await servers_.stop();
    co_await hosts_.close();
  }

 private:
  World& world_;
  http::Transport& transport_;
  const ClusterConfig config_;
  const std::vector<postgres::Address> logins_;
  const std::unique_ptr<etcd::Client> etcd_;  ///< null if Patroni does not use etcd
  http::DnsCache hosts_;
  const std::unique_ptr<Machines> machines_;
  ServerMonitor servers_;
  const MemberApi api_;
  LeaderWatch watch_;
  std::optional<Recorder> recorder_;                 ///< absent without etcd
  std::optional<Failover> failover_;                 ///< absent without etcd
  std::optional<etcd::MemberMonitor> etcd_members_;  ///< absent without etcd
  std::unique_ptr<Proxy> proxy_;                     ///< null if no port is configured
};

}  // namespace

Result<std::unique_ptr<ManagedCluster>> ManagedCluster::open(World& world,
                                                             http::Transport& transport,
                                                             ClusterConfig config,
                                                             const OnEvent& on_event) {
  GODWIT_TRY(std::vector<postgres::Address> logins, addresses_of(config));
  std::unique_ptr<etcd::Client> etcd;
  if (!config.etcd.endpoints.empty()) {
    GODWIT_TRY(etcd, etcd::Client::make(transport, config.etcd));
  }
  auto cluster = std::make_unique<OpenCluster>(world, transport, std::move(config),
                                               std::move(logins), std::move(etcd), on_event);
  GODWIT_CHECK(cluster->start());
  return cluster;
}

}  // namespace godwit::patroni

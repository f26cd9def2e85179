#include "patroni/server_monitor.h"

#include <fmt/format.h>
#include <sys/socket.h>

#include <algorithm>
#include <utility>

namespace godwit::patroni {
namespace {

using namespace std::chrono_literals;

constexpr Duration kMemberInterval = 1s;
constexpr Duration kProbeInterval = 2s;
constexpr Duration kProbeTimeout = 3s;

/// Destroys `cluster` on the blocking pool, because the destructor joins threads.
asio::awaitable<void> destroy(World& world, std::unique_ptr<postgres::Cluster> cluster) {
  auto work = [&cluster] {
    cluster.reset();
    return true;
  };
  co_await run_blocking(world, std::move(work));
}

bool is_listed(const std::vector<postgres::Address>& servers, const std::string& name) {
  return std::ranges::count(servers, name, &postgres::Address::name) > 0;
}

std::vector<Member> members_in(const std::optional<State>& state) {
  return state ? state->members : std::vector<Member>();
}

}  // namespace

asio::awaitable<ServerList> list_servers(const Context& context, http::DnsCache& hosts,
                                         const std::vector<postgres::Address>& logins,
                                         const std::vector<Member>& members) {
  ServerList list;
  std::vector<postgres::Address> servers = logins;
  for (const Member& member : members) {
    if (member.host.empty()) continue;
    postgres::Address login = co_await login_for(context, hosts, logins, member);
    list.names[member.name] = login.name;
    if (is_listed(logins, login.name)) list.has_configured_member = true;
    if (!is_listed(servers, login.name)) servers.push_back(std::move(login));
  }
  for (const postgres::Address& server : servers) {
    list.connection_strings.push_back(server.secret_connection_string());
  }
  co_return list;
}

ServerMonitor::ServerMonitor(World& world, http::DnsCache& hosts, Machines& machines,
                             const std::vector<postgres::Address>& logins)
    : world_(world),
      hosts_(hosts),
      machines_(machines),
      logins_(logins),
      tasks_(world.executor()) {}

void ServerMonitor::start(const std::optional<State>& state) {
  tasks_.spawn(follow_members(state));
  tasks_.spawn(probe_members(state));
}

asio::awaitable<void> ServerMonitor::stop() {
  stop_.cancel();
  co_await tasks_.join();
  co_await destroy(world_, std::move(cluster_));
}

asio::awaitable<void> ServerMonitor::follow_members(const std::optional<State>& state) {
  std::string system_id;
  do {
    is_standby_cluster_ = state && state->is_standby_cluster();
    const std::vector<Member> members = members_in(state);
    const Context brief = context_.with_timeout(kProbeTimeout);
    ServerList servers = co_await list_servers(brief, hosts_, logins_, members);
    // A cluster that Patroni has bootstrapped again has a new identifier.
    const bool is_new_cluster = state && std::exchange(system_id, state->system_id) != system_id;
    const bool has_configured_member = servers.has_configured_member;
    if (has_configured_member) match_ = Result<void>();
    if (opened_ && !is_new_cluster && servers.connection_strings == servers_.connection_strings) {
      servers_ = std::move(servers);
    } else {
      opened_ = co_await reopen(std::move(servers));
    }
    if (state && !members.empty() && !has_configured_member) match_ = compare_clusters(*state);
  } while (co_await context_.sleep(until_next(world_, kMemberInterval)));
}

Result<void> ServerMonitor::compare_clusters(const State& state) const {
  // Servers of different clusters fail to open, but only if they all respond at once.
  GODWIT_CHECK(opened_);
  const std::vector<postgres::ServerStatus> servers = status().servers;
  std::string system_id = state.system_id;  // empty without etcd
  for (const postgres::ServerStatus& server : servers) {
    if (system_id.empty() && !is_listed(logins_, server.name) && server.cluster != 0)
      system_id = std::to_string(server.cluster);
  }
  Result<void> match = match_.value_or(Result<void>());
  for (const postgres::ServerStatus& server : servers) {
    if (system_id.empty() || !is_listed(logins_, server.name) || server.cluster == 0) continue;
    if (system_id != std::to_string(server.cluster)) {
      return fail(Code::invalid_argument,
                  fmt::format("the servers belong to different clusters: {} of {}, Patroni's of {}",
                              server.name, server.cluster, system_id));
    }
    match = {};
  }
  return match;
}

Task<void> ServerMonitor::reopen(ServerList servers) {
  GODWIT_CO_CHECK(context_.check());
  auto open = [&servers] {
    auto cluster = postgres::Cluster::open({.servers = servers.connection_strings});
    if (cluster) std::ignore = (*cluster)->health();  // only the first call can block
    return cluster;
  };
  GODWIT_CO_TRY(auto cluster, co_await run_blocking(world_, std::move(open)));
  servers_ = std::move(servers);
  std::swap(cluster_, cluster);
  co_await destroy(world_, std::move(cluster));
  co_return Result<void>();
}

asio::awaitable<void> ServerMonitor::probe_members(const std::optional<State>& state) {
  do {
    const std::vector<Member> members = members_in(state);
    if (!members.empty()) {
      std::erase_if(probes_, [&](const auto& each) { return state->find(each.first) == nullptr; });
      TaskGroup probes(world_.executor());
      for (const Member& member : members) probes.spawn(probe(member, probes_[member.name]));
      co_await probes.join();
      round_trip_ = Duration::zero();
      for (const auto& [name, each] : probes_) round_trip_ = std::max(round_trip_, each.round_trip);
    }
  } while (co_await context_.sleep(probes_.empty() ? kMemberInterval / 10 : kProbeInterval));
}

asio::awaitable<void> ServerMonitor::probe(Member member, Probe& result) {
  const Context context = context_.with_timeout(kProbeTimeout);
  const MonoTime begun = world_.mono_now();
  const Connected connected = co_await machines_.connect(context, member.host, member.port);
  if (connected.port != Port::silent) result.round_trip = world_.mono_now() - begun;
  if (connected.port != Port::open) {
    // A frozen postmaster's port goes silent once its backlog is full.
    result.is_unresponsive = connected.port == Port::silent;
    co_return;
  }
  ::shutdown(connected.socket->number(), SHUT_WR);
  const Result<void> closed = co_await wait_for(context, *connected.socket, Ready::to_read);
  result.is_unresponsive = !closed;
}

void ServerMonitor::amend(State& state) const {
  if (std::ranges::any_of(status().servers, &postgres::ServerStatus::has_local_commits)) {
    state.is_commit_local = true;
  }
  const auto is_configured = [this](const Member& member) {
    return is_listed(logins_, fmt::format("{}:{}", member.host, member.port));
  };
  if ((match_ && *match_) || std::ranges::any_of(state.members, is_configured)) return;
  state.leader.clear();
  state.lease = 0;
  for (Member& member : state.members) member.serves_reads = false;
}

bool ServerMonitor::is_only_primary(const Member& member, const State& state) const {
  const auto known = servers_.names.find(member.name);
  // A member that is guessed from the config has the name of its server.
  const std::string& server = known == servers_.names.end() ? member.name : known->second;
  const postgres::ClusterStatus observed = status();
  const bool is_same_cluster =
      state.system_id.empty() || state.system_id == std::to_string(observed.cluster);
  return is_same_cluster && observed.primary == server;
}

bool ServerMonitor::is_unresponsive(const std::string& member) const {
  const auto found = probes_.find(member);
  return found != probes_.end() && found->second.is_unresponsive;
}

postgres::ClusterStatus ServerMonitor::status() const {
  postgres::ClusterStatus status = cluster_ ? cluster_->health() : postgres::ClusterStatus();
  const Result<void>& checked = opened_ && match_ ? *match_ : opened_;
  if (!checked) status.alarms.push_back(checked.error().to_string());
  for (const auto& [member, name] : servers_.names) {
    const auto server = std::ranges::find(status.servers, name, &postgres::ServerStatus::name);
    const bool seems_reachable =
        server != status.servers.end() && server->health != Health::unhealthy;
    if (!seems_reachable || !is_unresponsive(member)) continue;
    server->health = Health::unhealthy;
    server->why = "new connections get no response; the postmaster may be frozen";
  }
  return status;
}

std::optional<Observation> ServerMonitor::observe() const {
  if (is_wrong_cluster()) return std::nullopt;
  return Observation{.servers = status().servers, .names = servers_.names};
}

bool ServerMonitor::is_fit(const ServerAddress& standby) const {
  const auto name = servers_.names.find(standby.name);
  if (name == servers_.names.end()) return true;
  const postgres::ClusterStatus observed = status();
  const auto found =
      std::ranges::find(observed.servers, name->second, &postgres::ServerStatus::name);
  if (found == observed.servers.end()) return true;
  if (found->health == Health::unhealthy) return false;
  if (found->role != postgres::ServerRole::standby || found->is_fresh) return true;
  // During a failover within the cluster, a standby with all known WAL keeps serving.
  return !is_standby_cluster_ && observed.primary.empty() && found->lag_bytes == 0;
}

}  // namespace godwit::patroni

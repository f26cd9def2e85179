#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "coordination/etcd_members.h"
#include "godwit/events.h"
#include "godwit/postgres.h"
#include "patroni/cluster_config.h"
#include "patroni/incidents.h"

namespace godwit::patroni {

/// A cluster's status, for display and metrics.
struct Status {
  std::optional<State> state;  ///< absent until the first successful poll
  std::string last_error;      ///< etcd is unreachable or denies a request; otherwise empty
  postgres::ClusterStatus servers;
  std::string leader;  ///< receives new read-write sessions; empty if none or unknown
  bool is_leader_unresponsive = false;  ///< the leader ignores new connections; `leader` is empty
  bool is_wrong_cluster = false;        ///< `scope` and `servers` name different clusters
  std::vector<std::string> standbys;    ///< receive new read-only sessions
  ProxyCounts proxy;
  std::uint64_t sessions_ended = 0;         ///< leases revoked from dead leaders
  std::optional<Duration> last_failover{};  ///< time from proof of death to the next leader
  std::vector<etcd::MemberMonitor::Member> etcd_members = {};
  std::vector<Incident> incidents = {};  ///< oldest first

  [[nodiscard]] bool is_standby_cluster() const { return state && state->is_standby_cluster(); }
  /// Returns the member that accepts writes through this node, or "".
  [[nodiscard]] std::string writable() const { return is_standby_cluster() ? "" : leader; }
};

/// Serves one Patroni cluster: tracks its leader, revokes the lease of a dead leader to speed up
/// failover, proxies clients, and records incidents. Never promotes a server, and keeps its state
/// in etcd, so any number of nodes may serve the same cluster. Use only on the event loop thread.
/// Await `close` before destroying this object.
class ManagedCluster {
 public:
  using OnEvent = std::function<void(Event)>;

  /// Starts serving the cluster, even if it does not exist yet or is unreachable.
  /// Errors: those of `check` and `Proxy::listen`.
  [[nodiscard]] static Result<std::unique_ptr<ManagedCluster>> open(World& world,
                                                                    http::Transport& transport,
                                                                    ClusterConfig config,
                                                                    const OnEvent& on_event);
  virtual ~ManagedCluster() = default;
  [[nodiscard]] virtual const ClusterConfig& config() const = 0;
  [[nodiscard]] virtual Status status() const = 0;
  [[nodiscard]] virtual asio::awaitable<void> close() = 0;
};

}  // namespace godwit::patroni

#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "godwit/events.h"
#include "godwit/postgres.h"
#include "patroni/cluster_config.h"

namespace godwit::patroni {

/// How a cluster stands, for people and metrics.
struct Status {
  std::optional<State> state;  ///< absent: etcd has not answered yet
  std::string trouble;         ///< etcd does not answer, its user may not end sessions; else ""
  postgres::ClusterStatus servers;
  std::string leader;                 ///< who gets new sessions now; "": nobody, or nobody knows
  std::vector<std::string> standbys;  ///< the same of those that only read
  ProxyCounts proxy;
  std::uint64_t sessions_ended = 0;         ///< of leaders that were proven dead
  std::optional<Duration> last_failover{};  ///< from the proof to the next leader
};

/// Looks after one cluster that Patroni manages: follows who leads, ends the session of a leader
/// that is proven dead, so that Patroni need not wait for its lease, and passes clients on.
/// It never promotes, and stores nothing. Any number of nodes may do this for one cluster.
/// Concurrency: the World's executor. Await `close` before destroying it.
class ManagedCluster {
 public:
  using OnEvent = std::function<void(Event)>;

  /// Takes clients from when this returns, and goes on while etcd or servers are away.
  /// Failure: not_found for a scope that etcd does not have, with those it has; invalid_argument
  /// where Patroni's servers are others than the config's; as `Proxy::listen`.
  [[nodiscard]] static Task<std::unique_ptr<ManagedCluster>> open(World& world,
                                                                  http::Transport& transport,
                                                                  ClusterConfig config,
                                                                  OnEvent on_event);
  virtual ~ManagedCluster() = default;
  [[nodiscard]] virtual const ClusterConfig& config() const = 0;
  [[nodiscard]] virtual Status status() const = 0;
  [[nodiscard]] virtual asio::awaitable<void> close() = 0;
};

}  // namespace godwit::patroni

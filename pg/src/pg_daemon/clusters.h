#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>

#include "daemon/common/event_hub.h"
#include "daemon/common/event_record.h"
#include "daemon/common/line_log.h"
#include "daemon/common/problem_table.h"
#include "http/client.h"
#include "patroni/managed_cluster.h"
#include "pg_config/config.h"

namespace godwit::pg {

/// The daemon's state for one PostgreSQL cluster.
struct ServedCluster {
  std::unique_ptr<patroni::ManagedCluster> cluster;  ///< null until the cluster is open
  std::optional<Error> failure;                      ///< why the last attempt to open it failed
  std::unique_ptr<daemon::EventRecord> record;
  std::uint64_t last_event = 0;  ///< number of the latest event

  /// Returns the current problems of this cluster, which is called `name`.
  [[nodiscard]] std::vector<daemon::Attention> problems(const std::string& name) const;
  /// Returns "not_served", "wrong_cluster", "leader_unresponsive" or "open". An open cluster may
  /// lack a leader: its proxy then lets clients wait for one, and still serves reads.
  [[nodiscard]] std::string_view readiness() const;
};

/// Opens and owns the clusters in [postgres]. Use only on the main event loop.
class Clusters {
 public:
  /// The referenced objects must outlive this object.
  Clusters(World& world, daemon::LineLog& log, std::shared_ptr<daemon::EventHub> events)
      : world_(world), log_(log), events_(std::move(events)), retries_(world.executor()) {}

  /// Opens each cluster, without waiting for its servers. A cluster that fails to open, for example
  /// because its port is in use, is logged and retried every second.
  [[nodiscard]] asio::awaitable<void> open(const Config& config);
  /// Closes all clusters and their client sessions.
  [[nodiscard]] asio::awaitable<void> close();

  /// Returns an open cluster. Errors: not_found (with a suggestion); unavailable if it is not open.
  [[nodiscard]] Result<ServedCluster*> find(const std::string& name);
  [[nodiscard]] const std::map<std::string, ServedCluster>& all() const { return clusters_; }
  [[nodiscard]] WallTime now() const { return world_.wall_now(); }

 private:
  /// Returns true on success.
  bool try_open(const patroni::ClusterConfig& config, ServedCluster& served);
  asio::awaitable<void> retry(patroni::ClusterConfig config, ServedCluster& served);
  /// Numbers and timestamps an event, then publishes, persists and logs it.
  void publish_event(const std::string& name, ServedCluster& served, Event event);

  World& world_;
  daemon::LineLog& log_;
  std::shared_ptr<daemon::EventHub> events_;
  std::unique_ptr<http::Client> client_;  ///< null until `open`
  std::map<std::string, ServedCluster> clusters_;
  CancelSource closing_;
  TaskGroup retries_;
};

}  // namespace godwit::pg

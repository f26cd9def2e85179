#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>

#include "http/client.h"
#include "patroni/managed_cluster.h"
#include "service/event_hub.h"
#include "service/event_record.h"
#include "service/line_log.h"

namespace godwit::service {

/// One cluster of PostgreSQL servers, as this process looks after it.
struct ServedCluster {
  std::unique_ptr<patroni::ManagedCluster> cluster;  ///< null until it is open
  std::optional<Error> failure;                      ///< why it will not be, until a restart
  std::unique_ptr<EventRecord> record;
  std::uint64_t last_event = 0;  ///< its number
};

/// All of [postgres].
/// Concurrency: the World's executor.
class PostgresClusters {
 public:
  /// All outlive this.
  PostgresClusters(World& world, LineLog& log, std::shared_ptr<EventHub> events)
      : world_(world), log_(log), events_(std::move(events)) {}

  /// Opens all, one after the other: none of them waits for its servers. Those that fail to are
  /// named in the log.
  [[nodiscard]] asio::awaitable<void> open(const Config& config);
  /// Ends all sessions of clients.
  [[nodiscard]] asio::awaitable<void> close();

  /// Failure: not_found with the nearest name; unavailable for one that is not open.
  [[nodiscard]] Result<ServedCluster*> find(const std::string& name);
  [[nodiscard]] const std::map<std::string, ServedCluster>& all() const { return clusters_; }

 private:
  asio::awaitable<void> open_one(const patroni::ClusterConfig& config, ServedCluster& served);
  void take_event(const std::string& name, ServedCluster& served, Event event);

  World& world_;
  LineLog& log_;
  std::shared_ptr<EventHub> events_;
  std::unique_ptr<http::Client> client_;  ///< null where there is no cluster
  std::map<std::string, ServedCluster> clusters_;
};

}  // namespace godwit::service

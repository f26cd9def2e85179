#pragma once

#include <functional>
#include <ostream>

#include "daemon/common/api_service.h"
#include "daemon/common/process.h"
#include "pg_daemon/clusters.h"

namespace godwit::pg {

/// The daemon without its process handling: the clusters and the HTTP API.
/// Use only on the event loop.
class Service final : public daemon::ApiService {
 public:
  /// Rereads the config for a reload.
  using Reader = std::function<Result<Config>()>;

  Service(World& world, Config config, Reader reader, std::ostream& log);

  [[nodiscard]] Task<void> open() override;
  [[nodiscard]] asio::awaitable<void> close() override;
  /// Applies the changes to [api] and [log]. All other changes need a restart.
  [[nodiscard]] Task<daemon::ReloadReport> reload(daemon::ReloadMode mode) override;
  [[nodiscard]] Duration drain_timeout() const override;

  [[nodiscard]] const Config& config() const override { return config_; }
  [[nodiscard]] const std::vector<daemon::RouteInfo>& api_routes() const override;
  [[nodiscard]] Task<daemon::Reply> handle(std::size_t route, daemon::ApiRequest request) override;

  [[nodiscard]] Clusters& clusters() { return clusters_; }
  /// Returns true if this node can serve every cluster.
  [[nodiscard]] bool is_ready() const;

 private:
  Config config_;
  Reader reader_;
  Clusters clusters_;
  bool is_open_ = false;
  CancelSource drained_;  ///< cancelled once all requests have ended
  TaskGroup background_;
};

/// Loads the config and calls `daemon::run_service`. Writes log lines and startup errors to `log`.
[[nodiscard]] daemon::DaemonEnd run_daemon(const daemon::DaemonOptions& options, std::ostream& log);

}  // namespace godwit::pg

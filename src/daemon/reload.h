#pragma once

#include <set>
#include <string>
#include <vector>

#include "config/config.h"
#include "daemon/calls.h"
#include "daemon/groups.h"
#include "daemon/line_log.h"
#include "daemon/rate_limit.h"
#include "daemon/s3_endpoint.h"
#include "http/server.h"

namespace godwit::daemon {

/// The config keys that a reload applied or refused.
struct ReloadReport {
  struct Refused {
    std::string key;
    std::string why;
  };
  std::vector<std::string> applied;
  std::vector<Refused> refused;
};

/// Returns the configured rate limit for authorized callers.
[[nodiscard]] Rate rate_of(const ApiConfig& api);

/// Applies the config changes that do not need a restart. See "Start, stop, reload" in
/// docs/guides/daemon.md. Use only on the World's executor.
class Reload {
 public:
  /// The parts of the service that a reload updates. `config` is the running config.
  struct Parts {
    Config& config;
    LineLog& log;
    RateLimit& rate_limit;
    Groups& groups;
    http::Server& server;
    S3Endpoint* s3;  ///< null without [s3]
  };

  Reload(const Parts& parts, const Config& fresh);

  /// Applies the changes and reports any that were refused. Call once.
  [[nodiscard]] asio::awaitable<ReloadReport> run();

 private:
  void take_log();
  void take_tokens();
  void take_api();
  void take_certificate();
  [[nodiscard]] asio::awaitable<void> take_s3();
  void take_node();
  void take_keys();
  void take_new_stores();
  void drop_old_stores();
  [[nodiscard]] asio::awaitable<void> take_group(const ReplicationConfig& wanted);
  void take_hook_secret(ServedGroup& group, const std::string& name);
  [[nodiscard]] asio::awaitable<void> take_nodes(ServedGroup& group,
                                                 const ReplicationConfig& wanted);
  [[nodiscard]] asio::awaitable<void> take_alerts(ServedGroup& group,
                                                  const ReplicationConfig& wanted);
  [[nodiscard]] asio::awaitable<void> take_targets(ServedGroup& group,
                                                   const ReplicationConfig& wanted);
  [[nodiscard]] asio::awaitable<void> take_target(ServedGroup& group, const ReplicaTarget& wanted);
  [[nodiscard]] asio::awaitable<void> take_workers(ServedGroup& group, const ReplicaTarget& wanted);

  [[nodiscard]] bool has_changed(const std::string& prefix) const;
  [[nodiscard]] bool was_there(const std::string& prefix) const;
  void applied(const std::string& prefix);
  void refused(const std::string& prefix, const std::string& why);
  void settle(const std::string& prefix, const Result<void>& result);

  Parts parts_;
  const Config& fresh_;
  std::set<std::string> changed_;  ///< changed keys that are not yet applied or refused
  ReloadReport report_;
};

}  // namespace godwit::daemon

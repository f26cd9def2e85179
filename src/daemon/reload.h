#pragma once

#include <set>
#include <string>
#include <vector>

#include "config/config.h"
#include "daemon/groups.h"
#include "daemon/line_log.h"
#include "daemon/s3_endpoint.h"
#include "http/server.h"
#include "world/rate_limit.h"

namespace godwit::daemon {

/// The config keys that a reload applied or refused.
struct ReloadReport {
  struct Refused {
    std::string key;
    std::string why;
    bool needs_restart = false;  ///< false if the change has failed
  };
  std::vector<std::string> applied;
  std::vector<Refused> refused;
};

enum class ReloadMode : std::uint8_t { apply, dry_run };

/// Returns the configured rate limit for authorized callers.
[[nodiscard]] Rate rate_of(const config::ApiConfig& api);

/// Applies the config changes that do not need a restart. See "Start, stop, reload" in
/// docs/guides/daemon.md. Use only on the main event loop.
class Reload {
 public:
  /// The parts of the service that a reload updates. `config` is the running config.
  struct Components {
    config::Config& config;
    LineLog& log;
    RateLimit& rate_limit;
    Groups& groups;
    http::Server& server;
    S3Endpoint* s3;  ///< null without [s3]
  };

  /// A dry run changes only `running.config`, so pass a copy of the running config. A dry run
  /// assumes that the other components would accept each change.
  Reload(const Components& running, const config::Config& new_config, ReloadMode mode);

  /// Applies the changes and reports any that were refused. Call once.
  [[nodiscard]] asio::awaitable<ReloadReport> run();

 private:
  void apply_log();
  void apply_tokens();
  void apply_api();
  void apply_certificate();
  [[nodiscard]] asio::awaitable<void> apply_s3();
  void apply_credential_files();
  void apply_new_stores();
  void drop_old_stores();
  [[nodiscard]] asio::awaitable<void> apply_group(const ReplicationConfig& wanted);
  void apply_hook_secret(ServedGroup& group, const std::string& name);
  [[nodiscard]] asio::awaitable<void> apply_nodes(ServedGroup& group,
                                                  const ReplicationConfig& wanted);
  [[nodiscard]] asio::awaitable<void> apply_regions(ServedGroup& group,
                                                    const ReplicationConfig& wanted);
  [[nodiscard]] asio::awaitable<void> apply_alerts(ServedGroup& group,
                                                   const ReplicationConfig& wanted);
  [[nodiscard]] asio::awaitable<void> apply_targets(ServedGroup& group,
                                                    const ReplicationConfig& wanted);
  [[nodiscard]] asio::awaitable<void> apply_target(ServedGroup& group, const ReplicaTarget& wanted);
  [[nodiscard]] asio::awaitable<void> apply_limits(ServedGroup& group, const ReplicaTarget& wanted);

  /// Runs `change`, except in a dry run.
  [[nodiscard]] Task<void> perform(Task<void> change) const;

  [[nodiscard]] bool has_changed(const std::string& prefix) const;
  [[nodiscard]] bool was_configured(const std::string& prefix) const;
  void mark_applied(const std::string& prefix);
  void mark_refused(const std::string& prefix, const std::string& why);
  void mark_for_restart(const std::string& prefix, const std::string& why = "requires a restart");
  void mark_result(const std::string& prefix, const Result<void>& result);

  Components running_;
  const config::Config& new_config_;
  const bool is_dry_run_;
  std::set<std::string> changed_;  ///< changed keys that are not yet applied or refused
  ReloadReport report_;
};

}  // namespace godwit::daemon

#pragma once

#include <set>
#include <string>
#include <vector>

#include "config/common/config.h"
#include "daemon/common/line_log.h"
#include "http/server.h"
#include "world/rate_limit.h"

namespace godwit::daemon {

/// The config keys that a reload applied or refused.
struct ReloadReport {
  struct Refused {
    std::string key;
    std::string why;             ///< empty for a key whose changes always need a restart
    bool needs_restart = false;  ///< false if the change has failed
  };
  std::vector<std::string> applied;
  std::vector<Refused> refused;
  std::vector<std::string> notes;  ///< about applied changes that take time
};

enum class ReloadMode : std::uint8_t { apply, dry_run };

/// Returns the configured rate limit for authorized callers.
[[nodiscard]] Rate rate_of(const config::ApiConfig& api);

/// The parts of a daemon that the keys of [api] and [log] configure.
struct ApiComponents {
  LineLog& log;
  RateLimit& rate_limit;
  http::Server& server;
};

/// Compares two configs, applies the changes to [api] and [log], and tracks the outcome of each
/// changed key. Use only on the main event loop.
class CommonReload {
 public:
  /// A dry run changes only `running`, so pass a copy of the running config.
  CommonReload(config::CommonConfig& running, const config::CommonConfig& wanted,
               const ApiComponents& components, ReloadMode mode);

  void apply_common();
  /// Returns the report, in which all remaining changes need a restart. Call once.
  [[nodiscard]] ReloadReport finish();

 protected:
  [[nodiscard]] bool has_changed(const std::string& prefix) const;
  [[nodiscard]] bool was_configured(const std::string& prefix) const;
  void mark_applied(const std::string& prefix);
  void mark_refused(const std::string& prefix, const std::string& why);
  void mark_for_restart(const std::string& prefix, const std::string& why = "");
  void mark_result(const std::string& prefix, const Result<void>& result);

  const bool is_dry_run_;
  std::set<std::string> changed_;  ///< changed keys that are not yet applied or refused
  ReloadReport report_;

 private:
  void apply_log();
  void apply_tokens();
  void apply_api();
  void apply_certificate();

  config::CommonConfig& current_;
  const config::CommonConfig& wanted_;
  const ApiComponents components_;
};

}  // namespace godwit::daemon

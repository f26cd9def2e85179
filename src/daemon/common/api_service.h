#pragma once

#include <memory>
#include <optional>
#include <ostream>
#include <string>
#include <vector>

#include "daemon/common/access_log.h"
#include "daemon/common/audit_log.h"
#include "daemon/common/checks.h"
#include "daemon/common/event_hub.h"
#include "daemon/common/reload.h"
#include "daemon/common/route.h"
#include "world/admission_queue.h"

namespace godwit::daemon {

/// A person who has logged in through an identity provider.
struct ApiUser {
  Access access = Access::read;
  std::string person;
};

/// The base of a daemon: its log, its events and the server of its HTTP API. A subclass supplies
/// the routes and the resources that it serves. Use only on the main event loop.
class ApiService {
 public:
  ApiService(World& world, const config::CommonConfig& initial, std::ostream& log);
  ApiService(ApiService&&) = delete;
  virtual ~ApiService() = default;

  /// Starts the API, then opens the served resources. Call `close` even after a failure.
  [[nodiscard]] virtual Task<void> open() = 0;
  [[nodiscard]] virtual asio::awaitable<void> close() = 0;
  /// Rereads the config and applies the changes. If reading fails, nothing changes.
  [[nodiscard]] virtual Task<ReloadReport> reload(ReloadMode mode) = 0;
  /// Returns how long `close` may wait for work in progress.
  [[nodiscard]] virtual Duration drain_timeout() const = 0;

  /// Returns the running config.
  [[nodiscard]] virtual const config::CommonConfig& config() const = 0;
  [[nodiscard]] virtual const std::vector<RouteInfo>& api_routes() const = 0;
  /// Runs the handler of `api_routes()[route]`, for a request that is authorized and valid.
  [[nodiscard]] virtual Task<Reply> handle(std::size_t route, ApiRequest request) = 0;
  /// Lets a daemon with an audit log record a request, which may have been refused.
  virtual void audit(const RouteInfo& /*route*/, const ApiRequest& /*request*/,
                     const Reply& /*reply*/, const gateway::AccessRecord& /*access*/) {}
  /// Returns the secret that authorizes `request` on a route with `Access::hook`, or "" if none.
  [[nodiscard]] virtual std::string hook_secret(const ApiRequest& /*request*/) { return ""; }
  /// Returns the holder of a bearer token, if the token is a valid login with a role.
  [[nodiscard]] virtual std::optional<ApiUser> user_of(std::string_view /*token*/) const {
    return std::nullopt;
  }

  [[nodiscard]] http::Endpoint endpoint() const { return server_->endpoint(); }
  [[nodiscard]] World& world() { return world_; }
  [[nodiscard]] LineLog& log() { return log_; }
  [[nodiscard]] EventHub& events() { return *events_; }
  [[nodiscard]] RateLimit& rate_limit() { return rate_limit_; }
  [[nodiscard]] AccessLog& access_log() { return access_log_; }
  [[nodiscard]] AuditLog& audit_log() { return audit_log_; }
  /// Runs `AuditLog::search` on a blocking thread. Errors: also timed_out behind other searches.
  [[nodiscard]] Task<AuditPage> search_audit_log(AuditQuery query);
  /// Records that /metrics was requested.
  void record_scrape() { last_scrape_ = world_.mono_now(); }
  [[nodiscard]] std::size_t connections() const { return server_->connections(); }
  /// Returns 16 random hexadecimal digits.
  [[nodiscard]] std::string new_request_id();
  /// Returns the inputs of `check_api`.
  [[nodiscard]] NodeFacts node_facts() const;
  /// Returns why the access log or the audit log is not being written, or "".
  [[nodiscard]] std::string access_log_error() const;

 protected:
  /// Fails if the access log is not writable.
  [[nodiscard]] Task<void> open_access_log();
  /// Errors: port in use, or a public address without a token.
  [[nodiscard]] Result<void> listen();
  /// Writes the access log, the audit log and the log's summaries every second, and a last time
  /// when `drained` is cancelled.
  [[nodiscard]] asio::awaitable<void> access_log_loop(CancelToken drained);
  /// Fails if `wanted` names a new access log that is not writable.
  [[nodiscard]] Task<void> try_access_log(const config::LogConfig& wanted);
  [[nodiscard]] ApiComponents api_components() { return {log_, rate_limit_, *server_}; }
  /// Switches to the configured access log, and logs the outcome of a reload.
  void finish_reload(const ReloadReport& report);

  World& world_;
  LineLog log_;
  std::shared_ptr<EventHub> events_;
  AccessLog access_log_;
  std::unique_ptr<http::Server> server_;  ///< null until `listen` has succeeded

 private:
  [[nodiscard]] Task<void> flush(AccessLog& access_log);

  AuditLog audit_log_{world_};
  AdmissionQueue audit_searches_{2};  ///< leaves the blocking threads to other work
  RateLimit rate_limit_;
  std::optional<MonoTime> flushing_since_;  ///< start of the access log's write in flight
  Result<void> last_flush_;                 ///< of the access log
  MonoTime started_at_;
  std::optional<MonoTime> last_scrape_;
};

}  // namespace godwit::daemon

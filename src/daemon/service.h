#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <ostream>
#include <string>

#include "config/config.h"
#include "daemon/access_log.h"
#include "daemon/api.h"
#include "daemon/event_hub.h"
#include "daemon/groups.h"
#include "daemon/jobs.h"
#include "daemon/line_log.h"
#include "daemon/postgres_clusters.h"
#include "daemon/reload.h"
#include "daemon/s3_endpoint.h"
#include "gateway/admission_control.h"
#include "http/client.h"
#include "world/rate_limit.h"
#include "world/signal.h"

namespace godwit::daemon {

/// The daemon without its process handling: groups, jobs and the HTTP API.
/// Use only on the main event loop.
class Service {
 public:
  /// Recommended number of threads for blocking calls, which are only file I/O and DNS lookups.
  static constexpr std::size_t kBlockingThreads = 16;
  /// Rereads the config for a reload.
  using Reader = std::function<Result<config::Config>()>;

  Service(World& world, config::Config config, Reader reader, std::ostream& log);
  Service(Service&&) = delete;

  /// Starts the API, then opens all groups. The API reports "not ready" until then. Call `close`
  /// even after a failure. Errors: port in use, a public address without a token, and the errors of
  /// `ReplicatedStore::open`.
  [[nodiscard]] Task<void> open();
  /// Stops accepting requests and waits up to `node.drain` for requests to end and for all
  /// targets to catch up. Logs any remaining backlog.
  [[nodiscard]] asio::awaitable<void> close();
  /// Rereads the config and applies the changes (see `Reload`). If reading fails, nothing changes.
  [[nodiscard]] Task<ReloadReport> reload(ReloadMode mode = ReloadMode::apply);
  /// Reads the config from disk, which may differ from the running `config()`.
  [[nodiscard]] Task<config::Config> read_config();

  [[nodiscard]] http::Endpoint endpoint() const { return server_->endpoint(); }
  [[nodiscard]] World& world() { return world_; }
  [[nodiscard]] const config::Config& config() const { return config_; }
  [[nodiscard]] LineLog& log() { return log_; }
  [[nodiscard]] EventHub& events() { return *events_; }
  [[nodiscard]] Groups& groups() { return groups_; }
  [[nodiscard]] PostgresClusters& postgres() { return postgres_; }
  [[nodiscard]] Jobs& jobs() { return jobs_; }
  /// Limits the object bodies of the HTTP API. The S3 endpoint's thread has its own instance.
  [[nodiscard]] gateway::AdmissionControl& admission() { return admission_; }
  [[nodiscard]] bool is_ready() const { return ready_; }
  [[nodiscard]] RateLimit& rate_limit() { return rate_limit_; }
  [[nodiscard]] AccessLog& access_log() { return access_log_; }
  /// Returns why the access log is not being written, or "".
  [[nodiscard]] std::string access_log_error() const;
  /// Returns null without [s3].
  [[nodiscard]] S3Endpoint* s3() { return s3_.get(); }
  [[nodiscard]] MonoTime started_at() const { return started_at_; }
  /// Records that /metrics was requested.
  void record_scrape() { last_scrape_ = world_.mono_now(); }
  [[nodiscard]] std::optional<MonoTime> last_scrape() const { return last_scrape_; }
  [[nodiscard]] std::size_t connections() const { return server_->connections(); }
  /// Returns 16 random hexadecimal digits.
  [[nodiscard]] std::string new_request_id();

 private:
  [[nodiscard]] Result<void> listen();
  [[nodiscard]] Task<void> listen_with_generated_token();
  [[nodiscard]] Task<void> open_s3();
  [[nodiscard]] Task<void> flush(AccessLog& access_log);
  [[nodiscard]] asio::awaitable<void> access_log_loop();
  [[nodiscard]] asio::awaitable<void> upload_expiry_loop();
  [[nodiscard]] asio::awaitable<void> warn_of_exposure();
  [[nodiscard]] asio::awaitable<void> history_loop();
  void start_webhooks();

  World& world_;
  config::Config config_;
  Reader reader_;
  LineLog log_;
  std::shared_ptr<EventHub> events_;
  Groups groups_;
  PostgresClusters postgres_;
  Jobs jobs_;
  gateway::AdmissionControl admission_{world_};
  RateLimit rate_limit_;
  AccessLog access_log_;
  std::optional<MonoTime> flushing_since_;  ///< start of the access log's write in flight
  std::string flush_error_;                 ///< of the access log's last write
  std::unique_ptr<http::Server> server_;
  std::unique_ptr<S3Endpoint> s3_;                ///< null without [s3]
  std::unique_ptr<http::Client> webhook_client_;  ///< null if no group has an event webhook
  CancelSource closing_;
  TaskGroup helpers_;
  CancelSource drained_;  ///< cancelled once all requests have ended
  TaskGroup background_;  ///< unlike `helpers_`, joined only after the groups are closed
  bool ready_ = false;
  MonoTime started_at_;
  std::optional<MonoTime> last_scrape_;
};

/// Returns the group that the request's path names. Errors: those of `Groups::find`.
[[nodiscard]] inline Result<ServedGroup*> find_group(const Call& call) {
  return call.service.groups().find(call.path.at("group"));
}

/// Runs `work(session, args...)` on the group that the request's path names. See
/// `node::Host::call`.
// NOLINTBEGIN(*-missing-std-forward): `work` borrows `args`, which may be temporaries
template <class F, class... Args>
[[nodiscard]] node::TaskOf<F, node::Session, Args...> call_group(const Call& call, F work,
                                                                 Args&&... args) {
  GODWIT_CO_TRY(ServedGroup * group, find_group(call));
  co_return co_await group->host->call(std::move(work), args...);
}
// NOLINTEND(*-missing-std-forward)

}  // namespace godwit::daemon

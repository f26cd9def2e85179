#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <ostream>
#include <string>
#include <vector>

#include "config/config.h"
#include "daemon/api.h"
#include "daemon/calls.h"
#include "daemon/event_hub.h"
#include "daemon/groups.h"
#include "daemon/jobs.h"
#include "daemon/line_log.h"
#include "daemon/postgres_clusters.h"
#include "daemon/rate_limit.h"
#include "daemon/reload.h"
#include "daemon/s3_endpoint.h"
#include "http/client.h"
#include "world/signal.h"

namespace godwit::daemon {

/// The daemon without its process handling: groups, jobs and the HTTP API.
/// Use only on the World's executor.
class Service {
 public:
  /// Rereads the config for a reload.
  using Reader = std::function<Result<Config>()>;

  Service(World& world, Config config, Reader reader, std::ostream& log);
  Service(Service&&) = delete;

  /// Starts the API, then opens all groups. The API reports "not ready" until then. Call `close`
  /// even after a failure. Errors: port in use, a public address without a token, and the errors of
  /// `ReplicatedStore::open`.
  [[nodiscard]] Task<void> open();
  /// Stops accepting requests and gives in-flight requests a few seconds. Then waits up to
  /// `node.drain` for all targets to catch up, and logs any remaining backlog.
  [[nodiscard]] asio::awaitable<void> close();
  /// Rereads the config and applies the changes (see `Reload`). If reading fails, nothing changes.
  [[nodiscard]] Task<ReloadReport> reload();
  /// Reads the config from disk, which may differ from the running `config()`.
  [[nodiscard]] Task<Config> read_config();

  [[nodiscard]] http::Endpoint endpoint() const { return server_->endpoint(); }
  [[nodiscard]] World& world() { return world_; }
  [[nodiscard]] const Config& config() const { return config_; }
  [[nodiscard]] LineLog& log() { return log_; }
  [[nodiscard]] EventHub& events() { return *events_; }
  [[nodiscard]] Groups& groups() { return groups_; }
  [[nodiscard]] PostgresClusters& postgres() { return postgres_; }
  [[nodiscard]] Jobs& jobs() { return jobs_; }
  [[nodiscard]] Calls& calls() { return calls_; }
  /// Memory budget for fully buffered request bodies.
  [[nodiscard]] Budget& bodies() { return bodies_; }
  /// Memory budget for streamed uploads.
  [[nodiscard]] Budget& uploads() { return uploads_; }
  [[nodiscard]] bool is_ready() const { return ready_; }
  [[nodiscard]] RateLimit& rate_limit() { return rate_limit_; }
  /// Rate limit for requests with a wrong or missing token.
  [[nodiscard]] RateLimit& wrong_tokens() { return wrong_tokens_; }
  [[nodiscard]] MonoTime began() const { return began_; }
  /// Records that /metrics was requested.
  void record_scrape() { scraped_ = world_.mono_now(); }
  [[nodiscard]] std::optional<MonoTime> scraped() const { return scraped_; }
  [[nodiscard]] std::size_t connections() const { return server_->connections(); }
  /// Returns 16 random hexadecimal digits.
  [[nodiscard]] std::string new_request_id();

 private:
  [[nodiscard]] Result<void> listen();
  [[nodiscard]] Task<void> open_s3();
  static asio::awaitable<void> keep_history(Service& service);
  void start_webhooks();
  static asio::awaitable<void> stop_server(http::Server& server, Duration grace);

  World& world_;
  Config config_;
  Reader reader_;
  LineLog log_;
  std::shared_ptr<EventHub> events_;
  Calls calls_;
  Groups groups_;
  PostgresClusters postgres_;
  Jobs jobs_;
  Budget bodies_;
  Budget uploads_;
  RateLimit rate_limit_;
  RateLimit wrong_tokens_;
  std::unique_ptr<http::Server> server_;
  std::unique_ptr<S3Endpoint> s3_;                ///< null without [s3]
  std::unique_ptr<http::Client> webhook_client_;  ///< null if no group has an event webhook
  CancelSource closing_;
  TaskGroup helpers_;
  bool ready_ = false;
  MonoTime began_;
  std::optional<MonoTime> scraped_;
};

/// Runs `work` on the group named in the path and returns its result. Uses `Calls::slow`.
template <class F>
[[nodiscard]] asio::awaitable<std::invoke_result_t<const F&, ReplicatedStore&>> ask_group(
    Call& call, F work) {
  GODWIT_CO_TRY(ServedGroup * group, call.service.groups().find(call.path["group"]));
  auto bound = [store = group->store.get(), work = std::move(work)] { return work(*store); };
  co_return co_await call.service.calls().slow(std::move(bound));
}

}  // namespace godwit::daemon

#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <ostream>
#include <string>

#include "config/config.h"
#include "daemon/common/api_service.h"
#include "daemon/resources/groups.h"
#include "daemon/resources/jobs.h"
#include "daemon/resources/node_monitor.h"
#include "daemon/resources/reload.h"
#include "daemon/resources/s3_endpoint.h"
#include "daemon/service/api.h"
#include "daemon/service/sign_on.h"
#include "gateway/admission/admission_control.h"
#include "http/client.h"
#include "world/signal.h"

namespace godwit::daemon {

/// The daemon without its process handling: groups, jobs and the HTTP API.
/// Use only on the main event loop.
class Service final : public ApiService {
 public:
  /// Recommended number of threads for blocking calls, which are only file I/O and DNS lookups.
  static constexpr std::size_t kBlockingThreads = 16;
  /// Rereads the config for a reload.
  using Reader = std::function<Result<config::Config>()>;

  Service(World& world, config::Config config, Reader reader, std::ostream& log,
          Embedding embedding = {});

  /// Starts the API, then opens all groups. The API reports "not ready" until then. Call `close`
  /// even after a failure. Errors: port in use, a public address without a token, and the errors of
  /// `ReplicatedStore::open`.
  [[nodiscard]] Task<void> open() override;
  /// Stops accepting requests and waits up to `node.drain_timeout` for requests to end and for all
  /// targets to catch up. Logs any remaining backlog.
  [[nodiscard]] asio::awaitable<void> close() override;
  /// Rereads the config and applies the changes (see `Reload`). If reading fails, nothing changes.
  [[nodiscard]] Task<ReloadReport> reload(ReloadMode mode) override;
  [[nodiscard]] Duration drain_timeout() const override { return config_.node.drain_timeout; }
  /// Reads the config from disk, which may differ from the running `config()`.
  [[nodiscard]] Task<config::Config> read_config();

  [[nodiscard]] const config::Config& config() const override { return config_; }
  [[nodiscard]] const std::vector<RouteInfo>& api_routes() const override { return route_infos(); }
  [[nodiscard]] Task<Reply> handle(std::size_t route, ApiRequest request) override;
  [[nodiscard]] std::optional<ApiUser> user_of(std::string_view token) const override {
    return sign_on_.user_of(token);
  }
  [[nodiscard]] std::string hook_secret(const ApiRequest& request) override;

  /// Returns the service whose API the clients reach: the front of a shard, or else this one.
  [[nodiscard]] ApiService& outermost() {
    return embedding_.front != nullptr ? *embedding_.front : *this;
  }
  [[nodiscard]] const Shard& shard() const { return embedding_.hosting.shard; }
  [[nodiscard]] Groups& groups() { return groups_; }
  [[nodiscard]] SignOn& sign_on() { return sign_on_; }
  [[nodiscard]] Jobs& jobs() { return jobs_; }
  [[nodiscard]] NodeMonitor& monitor() { return monitor_; }
  /// Returns the input of `ServedGroup::observe`. Does not wait for a disk.
  [[nodiscard]] asio::awaitable<NodeState> node_state();
  /// Calls `Groups::emit` in the background. REQUIRES: `is_ready()`.
  void emit(const std::string& group, Event event);
  /// Limits the object bodies of the HTTP API. The S3 endpoint's thread has its own instance.
  [[nodiscard]] gateway::AdmissionControl& admission() { return admission_; }
  [[nodiscard]] bool is_ready() const { return ready_; }
  /// Returns null without [s3].
  [[nodiscard]] S3Endpoint* s3() { return s3_.get(); }

 private:
  [[nodiscard]] Result<void> listen_and_list_groups();
  [[nodiscard]] Task<void> open_s3();
  [[nodiscard]] asio::awaitable<void> upload_expiry_loop();
  [[nodiscard]] asio::awaitable<void> warn_of_exposure();
  [[nodiscard]] asio::awaitable<void> sampling_loop();
  void start_webhooks();

  config::Config config_;
  Reader reader_;
  const Embedding embedding_;
  Groups groups_;
  Jobs jobs_;
  SignOn sign_on_{*this, config_};
  NodeMonitor monitor_{world_, config_, groups_};
  gateway::AdmissionControl admission_{world_};

  std::unique_ptr<S3Endpoint> s3_;                ///< null without [s3]
  std::unique_ptr<http::Client> webhook_client_;  ///< null if no group has an event webhook
  CancelSource closing_;
  TaskGroup helpers_;
  CancelSource drained_;  ///< cancelled once all requests have ended
  TaskGroup background_;  ///< unlike `helpers_`, joined only after the groups are closed
  bool ready_ = false;
};

/// Calls `listen`. With [s3], first sets the API token from `data_dir`, which is created if
/// necessary. Without a token, any local user could bypass the S3 access keys through the API.
[[nodiscard]] Task<void> listen_with_token(ApiService& service, config::Config& config,
                                           std::function<Result<void>()> listen);
/// Returns the response of /api/v1/role.
[[nodiscard]] Reply role_reply(const ApiService& service, const config::Config& config,
                               const ApiRequest& request);
/// Adds the response of `node` to a reload to `merged`, with each key as "NODE: KEY".
void add_reload_of(const std::string& node, Reply reply, Reply& merged);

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

#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <ostream>
#include <string>

#include "config/config.h"
#include "coordination/ownership.h"
#include "daemon/common/api_service.h"
#include "daemon/monitoring/span_exporter.h"
#include "daemon/resources/node_monitor.h"
#include "daemon/resources/reload.h"
#include "daemon/service/api.h"
#include "daemon/service/group_view.h"
#include "daemon/service/router.h"
#include "daemon/service/sign_on.h"
#include "gateway/admission/admission_control.h"
#include "http/client.h"
#include "world/signal.h"

namespace godwit::daemon {

/// The daemon without its process handling: the HTTP API, and all pairs of group and shard
/// that this node serves. A node that has its region alone has *fixed* shards, which stay open as
/// long as the service. The nodes of other regions claim their shards through etcd.
/// Use only on the main event loop.
class Service final : public ApiService {
 public:
  /// Recommended number of threads for blocking calls, which are only file I/O and DNS lookups.
  static constexpr std::size_t kBlockingThreads = 16;
  /// Rereads the config for a reload.
  using Reader = std::function<Result<config::Config>()>;

  Service(World& world, config::Config config, Reader reader, std::ostream& log);

  /// Starts the API, then opens the fixed shards. The API reports "not ready" until then. Call
  /// `close` even after a failure. Errors: port in use, a public address without a token, and the
  /// errors of `ReplicatedStore::open`.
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
  void audit(const RouteInfo& route, const ApiRequest& request, const Reply& reply,
             const gateway::AccessRecord& access) override;
  [[nodiscard]] std::optional<ApiUser> user_of(std::string_view token) const override {
    return sign_on_.user_of(token);
  }
  [[nodiscard]] std::string hook_secret(const ApiRequest& request) override;

  /// Returns the running settings of the groups: those of shard 0, or else a blueprint.
  [[nodiscard]] Groups& groups() {
    return has_fixed_shards() ? shards_.at(0)->groups() : blueprint_;
  }
  [[nodiscard]] bool has_fixed_shards() const { return config_.layout.region.empty(); }
  /// Returns true if all requests go to one fixed shard.
  [[nodiscard]] bool has_only_shard() const {
    return has_fixed_shards() && config_.layout.shards == 1;
  }
  /// Returns a shard, which may be opening or closing, or null if another node has the shard.
  [[nodiscard]] std::shared_ptr<ServedShard> shard(std::uint32_t index) const;
  /// Returns the fixed shards, or else those that are open on this node.
  [[nodiscard]] std::vector<std::shared_ptr<ServedShard>> shards() const;
  [[nodiscard]] std::string why_closed(std::uint32_t index) const;

  [[nodiscard]] Router& router() { return router_; }
  [[nodiscard]] TraceHub& traces() { return *traces_; }
  [[nodiscard]] ExportCounts span_counts() const { return spans_.counts(); }
  [[nodiscard]] SignOn& sign_on() { return sign_on_; }
  [[nodiscard]] const History& history(const std::string& group) const {
    return watches_.at(group).history();
  }
  /// Returns the last measurements that concern all shards.
  [[nodiscard]] NodeState node_state() const;
  /// Limits the object bodies of the HTTP API. The S3 endpoint's thread has its own instance.
  [[nodiscard]] gateway::AdmissionControl& admission() { return admission_; }
  [[nodiscard]] bool is_ready() const { return ready_; }

 private:
  using Shards = std::map<std::uint32_t, std::shared_ptr<ServedShard>>;

  [[nodiscard]] std::shared_ptr<ServedShard> make_shard(std::uint32_t index,
                                                        std::shared_ptr<Tenure> tenure);
  [[nodiscard]] Shards make_fixed_shards();
  [[nodiscard]] Result<void> listen_and_list_groups();
  [[nodiscard]] Result<void> join_etcd();
  [[nodiscard]] Task<void> open_shard(std::uint32_t index);
  [[nodiscard]] Task<void> own_shard(std::uint32_t index, std::shared_ptr<Tenure> tenure,
                                     CancelToken stop);
  [[nodiscard]] asio::awaitable<ReloadReport> apply(const config::Config& fresh, ReloadMode mode);
  [[nodiscard]] asio::awaitable<void> warn_of_exposure();
  [[nodiscard]] asio::awaitable<void> sampling_loop();
  void start_webhooks();

  config::Config config_;
  Reader reader_;
  std::ostream& log_stream_;
  const std::shared_ptr<TraceHub> traces_ = std::make_shared<TraceHub>(world_, config_.trace);
  SpanExporter spans_{traces_->exported(), config_, log_};
  Router router_{*this, config_};
  std::map<std::string, GroupWatch> watches_;  ///< by group; the keys never change
  Groups blueprint_{world_, log_};             ///< empty with fixed shards
  Shards shards_ = make_fixed_shards();
  SignOn sign_on_{*this, config_};
  NodeMonitor monitor_{world_, config_, groups()};
  gateway::AdmissionControl admission_{world_};

  // These three are present if any region has several nodes.
  std::unique_ptr<http::Client> etcd_transport_;
  std::unique_ptr<etcd::Client> etcd_;
  std::optional<Ownership> ownership_;
  std::map<std::uint32_t, Error> failures_;  ///< of the last attempt to open each claimed shard
  // A reload never overlaps the opening of a claimed shard, which would miss the changes.
  std::size_t openings_ = 0;
  std::size_t reloads_ = 0;
  Signal changed_{world_.executor()};

  std::unique_ptr<http::Client> webhook_client_;  ///< null if no group has an event webhook
  CancelSource closing_;
  TaskGroup helpers_{world_.executor()};
  CancelSource drained_;                     ///< cancelled once all requests have ended
  TaskGroup background_{world_.executor()};  ///< joined only after the groups are closed
  bool ready_ = false;
};

/// Returns the groups of the call's shard, or else `Service::groups`.
[[nodiscard]] inline Groups& groups_of(const Call& call) {
  return call.shard ? call.shard->groups() : call.service.groups();
}

/// Returns the group that the request's path names. Errors: those of `Groups::find`.
[[nodiscard]] inline Result<ServedGroup*> find_group(const Call& call) {
  return groups_of(call).find(call.path.at("group"));
}

/// Runs `work(session, args...)` on the group that the request's path names. See
/// `node::Host::call`. REQUIRES: the route has a scope.
// NOLINTBEGIN(*-missing-std-forward): `work` borrows `args`, which may be temporaries
template <class F, class... Args>
[[nodiscard]] node::TaskOf<F, node::Session, Args...> call_group(const Call& call, F work,
                                                                 Args&&... args) {
  GODWIT_CO_TRY(ServedGroup * group, find_group(call));
  co_return co_await group->host->call(std::move(work), args...);
}
// NOLINTEND(*-missing-std-forward)

}  // namespace godwit::daemon

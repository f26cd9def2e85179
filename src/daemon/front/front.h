#pragma once

#include <optional>

#include "coordination/ownership.h"
#include "daemon/front/router.h"

namespace godwit::daemon {

/// The daemon for a config with shards or with shared stores; see README.md.
/// Use only on the main event loop.
class Front final : public ApiService {
 public:
  Front(World& world, config::Config config, Service::Reader reader, std::ostream& log);

  /// Checks the stores and catalogs, and opens the ports. A node that has its region alone then
  /// opens all shards. Other nodes claim theirs in the background.
  /// Errors: those of `node::check_sharding` and `Service::open`.
  [[nodiscard]] Task<void> open() override;
  /// Gives up all shards, while still passing requests on, and then closes the ports.
  [[nodiscard]] asio::awaitable<void> close() override;
  /// Reloads the open shards. A shard that opens later applies the whole new config.
  /// Errors: precondition_failed, without any change, if the routing would change.
  [[nodiscard]] Task<ReloadReport> reload(ReloadMode mode) override;
  [[nodiscard]] Duration drain_timeout() const override { return config_.node.drain_timeout; }

  [[nodiscard]] const config::Config& config() const override { return config_; }
  [[nodiscard]] const std::vector<RouteInfo>& api_routes() const override { return route_infos(); }
  [[nodiscard]] Task<Reply> handle(std::size_t route, ApiRequest request) override;
  [[nodiscard]] std::optional<ApiUser> user_of(std::string_view token) const override {
    return sign_on_.user_of(token);
  }
  [[nodiscard]] std::string hook_secret(const ApiRequest& /*request*/) override {
    return config_.detect.begin()->second.hook_secret;
  }

 private:
  [[nodiscard]] Task<void> check_storage();
  [[nodiscard]] Task<void> test_storage(const Context& context);
  [[nodiscard]] Result<void> open_ports();
  [[nodiscard]] Result<void> join_etcd();
  [[nodiscard]] asio::awaitable<void> track_problems();
  [[nodiscard]] Result<void> renew_credentials(const config::Config& wanted);

  config::Config config_;
  const Service::Reader reader_;
  SignOn sign_on_{*this, config_};
  Addresses addresses_;
  TunnelClient tunnels_{world_, addresses_};
  LocalShards local_;
  Router router_{*this, config_, addresses_, local_, tunnels_};
  std::unique_ptr<http::Server> loopback_;
  std::unique_ptr<http::Server> s3_;     ///< null without [s3]
  std::unique_ptr<http::Server> nodes_;  ///< null without [nodes]
  std::unique_ptr<http::Client> etcd_transport_ = http::make_client(world_);
  std::unique_ptr<etcd::Client> etcd_;
  std::optional<Ownership> ownership_;  ///< present if any store is shared
  CancelSource closing_;
  TaskGroup tracking_{world_.executor()};
  TaskGroup fixed_shards_{world_.executor()};
  Result<void> last_run_;  ///< of a fixed shard; `open` has reported any error
  CancelSource drained_;
  TaskGroup background_{world_.executor()};
};

}  // namespace godwit::daemon

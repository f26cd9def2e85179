#pragma once

#include <optional>

#include "config/config.h"
#include "daemon/common/access_log.h"
#include "daemon/common/audit_log.h"
#include "daemon/monitoring/node_state.h"
#include "daemon/resources/groups.h"
#include "gateway/adoption/bucket_importer.h"
#include "gateway/gateway.h"
#include "node/threads/engine.h"
#include "peers/tunnel.h"

namespace godwit::daemon {

/// An `s3://*` store of this node that is the configured primary of the group `new_buckets_in`.
struct AdoptedService {
  std::string store;
  StoreSpec spec;
  std::string ca_file;
};

/// Returns the options of the port for S3 clients. Errors: invalid_argument for the address.
[[nodiscard]] Result<http::ServerOptions> port_options_of(const config::S3Config& config);

/// Returns the address for clients. If `bound` covers all addresses, the host is that of this node
/// in [nodes], if any.
[[nodiscard]] http::Endpoint client_address(const config::S3Config& config, http::Endpoint bound);

/// Runs the S3 gateway (src/gateway) on the event loop of the groups that have buckets.
/// Use only on the main event loop.
class S3Endpoint {
 public:
  /// Does not listen yet. `groups` must be open, and must be closed after this endpoint.
  S3Endpoint(const config::S3Config& config, const Groups& groups, LogSink& log,
             AccessLog& access_log, AuditLog& audit_log);
  S3Endpoint(S3Endpoint&&) = delete;

  /// See `gateway::Gateway::join_shards`. `addresses` must outlive this object.
  [[nodiscard]] Task<void> join_shards(Shard own, const peers::Addresses& addresses,
                                       http::ServerFactory make_server);
  /// Starts listening. Errors: see `http::listen`.
  [[nodiscard]] Task<http::Endpoint> listen(const config::S3Config& config,
                                            http::ServerFactory make_server);
  /// Returns the `client_address`. REQUIRES: `listen` has succeeded.
  [[nodiscard]] const http::Endpoint& address() const { return address_; }
  /// Runs `work(registry, args...)` on the gateway's thread. May be called on any event loop.
  /// See `node::Host::call`.
  template <class Work, class... Args>
  [[nodiscard]] node::TaskOf<Work, objects::Registry, Args...> call(Work work, Args&... args) {
    return engine_.call(
        node::deferred([this, work, &args...] { return work(gateway_->registry(), args...); }));
  }
  /// Returns the data keys of a group, or null. They remain valid after `close`. Thread-safe.
  [[nodiscard]] objects::DataKeys* data_keys(const std::string& group) const {
    return groups_.contains(group) ? groups_.at(group).data_keys.get() : nullptr;
  }
  /// Replaces the configured access keys for subsequent requests.
  [[nodiscard]] Task<void> set_keys(const std::vector<objects::AccessKey>& keys);
  /// See `gateway::TokenService::set_providers`.
  [[nodiscard]] Task<void> set_providers(const identity::Providers& providers);
  /// See `objects::Registry::set_cluster_secret`.
  [[nodiscard]] Task<void> set_cluster_secret(const std::string& secrets);
  [[nodiscard]] Task<gateway::RequestMetrics> metrics();
  /// See `objects::Registry::is_loaded`.
  [[nodiscard]] Task<bool> is_loaded();
  [[nodiscard]] Task<Imports> imports();
  /// See `http::Server::renew_certificate`.
  [[nodiscard]] Task<void> renew_certificate(const http::TlsOptions& own);
  /// Stops the gateway, giving in-flight requests `grace` to finish. Await this before
  /// destruction. Later calls fail.
  [[nodiscard]] asio::awaitable<void> close(Duration grace);

 private:
  [[nodiscard]] Task<void> stop_gateway(Duration grace);

  node::Engine engine_;
  http::Endpoint address_;
  std::unique_ptr<http::Transport> other_shards_;  ///< like `gateway_`; null without shards
  std::optional<gateway::Gateway> gateway_;        ///< used and destroyed on the gateway's thread
  const objects::Groups groups_ = gateway_->registry().groups();
  std::optional<AdoptedService> adopted_;
  std::optional<gateway::BucketImporter> importer_;  ///< like `gateway_`; present with `adopted_`
  Imports imports_;                                  ///< used on the gateway's thread
  std::uint64_t imports_generation_ = 0;             ///< of the bucket records in `imports_`
};

}  // namespace godwit::daemon

#pragma once

#include <map>
#include <memory>
#include <ostream>

#include "daemon/service/service.h"
#include "http/inlet.h"
#include "peers/tunnel.h"

namespace godwit::daemon {

using peers::Addresses;
using peers::Door;
using peers::kOwnerPatience;
using peers::TunnelClient;
using peers::Tunnelled;

/// The shards that this node runs, each as a Service with an event loop of its own.
/// Use only on the main event loop.
class LocalShards {
 public:
  /// The references must outlive this object. A shard opens with the `config` of that moment.
  LocalShards(ApiService& front, const config::Config& config, const Addresses& addresses,
              std::ostream& log)
      : front_(front), config_(config), addresses_(addresses), log_(log) {}

  /// Sets the address that the shards report to S3 clients. Call before `run`.
  void set_s3_endpoint(http::Endpoint endpoint) { s3_endpoint_ = std::move(endpoint); }
  /// Opens a shard, serves it until `stop` is cancelled, and closes it. `tenure` is null unless the
  /// region has several nodes. Errors: those of `Service::open`.
  [[nodiscard]] Task<void> run(std::uint32_t index, std::shared_ptr<Tenure> tenure,
                               CancelToken stop);
  /// Waits until each of `count` shards is open. Errors: that of a shard that has failed to open.
  [[nodiscard]] Task<void> wait_until_open(std::uint32_t count);

  /// Returns false, without touching `exchange`, unless this node serves the shard.
  [[nodiscard]] asio::awaitable<bool> serve(Door door, std::uint32_t index,
                                            http::Exchange& exchange);
  /// Explains why `serve` has returned false.
  [[nodiscard]] std::string why_closed(std::uint32_t index) const;
  [[nodiscard]] bool is_open(std::uint32_t index) const;
  /// Returns the indexes of the shards that are open.
  [[nodiscard]] std::vector<std::uint32_t> open_shards() const;
  /// Adds an event to those of a shard. Returns false unless this node serves the shard.
  [[nodiscard]] bool emit(std::uint32_t index, const Event& event);
  /// Applies `wanted` to each open shard, and returns their reports.
  [[nodiscard]] Task<std::vector<ReloadReport>> reload(const config::Config& wanted,
                                                       ReloadMode mode);

 private:
  struct Running {
    std::map<Door, http::Inlet> doors;
    config::Config wanted;
    std::unique_ptr<Service> service;
    bool is_open = false;
    bool is_reloading = false;
  };

  [[nodiscard]] config::Config config_of(config::Config whole, std::uint32_t index) const;
  [[nodiscard]] Embedding embedding_of(Running& shard, std::uint32_t index,
                                       const std::shared_ptr<Tenure>& tenure);

  ApiService& front_;
  const config::Config& config_;
  const Addresses& addresses_;
  std::ostream& log_;
  http::Endpoint s3_endpoint_;
  std::map<std::uint32_t, Running> running_;
  std::map<std::uint32_t, Error> failures_;  ///< of the last attempt to open each shard
  Signal changed_{front_.world().executor()};
};

}  // namespace godwit::daemon

#pragma once

#include <map>
#include <memory>
#include <optional>
#include <ostream>

#include "daemon/resources/jobs.h"
#include "daemon/resources/s3_endpoint.h"
#include "http/inlet.h"

namespace godwit::daemon {

/// The addresses of the ports on which the main event loop receives requests for the shards. A port
/// with a single user is absent, because that user listens on its own thread.
struct RoutedPorts {
  std::optional<http::Endpoint> s3;
  std::optional<http::Endpoint> nodes;
};

/// The shards with one index in all groups, with the S3 gateway and the jobs that work on them. An
/// ordinary daemon has exactly one. Use only on the main event loop.
class ServedShard {
 public:
  /// The parts of the daemon that all shards use, and that outlive them.
  struct Node {
    World& world;
    const config::Config& config;  ///< the running config
    LineLog& log;
    std::ostream& log_stream;
    AccessLog& access_log;
    AuditLog& audit_log;
    const peers::Addresses& addresses;
    std::function<NodeState()> state;
    Groups::Publish publish;
    std::shared_ptr<TraceListener> traces;
  };

  /// `tenure` is null unless the region has several nodes.
  ServedShard(Node node, std::uint32_t index, std::shared_ptr<Tenure> tenure);

  /// Opens the groups, and then the gateway. Call `Groups::prepare` first, and `close_all` even
  /// after a failure. Errors: those of `Groups::open` and `S3Endpoint::listen`.
  [[nodiscard]] Task<void> open(RoutedPorts ports);
  /// Stops `api`, which may be null, and closes `shards`. Waits up to `node.drain_timeout` for
  /// requests to end and for all targets to catch up. Logs any remaining backlog.
  /// REQUIRES: `shards` is not empty.
  [[nodiscard]] static asio::awaitable<void> close_all(
      std::vector<std::shared_ptr<ServedShard>> shards, http::Server* api);

  /// Returns a replacement for `http::listen` that receives the requests for `door`, and responds
  /// only during the tenure. `group` is empty except for `Door::peers`.
  [[nodiscard]] http::ServerFactory listener(peers::Door door, const std::string& group = {},
                                             http::Endpoint address = {});
  /// Returns false, without touching `exchange`, unless that door accepts requests.
  [[nodiscard]] asio::awaitable<bool> serve(peers::Door door, http::Exchange& exchange,
                                            std::string group = {});

  /// Returns the input of `ServedGroup::observe`. Does not wait for a disk.
  [[nodiscard]] asio::awaitable<NodeState> state();
  /// Compares the cluster secret with the stored records and with the other nodes' secrets.
  [[nodiscard]] asio::awaitable<void> check_secret();

  [[nodiscard]] const Shard& shard() const { return groups_.hosting().shard; }
  [[nodiscard]] bool is_open() const { return is_open_; }
  [[nodiscard]] LineLog& log() { return own_log_ ? *own_log_ : node_.log; }
  [[nodiscard]] Groups& groups() { return groups_; }
  [[nodiscard]] Jobs& jobs() { return jobs_; }
  /// Returns null without [s3], and before the groups are open.
  [[nodiscard]] S3Endpoint* s3() { return s3_.get(); }
  /// Errors: precondition_failed without [s3]; unavailable before the groups are open.
  [[nodiscard]] Result<S3Endpoint*> find_s3();

 private:
  [[nodiscard]] Task<void> open_s3(std::optional<http::Endpoint> routed);
  [[nodiscard]] asio::awaitable<void> close(Duration drain, CancelToken api_stopped);
  [[nodiscard]] asio::awaitable<void> secret_loop();
  [[nodiscard]] asio::awaitable<void> upload_expiry_loop();

  const Node node_;
  World& world_ = node_.world;
  const config::Config& config_ = node_.config;
  const std::unique_ptr<LineLog> own_log_;  ///< null in an ordinary daemon
  std::map<std::pair<peers::Door, std::string>, http::Inlet> doors_;
  Groups groups_;
  Jobs jobs_{world_};
  std::unique_ptr<S3Endpoint> s3_;
  NodeState measured_;  ///< has only the fields that concern the gateway
  bool is_open_ = false;
  CancelSource closing_;
  TaskGroup background_{world_.executor()};
};

}  // namespace godwit::daemon

#pragma once

#include "node/interface/open_group.h"
#include "primary/nodes/node_server.h"

// Connects a group to its other nodes.
namespace godwit::node {

/// Everything that a group needs for its other nodes. All references must outlive the group.
struct NodesSetup {
  Coordinator* coordinator = nullptr;  ///< null without a primary
  /// Is equal on all nodes, if they have etcd or a witness. Otherwise empty.
  std::string shared_coordinator;
  log::Transports transports;
  http::ServerFactory listen;
  http::ServerOptions port;
  std::string path = {};  ///< see Shard::path
  Tracer* tracer = nullptr;
};

/// Returns the stores of `config`: the configured primary, and then the targets by priority.
[[nodiscard]] std::vector<StoreConfig> by_priority(const GroupConfig& config);

/// Returns the addresses of the other nodes' stores. Errors: invalid_argument for a URL.
[[nodiscard]] Result<std::vector<log::NodeAddress>> addresses_of(const GroupConfig& config);

/// Makes `server` use the certificate of `link`, if that has one. Errors: those of the files.
[[nodiscard]] Result<void> renew_certificate(http::Server& server, const NodeLink& link);

/// Errors: those of `addresses_of`.
[[nodiscard]] Result<log::Cluster> cluster_of(const GroupConfig& config, const NodesSetup& setup);

/// The part of an open group that exists only with several nodes.
class LogNodes final : public OtherNodes {
 public:
  /// `own` is built on `stores`, and must outlive this object.
  LogNodes(log::PrimaryGroup& own, log::NodeSet& stores, const GroupConfig& config,
           const NodesSetup& setup);

  /// Errors: those of http::listen.
  [[nodiscard]] Result<void> listen(const NodesSetup& setup);
  /// Must end before the group closes.
  [[nodiscard]] asio::awaitable<void> stop_listening();

  [[nodiscard]] log::NodeGroup& group() { return group_; }
  [[nodiscard]] log::NodeSet& stores() { return stores_; }
  [[nodiscard]] log::NodeServer& server() { return calls_; }

  bool empty() const override { return false; }
  std::vector<NodeVersion> versions() const override;
  Result<void> renew(const NodeLink& link) override;
  std::map<std::string, SecretIds> exchange_secret_ids(const SecretIds& own) override;
  void set_handler(Handler handler) override { calls_.set_admin_handler(std::move(handler)); }
  Task<std::string> send(const Context& context, const std::string& store,
                         const http::Envelope& envelope, const std::string& body) override;

 private:
  World& world_;
  log::NodeSet& stores_;
  log::NodeGroup group_;
  log::NodeServer calls_;
  std::unique_ptr<http::Server> server_;
};

}  // namespace godwit::node

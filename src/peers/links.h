#pragma once

#include <memory>
#include <vector>

#include "peers/peer_server.h"
#include "peers/remote_node.h"

namespace godwit::peers {

/// All that ties the replicas of this node to those of others. Concurrency: engine executor.
class Links {
 public:
  /// `own`: of this node, but for `process`, which is drawn here.
  Links(World& world, const Transports& transports, NodeInfo own,
        std::vector<RemoteOptions> remote);
  Links(Links&&) = delete;
  ~Links();

  /// The replicas of other nodes. They live as long as this.
  [[nodiscard]] std::vector<replica::RemoteReplica*> peers() const;
  /// Their nodes, for a group with a primary. The same.
  [[nodiscard]] std::vector<topology::OtherNode*> nodes() const;
  /// What a server that lets other nodes follow this one knows of both.
  [[nodiscard]] KnownNodes known_nodes() const;
  /// Lets other nodes follow these replicas, until `stop`. Failure: as PeerServer::start.
  [[nodiscard]] Result<void> listen(PeerServerOptions options, const Served& served);
  /// Shows this token to other nodes and asks them for it, and reads this node's certificate anew.
  /// Failure: as PeerServer::renew.
  [[nodiscard]] Result<void> renew(const http::TlsOptions& own, const std::string& token);
  /// See PeerServer::drain.
  [[nodiscard]] asio::awaitable<void> drain(const Context& context) const;
  /// Before the replicas are closed.
  [[nodiscard]] asio::awaitable<void> stop_listening();
  /// Once nobody uses `peers` any more.
  [[nodiscard]] asio::awaitable<void> stop();

 private:
  World& world_;
  NodeInfo own_;
  std::vector<std::unique_ptr<RemotePeer>> remote_;
  std::vector<std::unique_ptr<RemoteNode>> nodes_;
  std::unique_ptr<PeerServer> server_;
  CancelSource stopped_;
  TaskGroup tasks_;
};

}  // namespace godwit::peers

#pragma once

#include <list>
#include <memory>
#include <vector>

#include "peers/peer_server.h"
#include "peers/remote_node.h"

namespace godwit::peers {

/// Owns this node's peer clients and peer server. Thread safety: engine executor only.
class Links {
 public:
  /// `own` describes this node. Its `process` field is replaced by a random ID. `tracer` is
  /// optional, and must outlive this object.
  Links(World& world, const Transports& transports, NodeInfo own, std::vector<RemoteOptions> remote,
        Tracer* tracer = nullptr);
  Links(Links&&) = delete;

  /// Returns the replicas on other nodes, which are valid for the lifetime of this object.
  [[nodiscard]] std::vector<replica::RemoteReplica*> peers() const;
  /// Returns the other nodes of a primary-replica group, with the same lifetime.
  [[nodiscard]] std::vector<primary::OtherNode*> nodes() const;
  /// Returns the information about this node and its peers that a PeerServer needs.
  [[nodiscard]] KnownNodes known_nodes() const;
  /// Returns GroupStatus::nodes.
  [[nodiscard]] std::vector<NodeVersion> versions() const;
  /// Connects to another node.
  RemoteNode& add(RemoteOptions options);
  /// Disconnects from the node of `store`. Pointers to the node and its replica stay valid.
  void remove(const std::string& store);
  /// Sets one of the settings that must match on all nodes, or deletes it if `value` is empty.
  void set_setting(const std::string& name, const std::string& value);
  /// Sets this node's `NodeInfo::secret_ids`.
  void set_secret_ids(const std::vector<std::string>& ids);
  /// Returns the last description of each remote replica's node, which is empty before a response.
  [[nodiscard]] std::vector<NodeInfo> descriptions() const;
  /// Sets the handler for the admin requests of other nodes. Does nothing without a server.
  void set_admin_handler(AdminHandler handler);
  /// Sends an admin request to the node of `store`. Errors: not_found; see AdminClient::send.
  [[nodiscard]] Task<std::string> admin(const Context& context, const std::string& store,
                                        http::Envelope envelope, const std::string& body) const;
  /// Starts serving the local replicas to other nodes. Errors: as for PeerServer::start.
  [[nodiscard]] Result<void> listen(PeerServerOptions options, const Served& served);
  /// Uses `token` to authenticate requests between nodes from now on, and reloads the certificate.
  /// Errors: as for PeerServer::renew.
  [[nodiscard]] Result<void> renew(const http::TlsOptions& own, const std::string& token);
  /// Waits until no client call forwarded from another node is in flight, or until `context` ends.
  [[nodiscard]] asio::awaitable<void> drain(const Context& context) const;
  /// Stops the server. Call before closing the replicas.
  [[nodiscard]] asio::awaitable<void> stop_listening();
  /// Stops the clients. Call once nothing uses `peers` any more.
  [[nodiscard]] asio::awaitable<void> stop();

 private:
  /// The clients for one remote replica.
  struct Link {
    std::unique_ptr<RemotePeer> peer;
    std::unique_ptr<RemoteNode> node;
    CancelSource stopped;

    [[nodiscard]] const std::string& store() const { return peer->name(); }
  };

  World& world_;
  const Transports transports_;
  Tracer* tracer_;
  NodeInfo own_;
  std::list<Link> links_;
  std::list<Link> removed_;
  std::unique_ptr<PeerServer> server_;
  TaskGroup tasks_;
};

}  // namespace godwit::peers

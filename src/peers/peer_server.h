#pragma once

#include <memory>
#include <string>
#include <vector>

#include "http/server.h"
#include "peers/remote_peer.h"
#include "peers/wire.h"
#include "topology/primary_replica.h"

namespace godwit::peers {

/// This node, and the others of its group.
struct KnownNodes {
  NodeInfo own;
  std::vector<RemotePeer*> others = {};  ///< they outlive the server
};

/// What this node serves. It outlives the server.
struct Served {
  topology::MultiPrimary& stores;
  topology::PrimaryReplica* with_primary = nullptr;  ///< of those, if they have one
};

struct PeerServerOptions {
  http::ServerOptions http;
  std::string token;  ///< that other nodes must show, as of http::is_token; "": none
  KnownNodes known = {};
};

/// Lets other nodes follow the replicas of this one, and read their objects: see wire.h. Of two
/// processes that call themselves alike, as a cloned machine and its original do, it refuses the
/// one that does not answer where the config says that this node is. Concurrency: engine executor.
/// Await `stop` before destroying it, or the replicas.
class PeerServer {
 public:
  /// Answers what is handed to it; `start` makes one that listens.
  PeerServer(World& world, PeerServerOptions options, const Served& served);
  /// Listens from when this returns. Failure: as http::listen.
  [[nodiscard]] static Result<std::unique_ptr<PeerServer>> start(World& world,
                                                                 PeerServerOptions options,
                                                                 const Served& served);
  PeerServer(PeerServer&&) = delete;
  ~PeerServer() = default;

  [[nodiscard]] http::Endpoint endpoint() const { return server_->endpoint(); }
  /// Asks for this token from now on, and reads the certificate anew, if there is one.
  /// Failure: as http::Server::renew_certificate; then nothing has changed.
  [[nodiscard]] Result<void> renew(const http::TlsOptions& own, std::string token);
  [[nodiscard]] asio::awaitable<void> answer(http::Exchange& exchange);
  /// Returns when no call that another node has forwarded is under way, or `context` has ended.
  [[nodiscard]] asio::awaitable<void> drain(const Context& context) const;
  [[nodiscard]] asio::awaitable<void> stop();

 private:
  [[nodiscard]] Task<void> recognize(const Context& context, const http::RequestHead& head,
                                     const std::string& call) const;
  [[nodiscard]] Known known_of(const replica::Replica& replica) const;
  [[nodiscard]] Task<std::string> carry_out(const Context& context, replica::Replica& replica,
                                            const std::string& call,
                                            const std::string& arguments) const;
  [[nodiscard]] Task<Known> wait_for_news(const Context& context, replica::Replica& replica,
                                          const std::string& arguments) const;

  World& world_;
  PeerServerOptions options_;
  Served served_;
  std::size_t forwarded_ = 0;  ///< calls of clients that are under way
  std::unique_ptr<http::Server> server_;
};

}  // namespace godwit::peers

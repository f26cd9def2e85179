#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "http/server.h"
#include "peers/port.h"
#include "peers/remote_peer.h"
#include "peers/wire.h"
#include "primary/primary_replica.h"

namespace godwit::peers {

/// This node and the other nodes of its group.
struct KnownNodes {
  NodeInfo own;
  std::vector<RemotePeer*> others = {};  ///< must outlive the server
};

/// The group that a PeerServer serves. Must outlive the server.
struct Served {
  group::Group& stores;
  primary::PrimaryReplica* with_primary = nullptr;  ///< built on `stores`; null without a primary
};

struct PeerServerOptions {
  http::ServerOptions http;
  std::string token;  ///< required from other nodes (see http::check_token); empty: none
  KnownNodes known = {};
  http::ServerFactory listen = http::listen;
  std::string path = {};     ///< precedes the name of the group in each call
  Tracer* tracer = nullptr;  ///< optional; traces the calls that a client's request waits for
};

/// Serves this node's replicas and their objects to other nodes; see wire.h. If two processes claim
/// the same node name, as a cloned machine and its original do, the server rejects the process that
/// is not at that node's configured URL.
/// Thread safety: engine executor only. Await `stop` before destroying the server or the replicas.
class PeerServer {
 public:
  /// Creates a server that only handles requests passed to `answer`. Use `start` to listen.
  PeerServer(World& world, PeerServerOptions options, const Served& served);
  /// Creates a server that is listening on return. Errors: as for http::listen.
  [[nodiscard]] static Result<std::unique_ptr<PeerServer>> start(World& world,
                                                                 PeerServerOptions options,
                                                                 const Served& served);
  PeerServer(PeerServer&&) = delete;

  /// Requires `token` from now on, and reloads the certificate, if any.
  /// Errors: as for http::Server::renew_certificate. Nothing changes on error.
  [[nodiscard]] Result<void> renew(const http::TlsOptions& own, std::string token);
  void set_known(KnownNodes known) { options_.known = std::move(known); }
  void set_admin_handler(AdminHandler handler) { admin_ = std::move(handler); }
  /// Handles one request from another node.
  [[nodiscard]] asio::awaitable<void> answer(http::Exchange& exchange);
  /// Waits until no forwarded call is in flight, or until `context` ends.
  [[nodiscard]] asio::awaitable<void> drain(const Context& context);
  [[nodiscard]] asio::awaitable<void> stop();

 private:
  [[nodiscard]] Task<void> verify_caller(const Context& context, const http::RequestHead& head,
                                         const std::string& call) const;
  [[nodiscard]] ReplicaReport current_report(const replica::Replica& replica) const;
  [[nodiscard]] Task<std::string> execute(const Context& context, replica::Replica& replica,
                                          const std::string& call, const std::string& arguments);
  [[nodiscard]] Task<void> record_position(const Context& context, replica::Replica& replica,
                                           FeedAck report);
  [[nodiscard]] Task<std::vector<PushResult>> apply_pushes(const Context& context,
                                                           const std::string& store,
                                                           const std::string& arguments) const;
  [[nodiscard]] Task<replica::Holding> apply_push(const Context& context, const std::string& store,
                                                  const replica::Push& push) const;
  [[nodiscard]] Task<ReplicaReport> wait_for_change(const Context& context,
                                                    replica::Replica& replica,
                                                    const std::string& arguments) const;

  World& world_;
  PeerServerOptions options_;
  Served served_;
  AdminHandler admin_;         ///< null in the library, and while the daemon starts
  std::size_t forwarded_ = 0;  ///< forwarded calls in flight
  ConditionVariable forwarded_call_ended_;
  /// When the newest report was sent, by local store and reader of that store's change feed.
  std::map<std::pair<std::string, catalog::ReplicaId>, ClockReading> newest_reports_;
  std::unique_ptr<http::Server> server_;
};

}  // namespace godwit::peers

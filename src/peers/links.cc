#include "peers/links.h"

#include <fmt/format.h>

#include <utility>

namespace godwit::peers {

Links::Links(World& world, const Transports& transports, NodeInfo own,
             std::vector<RemoteOptions> remote)
    : world_(world), own_(std::move(own)), tasks_(world.executor()) {
  own_.process = std::to_string(world.random());
  const Context context = Context(world).with_cancel(stopped_.token()).with_request_id("peers");
  for (RemoteOptions& options : remote) {
    options.node.from = fmt::format("{} {}", own_.store, own_.process);
    remote_.push_back(std::make_unique<RemotePeer>(world, transports.nodes, own_, options));
    nodes_.push_back(std::make_unique<RemoteNode>(transports, options, *remote_.back()));
    tasks_.spawn(remote_.back()->run(context));
  }
}

std::vector<replica::RemoteReplica*> Links::peers() const {
  std::vector<replica::RemoteReplica*> peers;
  for (const auto& peer : remote_) peers.push_back(peer.get());
  return peers;
}

std::vector<primary::OtherNode*> Links::nodes() const {
  std::vector<primary::OtherNode*> nodes;
  for (const auto& node : nodes_) nodes.push_back(node.get());
  return nodes;
}

KnownNodes Links::known_nodes() const {
  KnownNodes known{.own = own_};
  for (const auto& peer : remote_) known.others.push_back(peer.get());
  return known;
}

Result<void> Links::listen(PeerServerOptions options, const Served& served) {
  options.known = known_nodes();
  GODWIT_TRY(server_, PeerServer::start(world_, std::move(options), served));
  return {};
}

Result<void> Links::renew(const http::TlsOptions& own, const std::string& token) {
  if (server_) GODWIT_CHECK(server_->renew(own, token));
  for (const auto& peer : remote_) peer->set_token(token);
  for (const auto& node : nodes_) node->set_token(token);
  return {};
}

asio::awaitable<void> Links::drain(const Context& context) const {
  if (server_) co_await server_->drain(context);
}

asio::awaitable<void> Links::stop_listening() {
  if (server_) co_await server_->stop();
  server_.reset();
}

asio::awaitable<void> Links::stop() {
  stopped_.cancel();
  co_await tasks_.join();
}

}  // namespace godwit::peers

#include "peers/links.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/version.h"

namespace godwit::peers {

Links::Links(World& world, const Transports& transports, NodeInfo own,
             std::vector<RemoteOptions> remote, Tracer* tracer)
    : world_(world),
      transports_(transports),
      tracer_(tracer),
      own_(std::move(own)),
      tasks_(world.executor()) {
  own_.process = std::to_string(world.random());
  own_.release = kVersion;
  for (RemoteOptions& options : remote) add(std::move(options));
}

RemoteNode& Links::add(RemoteOptions options) {
  options.node.from = fmt::format("{} {}", own_.store, own_.process);
  options.node.protocols = own_.protocols;
  options.tracer = tracer_;
  Link& link = links_.emplace_back();
  link.peer = std::make_unique<RemotePeer>(world_, transports_.nodes, own_, options);
  link.node = std::make_unique<RemoteNode>(transports_, options, *link.peer);
  tasks_.spawn(
      link.peer->run(Context(world_).with_cancel(link.stopped.token()).with_request_id("peers")));
  if (server_) server_->set_known(known_nodes());
  return *link.node;
}

void Links::remove(const std::string& store) {
  const auto link = std::ranges::find(links_, store, &Link::store);
  if (link == links_.end()) return;
  link->stopped.cancel();
  removed_.splice(removed_.end(), links_, link);
  if (server_) server_->set_known(known_nodes());
}

void Links::set_setting(const std::string& name, const std::string& value) {
  own_.settings[name] = value;
  if (value.empty()) own_.settings.erase(name);
  if (server_) server_->set_known(known_nodes());
}

void Links::set_secret_ids(const std::vector<std::string>& ids) {
  if (std::exchange(own_.secret_ids, ids) != ids && server_) server_->set_known(known_nodes());
}

std::vector<NodeInfo> Links::descriptions() const {
  std::vector<NodeInfo> nodes;
  for (const Link& link : links_) nodes.push_back(link.peer->node());
  return nodes;
}

void Links::set_admin_handler(AdminHandler handler) {
  if (server_) server_->set_admin_handler(std::move(handler));
}

Task<std::string> Links::admin(const Context& context, const std::string& store,
                               http::Envelope envelope, const std::string& body) const {
  const auto link = std::ranges::find(links_, store, &Link::store);
  if (link == links_.end()) {
    co_return fail(Code::not_found, fmt::format("no other node serves a store '{}'", store));
  }
  co_return co_await link->peer->admin().send(context, std::move(envelope), body);
}

std::vector<replica::RemoteReplica*> Links::peers() const {
  std::vector<replica::RemoteReplica*> peers;
  for (const Link& link : links_) peers.push_back(link.peer.get());
  return peers;
}

std::vector<primary::OtherNode*> Links::nodes() const {
  std::vector<primary::OtherNode*> nodes;
  for (const Link& link : links_) nodes.push_back(link.node.get());
  return nodes;
}

std::vector<NodeVersion> Links::versions() const {
  std::vector<NodeVersion> versions;
  const auto add_once = [&versions](const NodeInfo& node) {
    if (node.store.empty() || std::ranges::count(versions, node.store, &NodeVersion::store) > 0)
      return;
    versions.push_back({node.store, node.release, node.protocols.oldest, node.protocols.newest});
  };
  add_once(own_);
  for (const Link& link : links_) add_once(link.peer->node());
  return versions;
}

KnownNodes Links::known_nodes() const {
  KnownNodes known{.own = own_};
  for (const Link& link : links_) known.others.push_back(link.peer.get());
  return known;
}

Result<void> Links::listen(PeerServerOptions options, const Served& served) {
  options.known = known_nodes();
  options.tracer = tracer_;
  GODWIT_TRY(server_, PeerServer::start(world_, std::move(options), served));
  return {};
}

Result<void> Links::renew(const http::TlsOptions& own, const std::string& token) {
  if (server_) GODWIT_CHECK(server_->renew(own, token));
  for (const Link& link : links_) {
    link.peer->set_token(token);
    link.node->set_token(token);
  }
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
  for (Link& link : links_) link.stopped.cancel();
  co_await tasks_.join();
}

}  // namespace godwit::peers

#include "daemon/service/router.h"

#include <utility>

#include "base/text.h"
#include "daemon/service/dispatcher.h"
#include "daemon/service/service.h"
#include "peers/port.h"
#include "world/secret.h"

namespace godwit::daemon {
namespace {

using peers::Door;

/// Returns the bucket that an S3 request addresses, or "".
std::string bucket_in(const http::RequestHead& head, const std::string& domain) {
  const auto parse = [&](const char* header) {
    const std::string_view hosts = head.headers.find(header).value_or("");
    const http::RequestHead line{.target = head.target.substr(0, head.target.find('?'))};
    return gateway::parse_request(line, hosts.substr(0, hosts.find(',')), domain)
        .value_or(gateway::Request());
  };
  gateway::Request request = parse("Host");
  if (!request.is_bucket_in_host && head.headers.find("X-Forwarded-Host"))
    request = parse("X-Forwarded-Host");
  return request.bucket;
}

/// Responds for a shard that has stopped during the request.
asio::awaitable<void> respond_if_silent(ApiService& service, Door door, http::Exchange& exchange) {
  if (exchange.has_responded()) co_return;
  const std::string id = service.new_request_id();
  const Error error =
      Error(Code::unavailable, "the shard is moving to another node, or has no owner")
          .with(Outcome::unknown);
  http::ServerResponse response{.status = 503, .body = dump(error_reply(error, id).body)};
  if (door == Door::s3)
    response =
        gateway::error_response(service.world(), {objects::kUnavailable, error.message()}, id);
  response.closes_connection = true;  // the client's next connection may reach a node that serves
  std::ignore = co_await exchange.respond(std::move(response));  // nobody is left to notify
}

/// Stops two servers concurrently. Either may be null.
asio::awaitable<void> stop_ports(World& world, http::Server* first, http::Server* second) {
  TaskGroup stopping(world.executor());
  for (http::Server* const port : {first, second}) {
    if (port != nullptr) stopping.spawn(port->stop(peers::kOwnerPatience));
  }
  co_await stopping.join();
}

}  // namespace

Router::Router(Service& service, const config::Config& config)
    : service_(service),
      config_(config),
      addresses_(config.layout.region, config.node.name, config.node.ca_file),
      tunnels_(service.world(), addresses_),
      server_(
          service.world(), service.log(), addresses_, tunnels_,
          {std::bind_front(&Router::is_open, this), std::bind_front(&Service::why_closed, &service),
           std::bind_front(&Router::deliver, this)}) {}

Result<void> Router::open() {
  World& world = service_.world();
  LineLog& log = service_.log();
  const config::Layout& layout = config_.layout;
  GODWIT_CHECK(renew_node_port(layout.link));
  const auto listens = [](const GroupConfig& group) { return !group.nodes.listen.empty(); };
  const bool is_shared = !layout.is_plain() || std::ranges::count_if(config_.groups, listens) > 1;
  if (is_shared && !layout.link.listen.empty()) {
    GODWIT_TRY(const auto options, peers::port_options_of(layout.link, log));
    GODWIT_TRY(nodes_, http::listen(world, options, std::bind_front(&Router::serve_node, this)));
  }
  if (service_.has_only_shard()) return {};
  GODWIT_TRY(http::ServerOptions options, peers::port_options_of({.listen = "127.0.0.1:1"}, log));
  options.port = 0;
  GODWIT_TRY(loopback_,
             http::listen(world, options, std::bind_front(&Router::serve_loopback, this)));
  addresses_.loopback = {loopback_->endpoint(), new_secret(world, 32)};
  if (!config_.s3) return {};
  GODWIT_TRY(options, port_options_of(*config_.s3));
  options.log = &log;
  options.name = "s3";
  options.refuse = std::bind_front(gateway::refusal_response, std::ref(world));
  auto port = http::listen(world, options, std::bind_front(&Router::serve_s3, this));
  if (!port) return fail(std::move(port).error().with_context("[s3]"));
  s3_ = *std::move(port);
  log.write(LogLevel::info, "listening for S3 clients", {{"address", s3_->endpoint().to_string()}});
  return {};
}

asio::awaitable<void> Router::close(http::Server* api) {
  // Owners need the nodes' port to extend the permits of the last clients.
  co_await stop_ports(service_.world(), api, s3_.get());
  co_await stop_ports(service_.world(), nodes_.get(), loopback_.get());
}

RoutedPorts Router::ports() const {
  RoutedPorts ports;
  if (s3_) ports.s3 = s3_->endpoint();
  if (nodes_) ports.nodes = nodes_->endpoint();
  return ports;
}

Result<void> Router::renew_s3_port(const http::TlsOptions& own) {
  return s3_ ? s3_->renew_certificate(own) : Result<void>();
}

Result<void> Router::renew_node_port(const NodeLink& link) {
  const http::TlsOptions own{.certificate_file = link.certificate_file, .key_file = link.key_file};
  if (nodes_ && !own.certificate_file.empty()) GODWIT_CHECK(nodes_->renew_certificate(own));
  if (link.token.empty()) return {};  // a config without other nodes needs a restart
  http::Node credentials{.token = link.token};
  if (!link.client_ca_file.empty()) credentials.tls = own;
  addresses_.set_credentials(std::move(credentials));
  return {};
}

asio::awaitable<void> Router::serve_s3(http::Exchange& exchange) {
  const objects::Config& s3 = config_.s3->gateway;
  const std::uint32_t index =
      s3.shard_of(bucket_in(exchange.head(), s3.domain), config_.layout.shards);
  if (!co_await deliver(Door::s3, index, exchange)) {
    const peers::Tunnelled request{Door::s3, index, exchange.head(), exchange.body_size()};
    const auto relayed = co_await tunnels_.relay(exchange, request);
    if (!relayed && relayed.error().code() == Code::invalid_argument && !exchange.has_responded()) {
      std::ignore = co_await exchange.respond(
          gateway::refusal_response(service_.world(), 408, relayed.error().message()));
    } else if (!relayed && !exchange.has_responded() && !exchange.abandoned().cancelled()) {
      service_.log().write(LogLevel::warning, "cannot pass an S3 request to its shard",
                           {{"client", request.head.peer}, {"error", relayed.error().to_string()}});
    }
  }
  co_await respond_if_silent(service_, Door::s3, exchange);
}

/// Serves tunnels, and the calls of other regions, whose paths are "[/shards/NN]/GROUP/...".
asio::awaitable<void> Router::serve_node(http::Exchange& exchange) {
  const std::string_view target = exchange.head().target;
  if (target == peers::kTunnelPath && !config_.layout.shared_stores.empty())
    co_return co_await server_.answer(exchange, addresses_.credentials().token);
  for (Shard each{.count = config_.layout.shards}; each.index < each.count; ++each.index) {
    const std::string folder = each.path() + "/";
    if (!target.starts_with(folder)) continue;
    std::string_view rest = target.substr(folder.size());
    const std::string group(take_until(rest, '/'));
    if (!service_.groups().all().contains(group)) break;
    if (const auto shard = service_.shard(each.index))
      std::ignore = co_await shard->serve(Door::peers, exchange, group);
    co_return co_await respond_if_silent(service_, Door::peers, exchange);
  }
  co_await http::refuse_call(exchange, 404);
}

asio::awaitable<void> Router::serve_loopback(http::Exchange& link) {
  return server_.answer(link, addresses_.loopback.token);
}

asio::awaitable<bool> Router::deliver(Door door, std::uint32_t index, http::Exchange& exchange) {
  if (door == Door::node) {
    const Call call{{.exchange = exchange}, service_};
    co_await respond_to_call(call);
    co_return true;
  }
  const std::shared_ptr<ServedShard> shard = service_.shard(index);
  if (!shard) co_return false;
  co_return co_await shard->serve(door, exchange);
}

bool Router::is_open(std::uint32_t index) const {
  const std::shared_ptr<ServedShard> shard = service_.shard(index);
  return shard && shard->is_open();
}

}  // namespace godwit::daemon

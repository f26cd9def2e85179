#include "daemon/front/router.h"

#include <utility>

#include "base/integer.h"
#include "daemon/common/request.h"
#include "daemon/common/serve.h"

namespace godwit::daemon {
namespace {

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
asio::awaitable<void> respond_if_silent(ApiService& front, Door door, http::Exchange& exchange) {
  if (exchange.has_responded()) co_return;
  const std::string id = front.new_request_id();
  const Error error =
      Error(Code::unavailable, "the shard is moving to another node, or has no owner")
          .with(Outcome::unknown);
  http::ServerResponse response{.status = 503, .body = dump(error_reply(error, id).body)};
  if (door == Door::s3)
    response = gateway::error_response(front.world(), {objects::kUnavailable, error.message()}, id);
  response.closes_connection = true;  // the client's next connection may reach a node that serves
  std::ignore = co_await exchange.respond(std::move(response));  // nobody is left to notify
}

asio::awaitable<void> serve_reload(ApiService& front, http::Exchange& link) {
  const ApiRequest call{.exchange = link,
                        .query = parse_target(link.head().target).value_or(RequestTarget()).query};
  const Result<Reply> result = co_await reload_reply(front, call);
  const Reply reply = result ? *result : error_reply(result.error(), front.new_request_id());
  std::ignore = co_await link.respond({.status = reply.status, .body = dump(reply.body)});
}

}  // namespace

asio::awaitable<void> Router::serve_s3(http::Exchange& exchange) {
  const Shard shards{.count = config_.layout.shards};
  const std::uint32_t shard =
      shards.index_of(bucket_in(exchange.head(), config_.s3->gateway.domain));
  if (!co_await local_.serve(Door::s3, shard, exchange)) {
    const Tunnelled request{Door::s3, shard, exchange.head(), exchange.body_size()};
    const auto relayed = co_await tunnels_.relay(exchange, request);
    if (!relayed && relayed.error().code() == Code::invalid_argument && !exchange.has_responded()) {
      std::ignore = co_await exchange.respond(
          gateway::refusal_response(front_.world(), 408, relayed.error().message()));
    } else if (!relayed && !exchange.has_responded() && !exchange.abandoned().cancelled()) {
      front_.log().write(LogLevel::warning, "cannot pass an S3 request to its shard",
                         {{"client", request.head.peer}, {"error", relayed.error().to_string()}});
    }
  }
  co_await respond_if_silent(front_, Door::s3, exchange);
}

asio::awaitable<void> Router::serve_node(http::Exchange& exchange) {
  const std::string& target = exchange.head().target;
  if (target == peers::kTunnelPath)
    co_return co_await server_.answer(exchange, addresses_.credentials().token);
  for (Shard shard{.count = config_.layout.shards}; shard.index < shard.count; ++shard.index) {
    if (!target.starts_with(shard.path())) continue;
    std::ignore = co_await local_.serve(Door::peers, shard.index, exchange);
    co_return co_await respond_if_silent(front_, Door::peers, exchange);
  }
  co_await http::refuse_call(exchange, 404);
}

asio::awaitable<void> Router::serve_loopback(http::Exchange& link) {
  return server_.answer(link, addresses_.loopback.token);
}

asio::awaitable<bool> Router::deliver(Door door, std::uint32_t shard, http::Exchange& exchange) {
  if (door != Door::node) co_return co_await local_.serve(door, shard, exchange);
  co_await serve_reload(front_, exchange);
  co_return true;
}

}  // namespace godwit::daemon

#include "peers/tunnel_server.h"

#include <tuple>
#include <utility>

namespace godwit::peers {
namespace {

/// Counts failed logins against the client, whom the proxy has not authenticated.
class TunnelExchange final : public http::EnvelopeExchange {
 public:
  TunnelExchange(World& world, http::Exchange& link, const Tunnelled& request,
                 http::LoginThrottle& logins)
      : EnvelopeExchange(link, request.envelope()), context_(world), logins_(logins) {}

  Task<void> log_in(const http::Login& login) override {
    if (!logins_.record(login, head().peer, context_.world().mono_now())) co_return Result<void>();
    co_return co_await context_.sleep(http::LoginThrottle::kDelay);
  }

 private:
  const Context context_;
  http::LoginThrottle& logins_;
};

}  // namespace

asio::awaitable<void> TunnelServer::answer(http::Exchange& link, std::string tokens) {
  http::Login login = http::check_token(link.head(), tokens);
  auto request = Tunnelled::decode(link.head().headers.find(http::kArgumentsHeader).value_or(""));
  // Clients must leave connections to the other regions, and must not make the port appear lost.
  if (!request || request->door != Door::ping) login.client = "tunnel";
  const bool is_admitted = (co_await link.log_in(login)).has_value();
  if (!is_admitted || login.result != http::Login::Result::accepted)
    co_return co_await http::refuse_call(link, is_admitted ? 401 : 503);
  if (!request) co_return co_await http::refuse_call(link, 400);
  // A node that has its region alone lets only its own process reach its shards.
  const bool is_own = !tokens.empty() && tokens == addresses_.loopback.token;
  if (addresses_.region.empty() && !is_own && request->door != Door::node)
    co_return co_await http::refuse_call(link, 404);

  if (request->door >= Door::permits) co_return co_await answer_for_node(link, *request);
  if (!request->is_read() && request->permit.id == 0)
    co_return co_await http::refuse_call(link, 400);
  co_await answer_for_shard(link, *request);
}

asio::awaitable<void> TunnelServer::answer_for_node(http::Exchange& link,
                                                    const Tunnelled& request) {
  http::ServerResponse response{.status = 400};
  if (request.door == Door::node) {
    http::EnvelopeExchange exchange(link, request.envelope());
    if (co_await shards_.serve(request.door, request.shard, exchange)) co_return;
    response.status = 503;
  } else if (request.door == Door::ping) {
    client_.count_ping();
    response = {.status = 200, .body = http::clock_report(world_, process_)};
  } else if (const auto extension = http::PermitExtension::decode(request.head.target)) {
    response.status = (co_await client_.extend(*extension)).value_or(false) ? 204 : 410;
  }
  std::ignore = co_await link.respond(std::move(response));  // the caller reports a lost response
}

asio::awaitable<void> TunnelServer::answer_for_shard(http::Exchange& link,
                                                     const Tunnelled& request) {
  TunnelExchange exchange(world_, link, request, logins_);
  exchange.hold_permit(
      world_, process_,
      std::bind_front(&TunnelClient::ask_proxy, &client_, request.permit.proxy_url));
  const auto is_owner = [&] {
    return shards_.is_open(request.shard) &&
           std::cmp_equal(request.claim, addresses_.owner_of(request.shard).claim);
  };
  // Refuse before asking for an extension, whose end the proxy would await before it tries again.
  bool is_served = is_owner();
  if (is_served && !request.has_body()) {
    const Result<void> confirmed = co_await exchange.confirm();
    is_served = confirmed && is_owner();
  }
  if (is_served) is_served = co_await shards_.serve(request.door, request.shard, exchange);
  if (link.has_responded()) co_return;

  // An interrupted write may be on its way to the primary, so the proxy waits for the expiry.
  const Result<void>& confirmed = exchange.confirmed();
  http::ServerResponse failure{
      .status = is_served && !request.is_read() ? kWriteInterrupted : kNotTheOwner,
      .body = confirmed ? shards_.why_closed(request.shard) : confirmed.error().message()};
  std::ignore = co_await link.respond(std::move(failure));  // nobody is left to notify
}

}  // namespace godwit::peers

#include "daemon/front/router.h"

#include <utility>

#include "base/integer.h"
#include "daemon/common/request.h"
#include "daemon/common/serve.h"

namespace godwit::daemon {
namespace {

/// The request inside a tunnel. Failed logins count against the client, not against the proxy.
/// The end of the body is withheld unless the proxy still waits. `permit` is null for a read.
class TunnelExchange final : public http::Exchange {
 public:
  TunnelExchange(World& world, http::Exchange& link, const Tunnelled& request,
                 std::shared_ptr<HeldPermit> permit, http::LoginThrottle& logins)
      : world_(world),
        link_(link),
        request_(request),
        permit_(std::move(permit)),
        logins_(logins) {}

  /// Checks that the proxy still waits. Call once the whole request has arrived.
  Task<void> confirm() {
    if (permit_ && confirmed_) confirmed_ = co_await permit_->activate();
    co_return confirmed_;
  }
  [[nodiscard]] const Result<void>& confirmed() const { return confirmed_; }

  const http::RequestHead& head() const override { return request_.head; }
  std::optional<Bytes> body_size() const override { return request_.body_size; }
  Task<void> log_in(const http::Login& login) override {
    if (!logins_.record(login, request_.head.peer, world_.mono_now())) co_return Result<void>();
    co_return co_await Context(world_).sleep(http::LoginThrottle::kDelay);
  }
  Task<std::size_t> read(MutableByteSpan into) override {
    GODWIT_CO_TRY(const std::size_t count, co_await link_.read(into));
    received_ += count;
    // The end of a chunked tunnel also shows that the proxy has not given up.
    if (received_ == request_.body_size && !link_.body_size())
      GODWIT_CO_CHECK(co_await link_.read_body(0));
    if (count == 0 || received_ == request_.body_size) GODWIT_CO_CHECK(co_await confirm());
    co_return count;
  }
  Task<std::string> read_body(Bytes limit) override {
    GODWIT_CO_TRY(std::string body, co_await link_.read_body(limit));
    GODWIT_CO_CHECK(co_await confirm());
    co_return body;
  }
  std::shared_ptr<ProxyPermit> proxy_permit() const override { return permit_; }

  bool evict_if_slow() override { return link_.evict_if_slow(); }
  Task<void> respond(http::ServerResponse whole) override {
    if (!confirmed_) co_return confirmed_;  // the handler would blame the client for the body
    co_return co_await link_.respond(std::move(whole));
  }
  Task<void> begin(http::ServerResponse response, http::ResponseLength size) override {
    return link_.begin(std::move(response), size);
  }
  Task<void> send(ByteSpan bytes) override { return link_.send(bytes); }
  Task<void> end() override { return link_.end(); }
  bool has_responded() const override { return link_.has_responded(); }
  const CancelToken& stopping() const override { return link_.stopping(); }
  const CancelToken& abandoned() const override { return link_.abandoned(); }
  void set_response_deadline(MonoTime deadline) override { link_.set_response_deadline(deadline); }
  void abort_body() override { link_.abort_body(); }

 private:
  World& world_;
  http::Exchange& link_;
  const Tunnelled& request_;
  const std::shared_ptr<HeldPermit> permit_;
  http::LoginThrottle& logins_;
  Bytes received_ = 0;
  Result<void> confirmed_;
};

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

asio::awaitable<void> serve_reload(ApiService& front, http::Exchange& link,
                                   const Tunnelled& request) {
  const ApiRequest call{.exchange = link,
                        .query = parse_target(request.head.target).value_or(RequestTarget()).query};
  const Result<Reply> result = co_await reload_reply(front, call);
  const Reply reply = result ? *result : error_reply(result.error(), front.new_request_id());
  std::ignore = co_await link.respond({.status = reply.status, .body = dump(reply.body)});
}

asio::awaitable<void> serve_extension(PermitIssuer& permits, http::Exchange& link,
                                      const Tunnelled& request) {
  const auto extension = PermitExtension::decode(request.head.target);
  if (!extension) co_return co_await http::refuse_call(link, 400);
  if (!permits.extend(*extension)) co_return co_await http::refuse_call(link, 410);
  std::ignore = co_await link.respond({.status = 204});  // the owner reports a lost response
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
  if (target == kTunnelPath) {
    std::optional<Tunnelled> request = co_await accept(exchange, addresses_.credentials().token);
    if (!request) co_return;
    if (request->door != Door::node && addresses_.region.empty())
      co_return co_await http::refuse_call(exchange, 404);
    co_return co_await deliver(exchange, *std::move(request));
  }
  for (Shard shard{.count = config_.layout.shards}; shard.index < shard.count; ++shard.index) {
    if (!target.starts_with(shard.path())) continue;
    std::ignore = co_await local_.serve(Door::peers, shard.index, exchange);
    co_return co_await respond_if_silent(front_, Door::peers, exchange);
  }
  co_await http::refuse_call(exchange, 404);
}

asio::awaitable<void> Router::serve_loopback(http::Exchange& link) {
  if (auto request = co_await accept(link, addresses_.loopback.token))
    co_await deliver(link, *std::move(request));
}

/// Authenticates and decodes a tunnel. Responds, and returns nullopt, if either step fails.
asio::awaitable<std::optional<Tunnelled>> Router::accept(http::Exchange& link, std::string tokens) {
  http::Login login = http::check_token(link.head(), tokens);
  login.client = "tunnel";  // clients must leave connections to the other regions
  const bool is_admitted = (co_await link.log_in(login)).has_value();
  if (!is_admitted || login.result != http::Login::Result::accepted) {
    co_await http::refuse_call(link, is_admitted ? 401 : 503);
    co_return std::nullopt;
  }
  auto request = Tunnelled::decode(link.head().headers.find(http::kArgumentsHeader).value_or(""));
  if (!request) co_await http::refuse_call(link, 400);
  co_return request;
}

asio::awaitable<void> Router::deliver(http::Exchange& link, Tunnelled request) {
  if (request.door == Door::node) co_return co_await serve_reload(front_, link, request);
  if (request.door == Door::permits)
    co_return co_await serve_extension(tunnels_.permits(), link, request);
  if (request.door == Door::api)
    request.head.headers.set("Authorization", "Bearer " + addresses_.loopback.token);
  co_await deliver_to_shard(link, request);
}

asio::awaitable<void> Router::deliver_to_shard(http::Exchange& link, const Tunnelled& request) {
  std::shared_ptr<HeldPermit> permit;
  if (request.permit.id != 0) {
    permit = std::make_shared<HeldPermit>(
        front_.world(), process_, request.permit,
        std::bind_front(&TunnelClient::ask_proxy, &tunnels_, request.permit.proxy_url));
  }
  TunnelExchange exchange(front_.world(), link, request, permit, logins_);
  const auto is_owner = [&] {
    return local_.is_open(request.shard) &&
           std::cmp_equal(request.claim, addresses_.owner_of(request.shard).claim);
  };
  // Refuse before asking for an extension, whose end the proxy would await before it tries again.
  const bool may_start = is_owner() && (request.has_body() || co_await exchange.confirm());
  const bool is_served =
      may_start && is_owner() && co_await local_.serve(request.door, request.shard, exchange);
  if (link.has_responded()) co_return;
  if (is_served && !permit) co_return co_await respond_if_silent(front_, request.door, link);

  // An interrupted write may be on its way to the primary, so the proxy waits for the expiry.
  const Result<void>& confirmed = exchange.confirmed();
  http::ServerResponse failure{
      .status = is_served ? kWriteInterrupted : kNotTheOwner,
      .body = confirmed ? local_.why_closed(request.shard) : confirmed.error().message()};
  std::ignore = co_await link.respond(std::move(failure));  // nobody is left to notify
}

}  // namespace godwit::daemon

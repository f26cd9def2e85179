#include "peers/tunnel.h"

#include <fmt/format.h>

#include <utility>

#include "base/checksum.h"
#include "base/described.h"
#include "base/integer.h"

namespace godwit::peers {
namespace {

constexpr Duration kOwnerRetryInterval = std::chrono::milliseconds(50);
constexpr Duration kExtensionTimeout = std::chrono::seconds(3);

/// A client's body that can be sent again, unless it is large and has been started.
class RepeatableBody final : public Body {
 public:
  explicit RepeatableBody(http::Exchange& exchange) : exchange_(exchange) {}

  Task<std::size_t> read(MutableByteSpan into) override {
    if (position_ < kept_.size()) {
      const ByteSpan rest = as_bytes(kept_).subspan(position_);
      const std::size_t count = std::min(rest.size(), into.size());
      std::ranges::copy(rest.first(count), into.begin());
      position_ += count;
      co_return count;
    }
    const Result<std::size_t> count = co_await exchange_.read(into);
    if (!count) failure = count.error();
    position_ += count.value_or(0);
    can_rewind_ = can_rewind_ && count && position_ <= kMaxKept;
    if (can_rewind_) kept_.append(as_text(into.first(*count)));
    co_return count;
  }
  Result<void> rewind() override {
    if (!can_rewind_) return Body::rewind();
    position_ = 0;
    return {};
  }

  std::optional<Error> failure;  ///< of the client

 private:
  static constexpr Bytes kMaxKept = 64 * kKiB;

  http::Exchange& exchange_;
  std::string kept_;
  std::size_t position_ = 0;
  bool can_rewind_ = true;
};

Task<void> relay_to(http::Exchange& exchange, http::Response response) {
  constexpr Bytes kMaxBuffered = 64 * kKiB;
  const auto size = parse_integer<Bytes>(response.headers.find("Content-Length").value_or(""));
  for (const char* const name : {"Content-Length", "Transfer-Encoding", "Connection"})
    response.headers.remove(name);
  http::ServerResponse head{.status = response.status, .headers = std::move(response.headers)};
  const bool is_empty = head.status == 204 || head.status == 304;
  if (exchange.head().method != "HEAD" && (is_empty || (size && *size <= kMaxBuffered))) {
    GODWIT_CO_TRY(head.body, co_await read_all(*response.body, kMaxBuffered));
    co_return co_await exchange.respond(std::move(head));
  }
  GODWIT_CO_CHECK(co_await exchange.begin(std::move(head), {size}));
  co_return co_await http::send_to_end(exchange, *response.body, size.value_or(kMaxBuffered));
}

}  // namespace

/// One attempt at a write, and then the body of its response. A slow copy or completion begins its
/// response before it writes, so the permit lasts as long as that body.
struct TunnelClient::PermittedCall final : Body {
  PermittedCall(Context caller, TunnelClient& issuer, const std::string& owner)
      : context(std::move(caller)), client(issuer), grant(issuer.permits_, owner) {
    client.callers_.emplace(grant.terms("").id, context);
  }
  PermittedCall(PermittedCall&&) = delete;
  ~PermittedCall() override { client.callers_.erase(grant.terms("").id); }

  Task<std::size_t> read(MutableByteSpan into) override {
    Result<std::size_t> count = co_await body->read(into);
    if (!count) co_await grant.expire(context, Outcome::unknown);
    co_return count;
  }

  Context context;
  TunnelClient& client;
  http::PermitIssuer::Grant grant;
  std::unique_ptr<Body> body;
};

http::Envelope Tunnelled::envelope() const {
  return {head, body_size, pack(std::uint32_t{std::to_underlying(door)}, shard, claim), permit};
}

std::string Tunnelled::encode() const { return to_base64(as_bytes(envelope().encode())); }

std::optional<Tunnelled> Tunnelled::decode(std::string_view text) {
  std::optional<http::Envelope> sent = http::Envelope::decode(from_base64(text).value_or(""));
  if (!sent) return std::nullopt;
  Tunnelled request{.head = std::move(sent->head),
                    .body_size = sent->body_size,
                    .permit = std::move(sent->permit)};
  std::uint32_t number = 0;
  if (!unpack(sent->route, number, request.shard, request.claim) ||
      number > std::to_underlying(Door::node))
    return std::nullopt;
  request.door = static_cast<Door>(number);
  return request;
}

http::Node Addresses::credentials() const {
  const std::scoped_lock lock(mutex_);
  return credentials_;
}

void Addresses::set_credentials(http::Node credentials) {
  const std::scoped_lock lock(mutex_);
  credentials_ = std::move(credentials);
}

OwnerDirectory::Owner Addresses::owner_of(std::uint32_t shard) const {
  if (region.empty()) return {.node = node};
  return owners.find(OwnerDirectory::host_of(region, shard)).value_or(OwnerDirectory::Owner());
}

// The owner applies the timeouts of a request, and the loss of the owner aborts it.
TunnelClient::TunnelClient(World& world, const Addresses& addresses)
    : world_(world),
      addresses_(addresses),
      client_(http::make_client(world, {.idle_timeout = std::chrono::minutes(10),
                                        .connections_per_host = 2048,
                                        .tls = {.ca_file = addresses.ca_file}})),
      transport_(world, *client_, addresses.owners) {}

Task<http::Response> TunnelClient::open_at(const Context& context, const http::Node& node,
                                           const Tunnelled& request, Body* body) {
  http::Request outer{.method = request.head.method,
                      .endpoint = node.endpoint,
                      .target = std::string(kTunnelPath),
                      .body = body,
                      .expect = http::Expect::continue_100,
                      .tls = node.tls ? &*node.tls : nullptr,
                      .proxying = http::Proxying::never};
  if (request.door == Door::ping) outer.lane = http::Lane::control;
  if (body != nullptr) {
    // A small body of known size would be read before the owner has authorized the client.
    const bool awaits_continue = request.head.headers.find("Expect").has_value();
    outer.body_size =
        awaits_continue || !request.body_size ? http::kUnknownSize : *request.body_size;
  }
  outer.headers.set("Authorization", fmt::format("Bearer {}", http::first_token(node.token)));
  outer.headers.set(http::kArgumentsHeader, request.encode());
  GODWIT_CO_TRY(http::Response response, co_await transport_.send(context, outer));
  if (response.status == 401)
    co_return fail(Code::permission_denied, "another node has a different nodes_token");
  if (response.status != kNotTheOwner && response.status != kWriteInterrupted) co_return response;
  GODWIT_CO_TRY(const std::string reason, co_await read_all(*response.body, 64 * kKiB));
  const Outcome outcome = response.status == kNotTheOwner ? Outcome::not_applied : Outcome::unknown;
  co_return fail(Error(Code::unavailable, reason).with(outcome));
}

/// Sends `request` once, with a new permit, to `node`, whose name is `owner`.
Task<http::Response> TunnelClient::open_permitted(const Context& context, const std::string& owner,
                                                  const http::Node& node, Tunnelled& request,
                                                  Body* body) {
  if (WritePermit* const own = context.permit())
    GODWIT_CO_CHECK(co_await own->ensure(http::kFirstPermitPeriod));
  auto call = std::make_unique<PermittedCall>(context, *this, owner);
  request.permit = call->grant.terms(owner == addresses_.node ? "" : addresses_.url);
  Result<http::Response> response = co_await open_at(context, node, request, body);
  if (response) {
    call->body = std::move(response->body);
    response->body = std::move(call);
  } else {
    co_await call->grant.expire(context, response.error().outcome());
  }
  co_return response;
}

Task<http::Response> TunnelClient::open(const Context& context, Tunnelled request, Body* body,
                                        Duration patience) {
  const Context waiting = context.with_timeout(patience);
  const bool is_read = request.is_read();
  while (true) {
    const OwnerDirectory::Owner owner = addresses_.owner_of(request.shard);
    request.claim = static_cast<std::uint64_t>(owner.claim);
    http::Node remote = addresses_.credentials();
    remote.endpoint.host = OwnerDirectory::host_of(addresses_.region, request.shard);
    const http::Node& node = owner.node == addresses_.node ? addresses_.loopback : remote;
    auto opening = is_read ? open_at(context, node, request, body)
                           : open_permitted(context, owner.node, node, request, body);
    auto response = co_await std::move(opening);
    if (response) co_return response;
    const Error& error = response.error();
    const bool may_repeat = error.retry() == Retry::later &&
                            (is_read || error.outcome() == Outcome::not_applied) &&
                            (body == nullptr || body->rewind());
    if (may_repeat) {
      const Result<void> slept = co_await waiting.sleep(kOwnerRetryInterval);
      if (slept && waiting.check()) continue;
    }
    co_return fail(Error(error).with_context(fmt::format("shard {}", request.shard)));
  }
}

Task<unsigned> TunnelClient::relay(http::Exchange& exchange, const Tunnelled& request) {
  const Context context = Context(world_).with_cancel(exchange.abandoned());
  RepeatableBody body(exchange);
  auto opened =
      co_await open(context, request, request.has_body() ? &body : nullptr, kOwnerPatience);
  if (body.failure) co_return fail(Code::invalid_argument, body.failure->message());
  GODWIT_CO_TRY(http::Response response, std::move(opened));
  const unsigned status = response.status;
  GODWIT_CO_CHECK(co_await relay_to(exchange, std::move(response)));
  co_return status;
}

Task<bool> TunnelClient::extend(http::PermitExtension extension) {
  if (!callers_.contains(extension.id)) co_return false;
  const Context context = callers_.at(extension.id);  // the call can end during the wait
  if (WritePermit* const own = context.permit())
    GODWIT_CO_CHECK(co_await own->ensure(extension.period));
  co_return permits_.extend(extension);
}

Task<void> TunnelClient::ask_proxy(std::string url, http::PermitExtension extension) {
  http::Node proxy = addresses_.loopback;
  if (!url.empty()) {
    GODWIT_CO_TRY(const http::Url parsed, http::parse_url(url));
    proxy = addresses_.credentials();
    proxy.endpoint = parsed.endpoint;
  }
  // The call is idempotent, and the transport repeats a GET if a pooled connection was closed.
  const Tunnelled call{.door = Door::permits, .head = {"GET", extension.encode()}};
  const Context context = Context(world_).with_timeout(kExtensionTimeout);
  GODWIT_CO_TRY(const http::Response response, co_await open_at(context, proxy, call, nullptr));
  if (response.status == 204) co_return Result<void>();
  co_return fail(Code::unavailable,
                 fmt::format("the proxy refused with status {}", response.status));
}

Task<void> TunnelClient::ping(Context context, std::string name, http::Endpoint endpoint) {
  http::Node node = addresses_.credentials();
  node.endpoint = std::move(endpoint);
  const Tunnelled call{.door = Door::ping, .head = {"GET"}};
  GODWIT_CO_TRY(const http::Response response, co_await open_at(context, node, call, nullptr));
  GODWIT_CO_TRY(const std::string clock, co_await read_all(*response.body, kKiB));
  if (response.status == 200) co_return permits_.record_clock(name, clock);
  co_return fail(Code::unavailable,
                 fmt::format("{} responded with status {}", name, response.status));
}

Task<http::Response> TunnelClient::send(const Context& context, http::Request& request) {
  const Tunnelled call{
      Door::shards, request.endpoint.port, {request.method, request.target}, request.body_size};
  co_return co_await open(context, call, request.body, kOwnerPatience);
}

Task<void> TunnelClient::close() {
  GODWIT_CO_CHECK(co_await transport_.close());
  if (client_) GODWIT_CO_CHECK(co_await client_->close());
  co_return Result<void>();
}

}  // namespace godwit::peers

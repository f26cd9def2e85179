#include "daemon/service/scopes.h"

#include <fmt/format.h>

#include <algorithm>

#include "daemon/common/serve.h"
#include "daemon/service/forwarding.h"
#include "daemon/service/service.h"
#include "daemon/service/shapes.h"
#include "http/url.h"

namespace godwit::daemon {
namespace {

/// Returns a text from the path, the body or the query, or "".
std::string parameter_of(const Call& call, const std::string& name) {
  if (call.path.contains(name)) return call.path.at(name);
  return call.body.contains(name) ? field(call, name) : call.argument(name);
}

Shard shards_of(const Call& call) { return {.count = call.service.config().layout.shards}; }

/// Reads the JSON response of another node.
Task<Reply> read_reply(Task<http::Response> sending) {
  constexpr Bytes kMaxSize = 64 * kMiB;
  GODWIT_CO_TRY(const http::Response response, co_await std::move(sending));
  auto text = co_await read_all(*response.body, kMaxSize);
  if (!text) co_return fail(std::move(text).error().with(Outcome::unknown));
  Reply reply{.status = response.status};
  for (const char* const name : {"Location", "Retry-After"}) {
    if (const auto value = response.headers.find(name))
      reply.headers.set(name, std::string(*value));
  }
  if (reply.status == 204) co_return reply;
  reply.body = Json::parse(*text, nullptr, false);
  if (reply.body.is_object()) co_return reply;
  co_return fail(Code::unavailable, fmt::format("a node responded with status {}", reply.status));
}

Task<Reply> at_owner(const Call& call, const Route& route, std::uint32_t index) {
  peers::TunnelClient& tunnels = call.service.router().tunnels();
  peers::Tunnelled request{peers::Door::api, index, call.exchange.head(),
                           call.exchange.body_size()};
  http::Headers& headers = request.head.headers;
  const bool is_stream = route.input == Input::bytes || call.path.contains("key");
  if (!is_stream) headers = {};
  headers.remove("Authorization");
  headers.set("X-Request-Id", call.id);
  headers.set(kCallerHeader, http::uri_encode(call.caller, http::Slash::keep));
  if (is_stream) {
    GODWIT_CO_TRY(const unsigned status, co_await tunnels.relay(call.exchange, request));
    co_return Reply{.status = status, .sent = true};
  }
  const std::string text = call.body.is_null() ? "" : dump(call.body);
  ViewBody body(as_bytes(text));
  request.head.target = target_of(call);
  request.body_size = text.size();
  const Context context(call.service.world());
  co_return co_await read_reply(
      tunnels.open(context, request, text.empty() ? nullptr : &body, peers::kOwnerPatience));
}

}  // namespace

Task<Reply> run_in_scope(Call& call, const Route& route) {
  if (call.service.has_only_shard()) {
    call.shard = call.service.shard(0);
    return dispatch(call, route);
  }
  if (route.scope != nullptr) return route.scope(call, route);
  const bool stays_here =
      route.placement == nullptr || (route.placement == at_this_node && !call.query.contains("at"));
  if (stays_here) return route.handler(call);
  // Only an open shard has links to the other regions.
  return call.service.shards().empty() ? in_first_shard(call, route) : in_this_process(call, route);
}

Task<Reply> in_this_process(Call& call, const Route& route) {
  if (const auto shards = call.service.shards(); !shards.empty()) call.shard = shards.front();
  return dispatch(call, route);
}

Task<Reply> in_shard(Call call, const Route& route, std::uint32_t index) {
  GODWIT_ASSERT(index < shards_of(call).count);
  // A tunnel also ties a request for one of this node's own shards to a single tenure.
  if (!call.service.has_fixed_shards()) co_return co_await at_owner(call, route, index);
  call.shard = call.service.shard(index);
  co_return co_await dispatch(call, route);
}

Task<Reply> in_shard_of_bucket(Call& call, const Route& route) {
  const auto& s3 = call.service.config().s3;
  const std::string bucket = parameter_of(call, call.path.contains("bucket") ? "bucket" : "name");
  return in_shard(call, route, s3 ? s3->gateway.shard_of(bucket, shards_of(call).count) : 0);
}

Task<Reply> in_shard_of_key(Call& call, const Route& route) {
  return in_shard(call, route, shards_of(call).index_of(parameter_of(call, "key")));
}

Task<Reply> in_first_shard(Call& call, const Route& route) { return in_shard(call, route, 0); }

asio::awaitable<std::vector<Reply>> replies_of_all_shards(Call& call, const Route& route) {
  const auto ask = [&](std::uint32_t index) { return in_shard(call, route, index); };
  auto results = co_await node::ask_each<Reply>(call.service.world(), shards_of(call).count, ask);
  std::vector<Reply> replies;
  for (Result<Reply>& result : results) replies.push_back(reply_of(std::move(result), call.id));
  co_return replies;
}

Task<Reply> in_every_shard(Call& call, const Route& route) {
  const std::vector<Reply> replies = co_await replies_of_all_shards(call, route);
  co_return *std::ranges::max_element(replies, {}, &Reply::status);
}

}  // namespace godwit::daemon

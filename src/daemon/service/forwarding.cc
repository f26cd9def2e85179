#include "daemon/service/forwarding.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "daemon/service/service.h"
#include "http/inlet.h"
#include "http/url.h"
#include "node/threads/stop_scope.h"

namespace godwit::daemon {
namespace {

/// Returns the envelope of `call`, whose route names the client for the receiver's logs.
http::Envelope envelope_of(const Call& call, const GroupConfig& group) {
  const http::RequestHead& head = call.exchange.head();
  http::Envelope envelope{
      .head = {.method = head.method, .target = target_of(call), .peer = head.peer},
      .route = caller_via(call.caller, group)};
  envelope.head.headers.set("X-Request-Id", call.id);
  return envelope;
}

Result<Reply> decode_reply(const std::string& text) {
  Json json = Json::parse(text, nullptr, false);
  const bool is_valid = json.is_object() && json["status"].is_number_unsigned() &&
                        json["status"] >= 200 && json["status"] < 600 &&
                        (json["body"].is_object() || json["status"] == 204);
  if (!is_valid) return fail(Error(Code::corrupted, "malformed response").with(Outcome::unknown));
  Reply reply{.status = json["status"].get<unsigned>()};
  reply.body = std::move(json["body"]);
  return reply;
}

std::string first_local_store(const GroupConfig& config) {
  const auto is_local = [](const StoreConfig& store) { return store.node.empty(); };
  return std::ranges::find_if(config.stores, is_local)->name;
}

Task<Reply> try_forward(const Call& call, const NodeRef& node) {
  GODWIT_CO_TRY(ServedGroup * group, groups_of(call).find(node.group));
  const http::Envelope envelope = envelope_of(call, *group->config);
  const std::string body = call.body.is_null() ? "" : dump(call.body);
  const std::shared_ptr<WritePermit> permit = call.exchange.permit();
  GODWIT_CO_TRY(const std::string response,
                co_await group->host->call(send_to_node, node.store, envelope, body, permit,
                                           Duration(), std::stop_token()));
  co_return decode_reply(response);
}

Task<std::string> execute_forwarded(Service& service, std::uint32_t shard, std::string group,
                                    std::string caller, http::Exchange& exchange) {
  const std::shared_ptr<ServedShard> served = service.shard(shard);
  if (!service.is_ready() || !served || !served->is_open())
    co_return fail(Code::unavailable, "the node is starting or stopping");
  co_return co_await serve_forwarded(service, shard, exchange, group, caller);
}

/// Takes a request from the thread of `engine`, on which this function runs, to the main loop.
Task<std::string> receive_forwarded(Service& service, std::uint32_t shard, World& engine,
                                    std::string group, http::EnvelopeExchange& request) {
  Result<std::string> response;
  const http::Handler execute = [&](http::Exchange& exchange) {
    return store_result(execute_forwarded(service, shard, group, request.route(), exchange),
                        response);
  };
  co_await http::serve_on(service.world(), execute, engine, request);
  co_return response;
}

/// Returns the configs of the call's group, or of all open groups if the call names none.
std::vector<const GroupConfig*> groups_in_scope(const Call& call) {
  const std::string only =
      call.path.contains("group") ? call.path.at("group") : call.argument("group");
  std::vector<const GroupConfig*> configs;
  for (const auto& [name, group] : groups_of(call).all()) {
    if (group.host && (only.empty() || only == name)) configs.push_back(group.config.get());
  }
  return configs;
}

/// Returns the node that `at` names as STORE or GROUP/STORE, or nullopt for this node.
Result<std::optional<NodeRef>> find_node(const Call& call, const std::string& at) {
  std::vector<std::optional<NodeRef>> matches;
  for (const GroupConfig* const group : groups_in_scope(call)) {
    for (const StoreConfig& store : group->stores) {
      const NodeRef node{.group = group->name, .store = store.name};
      if (at != node.store && at != node.text()) continue;
      matches.push_back(store.node.empty() ? std::nullopt : std::optional(node));
    }
  }
  if (matches.size() == 1) return matches.front();
  if (matches.empty())
    return fail(Code::not_found, fmt::format("'at': there is no store '{}'", at));
  return fail(
      Error(Code::invalid_argument, fmt::format("'at': several groups have a store '{}'", at))
          .with_hint("use GROUP/STORE"));
}

}  // namespace

std::string target_of(const Call& call) {
  const std::string& original = call.exchange.head().target;
  std::string target = original.substr(0, original.find('?'));
  for (char separator = '?'; const auto& [name, value] : call.query)
    target += fmt::format("{}{}={}", std::exchange(separator, '&'), name,
                          http::uri_encode(value, http::Slash::keep));
  return target;
}

std::string own_store(Service& service, const std::string& group) {
  return first_local_store(*service.groups().all().at(group).config);
}

std::string caller_via(const std::string& caller, const GroupConfig& group) {
  return fmt::format("{} via {}", caller, first_local_store(group));
}

Task<std::string> send_to_node(node::Session& session, const std::string& store,
                               const http::Envelope& envelope, const std::string& body,
                               const std::shared_ptr<WritePermit>& permit, Duration timeout,
                               const std::stop_token& stop) {
  const node::StopScope scope(session.streaming_context(timeout, "forward").with_permit(permit),
                              stop);
  co_return co_await session.admin().other_nodes().send(scope.context(), store, envelope, body);
}

std::vector<std::string> other_nodes_of(const GroupConfig& group) {
  std::vector<std::string> stores;
  std::set<std::string> urls;
  for (const StoreConfig& store : group.remote_stores()) {
    if (urls.insert(store.node).second) stores.push_back(store.name);
  }
  return stores;
}

std::vector<OtherNode> other_nodes(const Call& call) {
  std::vector<OtherNode> nodes;
  const config::Config& config = call.service.config();
  if (!config.layout.shared_stores.empty()) {
    for (const auto& [name, url] : config.layout.nodes) {
      if (name != config.node.name) nodes.push_back({name, ""});
    }
    return nodes;
  }
  for (const auto& [name, group] : call.service.groups().all()) {
    if (call.path.contains("group") && call.path.at("group") != name) continue;
    for (const std::string& store : other_nodes_of(*group.config)) nodes.push_back({store, name});
  }
  return nodes;
}

Task<Reply> at_store(Call& call, Handler handler, std::string store) {
  // The handler reports an unknown store.
  const std::optional<NodeRef> node = find_node(call, store).value_or(std::nullopt);
  if (!node) co_return co_await handler(call);
  Result<Reply> reply = co_await try_forward(call, *node);
  if (reply) co_return reply;
  co_return error_reply(std::move(reply).error().with_context("the node of " + node->store),
                        call.id);
}

Task<Reply> at_this_node(Call& call, Handler handler) { return handler(call); }

Task<Reply> at_primary(Call& call, Handler handler) {
  GODWIT_CO_TRY(ServedGroup * group, find_group(call));
  if (group->config->remote_stores().empty()) co_return co_await handler(call);
  GODWIT_CO_TRY(const GroupStatus status, co_await group->host->status());
  co_return co_await at_store(call, handler, status.primary);
}

Task<Reply> at_target(Call& call, Handler handler) {
  return at_store(call, handler, call.path.at("target"));
}

Task<Reply> dispatch(Call& call, const Route& route) {
  if (route.placement == nullptr || !call.via_group.empty()) co_return co_await route.handler(call);
  const std::string at = call.argument("at");
  if (at.empty()) co_return co_await route.placement(call, route.handler);
  if (at == "all" && route.at_all != nullptr) co_return co_await route.at_all(call, route.handler);
  GODWIT_CO_CHECK(find_node(call, at));
  co_return co_await at_store(call, route.handler, at);
}

Task<void> accept_forwarded(Service& service, ServedShard& shard) {
  for (const auto& entry : shard.groups().all()) {
    if (!entry.second.host) continue;
    const auto install = [&](node::Session& session) -> Result<void> {
      session.admin().other_nodes().set_handler(
          std::bind_front(receive_forwarded, std::ref(service), shard.shard().index,
                          std::ref(session.world()), entry.first));
      return {};
    };
    GODWIT_CO_CHECK(co_await entry.second.host->call(install));
  }
  co_return Result<void>();
}

}  // namespace godwit::daemon

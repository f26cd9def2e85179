#include "daemon/service/dispatcher.h"

#include <fmt/format.h>

#include "base/checksum.h"
#include "base/version.h"
#include "daemon/service/service.h"
#include "http/url.h"
#include "node/threads/stop_scope.h"

namespace godwit::daemon {
namespace {

constexpr const char* kOriginHeader = "X-Godwit-Origin";

/// The body of a response: an error, or else the encoded value.
using EncodedResult = std::pair<std::optional<Error>, std::string>;

Result<std::string> result_in(const std::string& response) {
  GODWIT_TRY(EncodedResult result, codec::decode<EncodedResult>(response));
  if (result.first) return fail(*std::move(result.first));
  return std::move(result.second);
}

/// A call as an HTTP request. Tunnels and links may repeat a GET, and give a POST a permit.
struct CallRequest {
  CallRequest(const CallOrigin& origin, node::EncodedCall call)
      : is_write(call.info.kind == node::CallKind::write),
        head{.method = is_write ? "POST" : "GET",
             .target = fmt::format("{}{}", kShardCallPath, call.info.name),
             .peer = origin.address} {
    head.headers.set(kOriginHeader, to_base64(as_bytes(codec::encode(origin))));
    head.headers.set("X-Request-Id", origin.request_id);
    if (is_write) {
      body = std::move(call.arguments);
    } else {
      head.headers.set(http::kArgumentsHeader, to_base64(as_bytes(call.arguments)));
    }
  }

  /// Sends the call through a tunnel, which `open` opens, and returns the encoded value.
  Task<std::string> through_tunnel(
      peers::Door door, std::uint32_t shard,
      std::function<Task<http::Response>(const peers::Tunnelled&, Body*)> open) const {
    const peers::Tunnelled tunnelled{door, shard, head, body.size()};
    ViewBody bytes(as_bytes(body));
    GODWIT_CO_TRY(const http::Response response,
                  co_await open(tunnelled, body.empty() ? nullptr : &bytes));
    auto text = co_await read_all(*response.body, codec::kMaxFrameSize);
    const Outcome outcome = is_write ? Outcome::unknown : Outcome::not_applied;
    if (!text) co_return fail(std::move(text).error().with(outcome));
    if (response.status == 200) co_return result_in(*text);
    co_return fail(Code::unavailable,
                   fmt::format("a node responded with status {}", response.status));
  }

  bool is_write;
  http::RequestHead head;
  std::string body;
};

/// Returns nullopt for an entry of an `EventRecord` whose type this release does not know.
std::optional<Event> parse_saved_event(Json saved) {
  const auto text = [&saved](const char* name) {
    return saved[name].is_string() ? saved[name].get<std::string>() : "";
  };
  const auto type = parse_enum<EventType>("event", text("event"));
  if (!type || !saved["at_ms"].is_number()) return std::nullopt;
  return Event{.number = saved["number"].get<std::uint64_t>(),
               .type = *type,
               .at = WallTime(std::chrono::milliseconds(saved["at_ms"].get<std::int64_t>())),
               .target = text("target"),
               .key = text("key"),
               .message = text("message"),
               .failed = saved["failed"] == true,
               .problem = text("problem")};
}

std::vector<Event> events_in(const EventRecord& record) {
  std::vector<Event> all;
  for (const Json& saved : record.all()) {
    if (auto event = parse_saved_event(saved)) all.push_back(*std::move(event));
  }
  return all;
}

Task<std::optional<objects::Bucket>> find_restored_bucket(objects::Registry& registry,
                                                          const ShardCall& call,
                                                          const std::string& key) {
  const std::string name = registry.config().bucket_of(call.origin.group, key);
  GODWIT_CO_TRY(const auto settings, to_result(co_await registry.buckets().settings(name)));
  GODWIT_CO_CHECK(registry.buckets().check_group(name, call.origin.group));
  if (!settings || !(settings->encrypts || settings->notifications)) co_return std::nullopt;
  GODWIT_CO_TRY(objects::Bucket bucket,
                to_result(co_await registry.buckets().find(name, call.origin.request_id)));
  bucket.context = bucket.context.with_permit(call.permit);
  co_return bucket;
}

using SessionWork = std::function<Task<std::string>(node::Call&)>;

/// Runs `work` on the thread of the call's group.
Task<std::string> in_session(const ShardCall& call, SessionWork work) {
  GODWIT_CO_TRY(ServedGroup* const group, call.group());
  objects::FindBucket find;
  if (S3Endpoint* const s3 = call.shard.s3())
    find = [s3, &call](const std::string& key) {
      return s3->call(find_restored_bucket, call, key);
    };
  const auto run = [&](node::Session& session) -> Task<std::string> {
    const Context context = session.streaming_context({}, call.origin.request_id);
    const node::StopScope scope(context.with_permit(call.permit), call.stop);
    node::Call local{.session = session,
                     .server = group->host->library_calls(),
                     .context = scope.context(),
                     .find_bucket = find,
                     .saved_events = [group] { return events_in(*group->record); }};
    co_return co_await work(local);
  };
  co_return co_await group->host->call(run);
}

/// Runs `function` in one shard of this node.
template <auto function>
Task<std::string> run_here(ShardCall& call, const std::string& arguments) {
  const auto run_at = [&arguments](auto& place) {
    return node::run_encoded<function>(arguments, [&place](const auto&... each) {
      return node::deferred(function, place, each...);
    });
  };
  if constexpr (std::same_as<typename node::CallType<function>::Place, ShardCall>) {
    return run_at(call);
  } else {
    return in_session(call, run_at);
  }
}

/// The link of an open group to the node of one of its stores.
struct NodeLinkRef {
  node::Host& host;
  std::shared_ptr<const GroupConfig> config;
  std::string store;
  Duration timeout{};  ///< 0 leaves the limit to the other node
};

Task<std::string> send_over_link(NodeLinkRef link, const CallOrigin& origin, node::EncodedCall call,
                                 std::shared_ptr<WritePermit> permit, std::stop_token stop) {
  const CallRequest request(origin, std::move(call));
  const http::Envelope envelope{.head = request.head,
                                .route = caller_via(origin.caller, *link.config)};
  auto response = co_await link.host.call(send_to_node, link.store, envelope, request.body, permit,
                                          link.timeout, stop);
  if (response) co_return result_in(*response);
  co_return fail(std::move(response).error().with_context("the node of " + link.store));
}

/// Carries one shard's call to the nodes that its scope chooses (node/calls/node_scopes.h).
class ShardNodes {
 public:
  /// `group` must be open. A `timeout` of 0 leaves the limit to the other node.
  ShardNodes(ShardCall& call, const ServedGroup& group, Duration timeout)
      : call_(call), host_(*group.host), config_(group.config), timeout_(timeout) {}

  [[nodiscard]] World& world() const { return call_.world; }
  [[nodiscard]] bool has_primary() const { return config_->topology == Topology::primary_replica; }
  [[nodiscard]] std::vector<std::string> others() const { return other_nodes_of(*config_); }
  /// Runs the call here unless another node serves `store`.
  template <auto function, class... Args>
  [[nodiscard]] Task<node::ValueOf<function>> ask(const std::string& store,
                                                  const Args&... args) const {
    return node::decoded<node::ValueOf<function>>(
        send(store, shard_calls::kDaemonCalls.encode<function>(args...), run_here<function>));
  }

 private:
  Task<std::string> send(std::string store, node::EncodedCall encoded,
                         Task<std::string> (*here)(ShardCall&, const std::string&)) const {
    const StoreConfig* const found = config_->find_store(store);
    if (found == nullptr || found->node.empty()) co_return co_await here(call_, encoded.arguments);
    co_return co_await send_over_link({host_, config_, std::move(store), timeout_}, call_.origin,
                                      std::move(encoded), call_.permit, call_.stop);
  }

  ShardCall& call_;
  node::Host& host_;
  const std::shared_ptr<const GroupConfig> config_;
  const Duration timeout_;
};

/// Runs the call of the row `R` in one shard, at the nodes of its scope.
template <class R>
Task<std::string> run_at_nodes(ShardCall& call, const std::string& arguments) {
  if constexpr (R::kSpansNodes) {
    const Result<ServedGroup*> group = call.group();
    if (call.origin.spans_nodes && group && !(*group)->config->remote_stores().empty()) {
      Duration timeout{};
      if constexpr (requires { R::Nodes::kTimeout; }) timeout = R::Nodes::kTimeout;
      return node::run_encoded<R::kFunction>(
          arguments, [nodes = ShardNodes(call, **group, timeout)](const auto&... each) {
            return R::Nodes::template run<R::kFunction>(nodes, each...);
          });
    }
  }
  return run_here<R::kFunction>(call, arguments);
}

template <auto function>
Task<std::string> run_in_process(NodeCall& call, const std::string& arguments) {
  return node::run_encoded<function>(
      arguments, [&call](const auto&... each) { return function(call, each...); });
}

/// Has either `run` or `run_for_node`.
struct RowHandler {
  node::CallInfo info;
  bool spans_nodes = false;
  Task<std::string> (*run)(ShardCall&, const std::string& arguments) = nullptr;
  Task<std::string> (*run_for_node)(NodeCall&, const std::string& arguments) = nullptr;
};

Result<RowHandler> find_row(std::string_view name) {
  static const auto handlers = shard_calls::kDaemonCalls.map(
      []<class R>(const R& row) { return RowHandler{row, R::kSpansNodes, run_at_nodes<R>}; });
  static const auto of_nodes = node_calls::kNodeCalls.map([]<class R>(const R& row) {
    return RowHandler{row, R::kSpansNodes, nullptr, run_in_process<R::kFunction>};
  });
  for (const auto table : {std::span<const RowHandler>(handlers), {of_nodes}}) {
    for (const RowHandler& handler : table) {
      if (handler.info.name == name) return handler;
    }
  }
  return fail(Error(Code::unsupported,
                    fmt::format("a node runs godwit {}, which lacks the call '{}'", kVersion, name))
                  .with_hint("finish the upgrade of the nodes"));
}

Task<std::string> run_in_shard(ShardCall call, node::EncodedCall encoded) {
  GODWIT_CO_TRY(const RowHandler handler, find_row(encoded.info.name));
  co_return co_await handler.run(call, encoded.arguments);
}

Task<std::string> run_received(const Call& request) {
  const http::RequestHead& head = request.exchange.head();
  const auto header = [&head](const char* name) {
    return head.headers.find(name).and_then(from_base64).value_or("");
  };
  const Error forbidden(Code::unsupported, head.target + " cannot be forwarded to this node");
  if (!head.target.starts_with(kShardCallPath)) co_return fail(forbidden);
  GODWIT_CO_TRY(const RowHandler handler, find_row(head.target.substr(kShardCallPath.size())));
  GODWIT_CO_TRY(CallOrigin origin, codec::decode<CallOrigin>(header(kOriginHeader)));
  const bool is_write = handler.info.kind == node::CallKind::write;
  // From another region, a group's node token authorizes only the calls that span nodes, and only
  // for that group. Such a call travels no further.
  const bool is_remote = !request.via_group.empty();
  if (is_write != (head.method == "POST") || (handler.run != nullptr && !request.shard) ||
      (is_remote && (!handler.spans_nodes || origin.group != request.via_group)))
    co_return fail(forbidden);
  if (is_remote) origin.spans_nodes = false;
  std::string arguments = header(http::kArgumentsHeader);
  if (is_write && request.exchange.body_size() != 0U) {
    GODWIT_CO_TRY(arguments, co_await request.exchange.read_body(codec::kMaxFrameSize));
  }
  if (handler.run == nullptr) {
    NodeCall call{request.service, origin};
    co_return co_await handler.run_for_node(call, arguments);
  }
  std::stop_source stop;
  const CancelRegistration if_abandoned =
      request.exchange.abandoned().on_cancel([&stop] { stop.request_stop(); });
  ShardCall call{request.service.world(), *request.shard, origin, request.exchange.permit(),
                 stop.get_token()};
  co_return co_await handler.run(call, arguments);
}

}  // namespace

CallOrigin origin_of(const Call& call) {
  const std::string at = call.argument("at");
  return {.group = call.path.contains("group") ? call.path.at("group") : "",
          .request_id = call.id,
          .caller = call.caller,
          .address = call.exchange.head().peer,
          .spans_nodes = call.via_group.empty() && (at.empty() || at == "all")};
}

Dispatcher::Dispatcher(Service& service, CallOrigin origin, CancelToken cancel)
    : service_(service),
      origin_(std::move(origin)),
      context_(Context(service.world()).with_cancel(std::move(cancel))) {}

Dispatcher::Dispatcher(const Call& call) : Dispatcher(call.service, origin_of(call)) {
  permit_ = call.exchange.permit();
}

Dispatcher Dispatcher::within(Duration timeout) const {
  Dispatcher limited = *this;
  limited.context_ = context_.with_timeout(timeout);
  limited.patience_ = {};
  return limited;
}

std::uint32_t Dispatcher::count() const { return service_.config().layout.shards; }

Task<std::string> Dispatcher::send(std::uint32_t index, node::EncodedCall call) const {
  if (service_.has_fixed_shards()) {
    const ShardCall local{world(), *service_.shard(index), origin_, permit_};
    co_return co_await run_in_shard(local, std::move(call));
  }
  const CallRequest request(origin_, std::move(call));
  const Context context = context_.with_permit(permit_);
  const auto open = [&](const peers::Tunnelled& tunnelled, Body* body) {
    return service_.router().tunnels().open(context, tunnelled, body, patience_);
  };
  co_return co_await request.through_tunnel(peers::Door::api, index, open);
}

Task<std::string> Dispatcher::send(OtherNode other, node::EncodedCall call) const {
  CallOrigin origin = origin_;
  if (!other.group.empty()) {
    origin.group = other.group;
    GODWIT_CO_TRY(ServedGroup* const group, service_.groups().find(other.group));
    NodeLinkRef link{*group->host, group->config, other.name};
    if (context_.deadline() != kNoDeadline)
      link.timeout = std::max(context_.deadline() - world().mono_now(), Duration(1));
    co_return co_await send_over_link(link, origin, std::move(call), permit_, {});
  }
  const auto& urls = service_.config().layout.nodes;
  if (!urls.contains(other.name)) co_return fail(Code::not_found, "the node has left [nodes]");
  GODWIT_CO_TRY(const http::Url url, http::parse_url(urls.at(other.name)));
  http::Node address = service_.router().addresses().credentials();
  address.endpoint = url.endpoint;
  const Context limited = context_.with_timeout(peers::kOwnerPatience);
  const auto open = [&](const peers::Tunnelled& tunnelled, Body* body) {
    return service_.router().tunnels().open_at(limited, address, tunnelled, body);
  };
  const CallRequest request(origin, std::move(call));
  co_return co_await request.through_tunnel(peers::Door::node, 0, open);
}

Task<std::string> run_for_library(const Call& request, node::EncodedCall call,
                                  std::shared_ptr<WritePermit> permit, std::stop_token stop) {
  const ShardCall local{request.service.world(), *request.shard, origin_of(request),
                        std::move(permit), std::move(stop)};
  co_return co_await run_in_shard(local, std::move(call));
}

asio::awaitable<std::string> answer_shard_call(const Call& request) {
  const MonoTime began = request.service.world().mono_now();
  Result<std::string> result = co_await run_received(request);
  // The client's node logs the reads, which every status would otherwise add to all nodes' logs.
  if (const http::RequestHead& head = request.exchange.head();
      !request.via_group.empty() && head.method != "GET")
    log_forwarded(request, "POST " + head.target, result ? 200 : status_of(result.error().code()),
                  began);
  co_return codec::encode(result ? EncodedResult(std::nullopt, *std::move(result))
                                 : EncodedResult(result.error(), ""));
}

asio::awaitable<void> respond_to_call(const Call& request) {
  http::ServerResponse response;
  response.body = co_await answer_shard_call(request);
  std::ignore =
      co_await request.exchange.respond(std::move(response));  // the caller reports a loss
}

}  // namespace godwit::daemon

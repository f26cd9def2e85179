#include "peers/remote_node.h"

#include <algorithm>
#include <utility>

#include "world/trace.h"

namespace godwit::peers {
namespace {

/// Serializes `call` with a shortened timeout, so that the primary responds before our deadline.
std::string encode_call(const Context& context, Forwarded call) {
  constexpr Duration kResponseAllowance = std::chrono::milliseconds(500);
  if (context.deadline() != kNoDeadline) {
    const Duration remaining = context.deadline() - context.world().mono_now();
    call.timeout = std::max(remaining - std::min(remaining / 4, kResponseAllowance), Duration(1));
  }
  return encode(call);
}

/// Sends a put, delete or upload completion, and returns the serialized WriteResult.
Task<std::string> send_write(const Context& context, const http::RpcClient& node, Forwarded call,
                             transfer::PrefetchedBody* body) {
  std::string name = body == nullptr ? "remove" : "put";
  std::string uploaded;
  std::string_view buffered;
  if (body != nullptr) {
    call.s3_etag = body->rest.s3_etag;
    call.etag = body->rest.etag;
    buffered = body->begun;
  }
  const std::string arguments = encode_call(context, std::move(call));
  if (body != nullptr && body->rest.uploaded != nullptr) {
    name = "complete";
    buffered = uploaded = encode(*body->rest.uploaded);
  } else if (body != nullptr && !body->is_whole) {
    ChainedBody bytes(as_bytes(body->begun), *body->rest.body);
    const Bytes size = body->rest.size.value_or(http::kUnknownSize);
    co_return co_await node.send(context, name, arguments, bytes, size);
  }
  ViewBody bytes(as_bytes(buffered));
  co_return co_await node.send(context, name, arguments, bytes, buffered.size());
}

}  // namespace

RemoteNode::RemoteNode(const Transports& transports, const RemoteOptions& options, RemotePeer& peer)
    : peer_(peer),
      heartbeats_(transports.nodes, options.node, options.calls() + "primary/",
                  http::Lane::control),
      calls_(transports.forwarded, options.node, options.calls() + "primary/"),
      urgent_calls_(transports.forwarded, options.node, options.calls() + "primary/",
                    http::Lane::second) {}

void RemoteNode::set_token(const std::string& token) {
  heartbeats_.set_token(token);
  calls_.set_token(token);
  urgent_calls_.set_token(token);
}

Task<primary::Heartbeat> RemoteNode::exchange(const Context& context,
                                              const primary::Heartbeat& own) {
  refuses_ = false;
  if (peer_.refusal()) co_return fail(Error(*peer_.refusal()));
  auto response = co_await ask<primary::Heartbeat>(context, heartbeats_, "heartbeat", encode(own));
  refuses_ = !response && response.error().reason() == Reason::connection_refused;
  if (!response) peer_.record_refusal(response.error());
  co_return response;
}

Task<void> RemoteNode::probe_candidate(const Context& context) {
  return ask<void>(context, urgent_calls_, "probe", encode_call(context, {.holder = peer_.name()}));
}

Task<primary::WriteAttempt> RemoteNode::write(const Context& context, const GroupState& state,
                                              ClockReading deadline, replica::ClientWrite& write) {
  // Name every member, so that a new member cannot be forgotten. The primary sets the others.
  const auto& [key, operation, options, replaced, guard, keeps_replaced, overwrite] = write;
  Forwarded call{.state = state,
                 .key = key,
                 .write = options,
                 .replaced = replaced,
                 .deadline = deadline,
                 .keeps_replaced = keeps_replaced};
  if (const auto* const own = std::get_if<replica::DeleteVersion>(&operation))
    call.delete_version = *own;
  if (const auto* const own = std::get_if<replica::SetLock>(&operation)) call.set_lock = *own;
  if (const auto* const own = std::get_if<replica::CreateBucket>(&operation))
    call.create_bucket = *own;
  if (const auto* const own = std::get_if<replica::DeleteBucket>(&operation)) {
    call.deletes_bucket = true;
    call.must_lack_settings = own->must_lack_settings;
  }
  const StageTimer stage(context, StageKind::forward, peer_.name());
  GODWIT_CO_TRY(const std::string response,
                co_await send_write(context, calls_, call, write.body()));
  Result<WriteResult> result = decode<WriteResult>(response);
  if (!result) co_return fail(std::move(result).error().with(Outcome::unknown));
  const bool is_applied = !result->error || result->error->outcome() == Outcome::applied;
  if (is_applied && write.options.receipt != nullptr) *write.options.receipt = result->receipt;
  write.replaced.join(result->replaced);
  primary::WriteAttempt attempt{.result = std::move(result->receipt),
                                .should_retry = result->should_retry};
  if (result->error) attempt.result = fail(*std::move(result->error));
  co_return attempt;
}

Task<group::ReadResult> RemoteNode::get(const Context& context, const GroupState& state,
                                        const std::string& key, const ReadOptions& options) {
  const std::string arguments = encode_call(context, {.state = state, .key = key, .read = options});
  const StageTimer stage(context, StageKind::forward, peer_.name());
  GODWIT_CO_TRY(http::Response response, co_await calls_.begin(context, "get", arguments));
  GODWIT_CO_TRY(Head head, decode<Head>(object_head(response)));
  GetResult object{.info = std::move(head.info), .body = std::move(response.body)};
  co_return group::ReadResult{std::move(object), std::move(head.version), std::move(head.from)};
}

Task<Head> RemoteNode::head(const Context& context, const GroupState& state, const std::string& key,
                            const ReadOptions& options) {
  return as_stage(context, StageKind::forward, peer_.name(), {},
                  ask<Head>(context, calls_, "head",
                            encode_call(context, {.state = state, .key = key, .read = options})));
}

Task<primary::NewestRecord> RemoteNode::newest(const Context& context, const GroupState& state,
                                               const std::string& key) {
  const std::string arguments = encode_call(context, {.state = state, .key = key});
  const StageTimer stage(context, StageKind::forward, peer_.name(), "newest");
  GODWIT_CO_TRY(Newest newest, co_await ask<Newest>(context, calls_, "newest", arguments));
  co_return std::move(newest.record);
}

Task<group::RecordChanges> RemoteNode::record_changes(const Context& context,
                                                      const GroupState& state,
                                                      const group::RecordQuery& query) {
  return ask<group::RecordChanges>(context, urgent_calls_, "records",
                                   encode_call(context, {.state = state, .records = query}));
}

Task<primary::FeedProgress> RemoteNode::progress(const Context& context, const GroupState& state,
                                                 const std::string& holder) {
  return as_stage(
      context, StageKind::forward, peer_.name(), "progress",
      ask<primary::FeedProgress>(context, urgent_calls_, "progress",
                                 encode_call(context, {.state = state, .holder = holder})));
}

Task<std::vector<ListEntry>> RemoteNode::list(const Context& context, const GroupState& state,
                                              const ListOptions& range) {
  return as_stage(
      context, StageKind::forward, peer_.name(), {},
      ask<std::vector<ListEntry>>(context, calls_, "list",
                                  encode_call(context, {.state = state, .list = range})));
}

Task<MoveReport> RemoteNode::move_primary(const Context& context, const GroupState& state,
                                          const MoveOptions& options) {
  return ask<MoveReport>(context, calls_, "move",
                         encode_call(context, {.state = state, .move = options}));
}

Task<std::unique_ptr<Body>> RemoteNode::request(const Context& context,
                                                primary::RequestEnvelope envelope,
                                                const group::WholeRequest& request) {
  envelope.head = request.head;
  const std::string arguments = encode(envelope);
  const Bytes size = request.size.value_or(http::kUnknownSize);
  const auto expect = request.is_streamed ? http::Expect::continue_100 : http::Expect::nothing;
  const StageTimer stage(context, StageKind::forward, peer_.name());
  GODWIT_CO_TRY(http::Response response,
                co_await calls_.stream(context, "request", arguments, request.body, size, expect));
  co_return std::move(response.body);
}

Task<void> RemoteNode::renew(const Context& context, primary::RequestEnvelope envelope) {
  return ask<void>(context, urgent_calls_, "renew", encode(envelope));
}

}  // namespace godwit::peers

#include "peers/remote_node.h"

#include <algorithm>
#include <utility>

#include "base/checksum.h"

namespace godwit::peers {
namespace {

/// The primary gives up a little earlier than the caller, so that its word on the outcome arrives.
std::string pack(const Context& context, Forwarded call) {
  constexpr Duration kWayBack = std::chrono::milliseconds(500);
  if (context.deadline() != kNoDeadline) {
    const Duration left = context.deadline() - context.world().mono_now();
    call.timeout = std::max(left - std::min(left / 4, kWayBack), Duration(1));
  }
  return encode(call);
}

}  // namespace

RemoteNode::RemoteNode(const Transports& transports, const RemoteOptions& options, RemotePeer& peer)
    : peer_(peer),
      // No heartbeat waits for a connection behind copies.
      heartbeats_(transports.nodes, options.node, options.calls() + "primary/", http::Lane::second),
      calls_(transports.forwarded, options.node, options.calls() + "primary/") {}

void RemoteNode::set_token(const std::string& token) {
  heartbeats_.set_token(token);
  calls_.set_token(token);
}

Task<topology::Heartbeat> RemoteNode::exchange(const Context& context,
                                               const topology::Heartbeat& own) {
  refuses_ = false;
  if (peer_.refusal()) co_return fail(Error(*peer_.refusal()));
  const std::string arguments = encode(own);
  auto answer = co_await heartbeats_.ask(context, "heartbeat", arguments);
  refuses_ = !answer && answer.error().hint() == http::kConnectionRefused;
  if (answer) co_return decode_heartbeat(*answer);
  peer_.note_refusal(answer.error());
  co_return std::unexpected(std::move(answer).error());
}

Task<Receipt> RemoteNode::write(const Context& context, const GroupState& state,
                                const topology::ClientWrite& write) {
  const std::string arguments =
      pack(context,
           {.state = state, .key = write.key, .write = write.options, .replaced = write.replaced});
  const std::string call = write.body == nullptr ? "remove" : "put";
  transfer::BegunBody nothing{.is_whole = true};
  transfer::BegunBody& body = write.body == nullptr ? nothing : *write.body;
  std::unique_ptr<Body> bytes = std::make_unique<ViewBody>(as_bytes(body.begun));
  if (!body.is_whole) bytes = std::make_unique<transfer::ChainedBody>(body);
  const Bytes size =
      body.is_whole ? body.begun.size() : body.rest.size.value_or(http::kUnknownSize);
  GODWIT_CO_TRY(const std::string answer,
                co_await calls_.send(context, call, arguments, *bytes, size));
  Result<WriteResult> result = decode_result(answer);
  if (!result) co_return fail(std::move(result).error().with(Outcome::unknown));
  const bool is_applied = !result->error || result->error->outcome() == Outcome::applied;
  if (is_applied && write.options.receipt != nullptr) *write.options.receipt = result->receipt;
  if (result->error) co_return fail(*std::move(result->error));
  co_return std::move(result->receipt);
}

Task<topology::Answer> RemoteNode::get(const Context& context, const GroupState& state,
                                       const std::string& key, const ReadOptions& options) {
  const std::string arguments = pack(context, {.state = state, .key = key, .read = options});
  GODWIT_CO_TRY(http::Response answer, co_await calls_.begin(context, "get", arguments));
  const auto packed = from_base64(answer.headers.find(kInfoHeader).value_or(""));
  GODWIT_CO_TRY(Head head, decode_head(packed.value_or("")));
  GetResult object{.info = std::move(head.info), .body = std::move(answer.body)};
  co_return topology::Answer{std::move(object), std::move(head.version), std::move(head.from)};
}

Task<Head> RemoteNode::head(const Context& context, const GroupState& state, const std::string& key,
                            const ReadOptions& options) {
  const std::string arguments = pack(context, {.state = state, .key = key, .read = options});
  GODWIT_CO_TRY(const std::string answer, co_await calls_.ask(context, "head", arguments));
  co_return decode_head(answer);
}

Task<topology::NewestRecord> RemoteNode::newest(const Context& context, const GroupState& state,
                                                const std::string& key) {
  const std::string arguments = pack(context, {.state = state, .key = key});
  GODWIT_CO_TRY(const std::string answer, co_await calls_.ask(context, "newest", arguments));
  if (answer.empty()) co_return std::nullopt;
  GODWIT_CO_TRY(catalog::Entry entry, catalog::decode_entry(answer));
  co_return std::move(entry.record);
}

Task<std::vector<ListEntry>> RemoteNode::list(const Context& context, const GroupState& state,
                                              const ListOptions& range) {
  const std::string arguments = pack(context, {.state = state, .list = range});
  GODWIT_CO_TRY(const std::string answer, co_await calls_.ask(context, "list", arguments));
  co_return decode_entries(answer);
}

Task<MoveReport> RemoteNode::move_primary(const Context& context, const GroupState& state,
                                          const MoveOptions& options) {
  const std::string arguments = pack(context, {.state = state, .move = options});
  GODWIT_CO_TRY(const std::string answer, co_await calls_.ask(context, "move", arguments));
  co_return decode_move(answer);
}

}  // namespace godwit::peers

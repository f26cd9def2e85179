#include "peers/primary_calls.h"

#include <fmt/format.h>

#include <utility>

#include "base/checksum.h"
#include "http/calls.h"
#include "peers/remote_store.h"
#include "peers/wire.h"
#include "replica/format/upload_state.h"
#include "transfer/attributes.h"
#include "world/tracer.h"

namespace godwit::peers {
namespace {

using primary::PrimaryReplica;

/// The request body of a forwarded put.
struct ForwardedBody final : Body {
  explicit ForwardedBody(http::Exchange& from)
      : exchange(from), is_reading(from.body_size() != 0U) {}

  Task<std::size_t> read(MutableByteSpan into) override {
    if (!is_reading) co_return 0;
    GODWIT_CO_TRY(const std::size_t count, co_await exchange.read(into));
    bytes_read += count;
    is_reading = count > 0 && bytes_read != exchange.body_size();
    co_return count;
  }

  http::Exchange& exchange;
  bool is_reading;
  Bytes bytes_read = 0;
};

/// Returns the kind of checksum that the sender could not know yet, which this node must compute.
transfer::ChecksumKind awaited_checksum(const WriteParams& options) {
  const auto attributes = transfer::Attributes::decode(options.attributes);
  return attributes.awaits_digest() ? attributes.kind : transfer::ChecksumKind::none;
}

/// Prepares the body of a put or of an upload completion. The result may refer to `uploaded`.
Task<transfer::PrefetchedBody> receive_body(const std::string& name, const Forwarded& call,
                                            http::Exchange& exchange,
                                            transfer::ChecksummedBody& bytes,
                                            transfer::Uploaded& uploaded) {
  transfer::Incoming incoming{&bytes, exchange.body_size(), call.s3_etag, call.etag};
  incoming.interrupt = [&exchange] { exchange.abort_body(); };
  incoming.digest = [&bytes] { return bytes.digest(); };
  if (name == "complete") {
    GODWIT_CO_TRY(const std::string text, co_await read_all(bytes, replica::kMaxUploadStateSize));
    GODWIT_CO_TRY(uploaded, decode<transfer::Uploaded>(text));
    incoming = {.size = uploaded.size(), .etag = uploaded.etag, .uploaded = &uploaded};
  }
  co_return co_await transfer::prefetch_body(incoming);
}

Task<std::string> serve_write(TracedRequest& request, PrimaryReplica& group,
                              const std::string& name, Forwarded& call, ForwardedBody& bytes) {
  const Context& context = request.context();
  WriteResult result;
  call.write.receipt = &result.receipt;
  group::ClientWrite write{.key = call.key,
                           .operation = replica::Delete(),
                           .options = call.write,
                           .replaced = call.replaced,
                           .keeps_replaced = call.keeps_replaced};
  if (call.delete_version) write.operation = *call.delete_version;
  if (call.set_lock) write.operation = *call.set_lock;
  if (call.create_bucket) write.operation = *call.create_bucket;
  if (call.deletes_bucket) write.operation = replica::DeleteBucket{call.must_lack_settings};
  transfer::Uploaded uploaded;
  transfer::ChecksummedBody hashed(context.world(), bytes, awaited_checksum(call.write));
  Result<transfer::PrefetchedBody> body;
  if (name != "remove") {
    body = co_await receive_body(name, call, bytes.exchange, hashed, uploaded);
    if (!body) {
      result.error = body.error();
      request.set_error(body.error());
      co_return encode(result);
    }
    write.operation = replica::Put{&*body};
  }
  const primary::WriteAttempt attempt =
      co_await group.write_forwarded(context, write, call.state.epoch, call.deadline);
  if (!attempt.result) result.error = attempt.result.error();
  if (result.error) request.set_error(*result.error);
  request.set_bytes(write.body() == nullptr ? 0
                                            : write.body()->rest.size.value_or(bytes.bytes_read));
  result.should_retry = attempt.should_retry;
  if (attempt.should_retry) result.replaced = std::move(write.replaced);
  co_return encode(result);
}

/// Reports that a write was not applied. A failure of the call would leave its outcome unknown.
Task<std::string> reject_write(Error error) {
  co_return encode(WriteResult{.error = std::move(error)});
}

Task<std::string> serve_query(const Context& context, PrimaryReplica& group,
                              const std::string& name, const Forwarded& call) {
  if (name == "head") co_return encoded(co_await group.head(context, call.key, call.read));
  if (name == "newest") {
    GODWIT_CO_TRY(auto record, co_await group.reads().newest(context, call.key));
    co_return encode(Newest{std::move(record)});
  }
  if (name == "records") co_return encoded(co_await group.record_changes(context, call.records));
  if (name == "progress") co_return encoded(co_await group.reads().progress(context, call.holder));
  if (name == "probe") co_return encoded(co_await group.probe_candidate(context, call.holder));
  if (name == "move") co_return encoded(co_await group.move_primary(context, call.move));
  const std::unique_ptr<Listing> listing = group.list(call.list, call.read);
  co_return encoded(co_await listing->next(context));
}

Task<std::string> with_error_traced(TracedRequest& request, Task<std::string> response) {
  co_return request.check(co_await std::move(response));
}

/// The timeouts of heartbeats and renewals are too short for the bytes of `http::serve_call`.
constexpr bool kSendsNoKeepAlive = true;

/// Returns true if a member claims the primary role, which has since moved to another node.
bool is_from_former_primary(const primary::Heartbeat& heartbeat, PrimaryReplica& group) {
  const auto& replicas = group.stores().replicas();
  return heartbeat.store == heartbeat.state.primary && heartbeat.store != group.primary() &&
         heartbeat.state.epoch < group.role().epoch() &&
         replicas.peer(heartbeat.store) != nullptr &&
         !are_siblings(replicas, heartbeat.store, group.primary());
}

Task<std::string> answer_heartbeat(const Context& context, http::Exchange& exchange,
                                   PrimaryReplica& group, Task<void> verification) {
  GODWIT_CO_TRY(const std::string arguments, co_await exchange.read_body(kMaxArgumentsSize));
  GODWIT_CO_TRY(auto heartbeat, decode<primary::Heartbeat>(arguments));
  if (is_from_former_primary(heartbeat, group)) {
    heartbeat = {};
  } else {
    GODWIT_CO_CHECK(co_await std::move(verification));
  }
  const primary::Heartbeat response = group.receive(heartbeat);
  GODWIT_CO_CHECK(co_await group.save_epoch(context));
  co_return encode(response);
}

asio::awaitable<void> serve_request(http::Exchange& exchange, PrimaryReplica& group) {
  const auto arguments = exchange.head().headers.find(http::kArgumentsHeader).value_or("");
  auto envelope = decode<primary::RequestEnvelope>(from_base64(arguments).value_or(""));
  if (envelope) co_await group.requests()->execute(exchange, *std::move(envelope));
  if (!exchange.has_responded()) co_await http::refuse_call(exchange, http::kDeclinedStatus);
}

Task<std::string> serve_renewal(http::Exchange& exchange, PrimaryReplica& group) {
  GODWIT_CO_TRY(const std::string arguments, co_await exchange.read_body(kMaxArgumentsSize));
  GODWIT_CO_TRY(const auto envelope, decode<primary::RequestEnvelope>(arguments));
  group.requests()->renew(envelope);
  co_return "";
}

Task<void> serve_forwarded(const Context& context, http::Exchange& exchange, PrimaryReplica& group,
                           const std::string& name, Tracer* tracer) {
  const bool is_write = name == "put" || name == "complete" || name == "remove";
  const bool is_query = name == "head" || name == "newest" || name == "move" || name == "list" ||
                        name == "records" || name == "progress" || name == "probe";
  if (!is_write && !is_query && name != "get") {
    co_return needs_upgrade(fmt::format("the node does not know the call 'primary/{}'", name));
  }
  std::string arguments =
      from_base64(exchange.head().headers.find(http::kArgumentsHeader).value_or("")).value_or("");
  if (!is_write) {
    GODWIT_CO_TRY(arguments, co_await exchange.read_body(kMaxArgumentsSize));
  }
  Result<Forwarded> decoded = decode<Forwarded>(arguments);
  if (!decoded && is_write) {
    co_await http::serve_call(context.world(), exchange, reject_write(decoded.error()));
    co_return Result<void>();
  }
  GODWIT_CO_TRY(Forwarded call, std::move(decoded));
  call.read.preference = ReadPreference::primary;
  GODWIT_CO_CHECK(group.role().learn(call.state));
  const Context limited = call.timeout > Duration() ? context.with_timeout(call.timeout) : context;
  const bool serves_client = is_write || name == "get" || name == "head" || name == "list";
  const http::Headers& headers = exchange.head().headers;
  const std::string operation = "forwarded " + name;
  TracedRequest request(
      serves_client ? tracer : nullptr, limited,
      {headers.find(kRequestIdHeader).value_or(""), headers.find(kTraceparentHeader).value_or(""),
       RequestOrigin::Sender::node},
      {operation, call.key});
  if (name == "get") {
    GODWIT_CO_TRY(group::ReadResult result,
                  request.check(co_await group.get(request.context(), call.key, call.read)));
    request.set_bytes(call.read.range ? std::min(call.read.range->size, result.object.info.size)
                                      : result.object.info.size);
    const StageTimer sending(request.context(), StageKind::client);
    const std::string head = encode(Head{result.object.info, result.version, result.from});
    const GetOptions part{.range = call.read.range};
    co_return co_await send_object(exchange, head, result.object, part);
  }
  if (is_write) {
    ForwardedBody bytes(exchange);
    auto response = serve_write(request, group, name, call, bytes);
    co_await http::serve_call(context.world(), exchange, std::move(response), &bytes.is_reading);
  } else {
    auto response = with_error_traced(request, serve_query(request.context(), group, name, call));
    co_await http::serve_call(context.world(), exchange, std::move(response));
  }
  co_return Result<void>();
}

}  // namespace

asio::awaitable<void> serve_heartbeat(const Context& context, http::Exchange& exchange,
                                      PrimaryReplica& group, Task<void> verification) {
  auto response = answer_heartbeat(context, exchange, group, std::move(verification));
  return http::serve_call(context.world(), exchange, std::move(response), &kSendsNoKeepAlive);
}

asio::awaitable<void> serve_primary_call(const Context& context, http::Exchange& exchange,
                                         PrimaryReplica& group, const std::string& call,
                                         Tracer* tracer) {
  if (call == "request") co_return co_await serve_request(exchange, group);
  if (call == "renew") {
    co_return co_await http::serve_call(context.world(), exchange, serve_renewal(exchange, group),
                                        &kSendsNoKeepAlive);
  }
  const auto served = co_await serve_forwarded(context, exchange, group, call, tracer);
  if (!served && !exchange.has_responded()) co_await http::refuse_call(exchange, served.error());
}

}  // namespace godwit::peers

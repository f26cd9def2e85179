#include "http/calls.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/checksum.h"
#include "base/integer.h"
#include "base/packing.h"
#include "base/reason.h"
#include "world/signal.h"
#include "world/trace.h"

namespace godwit::http {
namespace {

/// Maximum size of an RPC response that `RpcClient::ask` reads into memory.
constexpr Bytes kMaxResponseSize = 64 * kMiB;
constexpr Duration kHeartbeatInterval = std::chrono::seconds(1);
// An RPC response body is any number of heartbeat bytes, then either the byte `kDone` and the
// result, or the byte `kFailed` and the error.
constexpr char kHeartbeatByte = ' ';
constexpr char kDone = '+';
constexpr char kFailed = '-';

/// Removes and returns the first non-empty line.
std::string_view take_line(std::string_view& lines) {
  constexpr std::string_view kEnds = "\r\n";
  lines.remove_prefix(std::min(lines.find_first_not_of(kEnds), lines.size()));
  const std::string_view line = lines.substr(0, lines.find_first_of(kEnds));
  lines.remove_prefix(line.size());
  return line;
}

asio::awaitable<void> respond(Exchange& exchange, unsigned status, std::string body) {
  ServerResponse response{.status = status, .headers = {}, .body = std::move(body)};
  (void)co_await exchange.respond(std::move(response));
}

asio::awaitable<void> send_heartbeats(Context context, Exchange& exchange, const bool* is_reading) {
  static const std::string heartbeat(1, kHeartbeatByte);
  while (true) {
    const auto slept = co_await context.sleep(kHeartbeatInterval);
    if (!slept) co_return;
    if (is_reading != nullptr && *is_reading) continue;
    if (!exchange.has_responded()) {
      ServerResponse head;
      const ResponseLength unknown_length;
      (void)co_await exchange.begin(std::move(head), unknown_length);
    }
    (void)co_await exchange.send(as_bytes(heartbeat));
  }
}

Task<std::string> read_result(const Response& response) {
  GODWIT_CO_TRY(const std::string payload, co_await read_all(*response.body, kMaxResponseSize));
  const std::size_t begin = payload.find_first_not_of(kHeartbeatByte);
  if (begin == std::string::npos) co_return fail(Code::unavailable, "the node sent no response");
  if (payload[begin] == kDone) co_return payload.substr(begin + 1);
  co_return fail(decode_error(std::string_view(payload).substr(begin + 1)));
}

/// Lets the node continue the trace of a request that waits for the call.
void add_trace(const Context& context, Headers& headers) {
  const Trace* const trace = context.trace().get();
  if (trace == nullptr || !trace->is_collecting()) return;
  // A library's caller chooses any text as the ID.
  if (!trace->id().empty() && trace->id().size() <= kKiB && is_field_value(trace->id()))
    headers.set(kRequestIdHeader, trace->id());
  if (!trace->traceparent().empty()) headers.set(kTraceparentHeader, trace->traceparent());
}

}  // namespace

Request RpcClient::request_of(const std::string& call, Body& body, Bytes size) const {
  Request request{.method = "POST",
                  .endpoint = node_.endpoint,
                  .target = path_ + call,
                  .body = &body,
                  .body_size = size,
                  .tls = node_.tls ? &*node_.tls : nullptr,
                  .lane = lane_};
  if (!node_.token.empty()) {
    request.headers.set("Authorization", "Bearer " + std::string(first_token(node_.token)));
  }
  if (!node_.from.empty()) request.headers.set(kFromHeader, node_.from);
  request.headers.set(kProtocolHeader,
                      fmt::format("{}-{}", node_.protocols.oldest, node_.protocols.newest));
  return request;
}

Task<void> RpcClient::check_status(const Response& response, const std::string& call) const {
  if (response.status == 200) co_return Result<void>();
  GODWIT_CO_TRY(const std::string payload, co_await read_all(*response.body, kMiB));
  if (response.status == 500) co_return fail(decode_error(payload));
  if (response.status == kDeclinedStatus)
    co_return fail(Code::precondition_failed, "the node has declined the call");
  const bool is_refused = response.status == 401 || response.status == 404;
  co_return fail(Error(is_refused ? Code::permission_denied : Code::unavailable,
                       fmt::format("the node responded with status {}", response.status))
                     .with_hint(is_refused ? "do both nodes have the same token and group?" : "")
                     .at({.store = url(), .operation = call}));
}

Task<Response> RpcClient::begin(const Context& context, const std::string& call,
                                const std::string& arguments) const {
  ViewBody body(as_bytes(arguments));
  Request request = request_of(call, body, arguments.size());
  add_trace(context, request.headers);
  GODWIT_CO_TRY(Response response, co_await transport_.send(context, request));
  GODWIT_CO_CHECK(co_await check_status(response, call));
  co_return response;
}

Task<std::string> RpcClient::ask(const Context& context, const std::string& call,
                                 const std::string& arguments) const {
  GODWIT_CO_TRY(const Response response, co_await begin(context, call, arguments));
  co_return co_await read_result(response);
}

Task<Response> RpcClient::stream(const Context& context, const std::string& call,
                                 const std::string& arguments, Body& body, Bytes size,
                                 Expect expect) const {
  Request request = request_of(call, body, size);
  request.expect = expect;
  add_trace(context, request.headers);
  request.headers.set(kArgumentsHeader, to_base64(as_bytes(arguments)));
  GODWIT_CO_TRY(Response response, co_await transport_.send(context, request));
  auto taken = co_await check_status(response, call);
  // A proxy may return 502 or 504 even though the node received the call.
  const Outcome outcome = response.status < 500 ? Outcome::not_applied : Outcome::unknown;
  if (!taken) co_return fail(std::move(taken).error().with(outcome));
  co_return response;
}

Task<std::string> RpcClient::send(const Context& context, const std::string& call,
                                  const std::string& arguments, Body& body, Bytes size) const {
  GODWIT_CO_TRY(const Response response,
                co_await stream(context, call, arguments, body, size, Expect::nothing));
  auto payload = co_await read_result(response);
  if (!payload) co_return fail(std::move(payload).error().with(Outcome::unknown));
  co_return payload;
}

std::string encode_error(const Error& error) {
  Packer packer;
  packer.add(static_cast<std::uint64_t>(error.code()));
  packer.add(std::string_view(error.message()));
  packer.add(std::string_view(error.hint()));
  packer.add(std::uint64_t{error.retry() == Retry::later});
  packer.add(to_string(error.reason()));
  packer.add(std::string_view(error.service_code()));
  return packer.take();
}

Error decode_error(std::string_view text) {
  Unpacker packed(text);
  const std::uint64_t code = packed.number();
  std::string message = packed.text();
  std::string hint = packed.text();
  const Retry retry = packed.number() != 0 ? Retry::later : Retry::never;
  const Reason reason = received_reason(packed.text());
  std::string service_code = packed.text();
  if (packed.is_broken()) return {Code::corrupted, "a node sent a malformed response"};
  // A newer release may have more codes.
  const auto known = static_cast<Code>(std::min(code, static_cast<std::uint64_t>(Code::internal)));
  return Error(known, std::move(message))
      .with(reason)
      .with(retry)
      .with_hint(std::move(hint))
      .with_service_code(std::move(service_code));
}

Result<void> check_protocols(std::string_view header, ProtocolRange own) {
  const std::size_t dash = header.find('-');
  const auto oldest = parse_integer<std::uint32_t>(header.substr(0, dash));
  const auto newest = parse_integer<std::uint32_t>(header.substr(dash + 1));
  if (oldest && newest && *oldest <= own.newest && own.oldest <= *newest) return {};
  const std::string caller =
      oldest && newest ? fmt::format("{} to {}", *oldest, *newest) : "names no version";
  return fail(Error(Code::unsupported,
                    fmt::format("the node supports protocol versions {} to {}, but its caller {}",
                                own.oldest, own.newest, caller))
                  .with_hint("upgrade the older node"));
}

bool matches_token(std::string_view presented, std::string_view tokens) {
  bool is_match = false;
  while (!tokens.empty()) {
    const std::string_view token = take_line(tokens);
    is_match = is_same_secret(presented, token) || is_match;
  }
  return is_match;
}

std::string_view first_token(std::string_view tokens) { return take_line(tokens); }

Login check_token(const RequestHead& head, const std::string& tokens) {
  constexpr std::string_view kBearer = "Bearer ";
  const std::string_view presented = head.headers.find("Authorization").value_or("");
  if (tokens.empty()) return {};
  if (!presented.starts_with(kBearer)) {
    return {.result = Login::Result::invalid, .reason = "the request has no token"};
  }
  if (matches_token(presented.substr(kBearer.size()), tokens)) return {};
  return {.result = Login::Result::wrong, .reason = "the token is wrong"};
}

asio::awaitable<void> serve_call(World& world, Exchange& exchange, Task<std::string> work,
                                 const bool* is_reading) {
  CancelSource done;
  TaskGroup heartbeats(world.executor());
  heartbeats.spawn(send_heartbeats(Context(world).with_cancel(done.token()), exchange, is_reading));
  const auto payload = co_await std::move(work);
  done.cancel();
  co_await heartbeats.join();
  std::string response = payload ? kDone + *payload : kFailed + encode_error(payload.error());
  if (!exchange.has_responded()) co_return co_await respond(exchange, 200, std::move(response));
  (void)co_await exchange.send(as_bytes(response));
  (void)co_await exchange.end();
}

asio::awaitable<void> refuse_call(Exchange& exchange, unsigned status) {
  GODWIT_ASSERT(!exchange.has_responded());
  return respond(exchange, status, "");
}

asio::awaitable<void> refuse_call(Exchange& exchange, const Error& error) {
  return respond(exchange, 500, encode_error(error));
}

}  // namespace godwit::http

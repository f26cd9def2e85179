#include "library/call_client.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>

#include "base/checksum.h"
#include "http/calls.h"
#include "transfer/incoming.h"

namespace godwit::library {
namespace {

using codec::Frame;

constexpr Duration kExtensionInterval = std::chrono::seconds(1);

/// Returns the period of a permit that leaves the server `needed` until the next extension.
Duration permit_period(Duration needed) { return plus_drift(needed) + 2 * kExtensionInterval; }

/// Estimates the time that a daemon asks for before it forwards `size` bytes to the primary.
Duration time_to_forward(Bytes size) {
  constexpr Bytes kSlowestRate = 128 * kKiB;  // bytes per second
  return kTimeToLock +
         std::chrono::seconds(std::min(size, transfer::kMaxBufferedBody) / kSlowestRate);
}

/// Converts a response of a daemon's API, or of a proxy, that has not come from a CallServer.
Error refusal_of(const Link& link, unsigned status, const std::string& body) {
  const auto json = nlohmann::json::parse(body, nullptr, false);
  const auto field = [&json](const char* name) {
    const bool is_text =
        json.contains("error") && json["error"].contains(name) && json["error"][name].is_string();
    return is_text ? json["error"][name].get<std::string>() : std::string();
  };
  const Code code = status == 401 || status == 403   ? Code::permission_denied
                    : status == 400 || status == 404 ? Code::invalid_argument
                    : status == 501                  ? Code::unsupported
                                                     : Code::unavailable;
  // A proxy may send a 5xx although the daemon has received the call.
  const bool is_refused = status < 500 || field("outcome") == to_string(Outcome::not_applied);
  return Error(code, fmt::format("{} responded with status {}: {}", link.endpoint.to_string(),
                                 status, field("message")))
      .with_hint(field("hint"))
      .with(is_refused ? Outcome::not_applied : Outcome::unknown);
}

/// Passes the updates of a response to `emit`, and returns the call's result.
/// Errors: the response is incomplete.
Task<CallClient::Attempt> read_response(const Context& context, Body& body,
                                        const node::UpdateSink& emit) {
  while (true) {
    GODWIT_CO_TRY(Frame frame, co_await Frame::read_from(body, codec::kMaxFrameSize));
    if (frame.kind == Frame::Kind::update) {
      GODWIT_CO_TRY(auto update, codec::decode<node::CallUpdate>(frame.payload));
      if (emit) GODWIT_CO_CHECK(co_await emit(context, std::move(update)));
      continue;
    }
    std::array<std::byte, 1> end{};
    GODWIT_CO_CHECK(co_await body.read(end));  // makes the connection reusable
    if (frame.kind == Frame::Kind::value) co_return CallClient::Attempt{std::move(frame.payload)};
    GODWIT_CO_TRY(auto error, codec::decode<std::optional<Error>>(frame.payload));
    if (!error) co_return fail(codec::malformed());
    co_return CallClient::Attempt{fail(*std::move(error)), frame.kind == Frame::Kind::declined};
  }
}

/// Returns an attempt without a result from the server, which may still be running the call.
CallClient::Attempt unanswered(Error error) {
  const MonoTime fenced_at = error.outcome() == Outcome::not_applied ? MonoTime() : kNoDeadline;
  return {.result = fail(std::move(error)), .has_lost_server = true, .fenced_at = fenced_at};
}

}  // namespace

CallClient::CallClient(World& world, http::ClientOptions options, std::string path,
                       std::string token, std::uint32_t shard)
    : proxying_(options.socket.empty() ? http::Proxying::as_environment : http::Proxying::never),
      http_(http::make_client(world, std::move(options))),
      path_(std::move(path)),
      query_(shard == 0 ? "" : fmt::format("?shard={}", shard)),
      token_(std::move(token)) {}

asio::awaitable<CallClient::Attempt> CallClient::attempt(const Context& context, Link& link,
                                                         const EncodedCall& call,
                                                         const CallStreams& streams) {
  World& world = context.world();
  const CancelScope until_silent(context, link.silent.token());
  node::CallHeader header{.id = world.random(), .deadline = link.clock.reading};
  const bool is_write = call.info.kind == node::CallKind::write;
  MonoTime expiry{};
  CancelSource answered;
  TaskGroup extensions(world.executor());
  if (is_write) {
    expiry = world.mono_now() + permit_period(time_to_forward(streams.upload_size));
    header.deadline = link.clock.no_later_than(expiry);
    extensions.spawn(
        keep_extending(context.with_cancel(answered.token()), link, header.id, expiry));
  }
  // Writes that wait for a failover must leave connections to reads.
  const http::Lane lane = is_write ? http::Lane::second : http::Lane::first;
  Attempt made = co_await exchange(until_silent.context(), link, call, streams, header, lane);
  answered.cancel();
  if (extensions.running() > 0) co_await extensions.join();
  made.fenced_at = std::min(made.fenced_at, expiry);
  if (!made.has_lost_server) co_return made;
  Error error = made.result.error();
  const Outcome outcome = is_write ? error.outcome() : Outcome::not_applied;
  if (link.silent.token().cancelled())
    error = Error(Code::unavailable, "the process that serves the group has stopped responding");
  made.result = fail(std::move(error).with(outcome));
  co_return made;
}

asio::awaitable<CallClient::Attempt> CallClient::exchange(const Context& context, const Link& link,
                                                          const EncodedCall& call,
                                                          const CallStreams& streams,
                                                          node::CallHeader header,
                                                          http::Lane lane) {
  const std::string arguments = Frame{.payload = call.arguments}.bytes();
  ViewBody no_upload({});
  ChainedBody body(as_bytes(arguments), streams.upload != nullptr ? *streams.upload : no_upload);
  const bool is_sized = streams.upload_size != http::kUnknownSize;
  http::Request request{
      .method = "POST",
      .endpoint = link.endpoint,
      .target = path_ + std::string(call.info.name) + query_,
      .body = &body,
      .body_size = is_sized ? arguments.size() + streams.upload_size : http::kUnknownSize,
      .expect = http::Expect::continue_100,  // a declined call must not consume a stream
      .proxying = proxying_,
      .lane = lane};
  request.headers.set(http::kArgumentsHeader, to_base64(as_bytes(codec::encode(header))));
  if (!token_.empty()) request.headers.set("Authorization", "Bearer " + token_);
  Result<http::Response> response = co_await http_->send(context, request);
  if (!response) co_return unanswered(std::move(response).error());
  if (response->status != 200) {
    const Result<std::string> text = co_await read_all(*response->body, kMiB);
    co_return unanswered(refusal_of(link, response->status, text.value_or("")));
  }
  Result<Attempt> answer = co_await read_response(context, *response->body, streams.emit);
  if (!answer) co_return unanswered(std::move(answer).error().with(Outcome::unknown));
  co_return *std::move(answer);
}

/// Extends the permit of the write `id` until `context` ends. Advances `expiry` before each
/// request, because an extension can arrive although its response is lost.
asio::awaitable<void> CallClient::keep_extending(Context context, Link& link, std::uint64_t id,
                                                 MonoTime& expiry) {
  Duration needed = kTimeToLock;
  while (co_await context.sleep(kExtensionInterval)) {
    expiry = std::max(expiry, context.world().mono_now() + permit_period(needed));
    const Result<Duration> asked = co_await ask<node::calls::extend>(
        context.with_deadline(expiry), link, id, link.clock.no_later_than(expiry).time);
    // If extensions keep failing, the write reports its expiry.
    needed = std::max(needed, asked.value_or(needed));
  }
}

}  // namespace godwit::library

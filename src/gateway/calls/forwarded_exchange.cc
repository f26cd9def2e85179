#include "gateway/calls/forwarded_exchange.h"

#include <fmt/format.h>

#include <tuple>
#include <utility>

#include "base/described.h"
#include "base/integer.h"

namespace godwit::gateway {
namespace {

// A frame is one of these letters, the size of the content in eight decimal digits, and the
// content.
constexpr char kHeadFrame = 'H';
constexpr char kBodyFrame = 'B';
constexpr char kLastFrame = 'Z';
constexpr std::size_t kFramePrefixSize = 9;
/// A response of this size counts as a stream, as in `Download`.
constexpr Bytes kMinRelayedStream = 256 * kKiB;

void add_frame(std::string& frames, char type, std::string_view content) {
  frames.append(fmt::format("{}{:08}", type, content.size())).append(content);
}

/// Reads the next frame into `content`, and returns its type.
Task<char> read_frame(Body& frames, std::string& content) {
  content.resize(kFramePrefixSize);
  GODWIT_CO_TRY(std::size_t count,
                co_await read_full(frames, std::as_writable_bytes(std::span(content))));
  const char type = content.front();
  const auto size = parse_integer<std::size_t>(std::string_view(content).substr(1));
  if (count == kFramePrefixSize && size) {
    content.resize(*size);
    GODWIT_CO_TRY(count, co_await read_full(frames, std::as_writable_bytes(std::span(content))));
    if (count == *size) co_return type;
  }
  co_return fail(Code::corrupted, "the response of the primary's node is incomplete");
}

}  // namespace

ForwardedExchange::ForwardedExchange(http::Exchange& link, http::Envelope envelope,
                                     std::shared_ptr<WritePermit> permit,
                                     const CancelToken& stopped)
    : EnvelopeExchange(link, std::move(envelope), std::move(permit)),
      stopped_(stopped),
      on_stop_(stopped.on_cancel([&link] {
        if (!link.evict_if_slow()) link.abort_body();
      })) {}

Task<void> ForwardedExchange::begin(http::ServerResponse response, http::ResponseLength size) {
  has_responded_ = true;
  Packer packer;
  packer.add(response.status);
  add_frame(unsent_, kHeadFrame, http::finish_head(packer, response.headers, size.bytes));
  co_return Result<void>();
}

Task<void> ForwardedExchange::respond(http::ServerResponse response) {
  const std::string body = std::exchange(response.body, {});
  const http::ResponseLength size{body.size()};
  GODWIT_CO_CHECK(co_await begin(std::move(response), size));
  if (!body.empty()) add_frame(unsent_, kBodyFrame, body);
  co_return co_await end();
}

Task<void> ForwardedExchange::send(ByteSpan bytes) {
  if (stopped_.cancelled()) co_return fail(Code::unavailable, "the node is stopping");
  if (!link().has_responded()) {
    const http::ResponseLength unknown;
    GODWIT_CO_CHECK(co_await link().begin(http::ServerResponse(), unknown));
  }
  add_frame(unsent_, kBodyFrame, as_text(bytes));
  Result<void> sent = co_await link().send(as_bytes(unsent_));
  unsent_.clear();
  co_return sent;
}

Task<void> ForwardedExchange::end() {
  is_complete_ = true;
  co_return Result<void>();
}

asio::awaitable<void> ForwardedExchange::finish(const AccessRecord& record) {
  add_frame(unsent_, kLastFrame,
            pack(is_complete_, record.operation, record.source, record.deletions, record.status,
                 record.error, record.bytes_received, record.bytes_sent));
  if (!link().has_responded()) {
    http::ServerResponse whole{.body = std::move(unsent_)};
    std::ignore = co_await link().respond(std::move(whole));
  } else if (co_await link().send(as_bytes(unsent_))) {
    std::ignore = co_await link().end();
  }
}

Task<void> relay_response(const Call& call, Body& frames) {
  const Error malformed(Code::corrupted, "the response of the primary's node is malformed");
  const Error disconnected(Code::cancelled, "the client has disconnected");
  std::string content;
  GODWIT_CO_TRY(char type, co_await read_frame(frames, content));
  Unpacker packed(content);
  http::ServerResponse response{.status = static_cast<unsigned>(packed.number())};
  http::ResponseLength size;
  if (type != kHeadFrame || !http::read_head_end(packed, response.headers, size.bytes))
    co_return fail(malformed);
  // A slow client would hold a connection to the primary's node, so a small body is read first.
  // The response to a write is a bounded document, which counts as small.
  const bool is_write = !call.request.is_read();
  const bool is_small = call.request.method == "HEAD" ||
                        (size.bytes && (is_write || *size.bytes < kMinRelayedStream));
  AdmissionControl::Share stream;
  if (!is_small && !is_write) {
    stream = call.admission.for_download_now(call.holder(), AdmissionControl::Source::connection);
    // This node then executes the read itself, and queues it without holding a connection.
    if (!stream) co_return fail(Code::throttled, "too many large objects are being read");
  }
  std::string buffered;
  GODWIT_CO_TRY(type, co_await read_frame(frames, content));
  while (is_small && type == kBodyFrame) {
    buffered += content;
    GODWIT_CO_TRY(type, co_await read_frame(frames, content));
  }
  if (is_small) std::ignore = co_await read_all(frames, 0);
  Result<void> relayed = co_await call.exchange.begin(std::move(response), size);
  if (relayed && !buffered.empty()) relayed = co_await call.exchange.send(as_bytes(buffered));
  // A write is read to its last frame even without a client, because the logs need its outcome.
  if (!relayed && !is_write) co_return fail(disconnected);
  while (type == kBodyFrame) {
    StageTimer sending(call.id.trace().get(), StageKind::client);
    if (relayed) relayed = co_await call.exchange.send(as_bytes(content));
    if (!relayed && !is_write) co_return fail(disconnected);
    sending.end();
    call.record.bytes_sent += content.size();
    GODWIT_CO_TRY(type, co_await read_frame(frames, content));
  }
  AccessRecord& record = call.record;
  bool is_complete = false;
  if (!unpack(content, is_complete, record.operation, record.source, record.deletions,
              record.status, record.error, record.bytes_received, record.bytes_sent)) {
    co_return fail(malformed);
  }
  // The request has ended, whatever happens to the two connections now.
  if (is_complete && relayed) std::ignore = co_await call.exchange.end();
  if (!is_small) std::ignore = co_await read_all(frames, 0);
  co_return Result<void>();
}

}  // namespace godwit::gateway

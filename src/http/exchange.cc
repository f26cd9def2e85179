#include "http/exchange.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

namespace godwit::http {
namespace {

using namespace std::chrono_literals;
using boost::system::error_code;

/// Bodies up to this size are sent in the same write as the request head.
constexpr Bytes kInlineBody = 64 * kKiB;
constexpr std::size_t kSendBuffer = 256 * kKiB;
constexpr std::size_t kMinBufferSpace = 8 * kKiB;
constexpr std::size_t kUsualHead = 1024;
constexpr Duration kContinueTimeout = 1s;
constexpr int kMaxInterimResponses = 32;

void format_head(const Request& request, const Connection& connection, std::string& head) {
  const bool absolute = connection.proxy != nullptr && request.endpoint.scheme == Scheme::http;
  head.append(request.method).append(" ");
  if (absolute) head += request.endpoint.to_string();
  head.append(request.target).append(" HTTP/1.1\r\nHost: ").append(request.endpoint.authority());
  if (absolute && !connection.proxy->authorization.empty()) {
    head.append("\r\nProxy-Authorization: ").append(connection.proxy->authorization);
  }
  for (const auto& [name, value] : request.headers.fields()) {
    head.append("\r\n").append(name).append(": ").append(value);
  }
  if (request.body_size == kUnknownSize) {
    head += "\r\nTransfer-Encoding: chunked";
  } else if (request.body != nullptr || request.method == "PUT" || request.method == "POST") {
    head.append("\r\nContent-Length: ").append(std::to_string(request.body_size));
  }
  if (request.expect == Expect::continue_100 && request.body_size > kInlineBody) {
    head += "\r\nExpect: 100-continue";
  }
  head += "\r\n\r\n";
}

}  // namespace

Task<std::size_t> read_more(const Context& context, Lease& lease) {
  Connection& connection = *lease;
  const MutableByteSpan space = connection.space(kMinBufferSpace);
  lease.extend(context.deadline());
  error_code error;
  const std::size_t count = co_await connection.stream->read(space, error);
  if (error) co_return fail(lease.explain("read from", error));
  connection.end += count;
  lease.stats().received += count;
  co_return count;
}

std::unexpected<Error> closed_early(const Lease& lease) {
  return fail(connection_refused(
      fmt::format("read from {}: the server closed the connection in the middle of the response",
                  lease->endpoint.to_string())));
}

Task<ResponseHead> ClientExchange::run() {
  const Result<void> sent = co_await send();
  if (!sent && body_failed_) co_return fail(outcome(Error(sent.error())));
  // Read even if the send failed: a server that rejects the body or the TLS session reports the
  // reason before it closes the connection.
  Result<ResponseHead> response = co_await receive();
  lease_->upload.reset();
  if (response) {
    // MinIO closes the connection without notice after it has refused a conditional write.
    const bool is_refused_write = response->status == 412 && request_.body != nullptr;
    if (!sent || is_refused_write) response->keep_alive = false;
    co_return response;
  }
  const bool explains_failure = sent || response.error().retry() == Retry::never;
  co_return fail(outcome(explains_failure ? std::move(response).error() : Error(sent.error())));
}

/// Records in `error` whether the request may have taken effect: only if it was sent completely.
Error ClientExchange::outcome(Error&& error) const {
  return std::move(error).with(sent_completely_ ? Outcome::unknown : Outcome::not_applied);
}

Task<void> ClientExchange::send() {
  const bool with_body = request_.body_size <= kInlineBody;
  out_.reserve(kUsualHead + (with_body ? request_.body_size : 0));
  format_head(request_, *lease_, out_);
  return with_body ? send_inline() : send_in_steps();
}

Task<void> ClientExchange::send_in_steps() {
  lease_->upload = {context_.deadline(), lease_->stream->bytes_moved()};
  GODWIT_CO_CHECK(co_await write(as_bytes(out_)));
  if (request_.expect == Expect::continue_100) {
    GODWIT_CO_TRY(const bool may_send, co_await await_continue());
    if (!may_send) co_return fail(Code::unavailable, "the server rejected the request body");
  }
  if (request_.body_size == kUnknownSize) co_return co_await send_chunks();
  co_return co_await send_body();
}

Task<void> ClientExchange::send_chunks() {
  std::string piece(kSendBuffer, '\0');
  const MutableByteSpan space = std::as_writable_bytes(std::span(piece));
  for (std::size_t size = 1; size > 0;) {
    const Result<std::size_t> count = co_await request_.body->read(space);
    if (!count) co_return source_failed(count.error());
    size = *count;
    sent_completely_ = size == 0;
    std::string chunk = fmt::format("{:x}\r\n", size);
    chunk.append(piece, 0, size).append("\r\n");
    GODWIT_CO_CHECK(co_await write(as_bytes(chunk)));
  }
  co_return Result<void>();
}

Task<void> ClientExchange::send_inline() {
  if (request_.body != nullptr) {
    const std::size_t head = out_.size();
    out_.resize(head + request_.body_size);
    const MutableByteSpan space = std::as_writable_bytes(std::span(out_)).subspan(head);
    const Result<std::size_t> filled = co_await read_full(*request_.body, space);
    if (!filled) co_return source_failed(filled.error());
    if (*filled < space.size()) co_return ended_early(*filled);
    GODWIT_CO_CHECK(co_await check_end());
  } else if (request_.body_size > 0) {
    co_return ended_early(0);
  }
  sent_completely_ = true;
  co_return co_await write(as_bytes(out_));
}

Task<void> ClientExchange::send_body() {
  if (request_.body == nullptr) co_return ended_early(0);
  const auto buffer = std::make_unique_for_overwrite<std::byte[]>(kSendBuffer);
  Bytes sent = 0;
  while (sent < request_.body_size) {
    const auto want =
        static_cast<std::size_t>(std::min<Bytes>(kSendBuffer, request_.body_size - sent));
    const Result<std::size_t> count =
        co_await request_.body->read(MutableByteSpan(buffer.get(), want));
    if (!count) co_return source_failed(count.error());
    if (*count == 0) co_return ended_early(sent);
    sent += *count;
    // Send the last bytes only once the body has ended without error, so a bad body is not stored.
    if (sent == request_.body_size) {
      GODWIT_CO_CHECK(co_await check_end());
      sent_completely_ = true;
    }
    GODWIT_CO_CHECK(co_await write(ByteSpan(buffer.get(), *count)));
  }
  co_return Result<void>();
}

/// Reads the request body to its end, because some bodies report corruption only at that point.
Task<void> ClientExchange::check_end() {
  std::array<std::byte, 1> beyond{};
  const Result<std::size_t> more = co_await request_.body->read(beyond);
  if (!more) co_return source_failed(more.error());
  if (*more == 0) co_return Result<void>();
  body_failed_ = true;
  co_return fail(Code::corrupted,
                 fmt::format("the body is longer than its {} bytes", request_.body_size));
}

std::unexpected<Error> ClientExchange::source_failed(const Error& error) {
  body_failed_ = true;
  return fail(Error(error));
}

std::unexpected<Error> ClientExchange::ended_early(Bytes got) {
  body_failed_ = true;
  return fail(Code::corrupted,
              fmt::format("the body ended after {} of {} bytes", got, request_.body_size));
}

Task<void> ClientExchange::write(ByteSpan bytes) {
  if (const auto& may_send = lease_.options().may_send; may_send && !may_send()) {
    sent_completely_ = false;
    co_return source_failed(Error(Code::unavailable, "this node no longer owns the shard"));
  }
  lease_.extend(context_.deadline());
  error_code error;
  co_await lease_->stream->write(bytes, error);
  // A Unix socket has no buffers on the way, so the server lacks the bytes of a refused write.
  if (error == asio::error::broken_pipe && !lease_.options().socket.empty())
    sent_completely_ = false;
  if (error) co_return fail(lease_.explain("send to", error));
  lease_.stats().sent += bytes.size();
  co_return Result<void>();
}

/// Returns true if the body should be sent: the server responded with 100 Continue, or was silent
/// for a second (RFC 9110 §10.1.1).
Task<bool> ClientExchange::await_continue() {
  const MonoTime give_up_at = lease_.world().mono_now() + kContinueTimeout;
  lease_.extend(context_.deadline());
  for (;;) {
    GODWIT_CO_TRY(std::optional<ResponseHead> head, take_head());
    if (head && head->status == 100) co_return true;
    if (head && head->status >= 200) {
      early_ = std::move(head);
      co_return false;
    }
    if (head) continue;
    Connection& connection = *lease_;
    const MutableByteSpan space = connection.space(kMinBufferSpace);
    error_code error;
    const std::optional<std::size_t> count =
        co_await connection.stream->read_before(lease_.world(), give_up_at, space, error);
    if (error) co_return fail(lease_.explain("read from", error));
    if (!count) co_return true;
    if (*count == 0) co_return closed_early(lease_);
    connection.end += *count;
    lease_.stats().received += *count;
  }
}

Task<ResponseHead> ClientExchange::receive() {
  if (early_) co_return *std::exchange(early_, std::nullopt);
  for (int interim = 0; interim <= kMaxInterimResponses;) {
    GODWIT_CO_TRY(std::optional<ResponseHead> head, take_head());
    if (head && head->status >= 200) co_return *std::move(head);
    if (head) {
      ++interim;  // skip 1xx responses
      continue;
    }
    GODWIT_CO_TRY(const std::size_t count, co_await read_more(context_, lease_));
    if (count == 0) co_return closed_early(lease_);
  }
  co_return fail(Code::corrupted, "the server sent too many interim responses");
}

/// Parses and consumes the response head in the buffer. Returns nullopt if it is incomplete.
Result<std::optional<ResponseHead>> ClientExchange::take_head() {
  Connection& connection = *lease_;
  const std::string_view text = connection.unread();
  received_any_ = received_any_ || !text.empty();
  const std::size_t end = text.find("\r\n\r\n");
  if (end == std::string_view::npos) {
    if (text.size() <= kMaxHeadSize) return std::nullopt;
    return fail(Code::corrupted, "the response headers exceed 64 KiB");
  }
  const HeadRequest kind = request_.method == "HEAD" ? HeadRequest::yes : HeadRequest::no;
  GODWIT_TRY(ResponseHead head, parse_response_head(text.substr(0, end + 4), kind));
  connection.begin += end + 4;
  return head;
}

}  // namespace godwit::http

#include "http/server_exchange.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <boost/asio/error.hpp>
#include <boost/beast/http/status.hpp>
#include <utility>

#include "world/overload.h"

namespace godwit::http {
namespace {

using boost::system::error_code;

constexpr std::size_t kReadSize = 64 * kKiB;
/// Buffer size of an idle connection: enough for a request head and a small body.
constexpr std::size_t kIdleBufferSize = 8 * kKiB;
/// Response bodies up to this size are sent in the same write as the head.
constexpr std::size_t kMaxInlineBody = 64 * kKiB;
/// Maximum number of unread request bytes that the server reads and discards after responding.
constexpr Bytes kMaxDrainedBytes = 16 * kMiB;
constexpr Duration kMaxDrainTime = std::chrono::seconds(2);

/// How long a client may stall at the start of a request, and after a period of fast progress.
constexpr Duration kFirstCredit = std::chrono::seconds(3);
constexpr Duration kMaxCredit = std::chrono::seconds(10);
constexpr auto kMinBytesPerSecond = static_cast<Duration::rep>(16 * kKiB);

constexpr std::size_t kTypicalResponseHeadSize = 512;

/// A PUT with a larger body gets a ResponsePrelude.
constexpr Bytes kMaxQuickPut = 256 * kKiB;
constexpr std::string_view kResponseStart = "HTTP/1.1 ";
constexpr std::string_view kInterimLine = "HTTP/1.1 100 Continue";
constexpr std::size_t kMaxInterimLineSize = 2 * kKiB;
constexpr int kPreludeBytesPerIdleTimeout = 6;

/// Appends `text` with control characters replaced by spaces, to prevent header injection.
/// Keeps tabs, which a field value may contain.
void append_clean(std::string& to, std::string_view text) {
  const std::size_t at = to.size();
  // An unconditional store lets the compiler vectorise the loop.
  for (char& c : std::span(to.append(text)).subspan(at))
    c = (static_cast<unsigned char>(c) < 0x20 && c != '\t') || c == 0x7f ? ' ' : c;
}

}  // namespace

ServerConnection::ServerConnection(World& where, const ServerOptions& limits, ServerClients& all,
                                   std::string address)
    : world(where),
      options(limits),
      peer(std::move(address)),
      waits_since(world.mono_now()),
      clients_(all) {
  join_client("address " + peer);
}

void ServerConnection::join_client(const std::string& name) {
  client_ = clients_.loads.try_emplace(name).first;
  ++client_->second.connections;
}

void ServerConnection::leave_client() {
  if (is_evicted_) return;
  end_request();
  if (--client_->second.connections == 0) clients_.loads.erase(client_);
}

Task<void> ServerConnection::log_in(const Login& login, const std::string& address) {
  const bool is_accepted = login.result == Login::Result::accepted;
  const std::string name = "login " + login.client;
  // A connection that has already proved this identity is not guessing.
  const bool is_known =
      is_accepted && !is_evicted_ && client_->first == name && logged_in_from_ == address;
  if (!is_known && clients_.logins.record(login, address, world.mono_now())) {
    const MonoTime end_of_delay = world.mono_now() + LoginThrottle::kDelay;
    // A guesser must not shorten the delay by closing its side of the connection.
    if (!co_await world.sleep_until(end_of_delay, abandoned.token())) evict();
  }
  if (is_evicted_) co_return fail(Code::unavailable, "the connection is closed");
  if (!is_accepted) co_return Result<void>();
  if (!is_known) {
    leave_client();
    join_client(name);
    logged_in_from_ = address;
  }
  if (!is_fair_share(load().requests, 1, options.max_connections - clients_.requests)) {
    co_return too_busy("the client has too many requests in progress");
  }
  is_serving = true;
  credit_ = kFirstCredit;
  measured_at_ = world.mono_now();
  ++client_->second.requests;
  ++clients_.requests;
  co_return Result<void>();
}

void ServerConnection::end_request() {
  if (!std::exchange(is_serving, false)) return;
  --client_->second.requests;
  --clients_.requests;
}

bool ServerConnection::is_slow() const {
  return is_serving && expires != kNoDeadline && credit_ < Duration::zero();
}

/// Credits the client for its progress. Charges the time only if the server is waiting for the
/// client, so that a slow store makes no request slow.
void ServerConnection::measure_pace(MonoTime now) {
  const Duration elapsed = now - std::exchange(measured_at_, now);
  if (!is_serving || expires == kNoDeadline) return;
  const Bytes before = std::exchange(moved_, stream->bytes_moved());
  // One write can outlast the timeout, because it waits until much of the kernel's buffer is free.
  if (is_writing_ && moved_ > before && !has_timed_out) expires = now + send_timeout();
  const auto progress = static_cast<Duration::rep>(std::min(moved_ - before, kMiB));
  const Duration earned = Duration(std::chrono::seconds(progress)) / kMinBytesPerSecond;
  credit_ = std::clamp(credit_ + earned - elapsed, -kMaxCredit, kMaxCredit);
}

Duration ServerConnection::send_timeout() const {
  return is_serving ? options.send_timeout.value_or(options.idle_timeout) : options.idle_timeout;
}

void ServerConnection::evict() {
  leave_client();
  is_evicted_ = is_closing = true;
  stream->close();
  abandoned.cancel();
}

asio::awaitable<bool> ServerConnection::tls_handshake() {
  expires = world.mono_now() + options.head_timeout;
  const Result<void> handshake = co_await secured->handshake();
  expires = kNoDeadline;
  const bool had_timed_out = std::exchange(has_timed_out, false);
  co_return handshake.has_value() && !had_timed_out;
}

/// Clears the deadline after an I/O operation. Returns false if the operation timed out.
bool ServerConnection::finish_io(const error_code& error) {
  expires = kNoDeadline;
  const bool had_timed_out = std::exchange(has_timed_out, false);
  // An operation that succeeded just as its deadline passed counts as a success.
  const bool was_interrupted = had_timed_out && error;
  return !was_interrupted;
}

void ServerConnection::check_timeouts(MonoTime now) {
  measure_pace(now);
  if (expires <= now) {
    // Keep the deadline set, so that the next check also interrupts a write that has resumed.
    has_timed_out = true;
    stream->interrupt();
  }
  const bool only_waits = expires == kNoDeadline && awaits_response;
  if (only_waits && (response_deadline <= now || stream->peer_closed())) abandoned.cancel();
}

Task<std::size_t> ServerConnection::read_more(MonoTime deadline, std::size_t size) {
  if (begin == end) begin = end = 0;
  if (input.size() - end < size / 2) {
    input.erase(input.begin(), input.begin() + static_cast<std::ptrdiff_t>(begin));
    end -= std::exchange(begin, 0);
    input.resize(end + size);
  }
  const MutableByteSpan space = std::as_writable_bytes(std::span(input)).subspan(end);
  GODWIT_CO_TRY(const std::size_t count, co_await read_into(deadline, space));
  end += count;
  co_return count;
}

Task<std::size_t> ServerConnection::read_into(MonoTime deadline, MutableByteSpan into) {
  error_code error;
  expires = deadline;
  const std::size_t count = co_await stream->read(into, error);
  if (!finish_io(error)) co_return fail(Code::timed_out, "timed out reading from the client");
  if (error) co_return fail(Code::unavailable, "the client disconnected: " + error.message());
  co_return count;
}

Task<bool> ServerConnection::read_head(RequestParser& parser) {
  if (unread().empty()) {
    idle = true;
    begin = end = 0;
    if (input.size() > kIdleBufferSize) input = std::vector<char>();
    waits_since = world.mono_now();
    const Duration timeout = has_sent_request ? options.keep_alive : options.head_timeout;
    const Result<std::size_t> first = co_await read_more(waits_since + timeout, kIdleBufferSize);
    idle = false;
    if (!first || *first == 0) co_return false;
  }
  const MonoTime deadline = world.mono_now() + options.head_timeout;
  for (;;) {
    GODWIT_CO_TRY(const std::size_t used, parser.put(unread()));
    begin += used;
    has_sent_request = parser.has_head();
    if (has_sent_request) co_return true;
    const Result<std::size_t> more = co_await read_more(deadline, kIdleBufferSize);
    if (!more && more.error().code() == Code::timed_out) co_return std::unexpected(more.error());
    if (!more || *more == 0) co_return false;
  }
}

Task<void> ServerConnection::write(ByteSpan bytes) {
  error_code error;
  expires = world.mono_now() + send_timeout();
  is_writing_ = true;
  co_await stream->write(bytes, error);
  is_writing_ = false;
  if (!finish_io(error)) co_return fail(Code::timed_out, "timed out writing to the client");
  if (error) co_return fail(Code::unavailable, "the client disconnected: " + error.message());
  co_return Result<void>();
}

asio::awaitable<void> ServerConnection::drain() {
  const MonoTime deadline = world.mono_now() + std::min(kMaxDrainTime, options.idle_timeout);
  for (Bytes drained = 0; drained < kMaxDrainedBytes;) {
    begin = end;
    const Result<std::size_t> count = co_await read_more(deadline, kReadSize);
    if (!count || *count == 0) break;
    drained += *count;
  }
}

std::string write_head(const ServerResponse& response, ResponseLength size, Next next) {
  const auto reason =
      boost::beast::http::obsolete_reason(static_cast<boost::beast::http::status>(response.status));
  std::string text;
  text.reserve(kTypicalResponseHeadSize + std::min(response.body.size(), kMaxInlineBody));
  text.append("HTTP/1.1 ").append(std::to_string(response.status)).append(" ");
  text.append(std::string_view(reason)).append("\r\n");
  for (const auto& [name, value] : response.headers.fields()) {
    append_clean(text, name);
    append_clean(text.append(": "), value);
    text += "\r\n";
  }
  const bool sized = response.status != 204 && response.status != 304;
  if (sized && size.bytes) {
    text.append("Content-Length: ").append(std::to_string(*size.bytes)).append("\r\n");
  }
  if (sized && !size.bytes && next == Next::keep) text += "Transfer-Encoding: chunked\r\n";
  if (next == Next::close) text += "Connection: close\r\n";
  text += "\r\n";
  return text;
}

void ResponsePrelude::start(const RequestHead& request) {
  // Some proxies take an interim response that they have not asked for as the final response.
  // The `fetch` of Node.js, which always sends Sec-Fetch-Mode, fails the request.
  const bool rejects_interim = std::ranges::any_of(
      std::array{"Via", "Forwarded", "X-Forwarded-For", "X-Forwarded-Proto", "X-Real-IP",
                 "Sec-Fetch-Mode"},
      [&request](const char* name) { return request.headers.find(name).has_value(); });
  sender_.spawn(send(rejects_interim ? kResponseStart.size() : kMaxInterimLineSize));
}

asio::awaitable<void> ResponsePrelude::send(std::size_t max_bytes) {
  const Context context = Context(connection_.world).with_cancel(finished_.token());
  const Duration pause = connection_.options.idle_timeout / kPreludeBytesPerIdleTimeout;
  for (; sent_ < max_bytes; ++sent_) {
    if (!co_await context.sleep(pause)) break;
    const std::string_view next = sent_ < kInterimLine.size() ? kInterimLine.substr(sent_, 1) : ".";
    if (co_await connection_.write(as_bytes(next))) continue;
    connection_.evict();  // the byte may or may not have been sent
    break;
  }
}

asio::awaitable<std::string> ResponsePrelude::finish(std::string head) {
  GODWIT_ASSERT(head.starts_with(kResponseStart));
  finished_.cancel();
  co_await sender_.join();
  if (sent_ <= kResponseStart.size()) co_return head.substr(sent_);
  co_return fmt::format("{}\r\n\r\n{}", kInterimLine.substr(std::min(sent_, kInterimLine.size())),
                        head);
}

/// Decides whether to keep the connection. A small unread request body is discarded after the
/// response; a large one closes the connection.
Next ServerExchange::next(const ServerResponse& response) const {
  if (response.closes_connection) return Next::close;
  const bool is_small = parser_.length().value_or(kMaxInlineBody + 1) <= kMaxInlineBody;
  const bool is_being_sent = !parser_.expects_continue() || continued_;
  const bool at_end = parser_.is_done() || (is_small && is_being_sent);
  return at_end && parser_.keep_alive() && !stopping_.cancelled() ? Next::keep : Next::close;
}

bool ServerExchange::evict_if_slow() {
  if (!connection_.is_slow()) return false;
  connection_.evict();
  return true;
}

bool ServerExchange::has_body(unsigned status) const {
  return head_.method != "HEAD" && status != 204 && status != 304;
}

Task<std::size_t> ServerExchange::read_piece(MutableByteSpan into, Duration limit) {
  const MonoTime deadline = connection_.world.mono_now() + limit;
  parser_.body_into(into);
  // A body with a Content-Length has no framing, so large pieces go directly to the caller.
  const Bytes direct =
      std::min<Bytes>(into.size(), parser_.length().value_or(received_) - received_);
  if (direct >= kIdleBufferSize && connection_.unread().empty()) {
    GODWIT_CO_TRY(const std::size_t count,
                  co_await connection_.read_into(deadline, into.first(direct)));
    if (count == 0) co_return fail(Code::invalid_argument, "the body ended too early");
    GODWIT_CO_CHECK(parser_.put(into.first(count)));
  }
  while (!parser_.is_done() && parser_.body_count() == 0) {
    const Result<std::size_t> used = parser_.put(connection_.unread());
    // A malformed body is the client's fault: return invalid_argument, not `corrupted`.
    if (!used) co_return fail(Code::invalid_argument, used.error().message());
    connection_.begin += *used;
    if (*used > 0) continue;
    // The parser buffers a whole chunk-size line or trailer, so limit their size.
    if (connection_.unread().size() > connection_.options.max_head) {
      co_return fail(Code::invalid_argument, "a chunk header or the trailer is too long");
    }
    const std::size_t size = parser_.length() ? kIdleBufferSize : kReadSize;
    GODWIT_CO_TRY(const std::size_t more, co_await connection_.read_more(deadline, size));
    if (more == 0) co_return fail(Code::invalid_argument, "the body ended too early");
  }
  received_ += parser_.body_count();
  co_return parser_.body_count();
}

Task<void> ServerExchange::send_continue() {
  continued_ = true;
  return connection_.write(as_bytes("HTTP/1.1 100 Continue\r\n\r\n"));
}

Task<std::size_t> ServerExchange::read(MutableByteSpan into) {
  const bool is_awaited = !continued_ && !body_aborted_ && parser_.expects_continue();
  if (is_awaited) GODWIT_CO_CHECK(co_await send_continue());
  Result<std::size_t> count = 0;
  const bool was_done = parser_.is_done();
  if (!body_aborted_) count = co_await read_piece(into, connection_.options.idle_timeout);
  if (body_aborted_) co_return fail(Code::cancelled, "reading of the body was cancelled");
  // The client's disconnect arrives after the body, so a large body hides it until now.
  if (!was_done && parser_.is_done() && connection_.stream->peer_closed()) {
    co_return fail(Code::unavailable, "the client disconnected before its request was executed");
  }
  const bool is_large_put = head_.method == "PUT" && received_ > kMaxQuickPut;
  if (is_large_put && parser_.is_done() && parser_.knows_chunks() && !has_responded() && !prelude_)
    prelude_.emplace(connection_).start(head_);
  co_return count;
}

Task<std::string> ServerExchange::read_body(Bytes limit) {
  const std::string too_large = "the body is larger than " + format_bytes(limit);
  if (parser_.length().value_or(0) > limit) co_return fail(Code::limit_exceeded, too_large);
  std::string body;
  std::string piece(std::clamp<Bytes>(parser_.length().value_or(kReadSize), 1, kReadSize), '\0');
  const MutableByteSpan space = std::as_writable_bytes(std::span(piece));
  for (;;) {
    GODWIT_CO_TRY(const std::size_t count, co_await read(space));
    if (count == 0) co_return body;
    if (body.size() + count > limit) co_return fail(Code::limit_exceeded, too_large);
    body.append(piece, 0, count);
  }
}

Task<void> ServerExchange::respond(ServerResponse response) {
  next_ = next(response);
  std::string text = write_head(response, {response.body.size()}, next_);
  const bool with_body = has_body(response.status);
  state_ = State::broken;
  if (prelude_) text = co_await prelude_->finish(std::move(text));
  if (with_body && response.body.size() <= kMaxInlineBody) text += std::exchange(response.body, {});
  GODWIT_CO_CHECK(co_await connection_.write(as_bytes(text)));
  if (with_body && !response.body.empty()) {
    GODWIT_CO_CHECK(co_await write_in_pieces(as_bytes(response.body)));
  }
  state_ = State::ended;
  co_return Result<void>();
}

Task<void> ServerExchange::begin(ServerResponse response, ResponseLength size) {
  next_ = parser_.knows_chunks() || size.bytes ? next(response) : Next::close;
  omits_body_ = !has_body(response.status);
  chunked_ = !size.bytes && next_ == Next::keep;
  left_ = size.bytes.value_or(0);
  connection_.awaits_response = false;
  std::string text = write_head(response, size, next_);
  state_ = State::broken;
  if (prelude_) text = co_await prelude_->finish(std::move(text));
  GODWIT_CO_CHECK(co_await connection_.write(as_bytes(text)));
  state_ = State::streaming;
  co_return Result<void>();
}

/// Writes `bytes` in pieces, so that the idle timeout applies to each piece.
Task<void> ServerExchange::write_in_pieces(ByteSpan bytes) {
  constexpr std::size_t kPiece = 256 * kKiB;
  while (!bytes.empty()) {
    const ByteSpan piece = bytes.first(std::min(bytes.size(), kPiece));
    GODWIT_CO_CHECK(co_await connection_.write(piece));
    bytes = bytes.subspan(piece.size());
  }
  co_return Result<void>();
}

Task<void> ServerExchange::send(ByteSpan bytes) {
  if (omits_body_ || bytes.empty()) co_return Result<void>();
  left_ -= std::min<Bytes>(left_, bytes.size());
  if (!chunked_) co_return co_await write_in_pieces(bytes);
  std::string chunk = fmt::format("{:x}\r\n", bytes.size());
  chunk.append(as_text(bytes)).append("\r\n");
  co_return co_await write_in_pieces(as_bytes(chunk));
}

Task<void> ServerExchange::end() {
  if (chunked_ && !omits_body_) {
    state_ = State::broken;
    GODWIT_CO_CHECK(co_await connection_.write(as_bytes("0\r\n\r\n")));
  }
  const bool whole = omits_body_ || left_ == 0;
  state_ = whole ? State::ended : State::broken;
  co_return Result<void>();
}

asio::awaitable<void> ServerExchange::discard_body() {
  const MonoTime deadline =
      connection_.world.mono_now() + std::min(kMaxDrainTime, connection_.options.idle_timeout);
  std::string piece(kReadSize, '\0');
  const MutableByteSpan space = std::as_writable_bytes(std::span(piece));
  for (Bytes discarded = 0; !parser_.is_done() && discarded < kMaxDrainedBytes;) {
    const Duration left = deadline - connection_.world.mono_now();
    const Result<std::size_t> count = co_await read_piece(space, left);
    // After a malformed chunk the end of the body is unknown, so discard raw socket input instead.
    if (!count && count.error().code() == Code::invalid_argument) co_await connection_.drain();
    if (!count) break;
    discarded += *count;
  }
}

asio::awaitable<bool> ServerExchange::finish() {
  connection_.end_request();
  if (state_ != State::ended) co_return false;
  // A client that is still waiting for "100 Continue" sends no body.
  if (!parser_.is_done() && (!parser_.expects_continue() || continued_)) co_await discard_body();
  const bool may_follow = next_ == Next::keep && parser_.is_done();
  co_return may_follow;
}

}  // namespace godwit::http

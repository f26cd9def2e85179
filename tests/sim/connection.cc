#include "sim/connection.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace godwit::sim {
namespace {

/// The bytes that a socket accepts before its process reads them.
constexpr Bytes kReceiveBuffer = 256 * kKiB;
/// How soon a connection notices that its path has healed. This is TCP's shortest timeout.
constexpr Duration kRetransmission = std::chrono::milliseconds(200);

/// Returns the size of a head, including its first line and the fields that the transport adds.
Bytes head_size(const http::Headers& headers) {
  Bytes size = 64;
  for (const auto& [name, value] : headers.fields()) size += name.size() + value.size() + 4;
  return size;
}

}  // namespace

std::unexpected<Error> broken_connection() {
  return fail(Error(Code::unavailable, "the connection broke").with(Retry::later));
}

Task<void> Pipe::write_head(const Context& context, Bytes size) { return send(context, size, {}); }

Task<void> Pipe::write(const Context& context, ByteSpan bytes) {
  while (!bytes.empty()) {
    const ByteSpan packet = bytes.first(std::min<Bytes>(bytes.size(), Link::kPacketSize));
    GODWIT_CO_CHECK(co_await send(context, packet.size(), packet));
    bytes = bytes.subspan(packet.size());
  }
  co_return Result<void>();
}

Task<void> Pipe::send(const Context& context, Bytes size, ByteSpan bytes) {
  GODWIT_CO_CHECK(co_await wait_until(context, &Pipe::has_room));
  GODWIT_CO_CHECK(co_await link_.carry(context, size));
  if (is_closed_) co_return broken_connection();
  push(bytes);
  co_return Result<void>();
}

void Pipe::push(ByteSpan bytes) {
  if (is_closed_) return;
  packets_.push_back({path_.world->mono_now() + path_.latency, std::string(as_text(bytes))});
  unread_ += bytes.size();
  if (packets_.size() == 1) changed_.notify_all();
}

Task<void> Pipe::read_head(const Context& context) {
  GODWIT_CO_CHECK(co_await wait_until(context, &Pipe::has_packet));
  packets_.pop_front();
  co_return Result<void>();
}

Task<std::size_t> Pipe::read(const Context& context, MutableByteSpan into) {
  GODWIT_CO_CHECK(co_await wait_until(context, &Pipe::has_packet));
  std::string& bytes = packets_.front().bytes;
  const std::size_t count = std::min(into.size(), bytes.size());
  if (count == 0) co_return 0;
  std::copy_n(as_bytes(bytes).begin(), count, into.begin());
  bytes.erase(0, count);
  if (bytes.empty()) packets_.pop_front();
  if (!has_room()) changed_.notify_all();
  unread_ -= count;
  co_return count;
}

void Pipe::close() {
  is_closed_ = true;
  changed_.notify_all();
}

bool Pipe::has_room() const {
  const Bytes in_flight =
      link_.bytes_per_second() * static_cast<Bytes>(path_.latency.count()) / std::nano::den;
  return !is_closed_ && unread_ < kReceiveBuffer + in_flight;
}

bool Pipe::has_packet() const {
  return !packets_.empty() && packets_.front().arrival <= path_.world->mono_now();
}

Task<void> Pipe::wait_until(const Context& context, bool (Pipe::*is_ready)() const) {
  for (const MonoTime begun = path_.world->mono_now();;) {
    const PathState state = path_.state();
    if (state != PathState::cut && (this->*is_ready)()) co_return context.check();
    const MonoTime now = path_.world->mono_now();
    const bool awaits_arrival = is_ready == &Pipe::has_packet && !packets_.empty() && !has_packet();
    if (is_closed_ && !awaits_arrival) co_return broken_connection();
    if (state != PathState::open && now >= begun + kSilence) co_return broken_connection();
    Duration pause = state == PathState::open ? kSilence : kRetransmission;
    if (awaits_arrival) pause = packets_.front().arrival - now;
    GODWIT_CO_CHECK(co_await changed_.wait(context, context.world().mono_now() + pause));
  }
}

class Connection::ServerSide final : public http::Exchange, private Body {
 public:
  ServerSide(Connection& connection, const Context& context, const UntilRunning& until_running)
      : connection_(connection), context_(context), until_running_(until_running) {}

  [[nodiscard]] const http::RequestHead& head() const override { return connection_.head_; }
  [[nodiscard]] std::optional<Bytes> body_size() const override {
    if (connection_.body_size_ == http::kUnknownSize) return std::nullopt;
    return connection_.body_size_;
  }
  Task<void> log_in(const http::Login& /*login*/) override { co_return Result<void>(); }
  bool evict_if_slow() override { return false; }

  Task<std::size_t> read(MutableByteSpan into) override {
    const Context reading = context_.with_cancel(body_aborted_.token());
    Result<std::size_t> count = co_await connection_.request_.read(reading, into);
    if (!co_await until_running_()) co_return broken_connection();
    co_return count;
  }
  Task<std::string> read_body(Bytes limit) override { return read_all(*this, limit); }
  void abort_body() override { body_aborted_.cancel(); }

  Task<void> respond(http::ServerResponse response) override {
    const std::string body = std::exchange(response.body, {});
    GODWIT_CO_CHECK(co_await begin(std::move(response), {body.size()}));
    GODWIT_CO_CHECK(co_await send(as_bytes(body)));
    co_return co_await end();
  }
  Task<void> begin(http::ServerResponse response, http::ResponseLength size) override {
    has_responded_ = true;
    announced_ = size.bytes;
    connection_.response_head_ = std::move(response);
    if (!co_await until_running_()) co_return broken_connection();
    const Bytes head = head_size(connection_.response_head_.headers);
    co_return co_await connection_.response_.write_head(context_, head);
  }
  Task<void> send(ByteSpan bytes) override {
    if (!co_await until_running_()) co_return broken_connection();
    GODWIT_CO_CHECK(co_await connection_.response_.write(context_, bytes));
    sent_ += bytes.size();
    co_return Result<void>();
  }
  Task<void> end() override {
    if (sent_ == announced_.value_or(sent_)) connection_.response_.write_end();
    co_return Result<void>();
  }

  [[nodiscard]] bool has_responded() const override { return has_responded_; }
  [[nodiscard]] const CancelToken& stopping() const override { return context_.cancel(); }
  // The worst case: the server learns only from a read or a write that the client is gone.
  [[nodiscard]] const CancelToken& abandoned() const override { return never_; }
  void set_response_deadline(MonoTime /*deadline*/) override {}

 private:
  Connection& connection_;
  const Context& context_;
  const UntilRunning& until_running_;
  CancelSource body_aborted_{context_.cancel()};
  const CancelToken never_;
  bool has_responded_ = false;
  std::optional<Bytes> announced_;
  Bytes sent_ = 0;
};

/// The client's end of the connection, which closes with this object.
class Connection::ResponseBody final : public Body {
 public:
  ResponseBody(Context context, std::shared_ptr<Connection> connection)
      : context_(std::move(context)), connection_(std::move(connection)) {}
  ResponseBody(ResponseBody&&) = delete;
  ~ResponseBody() override {
    connection_->request_.close();
    connection_->response_.close();
  }

  Task<std::size_t> read(MutableByteSpan into) override {
    Result<std::size_t> count = co_await connection_->response_.read(context_, into);
    if (!count) co_return fail(std::move(count).error().with(godwit::Outcome::unknown));
    co_return count;
  }

 private:
  const Context context_;
  const std::shared_ptr<Connection> connection_;
};

Connection::Connection(const http::Request& request, Link& out, Link& back, const Path& path)
    : head_{.method = request.method, .target = request.target, .headers = request.headers},
      body_size_(request.body_size),
      request_(out, path),
      response_(back, path) {}

Task<http::Response> Connection::call(const Context& context, http::Request& request) {
  auto body = std::make_unique<ResponseBody>(context, shared_from_this());
  Bytes sent = 0;
  Result<void> step = co_await upload(context, request, sent);
  const bool may_be_applied = step || sent == body_size_;
  // A server may respond and close without reading the whole body.
  if (step || request_.is_closed()) step = co_await response_.read_head(context);
  if (!step) {
    co_return fail(std::move(step).error().with(may_be_applied ? godwit::Outcome::unknown
                                                               : godwit::Outcome::not_applied));
  }
  co_return http::Response{
      .status = response_head_.status, .headers = response_head_.headers, .body = std::move(body)};
}

Task<void> Connection::upload(const Context& context, http::Request& request, Bytes& sent) {
  GODWIT_CO_CHECK(
      co_await request_.write_head(context, head_.target.size() + head_size(head_.headers)));
  std::string buffer(4 * Link::kPacketSize, '\0');
  while (request.body != nullptr) {
    const MutableByteSpan space = std::as_writable_bytes(std::span(buffer));
    GODWIT_CO_TRY(const std::size_t count, co_await request.body->read(space));
    if (count == 0) break;
    GODWIT_CO_CHECK(co_await request_.write(context, space.first(count)));
    sent += count;
  }
  if (body_size_ != http::kUnknownSize && sent != body_size_)
    co_return fail(Code::invalid_argument, "the body does not have its declared size");
  request_.write_end();
  co_return Result<void>();
}

asio::awaitable<void> Connection::serve(Context context, http::Handler handler,
                                        UntilRunning until_running) {
  bool is_served = (co_await request_.read_head(context)).has_value();
  if (is_served) is_served = co_await until_running();
  if (is_served) {
    ServerSide exchange(*this, context, until_running);
    co_await handler(exchange);
  }
  request_.close();
  response_.close();
}

}  // namespace godwit::sim

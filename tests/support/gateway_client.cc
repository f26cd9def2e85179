#include "support/gateway_client.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdio>
#include <cstdlib>
#include <memory>
#include <utility>

#include "gateway/gateway.h"
#include "http/listener.h"
#include "world/signal.h"

namespace godwit::test {
namespace {

void require(bool condition, const char* violation) {
  if (condition) return;
  std::fprintf(stderr, "GatewayClient: %s\n", violation);
  std::abort();
}

std::string_view payload_marker(const S3Request& request) {
  if (request.signing == Signing::unsigned_chunks) return http::kUnsignedChunksTrailer;
  if (request.signing != Signing::signed_chunks) return http::kUnsignedPayload;
  return request.trailer.first.empty() ? http::kSignedChunks : http::kSignedChunksTrailer;
}

/// Returns the body of `request` in the aws-chunked encoding.
std::string encode_chunks(const S3Request& request, std::optional<http::ChunkSigner> signer) {
  constexpr std::size_t kChunkSize = 8 * kKiB;
  std::string encoded;
  for (std::string_view rest = request.body;;) {
    const std::string_view chunk = rest.substr(0, kChunkSize);
    rest.remove_prefix(chunk.size());
    std::array<char, 16> size{};
    encoded.append(size.data(), std::to_chars(size.begin(), size.end(), chunk.size(), 16).ptr);
    if (signer) encoded += ";chunk-signature=" + signer->sign(as_bytes(chunk));
    encoded += "\r\n";
    if (chunk.empty()) break;
    encoded.append(chunk).append("\r\n");
  }
  if (!request.trailer.first.empty()) {
    const std::string line = request.trailer.first + ":" + request.trailer.second;
    encoded += line + "\r\n";
    if (signer) encoded += "x-amz-trailer-signature:" + signer->sign_trailer(line + "\n") + "\r\n";
  }
  return encoded + "\r\n";
}

/// Returns the signed head of `request`, and encodes `request.body` if necessary.
http::RequestHead sign(S3Request& request, http::Signer& signer,
                       const http::Credentials& credentials, WallTime time) {
  http::RequestHead head{.method = request.method, .target = request.target, .peer = "test"};
  head.headers.add("host", request.host);
  for (const auto& [name, value] : request.headers) head.headers.add(name, value);
  if (request.signing == Signing::anonymous) return head;

  const std::string_view target = request.target;
  const std::string_view path = target.substr(0, target.find('?'));
  const std::string_view query = target.substr(std::min(path.size() + 1, target.size()));
  const std::string payload = request.signing == Signing::header
                                  ? to_hex(sha256(as_bytes(request.body)))
                                  : std::string(payload_marker(request));
  std::vector<std::pair<std::string_view, std::string_view>> covered;
  const http::SigningInput input{request.method, path, query, covered, payload, time};
  if (request.signing == Signing::presigned) {
    covered.emplace_back("host", request.host);
    const std::chrono::minutes lifetime(1);
    head.target = std::string(path) + "?" + signer.presigned_query(credentials, input, lifetime);
    return head;
  }

  const bool is_chunked = payload.starts_with("STREAMING-");
  head.headers.add("x-amz-date", http::amz_date(time));
  head.headers.add("x-amz-content-sha256", payload);
  if (is_chunked) {
    head.headers.add("content-encoding", "aws-chunked");
    head.headers.add("x-amz-decoded-content-length", std::to_string(request.body.size()));
    if (!request.trailer.first.empty()) head.headers.add("x-amz-trailer", request.trailer.first);
  }
  for (const auto& [name, value] : head.headers.fields()) covered.emplace_back(name, value);
  const std::string authorization = signer.authorization(credentials, input);
  head.headers.add("authorization", authorization);
  std::optional<http::ChunkSigner> chunk_signer;
  if (request.signing == Signing::signed_chunks) {
    chunk_signer = signer.chunks(credentials, time, authorization);
  }
  if (is_chunked) request.body = encode_chunks(request, std::move(chunk_signer));
  return head;
}

/// The state of the server that its connections depend on.
struct ServerState {
  World& world;
  http::ServerOptions options;
  CancelSource stopping = {};
  CancelSource closing = {};  ///< closes all connections
};

/// One request and its response. Mirrors the observable behaviour of http::ServerExchange.
class InProcessExchange final : public http::Exchange {
 public:
  InProcessExchange(const ServerState& server, http::RequestHead head, const S3Request& request)
      : server_(server),
        head_(std::move(head)),
        body_(request.body),
        behavior_(request.connection),
        closed_(server.closing.token()),
        on_close_(closed_.token().on_cancel([this] { abandon(); })),
        timers_(server.world.executor()) {
    if (!behavior_.close_after) return;
    timers_.spawn(
        at(server.world.mono_now() + *behavior_.close_after, [this] { closed_.cancel(); }));
  }

  /// Returns what the client has received. Call this after the handler has returned.
  asio::awaitable<S3Response> finish() {
    require(!is_busy_, "the handler returned during a read or write");
    require(is_answered_, "the handler returned without a response");
    finished_.cancel();
    co_await timers_.join();
    co_return std::move(response_);
  }

  [[nodiscard]] const http::RequestHead& head() const override { return head_; }
  [[nodiscard]] std::optional<Bytes> body_size() const override { return body_.size(); }
  [[nodiscard]] bool has_responded() const override { return is_answered_; }
  [[nodiscard]] const CancelToken& stopping() const override { return server_.stopping.token(); }
  [[nodiscard]] const CancelToken& abandoned() const override { return unwanted_.token(); }
  Task<void> log_in(const http::Login& /*login*/) override { co_return Result<void>(); }
  bool evict_if_slow() override { return false; }
  void abort_body() override { is_body_aborted_ = true; }
  void set_response_deadline(MonoTime deadline) override {
    if (deadline != kNoDeadline) timers_.spawn(at(deadline, [this] { abandon(); }));
  }

  Task<std::size_t> read(MutableByteSpan into) override {
    require(!into.empty(), "the handler read into an empty buffer");
    if (sent_ == body_.size()) co_return 0;
    if (sent_ == behavior_.close_after_sending) closed_.cancel();
    GODWIT_CO_CHECK(co_await transfer());
    if (is_body_aborted_) co_return fail(Code::cancelled, "the body is abandoned");
    const auto count = std::min<Bytes>({into.size(), body_.size() - sent_, behavior_.piece_size,
                                        behavior_.close_after_sending - sent_});
    std::copy_n(as_bytes(body_).subspan(sent_).data(), count, into.data());
    sent_ += count;
    co_return count;
  }

  Task<std::string> read_body(Bytes /*most*/) override {
    co_return fail(Code::unsupported, "read_body is not implemented");
  }

  Task<void> respond(http::ServerResponse answer) override {
    const std::string body = std::exchange(answer.body, {});
    GODWIT_CO_CHECK(co_await begin(std::move(answer), {body.size()}));
    if (has_body()) response_.body = body;
    co_return co_await end();
  }

  Task<void> begin(http::ServerResponse answer, http::ResponseLength size) override {
    require(!std::exchange(is_answered_, true), "the handler began a second response");
    GODWIT_CO_CHECK(co_await transfer());
    response_.status = answer.status;
    response_.headers = std::move(answer.headers);
    announced_ = size.bytes;
    if (announced_) response_.headers.add("Content-Length", std::to_string(*announced_));
    co_return Result<void>();
  }

  Task<void> send(ByteSpan bytes) override {
    require(is_answered_, "the handler sent a body before the head");
    if (response_.body.size() >= behavior_.close_after_receiving) closed_.cancel();
    GODWIT_CO_CHECK(co_await transfer());
    if (has_body()) response_.body += as_text(bytes);
    require(!announced_ || response_.body.size() <= *announced_, "the body exceeds its length");
    co_return Result<void>();
  }

  Task<void> end() override {
    response_.is_complete = !has_body() || !announced_ || response_.body.size() == *announced_;
    co_return Result<void>();
  }

 private:
  [[nodiscard]] bool has_body() const {
    return head_.method != "HEAD" && response_.status != 204 && response_.status != 304;
  }

  void abandon() {
    if (!is_answered_) unwanted_.cancel();
  }

  /// Calls `action` at `time`, unless the handler returns earlier.
  asio::awaitable<void> at(MonoTime time, std::function<void()> action) {
    if (co_await server_.world.sleep_until(time, finished_.token())) action();
  }

  /// Waits for the simulated network delay of one read or write. Always suspends, as a socket may.
  Task<void> transfer() {
    require(!std::exchange(is_busy_, true), "the handler made two calls concurrently");
    const Duration delay = std::min(behavior_.piece_delay, server_.options.idle_timeout);
    const Result<void> slept =
        co_await server_.world.sleep_until(server_.world.mono_now() + delay, closed_.token());
    is_busy_ = false;
    if (!slept || closed_.token().cancelled()) {
      co_return fail(Code::unavailable, "the connection is closed");
    }
    if (delay < behavior_.piece_delay) co_return fail(Code::timed_out, "the client is idle");
    co_return Result<void>();
  }

  const ServerState& server_;
  const http::RequestHead head_;
  const std::string& body_;
  const ConnectionBehavior behavior_;
  Bytes sent_ = 0;
  S3Response response_;
  std::optional<Bytes> announced_;
  bool is_answered_ = false;
  bool is_busy_ = false;
  bool is_body_aborted_ = false;
  CancelSource unwanted_;
  CancelSource finished_;
  CancelSource closed_;
  CancelRegistration on_close_;
  TaskGroup timers_;
};

}  // namespace

class GatewayClient::Server final : public http::Server {
 public:
  Server(World& world, http::ServerOptions options, http::Handler handler)
      : state_{world, std::move(options)}, handler_(std::move(handler)), ended_(world.executor()) {}

  [[nodiscard]] const ServerState& state() const { return state_; }
  [[nodiscard]] http::Endpoint endpoint() const override { return {}; }
  [[nodiscard]] std::size_t connections() const override { return in_flight_; }
  Result<void> renew_certificate(const http::TlsOptions& /*own*/) override {
    return fail(Code::precondition_failed, "the in-process server has no certificate");
  }

  asio::awaitable<S3Response> serve(http::RequestHead head, const S3Request& request) {
    if (state_.stopping.token().cancelled()) co_return S3Response();
    ++in_flight_;
    InProcessExchange exchange(state_, std::move(head), request);
    co_await handler_(exchange);
    S3Response response = co_await exchange.finish();
    if (--in_flight_ == 0 && state_.stopping.token().cancelled()) drained_.cancel();
    ended_.notify_all();
    co_return response;
  }

  asio::awaitable<void> stop(Duration grace) override {
    state_.stopping.cancel();
    if (in_flight_ == 0) co_return;
    World& world = state_.world;
    if (co_await world.sleep_until(world.mono_now() + grace, drained_.token())) {
      state_.closing.cancel();
    }
    while (in_flight_ > 0) co_await ended_.wait();
  }

 private:
  ServerState state_;
  const http::Handler handler_;
  std::size_t in_flight_ = 0;
  CancelSource drained_;  ///< ends the grace period early
  Signal ended_;
};

GatewayClient::GatewayClient(gateway::Gateway& gateway, http::Credentials credentials)
    : credentials_(std::move(credentials)) {
  const auto make_server = [this](World& world, http::ServerOptions options,
                                  http::Handler handler) -> Result<std::unique_ptr<http::Server>> {
    auto server = std::make_unique<Server>(world, std::move(options), std::move(handler));
    server_ = server.get();
    return server;
  };
  require(gateway.listen({}, make_server).has_value(), "Gateway::listen failed");
}

GatewayClient::GatewayClient(World& world, http::Handler handler, http::Credentials credentials)
    : own_server_(std::make_shared<Server>(world, http::ServerOptions(), std::move(handler))),
      server_(own_server_.get()),
      credentials_(std::move(credentials)) {}

asio::awaitable<S3Response> GatewayClient::send(S3Request request) {
  const WallTime time = server_->state().world.wall_now() + request.clock_skew;
  http::RequestHead head = sign(request, signer_, request.credentials.value_or(credentials_), time);
  if (request.tamper) request.tamper(head, request.body);
  http::Listener().identify_client(head);
  co_return co_await server_->serve(std::move(head), request);
}

S3Response GatewayClient::server_rejection(unsigned status) const {
  const http::ServerResponse answer =
      server_->state().options.refuse(status, "rejected by the server");
  return {answer.status, answer.headers, answer.body, true};
}

std::string S3Response::header(std::string_view name) const {
  return std::string(headers.find(name).value_or(""));
}

std::vector<std::string> S3Response::elements(const std::string& name) const {
  const std::string opening = "<" + name + ">";
  std::vector<std::string> contents;
  for (auto at = body.find(opening); at != std::string::npos; at = body.find(opening, at)) {
    at += opening.size();
    contents.push_back(body.substr(at, body.find("</" + name + ">", at) - at));
  }
  return contents;
}

std::string S3Response::element(const std::string& name) const {
  const std::vector<std::string> contents = elements(name);
  return contents.empty() ? "" : contents.front();
}

std::string S3Response::error_code() const {
  return body.ends_with("</RequestId></Error>") ? element("Code") : "";
}

std::string S3Response::summary() const {
  if (status == 0) return "no response";
  const std::string detail = is_complete ? error_code() : "truncated";
  return std::to_string(status) + (detail.empty() ? "" : " " + detail);
}

std::string single_part_etag(std::string_view body) {
  return '"' + to_hex(md5(as_bytes(body))) + '"';
}

std::string multipart_etag(const std::vector<std::string_view>& parts) {
  Md5 digests;
  for (const std::string_view part : parts) digests.update(md5(as_bytes(part)));
  return '"' + to_hex(digests.finish()) + "-" + std::to_string(parts.size()) + '"';
}

std::string completion_xml(const std::vector<std::string>& etags) {
  std::string xml = "<CompleteMultipartUpload>";
  for (std::size_t i = 0; i < etags.size(); ++i) {
    xml += "<Part><PartNumber>" + std::to_string(i + 1) + "</PartNumber><ETag>" + etags[i] +
           "</ETag></Part>";
  }
  return xml + "</CompleteMultipartUpload>";
}

}  // namespace godwit::test

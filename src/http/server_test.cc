#include "http/server.h"

#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <cstdio>
#include <filesystem>
#include <future>
#include <latch>
#include <list>
#include <thread>

#include "http/client.h"
#include "http/server_exchange.h"
#include "support/eventually.h"
#include "support/http_fetch.h"
#include "support/run_task.h"
#include "support/sim/sim_world.h"
#include "support/test_certificates.h"
#include "world/real/real_world.h"
#include "world/signal.h"

namespace godwit::http {
namespace {

using namespace std::chrono_literals;

/// A raw TCP client that sends bytes unchanged and reads the server's output.
class RawClient {
 public:
  explicit RawClient(std::uint16_t port) : socket_(::socket(AF_INET, SOCK_STREAM, 0)) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(port);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    EXPECT_EQ(::connect(socket_, reinterpret_cast<sockaddr*>(&address), sizeof address), 0);
  }
  RawClient(RawClient&&) = delete;
  ~RawClient() { ::close(socket_); }
  void send(std::string_view text) const {
    EXPECT_GE(::send(socket_, text.data(), text.size(), MSG_NOSIGNAL), 0);
  }
  [[nodiscard]] std::string read_until(std::string_view end) const {
    std::string all;
    char buffer[65536];
    while (all.find(end) == std::string::npos) {
      const auto count = ::recv(socket_, buffer, sizeof buffer, 0);
      if (count <= 0) break;
      all.append(buffer, static_cast<std::size_t>(count));
    }
    return all;
  }
  [[nodiscard]] std::string read_all() const { return read_until("never in an answer"); }

 private:
  int socket_;
};

asio::awaitable<void> echo(Exchange& exchange) {
  const RequestHead& head = exchange.head();
  if (head.target == "/nothing") co_return;
  if (head.target == "/stream") {
    const ServerResponse answer;
    (void)co_await exchange.begin(answer, {});
    for (const char* piece : {"one ", "two ", "three"}) {
      (void)co_await exchange.send(as_bytes(piece));
    }
    (void)co_await exchange.end();
    co_return;
  }
  if (head.target == "/short") {
    const ServerResponse answer;
    (void)co_await exchange.begin(answer, {100});
    (void)co_await exchange.send(as_bytes("not all"));
    (void)co_await exchange.end();
    co_return;
  }
  const Result<std::string> body = co_await exchange.read_body(1000);
  ServerResponse answer{.status = body ? 200U : 413U,
                        .body = head.method + " " + head.target + " "};
  answer.headers.set("X-Evil", "a\r\nSet-Cookie: b");
  answer.body += body ? *body : body.error().message();
  (void)co_await exchange.respond(std::move(answer));
}

/// Runs until the request is abandoned. The deadline for "/late" expires immediately.
asio::awaitable<void> tell_when_unwanted(World& world, Exchange& exchange, std::latch& told) {
  if (exchange.head().target == "/late") exchange.set_response_deadline(world.mono_now());
  (void)co_await world.sleep_until(kNoDeadline, exchange.abandoned());
  told.count_down();
  ServerResponse answer{.body = "too late"};
  (void)co_await exchange.respond(std::move(answer));
}

/// Runs a server on a separate thread.
class ServerTest : public testing::Test {
 protected:
  void TearDown() override { stop(); }

  void start(ServerOptions options = {}, Handler handler = echo) {
    auto server = listen(world_, std::move(options), std::move(handler));
    ASSERT_TRUE(server) << server.error().to_string();
    server_ = *std::move(server);
    port_ = server_->endpoint().port;
    thread_ = std::thread([this] { world_.run(live(*this)); });
  }
  void stop() {
    if (!thread_.joinable()) return;
    asio::post(world_.executor(), [this] { stop_.cancel(); });
    thread_.join();
    server_.reset();
  }
  static asio::awaitable<void> live(ServerTest& test) {
    const Context context = Context(test.world_).with_cancel(test.stop_.token());
    (void)co_await context.sleep(1h);
    co_await test.server_->stop(test.grace_);
  }
  [[nodiscard]] std::string ask(std::string_view text) const {
    const RawClient client(port_);
    client.send(text);
    return client.read_all();
  }
  /// Returns the response as soon as its head has arrived, without waiting for the server to close.
  [[nodiscard]] std::string ask_for_head(std::string_view text) const {
    const RawClient client(port_);
    client.send(text);
    return client.read_until("\r\n\r\n");
  }

  RealWorld world_;
  CancelSource stop_;
  Duration grace_ = 100ms;
  std::unique_ptr<Server> server_;
  std::uint16_t port_ = 0;
  std::thread thread_;
};

/// Returns the number of turns of the event loop that pass until `server` has `count` connections.
Task<std::size_t> turns_until_accepted(World& world, Server& server, std::size_t count) {
  std::size_t turns = 0;
  for (; server.connections() < count; ++turns) {
    co_await asio::post(world.executor(), asio::use_awaitable);
  }
  co_await server.stop(0s);
  co_return turns;
}

TEST_F(ServerTest, accepts_all_waiting_connections_in_one_turn) {
  constexpr std::size_t kClients = 60;
  const auto server = listen(world_, {}, echo);
  ASSERT_TRUE(server);
  std::list<RawClient> clients;
  while (clients.size() < kClients) clients.emplace_back((*server)->endpoint().port);
  const auto turns = test::run_task(world_, turns_until_accepted(world_, **server, kClients));
  EXPECT_LT(turns.value(), kClients / 4);
}

TEST_F(ServerTest, serves_sequential_requests_on_one_connection) {
  start();
  const RawClient client(port_);
  client.send("GET /a HTTP/1.1\r\n\r\nPUT /b HTTP/1.1\r\nContent-Length: 2\r\n\r\nhi");
  client.send("GET /c HTTP/1.1\r\nConnection: close\r\n\r\n");
  const std::string all = client.read_all();
  const auto a = all.find("GET /a ");
  const auto b = all.find("PUT /b hi");
  const auto c = all.find("GET /c ");
  EXPECT_LT(a, b);
  EXPECT_LT(b, c);
  EXPECT_NE(c, std::string::npos) << all;
  EXPECT_NE(all.find("Connection: close"), std::string::npos);
}

TEST_F(ServerTest, header_values_cannot_inject_headers) {
  start();
  const std::string answer = ask("GET / HTTP/1.0\r\n\r\n");
  EXPECT_EQ(answer.find("\nSet-Cookie"), std::string::npos) << answer;
}

TEST_F(ServerTest, a_stream_comes_in_chunks_or_until_the_end) {
  start();
  const std::string chunks = ask("GET /stream HTTP/1.1\r\n\r\nGET / HTTP/1.0\r\n\r\n");
  EXPECT_NE(chunks.find("4\r\none \r\n4\r\ntwo \r\n5\r\nthree\r\n0\r\n\r\n"), std::string::npos)
      << chunks;
  const std::string plain = ask("GET /stream HTTP/1.0\r\n\r\n");
  EXPECT_TRUE(plain.ends_with("\r\n\r\none two three")) << plain;
}

TEST_F(ServerTest, a_head_response_has_no_body) {
  start();
  const std::string answer = ask("HEAD /x HTTP/1.1\r\nConnection: close\r\n\r\n");
  EXPECT_NE(answer.find("Content-Length: 8"), std::string::npos) << answer;
  EXPECT_TRUE(answer.ends_with("\r\n\r\n")) << answer;
}

TEST_F(ServerTest, a_truncated_response_closes_the_connection) {
  start();
  const std::string answer = ask("GET /short HTTP/1.1\r\n\r\nGET /a HTTP/1.1\r\n\r\n");
  EXPECT_TRUE(answer.ends_with("not all")) << answer;
}

TEST_F(ServerTest, a_handler_without_a_response_causes_a_500) {
  start();
  EXPECT_TRUE(ask("GET /nothing HTTP/1.0\r\n\r\n").starts_with("HTTP/1.1 500 "));
}

TEST_F(ServerTest, an_oversized_body_is_rejected_and_the_response_arrives) {
  start();
  const std::string large(2'000'000, 'x');
  const std::string sized =
      ask("PUT / HTTP/1.1\r\nContent-Length: " + std::to_string(large.size()) + "\r\n\r\n" + large);
  EXPECT_TRUE(sized.starts_with("HTTP/1.1 413 ")) << sized;
  const std::string chunked = ask("PUT / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n1e8480\r\n" +
                                  large + "\r\n0\r\n\r\n");
  EXPECT_TRUE(chunked.starts_with("HTTP/1.1 413 ")) << chunked;
}

TEST_F(ServerTest, expect_100_gets_continue_or_a_rejection) {
  start();
  const RawClient client(port_);
  client.send("PUT / HTTP/1.1\r\nContent-Length: 2\r\nExpect: 100-continue\r\n\r\n");
  EXPECT_EQ(client.read_until("\r\n\r\n"), "HTTP/1.1 100 Continue\r\n\r\n");
  client.send("hi");
  EXPECT_NE(client.read_until("hi").find("200 OK"), std::string::npos);
  const std::string refused =
      ask("PUT / HTTP/1.1\r\nContent-Length: 9999999\r\nExpect: 100-continue\r\n\r\n");
  EXPECT_TRUE(refused.starts_with("HTTP/1.1 413 ")) << refused;
}

TEST_F(ServerTest, handler_is_notified_when_the_request_is_abandoned) {
  std::latch told(3);
  start({.idle_timeout = 100ms},
        [&](Exchange& exchange) { return tell_when_unwanted(world_, exchange, told); });
  {
    const RawClient leaves(port_);
    leaves.send("GET /gone HTTP/1.1\r\n\r\n");
  }
  const RawClient waits(port_);
  waits.send("GET /late HTTP/1.1\r\n\r\nGET /late HTTP/1.1\r\n\r\n");
  EXPECT_NE(waits.read_until("too late").find("200 OK"), std::string::npos);
  told.wait();
}

/// A handler's stall of the event loop, and the writes that reached the handler.
struct Stall {
  std::latch stalled{1};
  std::latch resumed{1};
  std::promise<bool> has_body;
  std::atomic<int> requests = 0;
};

/// Blocks the event loop during the first write, and then reads that write's body.
asio::awaitable<void> read_after_stall(Exchange& exchange, Stall& stall) {
  if (exchange.head().method == "GET" || ++stall.requests > 1) co_return;
  stall.stalled.count_down();
  stall.resumed.wait();
  const auto body = co_await exchange.read_body(kKiB);
  stall.has_body.set_value(body.has_value());
}

TEST_F(ServerTest, writes_whose_client_disconnected_during_a_stall_are_not_executed) {
  Stall stall;
  start({}, [&stall](Exchange& exchange) { return read_after_stall(exchange, stall); });
  {
    const RawClient uploads(port_);
    uploads.send("PUT / HTTP/1.1\r\nContent-Length: 3\r\n\r\nold");
    stall.stalled.wait();
    const RawClient deletes(port_);
    deletes.send("DELETE / HTTP/1.1\r\n\r\n");
  }
  stall.resumed.count_down();
  EXPECT_FALSE(stall.has_body.get_future().get());
  EXPECT_FALSE(ask_for_head("GET / HTTP/1.1\r\n\r\n").empty());  // a barrier
  stop();
  EXPECT_EQ(stall.requests, 1);
}

TEST_F(ServerTest, bad_requests_are_rejected_without_the_handler) {
  ServerOptions options{.max_head = 500, .head_timeout = 200ms, .idle_timeout = 200ms};
  options.refuse = [](unsigned status, const std::string& why) {
    return ServerResponse{.status = status, .body = "refused: " + why};
  };
  start(options);
  // A request is repeated if the short head timeout expires before the client sends anything.
  const auto responds = [this](const std::string& request, std::string_view text) {
    return test::eventually([&] { return ask(request).contains(text); });
  };
  EXPECT_TRUE(responds("nonsense\r\n\r\n", "HTTP/1.1 400 "));
  EXPECT_TRUE(responds("nonsense\r\n\r\n", "refused: not HTTP"));
  const std::string large = "GET / HTTP/1.1\r\nX: " + std::string(1000, 'x') + "\r\n\r\n";
  EXPECT_TRUE(responds(large, "HTTP/1.1 431 "));
  EXPECT_TRUE(responds("GET / HTTP/1.1\r\nSlow: ", "HTTP/1.1 408 "));
}

/// Request smuggling: the body must never be executed as a separate request.
TEST_F(ServerTest, ambiguous_body_framing_is_rejected_and_closes_the_connection) {
  std::atomic<int> calls = 0;
  start({.idle_timeout = 100ms}, [&calls](Exchange& exchange) {
    ++calls;
    return echo(exchange);
  });
  const std::string hidden = "POST /hidden HTTP/1.1\r\nContent-Length: 0\r\n\r\n";
  const auto ask_with = [&](const std::string& fields, const std::string& version = "1.1") {
    return ask("PUT /x HTTP/" + version + "\r\n" + fields + "\r\n\r\n" + hidden);
  };
  const std::string encoding = "Transfer-Encoding: ";
  for (const char* unknown :
       {"identity", "xchunked", "gzip, chunked", "chunked, identity", "\"chunked\"", ""}) {
    const std::string answer = ask_with(encoding + unknown);
    EXPECT_TRUE(answer.starts_with("HTTP/1.1 501 ")) << unknown << ": " << answer;
    EXPECT_NE(answer.find("Connection: close"), std::string::npos) << unknown;
    EXPECT_EQ(answer.find("HTTP/1.1", 1), std::string::npos) << unknown << ": " << answer;
  }
  const std::string length = "Content-Length: 3";
  for (const std::string& both :
       {encoding + "chunked\r\n" + length, length + "\r\n" + encoding + "chunked",
        encoding + "identity\r\n" + length, encoding + "chunked\r\n" + encoding + "identity"}) {
    EXPECT_TRUE(ask_with(both).starts_with("HTTP/1.1 400 ")) << both;
  }
  EXPECT_TRUE(ask_with(encoding + "chunked", "1.0").starts_with("HTTP/1.1 400 "));
  EXPECT_EQ(calls, 0);
}

asio::awaitable<void> store(Exchange& exchange, std::string& stored) {
  const Result<std::string> body = co_await exchange.read_body(1000);
  if (body) stored = *body;
  const bool refused = !body && body.error().code() == Code::invalid_argument;
  ServerResponse answer{.status = refused ? 400U : 200U};
  (void)co_await exchange.respond(std::move(answer));
}

TEST_F(ServerTest, malformed_chunks_are_a_client_error_and_close_the_connection) {
  std::string stored;
  start({.idle_timeout = 100ms}, [&stored](Exchange& exchange) { return store(exchange, stored); });
  const std::string head = "PUT /x HTTP/1.1\r\nTransfer-Encoding: Chunked\r\n\r\n";
  const std::string next = "GET /next HTTP/1.1\r\n\r\n";
  for (const char* chunks : {"zz\r\nhello\r\n0\r\n\r\n", "3\r\nhello\r\n0\r\n\r\n",
                             "-5\r\nhello\r\n0\r\n\r\n", "fffffffffffffffff\r\nhello"}) {
    const std::string answer = ask(head + chunks + next);
    EXPECT_TRUE(answer.starts_with("HTTP/1.1 400 ")) << chunks << answer;
    EXPECT_EQ(answer.find("HTTP/1.1", 1), std::string::npos) << chunks << answer;
  }
  EXPECT_EQ(stored, "");
  EXPECT_TRUE(ask(head + "5\r\nhello\r\n0\r\n\r\n" + "GET / HTTP/1.0\r\n\r\n")
                  .starts_with("HTTP/1.1 200 "));
}

TEST_F(ServerTest, chunk_headers_are_limited_to_the_head_size) {
  std::string stored;
  start({}, [&stored](Exchange& exchange) { return store(exchange, stored); });
  const std::string head = "PUT /x HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n";
  const std::string much(kMiB, 'x');
  for (const std::string& chunks : {"5;" + much, "5\r\nhello\r\n0\r\nTrailer: " + much}) {
    EXPECT_TRUE(ask_for_head(head + chunks).starts_with("HTTP/1.1 400 "));
  }
}

TEST_F(ServerTest, a_client_that_sends_no_request_is_disconnected) {
  start({.keep_alive = 100ms});
  EXPECT_TRUE(
      test::eventually([&] { return ask("GET /a HTTP/1.1\r\n\r\n").ends_with("GET /a "); }));
}

/// Treats requests for `/known` as authenticated. Pauses mid-response until a body byte arrives.
asio::awaitable<void> serve_known(Exchange& exchange) {
  if (exchange.head().target != "/known") co_return co_await echo(exchange);
  const Login login{.client = "known"};
  if (!co_await exchange.log_in(login)) co_return;
  const ServerResponse answer;
  (void)co_await exchange.begin(answer, {});
  (void)co_await exchange.send(as_bytes("begun"));
  (void)co_await exchange.read_body(1);
  (void)co_await exchange.end();
}

TEST_F(ServerTest, idle_connections_do_not_block_active_clients) {
  start({.max_connections = 8}, serve_known);
  const RawClient known(port_);
  known.send("POST /known HTTP/1.1\r\nContent-Length: 1\r\n\r\n");
  EXPECT_NE(known.read_until("begun").find("200"), std::string::npos);
  std::list<RawClient> silent;
  for (int i = 0; i < 30; ++i) {
    silent.emplace_back(port_);
    if (i % 2 == 0) silent.back().send("GET / HTTP/1.1\r\nSlow: ");
    if (i % 3 == 0) silent.back().send("POST / HTTP/1.1\r\nContent-Length: 9\r\n\r\n");
  }
  EXPECT_TRUE(ask("GET /a HTTP/1.0\r\n\r\n").starts_with("HTTP/1.1 200 "));
  known.send("x");
  EXPECT_NE(known.read_until("0\r\n\r\n").find("0\r\n"), std::string::npos)
      << "the response was truncated";
}

TEST_F(ServerTest, the_first_request_has_a_shorter_timeout_than_keep_alive) {
  start({.head_timeout = 100ms, .keep_alive = test::kNever});
  EXPECT_EQ(ask(""), "");
}

TEST_F(ServerTest, limits_connections_and_frees_their_slots) {
  start({.max_connections = 1, .idle_timeout = test::kNever}, serve_known);
  {
    const RawClient first(port_);
    first.send("POST /known HTTP/1.1\r\nContent-Length: 1\r\n\r\n");
    EXPECT_NE(first.read_until("begun").find("200"), std::string::npos);
    EXPECT_TRUE(ask_for_head("").starts_with("HTTP/1.1 503 "));
  }
  std::string answer;
  EXPECT_TRUE(test::eventually([&] {
    answer = ask_for_head("GET /b HTTP/1.0\r\n\r\n");
    return answer.starts_with("HTTP/1.1 200 ");
  })) << answer;
}

TEST_F(ServerTest, accepts_a_body_of_unknown_size) {
  std::string stored;
  start({}, [&stored](Exchange& exchange) { return store(exchange, stored); });
  RealWorld their_world;
  const auto client = make_client(their_world);
  for (const std::string& text : {std::string(), std::string(999, 'x')}) {
    ViewBody body(as_bytes(text));
    Request request{.method = "PUT",
                    .endpoint = {Scheme::http, "127.0.0.1", port_},
                    .target = "/",
                    .body = &body,
                    .body_size = kUnknownSize};
    const auto got =
        test::run_task(their_world, test::fetch(*client, Context(their_world), request));
    ASSERT_TRUE(got) << got.error().to_string();
    EXPECT_EQ(got->status, 200U);
    EXPECT_EQ(stored, text);
  }
  (void)test::run_task(their_world, client->close());
}

/// Sets `begun`, and responds when `released` is set.
asio::awaitable<void> respond_when_released(Exchange& exchange, World& world,
                                            std::atomic<bool>& begun,
                                            const std::atomic<bool>& released) {
  begun = true;
  EXPECT_TRUE(co_await test::co_eventually(world, [&] { return released.load(); }));
  ServerResponse answer{.body = "late"};
  (void)co_await exchange.respond(std::move(answer));
}

TEST_F(ServerTest, stop_waits_for_responses_and_closes_idle_connections) {
  grace_ = test::kNever;
  std::atomic<bool> begun = false;
  std::atomic<bool> released = false;
  start({.head_timeout = test::kNever}, [&](Exchange& exchange) {
    return respond_when_released(exchange, world_, begun, released);
  });
  const RawClient idle(port_);
  const RawClient busy(port_);
  busy.send("GET / HTTP/1.1\r\n\r\n");
  EXPECT_TRUE(test::eventually([&] { return begun.load(); }));
  std::thread stopper([this] { stop(); });
  EXPECT_EQ(idle.read_all(), "");
  released = true;
  const std::string answer = busy.read_all();
  stopper.join();
  EXPECT_TRUE(answer.ends_with("late")) << answer;
  EXPECT_NE(answer.find("Connection: close"), std::string::npos);
}

asio::awaitable<void> endless(Exchange& exchange, std::atomic<bool>& aborted) {
  const ServerResponse answer;
  (void)co_await exchange.begin(answer, {});
  const std::string piece(1'000'000, 'x');
  for (;;) {
    const Result<void> sent = co_await exchange.send(as_bytes(piece));
    if (!sent) break;
  }
  aborted = true;
}

TEST_F(ServerTest, a_client_that_does_not_read_times_out_and_does_not_block_stop) {
  std::atomic<bool> aborted = false;
  start({.idle_timeout = 200ms}, [&](Exchange& exchange) { return endless(exchange, aborted); });
  const RawClient client(port_);
  client.send("GET / HTTP/1.1\r\n\r\n");
  ASSERT_TRUE(test::eventually([&] { return aborted.load(); }));
  const std::string all = client.read_all();
  EXPECT_LT(all.size(), 50'000'000U);
}

/// Reads the body, and responds once `released` is cancelled.
asio::awaitable<void> respond_when(World& world, Exchange& exchange, CancelToken released) {
  EXPECT_TRUE(co_await exchange.read_body(kMiB));
  EXPECT_FALSE(co_await world.sleep_until(kNoDeadline, released));
  ServerResponse answer{.status = 503};
  EXPECT_TRUE(co_await exchange.respond(std::move(answer)));
}

/// A client whose pace the test controls. With `is_full`, a write waits for `interrupt`.
struct ScriptedStream final : Stream {
  using Code = boost::system::error_code;
  explicit ScriptedStream(World& world) : interrupted(world.executor()) {}
  asio::awaitable<std::size_t> read(MutableByteSpan into, Code&) override {
    co_return (co_await request.read(into)).value();
  }
  asio::awaitable<std::optional<std::size_t>> read_before(World&, MonoTime, MutableByteSpan,
                                                          Code&) override {
    co_return std::nullopt;
  }
  asio::awaitable<void> write(ByteSpan bytes, Code& error) override {
    response += as_text(bytes);
    if (!is_full) co_return;
    co_await interrupted.wait();
    error = asio::error::operation_aborted;
  }
  bool is_idle_and_open() override { return true; }
  bool peer_closed() override { return false; }
  Bytes bytes_moved() override { return moved; }
  void interrupt() override { interrupted.notify_all(); }
  void close() override {}

  MemoryBody request{""};
  std::string response;
  bool is_full = false;
  Bytes moved = 0;
  Signal interrupted;
};

/// One connection with the default timeouts, on simulated time.
class SlowExchange : public testing::Test {
 protected:
  SlowExchange() {
    auto stream = std::make_unique<ScriptedStream>(world_);
    client_ = stream.get();
    connection_.stream = std::move(stream);
  }
  void wait(Duration duration) {
    ASSERT_TRUE(test::run_task(world_, Context(world_).sleep(duration)));
    connection_.check_timeouts(world_.mono_now());
  }
  /// Returns the response to a large PUT that takes `delay`, with a '|' at the end of the delay.
  std::string put(const std::string& headers, Duration delay) {
    client_->request = MemoryBody("PUT / HTTP/1.1\r\nContent-Length: 300000\r\n" + headers +
                                  "\r\n" + std::string(300'000, 'x'));
    RequestParser parser(options_.max_head);
    EXPECT_TRUE(test::run_task(world_, connection_.read_head(parser)));
    ServerExchange exchange(connection_, parser, parser.take_head(), {});
    CancelSource released;
    tasks_.spawn(respond_when(world_, exchange, released.token()));
    wait(delay);
    client_->response += '|';
    released.cancel();
    EXPECT_TRUE(world_.run(tasks_.join()));
    const std::string response = std::exchange(client_->response, "");
    return response.substr(0, response.find(" Service"));
  }

  SimWorld world_{1};
  const ServerOptions options_{};
  ServerClients clients_{.logins = {null_log(), "test"}};
  ServerConnection connection_{world_, options_, clients_, "client"};
  ScriptedStream* client_ = nullptr;
  TaskGroup tasks_{world_.executor()};
};

TEST_F(SlowExchange, a_reader_times_out_only_once_it_stops_moving) {
  ASSERT_TRUE(test::run_task(world_, connection_.log_in({}, connection_.peer)));
  client_->is_full = true;
  Result<void> written;
  tasks_.spawn(store_result(connection_.write(as_bytes("data")), written));
  for (int i = 0; i < 10; ++i) {
    ++client_->moved;
    wait(20s);
  }
  EXPECT_TRUE(written);
  wait(31s);
  ASSERT_TRUE(world_.run(tasks_.join()));
  EXPECT_EQ(written.error().code(), Code::timed_out);
}

TEST_F(SlowExchange, a_large_put_is_not_silent_and_can_still_fail) {
  EXPECT_EQ(put("", 4s), "|HTTP/1.1 503");
  EXPECT_EQ(put("", 16s), "HTT|P/1.1 503");
  EXPECT_EQ(put("", 51s), "HTTP/1.1 1|00 Continue\r\n\r\nHTTP/1.1 503");
  EXPECT_EQ(put("", 121s), "HTTP/1.1 100 Continue...|\r\n\r\nHTTP/1.1 503");
  EXPECT_EQ(put("Via: proxy\r\n", 121s), "HTTP/1.1 |503");
  EXPECT_EQ(put("sec-fetch-mode: cors\r\n", 121s), "HTTP/1.1 |503");
}

TEST_F(ServerTest, reports_a_port_that_is_in_use) {
  start();
  const auto second = listen(world_, {.port = port_}, echo);
  ASSERT_FALSE(second);
  EXPECT_EQ(second.error().code(), Code::precondition_failed);
  EXPECT_NE(second.error().message().find(std::to_string(port_)), std::string::npos);
  EXPECT_FALSE(listen(world_, {.address = "localhost.example"}, echo));
  EXPECT_FALSE(listen(world_, {.certificate_file = "/nonexistent"}, echo));
}

/// Runs an HTTPS server with certificates in a temporary directory.
class TlsServerTest : public ServerTest {
 protected:
  TlsServerTest() { EXPECT_NE(::mkdtemp(directory_.data()), nullptr); }
  ~TlsServerTest() override { std::filesystem::remove_all(directory_); }

  std::string write(const std::string& name, const test::Identity& identity) const {
    std::string path = directory_ + "/" + name;
    test::write_pem(path, identity);
    return path;
  }
  /// A client that trusts only the given CA.
  std::unique_ptr<Client> client_of(const std::string& authority) {
    return make_client(their_world_, {.tls = {.ca_file = authority}});
  }
  /// Returns the response body, or the error message.
  std::string put(Client& client, const std::string& text) {
    ViewBody body(as_bytes(text));
    Request request{.method = "PUT",
                    .endpoint = {Scheme::https, "127.0.0.1", port_},
                    .target = "/t",
                    .body = &body,
                    .body_size = text.size()};
    const auto got =
        test::run_task(their_world_, test::fetch(client, Context(their_world_), request));
    return got ? got->body : got.error().to_string();
  }
  void close(Client& client) { (void)test::run_task(their_world_, client.close()); }
  Result<void> renew(const TlsOptions& own) {
    std::promise<Result<void>> renewed;
    asio::post(world_.executor(), [&] { renewed.set_value(server_->renew_certificate(own)); });
    return renewed.get_future().get();
  }

  std::string directory_ = std::filesystem::temp_directory_path() / "godwit_tls_XXXXXX";
  RealWorld their_world_;
};

TEST_F(TlsServerTest, speaks_tls_to_our_own_client) {
  const test::Identity authority = test::make_identity(nullptr, {.alternative_names = ""});
  start({.certificate_file = write("own.pem", test::make_identity(&authority, {}))});
  const auto client = client_of(write("ca.pem", authority));
  EXPECT_EQ(put(*client, "secret"), "PUT /t secret");
  EXPECT_EQ(ask("GET / HTTP/1.1\r\n\r\n").find("200"), std::string::npos);
  close(*client);
}

TEST_F(TlsServerTest, new_connections_get_the_renewed_certificate) {
  const std::string old = write("old.pem", test::make_identity(nullptr, {}));
  const std::string fresh = write("fresh.pem", test::make_identity(nullptr, {}));
  start({.certificate_file = old});
  const auto before = client_of(old);
  const auto after = client_of(fresh);
  EXPECT_EQ(put(*before, "1"), "PUT /t 1");
  const auto mixed = renew({.certificate_file = fresh, .key_file = old});
  ASSERT_FALSE(mixed);
  EXPECT_NE(mixed.error().message().find(old), std::string::npos) << mixed.error().to_string();
  EXPECT_NE(put(*after, "2"), "PUT /t 2") << "the old certificate stays in use";
  ASSERT_TRUE(renew({.certificate_file = fresh}));
  EXPECT_EQ(put(*after, "3"), "PUT /t 3");
  EXPECT_EQ(put(*before, "4"), "PUT /t 4") << "an existing connection stays usable";
  close(*before);
  close(*after);
}

TEST_F(TlsServerTest, a_client_trusts_a_renewed_ca_on_new_connections) {
  const test::Identity authority = test::make_identity(nullptr, {.alternative_names = ""});
  start({.certificate_file = write("own.pem", test::make_identity(&authority, {}))});
  const test::Identity former = test::make_identity(nullptr, {.alternative_names = ""});
  const auto client = client_of(write("ca.pem", former));
  EXPECT_NE(put(*client, "1"), "PUT /t 1");
  write("ca.pem", authority);
  EXPECT_EQ(put(*client, "2"), "PUT /t 2");
  close(*client);
}

TEST_F(ServerTest, cannot_renew_a_certificate_without_tls) {
  start();
  EXPECT_EQ(server_->renew_certificate({}).error().code(), Code::precondition_failed);
}

TEST(HttpDate, uses_the_http_header_format) {
  EXPECT_EQ(http_date(WallTime(1'700'000'000s)), "Tue, 14 Nov 2023 22:13:20 GMT");
}

}  // namespace
}  // namespace godwit::http

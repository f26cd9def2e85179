#include "patroni/proxy.h"

#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <future>
#include <thread>

#include "support/eventually.h"
#include "support/random_bytes.h"
#include "support/reserved_port.h"
#include "world/real/real_world.h"

namespace godwit::patroni {
namespace {

using namespace std::chrono_literals;

const std::string kStart("\0\0\0\x0f\0\3\0\0user\0a\0", 15);
const std::string kCancel("\0\0\0\x10\x04\xd2\x16\x2e\0\0\0\7key!", 16);
const std::string kTlsRequest("\0\0\0\x08\x04\xd2\x16\x2f", 8);

sockaddr_in loopback(std::uint16_t port) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  return address;
}

/// One end of a connection. Calls block, with a timeout.
class Peer {
 public:
  explicit Peer(int socket) : socket_(socket) {
    const timeval timeout{.tv_sec = 60};
    (void)::setsockopt(socket_, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
  }
  Peer(Peer&& other) noexcept : socket_(std::exchange(other.socket_, -1)) {}
  ~Peer() { close(); }

  static Peer connect(std::uint16_t port) {
    Peer peer(::socket(AF_INET, SOCK_STREAM, 0));
    const sockaddr_in address = loopback(port);
    EXPECT_EQ(::connect(peer.socket_, reinterpret_cast<const sockaddr*>(&address), sizeof address),
              0);
    return peer;
  }
  void close() {
    if (socket_ >= 0) ::close(std::exchange(socket_, -1));
  }
  void reset() {
    const linger no_linger{.l_onoff = 1, .l_linger = 0};
    (void)::setsockopt(socket_, SOL_SOCKET, SO_LINGER, &no_linger, sizeof no_linger);
    close();
  }
  void finish() const { ::shutdown(socket_, SHUT_WR); }
  void send(std::string_view text) const {
    while (!text.empty()) {
      const auto count = ::send(socket_, text.data(), text.size(), MSG_NOSIGNAL);
      if (count < 0) return;
      text.remove_prefix(static_cast<std::size_t>(count));
    }
  }
  /// Returns fewer bytes only if the peer has closed the connection.
  [[nodiscard]] std::string read(std::size_t size) const {
    std::string all(size, '\0');
    std::size_t have = 0;
    while (have < size) {
      const auto count = ::recv(socket_, all.data() + have, size - have, 0);
      if (count <= 0) {
        EXPECT_NE(errno, EAGAIN) << "no data received";
        break;
      }
      have += static_cast<std::size_t>(count);
    }
    all.resize(have);
    return all;
  }
  [[nodiscard]] std::string read_all() const { return read(1 << 20); }
  [[nodiscard]] std::string address_of_client() const {
    sockaddr_in address{};
    socklen_t size = sizeof address;
    (void)::getpeername(socket_, reinterpret_cast<sockaddr*>(&address), &size);
    char text[INET_ADDRSTRLEN];
    return ::inet_ntop(AF_INET, &address.sin_addr, text, sizeof text);
  }

 private:
  int socket_;
};

/// A fake server that accepts connections and hands them to the test.
class FakeServer {
 public:
  explicit FakeServer(std::string name) : listener_(::socket(AF_INET, SOCK_STREAM, 0)) {
    sockaddr_in address = loopback(0);
    socklen_t size = sizeof address;
    (void)::bind(listener_, reinterpret_cast<sockaddr*>(&address), size);
    (void)::getsockname(listener_, reinterpret_cast<sockaddr*>(&address), &size);
    EXPECT_EQ(::listen(listener_, 100), 0);
    address_ = {.name = std::move(name), .host = "127.0.0.1", .port = ntohs(address.sin_port)};
  }
  FakeServer(FakeServer&&) = delete;
  ~FakeServer() { stop(); }

  [[nodiscard]] const ServerAddress& address() const { return address_; }
  [[nodiscard]] Peer accept() const { return Peer(::accept(listener_, nullptr, nullptr)); }
  void shrink_receive_buffer() const {
    const int least = 1;
    (void)::setsockopt(listener_, SOL_SOCKET, SO_RCVBUF, &least, sizeof least);
  }
  void stop() {
    if (listener_ >= 0) ::close(std::exchange(listener_, -1));
  }

 private:
  int listener_;
  ServerAddress address_;
};

class FakeLeadership final : public Leadership {
 public:
  explicit FakeLeadership(World& world) : changed_(world.executor()) {}
  [[nodiscard]] const ServerAddress* leader() const override {
    return current_leader ? &*current_leader : nullptr;
  }
  [[nodiscard]] const std::vector<ServerAddress>& standbys() const override {
    return current_standbys;
  }
  [[nodiscard]] asio::awaitable<void> changed(CancelToken cancel) override {
    const CancelRegistration stop = cancel.on_cancel([this] { changed_.notify_all(); });
    if (!cancel.cancelled()) co_await changed_.wait();
  }
  void notify() { changed_.notify_all(); }

  std::optional<ServerAddress> current_leader;
  std::vector<ServerAddress> current_standbys;

 private:
  Signal changed_;
};

/// Runs the proxy on a separate thread. The test acts as the clients and the servers.
/// Server `a_` is the initial leader.
class ProxyTest : public testing::Test {
 protected:
  ProxyTest() { leadership_.current_leader = a_.address(); }
  void TearDown() override { stop(); }

  void start(ProxyOptions options = {}) {
    options.read_write = "127.0.0.1:" + std::to_string(read_write_);
    options.read_only = "127.0.0.1:" + std::to_string(read_only_);
    auto proxy = Proxy::listen(world_, leadership_, options);
    ASSERT_TRUE(proxy) << proxy.error().to_string();
    proxy_ = *std::move(proxy);
    thread_ = std::thread([this] { world_.run(serve_until_stopped(*this)); });
  }
  void stop() {
    if (!thread_.joinable()) return;
    asio::post(world_.executor(), [this] { stop_.cancel(); });
    thread_.join();
    proxy_.reset();
  }
  static asio::awaitable<void> serve_until_stopped(ProxyTest& test) {
    (void)co_await Context(test.world_).with_cancel(test.stop_.token()).sleep(1h);
    co_await test.proxy_->close();
  }
  /// Runs a function on the proxy's thread and waits for it to finish.
  template <class Action>
  auto on_proxy_thread(Action action) {
    std::packaged_task<std::invoke_result_t<Action>()> task(std::move(action));
    auto done = task.get_future();
    asio::post(world_.executor(), [&task] { task(); });
    return done.get();
  }
  ProxyCounts counts() {
    return on_proxy_thread([&] { return proxy_->counts(); });
  }
  void lead(const FakeServer& server) {
    on_proxy_thread([&] {
      leadership_.current_leader = server.address();
      leadership_.notify();
    });
  }
  /// Both ends of a session that the server has accepted.
  std::pair<Peer, Peer> begin(std::uint16_t port, const FakeServer& server) {
    Peer client = Peer::connect(port);
    client.send(kStart);
    Peer session = server.accept();
    EXPECT_EQ(session.read(kStart.size()), kStart);
    return {std::move(client), std::move(session)};
  }

  RealWorld world_;
  FakeLeadership leadership_{world_};
  CancelSource stop_;
  std::unique_ptr<Proxy> proxy_;
  std::array<test::ReservedPort, 2> ports_;
  std::uint16_t read_write_ = ports_[0].number();
  std::uint16_t read_only_ = ports_[1].number();
  std::thread thread_;
  FakeServer a_{"a"};
  FakeServer b_{"b"};
  FakeServer c_{"c"};
};

TEST_F(ProxyTest, passes_a_session_on_to_the_leader_and_not_from_loopback) {
  start();
  const auto [client, server] = begin(read_write_, a_);
  EXPECT_FALSE(server.address_of_client().starts_with("127.")) << server.address_of_client();
  client.send("select 1");
  EXPECT_EQ(server.read(8), "select 1");
  server.send("one");
  EXPECT_EQ(client.read(3), "one");
  client.finish();
  EXPECT_EQ(server.read_all(), "");
  server.send("the rest");
  EXPECT_EQ(client.read(8), "the rest");
}

TEST_F(ProxyTest, relays_nothing_to_a_former_leader_even_before_notification) {
  start();
  const auto [client, server] = begin(read_write_, a_);
  on_proxy_thread([&] { leadership_.current_leader = b_.address(); });
  client.send("insert");
  EXPECT_EQ(server.read_all(), "");
  EXPECT_EQ(client.read_all(), "");
}

TEST_F(ProxyTest, relays_no_response_from_a_former_leader) {
  start();
  const auto [client, server] = begin(read_write_, a_);
  on_proxy_thread([&] { leadership_.current_leader.reset(); });
  server.send("committed");
  EXPECT_EQ(client.read_all(), "");
}

TEST_F(ProxyTest, closes_idle_sessions_when_the_leader_changes) {
  start();
  const auto [client, server] = begin(read_write_, a_);
  lead(b_);
  EXPECT_EQ(client.read_all(), "");
  EXPECT_EQ(server.read_all(), "");
  EXPECT_EQ(counts().cut, 1);
}

TEST_F(ProxyTest, discards_unsent_data_for_a_former_leader) {
  a_.shrink_receive_buffer();
  start();
  const auto [client, server] = begin(read_write_, a_);
  constexpr std::size_t kSize = 100'000;
  client.send(std::string(kSize, 'x'));
  ASSERT_TRUE(test::eventually([&] { return counts().bytes >= kSize; }));
  lead(b_);
  EXPECT_LT(server.read_all().size(), kSize);
}

TEST_F(ProxyTest, holds_a_new_session_until_there_is_a_leader) {
  leadership_.current_leader.reset();
  start({.server_timeout = test::kNever});
  const Peer client = Peer::connect(read_write_);
  client.send(kStart);
  ASSERT_TRUE(test::eventually([&] { return counts().waiting > 0; }));
  lead(a_);
  const Peer server = a_.accept();
  EXPECT_EQ(server.read(kStart.size()), kStart);
}

TEST_F(ProxyTest, says_why_it_refuses_a_session_in_the_clients_protocol) {
  leadership_.current_leader.reset();
  start({.server_timeout = 10ms});
  const Peer client = Peer::connect(read_write_);
  client.send(kTlsRequest);
  EXPECT_EQ(client.read(1), "N");
  client.send(kStart);
  const std::string response = client.read_all();
  EXPECT_TRUE(response.starts_with("E")) << response;
  EXPECT_NE(response.find("C57P03"), std::string::npos) << response;
  EXPECT_NE(response.find("has no leader"), std::string::npos) << response;
}

TEST_F(ProxyTest, forwards_a_cancel_request_to_the_leader_or_to_all_servers) {
  leadership_.current_standbys = {b_.address(), c_.address()};
  start();
  for (const auto& [port, servers] :
       {std::pair(read_write_, std::vector{&a_}), std::pair(read_only_, std::vector{&b_, &c_})}) {
    const Peer client = Peer::connect(port);
    client.send(kCancel);
    for (const FakeServer* server : servers) {
      EXPECT_EQ(server->accept().read(kCancel.size()), kCancel) << server->address().name;
    }
    if (port == read_only_) a_.accept().close();
    EXPECT_EQ(client.read_all(), "");
  }
}

TEST_F(ProxyTest, forwards_a_cancel_request_to_all_servers_after_tls_is_declined) {
  leadership_.current_leader.reset();
  leadership_.current_standbys = {b_.address()};
  start();
  const Peer client = Peer::connect(read_only_);
  client.send(kTlsRequest);
  const Peer server = b_.accept();
  EXPECT_EQ(server.read(kTlsRequest.size()), kTlsRequest);
  on_proxy_thread([&] { leadership_.current_standbys = {b_.address(), c_.address()}; });
  server.send("N");
  EXPECT_EQ(client.read(1), "N");
  client.send(kCancel);
  EXPECT_EQ(b_.accept().read(kCancel.size()), kCancel);
  EXPECT_EQ(c_.accept().read(kCancel.size()), kCancel);
}

TEST_F(ProxyTest, passes_on_why_the_server_has_ended_the_session) {
  start();
  std::pair<Peer, Peer> session = begin(read_write_, a_);
  // Run these steps on the proxy's thread, so that the proxy sees all of them at the same time.
  on_proxy_thread([&session] {
    session.first.send("a query that the server does not read");
    session.second.send("I go");
    session.second.reset();
  });
  EXPECT_EQ(session.first.read(4), "I go");
}

TEST_F(ProxyTest, finds_a_server_by_its_name) {
  leadership_.current_leader->host = "localhost";
  start();
  const auto session = begin(read_write_, a_);
  EXPECT_FALSE(session.second.address_of_client().starts_with("127."));
}

TEST_F(ProxyTest, routes_readers_to_the_standby_with_the_fewest_sessions) {
  leadership_.current_standbys = {b_.address()};
  start();
  const auto first = begin(read_only_, b_);
  const auto second = begin(read_only_, b_);
  on_proxy_thread([&] { leadership_.current_standbys = {b_.address(), c_.address()}; });
  const auto third = begin(read_only_, c_);
  const auto fourth = begin(read_only_, c_);
}

TEST_F(ProxyTest, skips_a_refusing_standby_and_falls_back_to_the_leader) {
  leadership_.current_standbys = {b_.address(), c_.address()};
  start();
  b_.stop();
  const auto first = begin(read_only_, c_);
  const auto second = begin(read_only_, c_);
  c_.stop();
  const auto third = begin(read_only_, a_);
}

TEST_F(ProxyTest, closes_read_only_sessions_on_a_former_leader) {
  leadership_.current_standbys = {b_.address()};
  start();
  const auto [client, server] = begin(read_only_, b_);
  lead(b_);
  client.send("select 1");
  EXPECT_EQ(server.read(8), "select 1");
  lead(c_);
  EXPECT_EQ(client.read_all(), "");
}

TEST_F(ProxyTest, applies_backpressure_to_a_fast_sender) {
  start();
  const auto [client, server] = begin(read_write_, a_);
  const std::string payload = test::random_bytes(30'000'000, 1);
  for (const auto& [from, to] : {std::pair(&client, &server), std::pair(&server, &client)}) {
    std::thread sender(&Peer::send, from, std::string_view(payload));
    const std::string got = to->read(payload.size());
    sender.join();
    EXPECT_TRUE(got == payload);
  }
}

TEST_F(ProxyTest, rejects_sessions_over_the_limit) {
  start({.max_sessions = 1});
  const auto first = begin(read_write_, a_);
  const Peer client = Peer::connect(read_write_);
  client.send(kStart);
  EXPECT_NE(client.read_all().find("C53300"), std::string::npos);
}

TEST_F(ProxyTest, silent_connections_take_no_session_and_the_oldest_is_evicted) {
  start({.max_sessions = 1});
  std::vector<Peer> silent;
  for (int i = 0; i < 150; ++i) silent.push_back(Peer::connect(read_write_));
  const auto session = begin(read_write_, a_);
  EXPECT_EQ(silent.front().read_all(), "");
}

TEST_F(ProxyTest, a_client_that_only_asks_for_encryption_loses_its_session_to_another) {
  start({.max_sessions = 1});
  const Peer silent = Peer::connect(read_write_);
  silent.send(kTlsRequest);
  const Peer server = a_.accept();
  EXPECT_EQ(server.read(kTlsRequest.size()), kTlsRequest);
  std::this_thread::sleep_for(2100ms);  // the time that a client gets for its next message
  const auto session = begin(read_write_, a_);
  EXPECT_EQ(silent.read_all(), "");
}

TEST_F(ProxyTest, declines_only_two_encryption_requests_of_a_refused_client) {
  start({.max_sessions = 1});
  const auto first = begin(read_write_, a_);
  const Peer client = Peer::connect(read_write_);
  client.send(kTlsRequest + kTlsRequest + kTlsRequest);
  EXPECT_EQ(client.read_all(), "NN");
}

TEST_F(ProxyTest, reports_why_it_cannot_listen) {
  for (const char* wrong : {"localhost:5000", "127.0.0.1", "127.0.0.1:99999", "5000"}) {
    const auto proxy = Proxy::listen(world_, leadership_, {.read_write = wrong});
    ASSERT_FALSE(proxy) << wrong;
    EXPECT_EQ(proxy.error().code(), Code::invalid_argument) << proxy.error().to_string();
  }
  const std::string taken = "127.0.0.1:" + std::to_string(a_.address().port);
  const auto proxy = Proxy::listen(world_, leadership_, {.read_write = taken});
  ASSERT_FALSE(proxy);
  EXPECT_EQ(proxy.error().code(), Code::precondition_failed) << proxy.error().to_string();
}

}  // namespace
}  // namespace godwit::patroni

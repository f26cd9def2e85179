#include "http/tls_socket.h"

#include <gtest/gtest.h>
#include <sys/socket.h>

#include <boost/asio/ssl/error.hpp>
#include <thread>

#include "support/test_certificates.h"
#include "world/real/real_world.h"

namespace godwit::http {
namespace {

void record_thread(int, int, int, const void*, std::size_t, SSL*, void* threads) {
  static_cast<std::vector<std::thread::id>*>(threads)->push_back(std::this_thread::get_id());
}

/// Both ends of a TLS connection, on one event loop.
class TlsSocketTest : public testing::Test {
 public:
  using ErrorCode = TlsSocket::ErrorCode;

  TlsSocketTest() {
    using asio::ip::tcp;
    tcp::acceptor acceptor(world.executor(), {asio::ip::address_v4::loopback(), 0});
    tcp::socket socket(world.executor());
    socket.connect(acceptor.local_endpoint());
    // Small enough that `text` does not fit, so that writes have to wait and resume.
    socket.set_option(tcp::socket::send_buffer_size(100'000));
    client.emplace(world, std::move(socket), client_tls);
    server.emplace(world, acceptor.accept(), server_tls);
    // Since OpenSSL 3.2, only a callback that was set before the handshake sees the records.
    SSL_set_msg_callback_arg(client->ssl(), &threads);
    SSL_set_msg_callback(client->ssl(), record_thread);
    run_both(store_result(client->handshake(SSL_connect), write_error),
             store_result(server->handshake(SSL_accept), read_error));
    EXPECT_FALSE(write_error || read_error);
    for (int i = 0; text.size() < 8 * kMiB; ++i) text += std::to_string(i) + std::string(997, ' ');
  }

  void run_both(asio::awaitable<void> first, asio::awaitable<void> second) {
    TaskGroup both(world.executor());
    both.spawn(std::move(first));
    both.spawn(std::move(second));
    world.run(both.join());
  }
  /// Sends `text`, and then ends the stream without a close_notify.
  asio::awaitable<void> send() {
    co_await client->write(as_bytes(text), write_error);
    ::shutdown(client->native_handle(), SHUT_WR);
  }
  asio::awaitable<void> receive() {
    std::vector<std::byte> buffer(300'000);
    while (const std::size_t count = co_await server->read(buffer, read_error)) {
      received += as_text(ByteSpan(buffer).first(count));
    }
  }
  asio::awaitable<void> stop_client(void (TlsSocket::*how)(ErrorCode&)) {
    ErrorCode ignored;
    co_return std::invoke(how, *client, ignored);
  }

  std::vector<std::thread::id> threads;  ///< the thread that handled each of the client's records
  RealWorld world;
  asio::ssl::context client_tls{asio::ssl::context::tls_client};
  asio::ssl::context server_tls{test::server_tls(test::make_identity(nullptr, {})).release()};
  std::optional<TlsSocket> client;
  std::optional<TlsSocket> server;
  ErrorCode write_error;
  ErrorCode read_error;
  std::string text;
  std::string received;
};

TEST_F(TlsSocketTest, delivers_all_bytes_before_reporting_a_truncated_stream) {
  run_both(send(), receive());
  EXPECT_FALSE(write_error);
  EXPECT_TRUE(received == text);
  EXPECT_EQ(read_error, asio::ssl::error::stream_truncated);
}

TEST_F(TlsSocketTest, encrypts_large_writes_on_another_thread) {
  threads.clear();
  text.resize(kMiB);
  run_both(send(), receive());
  EXPECT_FALSE(threads.empty());
  EXPECT_EQ(std::ranges::count(threads, std::this_thread::get_id()), 0);
}

TEST_F(TlsSocketTest, a_cancellation_during_a_job_ends_the_write) {
  run_both(send(), stop_client(&TlsSocket::cancel));
  EXPECT_EQ(write_error, asio::error::operation_aborted);
}

TEST_F(TlsSocketTest, a_close_during_a_job_takes_effect_after_the_job) {
  run_both(send(), stop_client(&TlsSocket::close));
  EXPECT_EQ(write_error, asio::error::operation_aborted);
  EXPECT_EQ(client->native_handle(), -1);
}

}  // namespace
}  // namespace godwit::http

// A TCP server for replicated files, with Asio coroutines on a single thread. Bodies stream between
// the socket and the stores, so a slow client delays nobody else. A connection carries one request:
//   "PUT KEY\n" and the body, "GET KEY\n", "DELETE KEY\n" or "LIST PREFIX\n".
// The program starts the server, tries it with a client, and shuts it down.
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/experimental/awaitable_operators.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/read.hpp>
#include <boost/asio/redirect_error.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <boost/asio/write.hpp>
#include <iostream>
#include <span>
#include <stop_token>
#include <string>
#include <utility>

#include "godwit/async.h"
#include "godwit/replicated_store.h"
#include "scratch_directory.h"

namespace {

namespace asio = boost::asio;
using asio::use_awaitable;
using asio::ip::tcp;
using boost::system::error_code;
using godwit::ReplicatedStore;
using godwit::Result;
using namespace asio::experimental::awaitable_operators;

constexpr std::size_t kLongestRequestLine = 1100;

void rethrow(const std::exception_ptr& thrown) {
  if (thrown) std::rethrow_exception(thrown);
}

std::unexpected<godwit::Error> lost(const error_code& error) {
  return std::unexpected(godwit::Error(godwit::Code::unavailable, error.message()));
}

// These two functions run inside `godwit::async`, where `suspend` waits without blocking the
// thread.

Result<void> send(tcp::socket& socket, std::span<const std::byte> bytes) {
  const auto [error, count] = godwit::suspend<error_code, std::size_t>([&](auto resume) {
    asio::async_write(socket, asio::buffer(bytes.data(), bytes.size()), std::move(resume));
  });
  if (error) return lost(error);
  return {};
}

Result<std::size_t> receive(tcp::socket& socket, std::span<std::byte> into) {
  const auto [error, count] = godwit::suspend<error_code, std::size_t>([&](auto resume) {
    socket.async_read_some(asio::buffer(into.data(), into.size()), std::move(resume));
  });
  if (error && error != asio::error::eof) return lost(error);
  return count;
}

template <class T>
std::string status_of(const Result<T>& result) {
  return result ? "OK\n" : "ERROR " + std::string(to_string(result.error().code())) + "\n";
}

/// Serves a request, and returns the last line of the response.
asio::awaitable<std::string> answer(ReplicatedStore& store, tcp::socket& socket, std::string verb,
                                    std::string key, std::stop_token stop) {
  if (verb == "DELETE") {
    const auto receipt = co_await godwit::async(use_awaitable, [&] { return store.remove(key); });
    co_return status_of(receipt);
  }
  if (verb == "PUT") {
    const auto source = [&](std::span<std::byte> into) { return receive(socket, into); };
    const auto put = [&] { return store.put(key, source); };
    co_return status_of(co_await godwit::async(use_awaitable, put, stop));
  }
  if (verb == "GET") {
    const auto sink = [&](std::span<const std::byte> piece) { return send(socket, piece); };
    const auto get = [&] { return store.get(key, sink); };
    co_return status_of(co_await godwit::async(use_awaitable, get, stop));
  }
  if (verb != "LIST") co_return "ERROR unknown request\n";
  const auto send_key = [&](const godwit::ListEntry& entry) {
    const std::string line = entry.key + '\n';
    return send(socket, std::as_bytes(std::span(line))).has_value();
  };
  const auto list = [&] { return store.list({.prefix = key}, send_key); };
  co_return status_of(co_await godwit::async(use_awaitable, list, stop));
}

asio::awaitable<void> serve(ReplicatedStore& store, tcp::socket socket, std::stop_token stop) {
  // `stop` cancels godwit's calls, but the application's own operations need this callback.
  const std::stop_callback hang_up(stop, [&] { socket.close(); });
  error_code error;
  std::string line;
  for (char next = 0; next != '\n'; line += next) {
    co_await asio::async_read(socket, asio::buffer(&next, 1),
                              asio::redirect_error(use_awaitable, error));
    if (error || line.size() > kLongestRequestLine) co_return;
  }
  line.pop_back();
  const std::size_t space = line.find(' ');
  const std::string verb = line.substr(0, space);
  const std::string key = space == std::string::npos ? "" : line.substr(space + 1);
  const std::string status = co_await answer(store, socket, verb, key, stop);
  co_await asio::async_write(socket, asio::buffer(status),
                             asio::redirect_error(use_awaitable, error));
  std::cout << line << ": " << status;
}

asio::awaitable<void> accept(ReplicatedStore& store, tcp::acceptor& listener,
                             std::stop_token stop) {
  while (true) {
    tcp::socket socket = co_await listener.async_accept(use_awaitable);
    asio::co_spawn(listener.get_executor(), serve(store, std::move(socket), stop), rethrow);
  }
}

// The rest of the file tries the server.

asio::awaitable<std::string> ask(tcp::endpoint server, std::string request) {
  tcp::socket socket(co_await asio::this_coro::executor);
  co_await socket.async_connect(server, use_awaitable);
  co_await asio::async_write(socket, asio::buffer(request), use_awaitable);
  socket.shutdown(tcp::socket::shutdown_send);
  std::string response;
  error_code end;
  co_await asio::async_read(socket, asio::dynamic_buffer(response),
                            asio::redirect_error(use_awaitable, end));
  co_return response;
}

asio::awaitable<void> try_server(tcp::endpoint server, tcp::socket& stalled) {
  co_await stalled.async_connect(server, use_awaitable);
  const std::string unfinished = "PUT films/stalled\nThe first half";
  co_await asio::async_write(stalled, asio::buffer(unfinished), use_awaitable);

  const std::string film(3'000'000, 'x');
  expect(co_await ask(server, "PUT films/godwit\n" + film) == "OK\n");
  expect(co_await ask(server, "GET films/godwit\n") == film + "OK\n");
  expect(co_await ask(server, "LIST films/\n") == "films/godwit\nOK\n");
  expect(co_await ask(server, "DELETE films/godwit\n") == "OK\n");
  expect(co_await ask(server, "GET films/godwit\n") == "ERROR not_found\n");
}

asio::awaitable<void> run_server(ReplicatedStore& store, tcp::socket& stalled) {
  tcp::acceptor listener(stalled.get_executor(),
                         tcp::endpoint(asio::ip::address_v4::loopback(), 0));
  std::stop_source shutdown;
  asio::awaitable<void> server = accept(store, listener, shutdown.get_token());
  asio::awaitable<void> client = try_server(listener.local_endpoint(), stalled);
  auto either = std::move(server) || std::move(client);
  co_await std::move(either);
  shutdown.request_stop();  // ends the stalled upload
}

int run(const std::string& lab) {
  godwit::ReplicationConfig config;
  config.name = "films";
  config.data_dir = lab + "/data";
  config.primary = {.name = "sgp1", .url = "file://" + lab + "/sgp1", .region = "sgp1"};
  config.targets = {{.name = "nyc3", .url = "file://" + lab + "/nyc3", .region = "nyc3"}};
  asio::io_context io;
  const auto store = ReplicatedStore::open(config).value();

  tcp::socket stalled(io);
  asio::co_spawn(io, run_server(*store, stalled), rethrow);
  io.run();  // returns once every call has ended
  expect(!store->exists("films/stalled").value());
  return store->close().value().drained ? 0 : 1;
}

}  // namespace

int main() { return run_in_scratch_directory(run); }

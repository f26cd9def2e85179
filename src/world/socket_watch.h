#pragma once

#include <boost/asio/posix/stream_descriptor.hpp>
#include <cstdint>

#include "world/context.h"

namespace godwit {

enum class Ready : std::uint8_t { to_read, to_write };

/// Waits for the socket of a client library that speaks its protocol itself, so that no thread
/// waits for a server. The library keeps the socket and closes it, after this is gone.
/// Concurrency: engine executor, one wait at a time.
class SocketWatch {
 public:
  SocketWatch(World& world, int socket) : socket_(world.executor(), socket) {}
  SocketWatch(SocketWatch&&) = delete;
  ~SocketWatch() { (void)socket_.release(); }

  /// Returns when the socket can be read or written, or has failed: the library's next call tells.
  /// Failure: timed_out, cancelled.
  [[nodiscard]] Task<void> wait(const Context& context, Ready ready);
  /// The server has ended the connection. Cost: one system call.
  [[nodiscard]] bool is_closed();

 private:
  [[nodiscard]] asio::awaitable<void> watch(Ready ready, CancelSource& over);

  asio::posix::stream_descriptor socket_;
};

}  // namespace godwit

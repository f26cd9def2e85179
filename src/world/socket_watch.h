#pragma once

#include <boost/asio/posix/stream_descriptor.hpp>
#include <cstdint>

#include "world/context.h"

namespace godwit {

enum class Ready : std::uint8_t { to_read, to_write };

/// Waits asynchronously on the socket of a third-party client library, so that no thread blocks on
/// a server. The library owns the socket and must close it only after the watch is destroyed.
/// Use only on the event loop thread, one wait at a time.
class SocketWatch {
 public:
  SocketWatch(World& world, int socket) : socket_(world.executor(), socket) {}
  SocketWatch(SocketWatch&&) = delete;
  ~SocketWatch() { (void)socket_.release(); }

  /// Waits until the socket is ready or has failed. The library's next call reports any failure.
  /// Errors: timed_out, cancelled.
  [[nodiscard]] Task<void> wait(const Context& context, Ready ready);
  /// Returns true if the server has closed the connection. Costs one system call.
  [[nodiscard]] bool is_closed();

 private:
  [[nodiscard]] asio::awaitable<void> watch(Ready ready, CancelSource& over);

  asio::posix::stream_descriptor socket_;
};

}  // namespace godwit

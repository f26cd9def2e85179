#pragma once

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>

#include "godwit/event_loop.h"
#include "world/real/real_thread.h"

namespace godwit {

/// An Asio event loop on its own thread. Several `RealWorld` objects can share one. Thread-safe.
class EventLoop {
 public:
  EventLoop();
  EventLoop(EventLoop&&) = delete;
  /// Stops the loop and joins its thread, so call from another thread, after all users are gone.
  ~EventLoop();

  [[nodiscard]] boost::asio::io_context& io() { return io_; }
  /// Returns true if called on the loop's thread.
  [[nodiscard]] bool is_current() const { return thread_.is_current(); }

 private:
  boost::asio::io_context io_;
  boost::asio::executor_work_guard<boost::asio::io_context::executor_type> alive_;
  RealThread thread_;
};

}  // namespace godwit

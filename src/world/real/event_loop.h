#pragma once

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>

#include "godwit/event_loop.h"
#include "world/real/real_thread.h"

namespace godwit {

/// An Asio event loop with its own thread, which several worlds can share. Thread-safe.
class EventLoop {
 public:
  EventLoop();
  EventLoop(EventLoop&&) = delete;
  /// Requires that all worlds using the loop are destroyed. Must not run on the loop's thread.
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

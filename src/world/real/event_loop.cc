#include "world/real/event_loop.h"

#include <boost/asio/post.hpp>

#include "world/fork.h"

namespace godwit {
namespace {

void run_event_loop(boost::asio::io_context& io) {
  const DelayFork until_handler_ends([&io] { boost::asio::post(io, DelayFork::yield); });
  io.run();
}

}  // namespace

EventLoop::EventLoop()
    : io_(1), alive_(boost::asio::make_work_guard(io_)), thread_([this] { run_event_loop(io_); }) {}

EventLoop::~EventLoop() {
  io_.stop();
  thread_.join();
}

std::shared_ptr<EventLoop> make_event_loop() { return std::make_shared<EventLoop>(); }

}  // namespace godwit

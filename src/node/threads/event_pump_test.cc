#include "node/threads/event_pump.h"

#include <gtest/gtest.h>

#include <future>
#include <vector>

namespace godwit::node {
namespace {

Event numbered(std::uint64_t number) { return {.number = number}; }

// Each test declares the pump last, so that its thread is joined before the variables that the
// handlers use are destroyed.

TEST(EventPumpTest, handlers_receive_events_in_order_on_another_thread) {
  std::promise<void> done;
  std::vector<std::uint64_t> received;
  EventPump pump(null_log());
  (void)pump.add([&](const Event& event) {
    received.push_back(event.number);
    if (event.number == 3) done.set_value();
  });
  for (std::uint64_t i = 1; i <= 3; ++i) pump.push(numbered(i));
  done.get_future().wait();
  EXPECT_EQ(received, (std::vector<std::uint64_t>{1, 2, 3}));
}

TEST(EventPumpTest, a_slow_handler_does_not_block_producers_and_old_events_are_dropped) {
  std::promise<void> proceed;
  std::promise<void> begun;
  std::promise<std::uint64_t> next;
  bool first = true;
  bool second = true;
  EventPump pump(null_log());
  (void)pump.add([&](const Event& event) {
    if (std::exchange(first, false)) {
      begun.set_value();
      proceed.get_future().wait();
    } else if (std::exchange(second, false)) {
      next.set_value(event.number);
    }
  });
  pump.push(numbered(0));
  begun.get_future().wait();
  for (std::uint64_t i = 1; i <= EventPump::kMaxQueued + 5; ++i) pump.push(numbered(i));
  EXPECT_EQ(pump.dropped(), 5U);
  proceed.set_value();
  EXPECT_EQ(next.get_future().get(), 6U) << "1 to 5 were the oldest";
}

TEST(EventPumpTest, a_handler_that_throws_is_counted_and_called_again) {
  std::promise<void> done;
  EventPump pump(null_log());
  (void)pump.add([&](const Event& event) {
    if (event.number == 2) done.set_value();
    throw event.number;
  });
  pump.push(numbered(1));
  pump.push(numbered(2));
  done.get_future().wait();
  pump.stop();
  EXPECT_GE(pump.errors(), 1U);
}

TEST(EventPumpTest, a_handler_that_was_removed_is_not_called_any_more) {
  std::atomic<int> calls = 0;
  std::promise<void> begun;
  std::promise<void> done;
  EventPump pump(null_log());
  const auto handler = pump.add([&](const Event&) {
    if (++calls == 1) begun.set_value();
  });
  for (std::uint64_t i = 0; i < 1000; ++i) pump.push(numbered(i));
  begun.get_future().wait();
  pump.remove(*handler);
  const int until_now = calls;
  (void)pump.add([&](const Event& event) {
    if (event.number == 5000) done.set_value();
  });
  pump.push(numbered(5000));
  done.get_future().wait();
  EXPECT_EQ(calls, until_now);
}

TEST(EventPumpTest, a_handler_may_remove_itself) {
  std::promise<void> done;
  std::uint64_t own = 0;
  std::atomic<int> calls = 0;
  std::promise<void> known;
  std::shared_future<void> is_known = known.get_future().share();
  EventPump pump(null_log());
  own = *pump.add([&, is_known](const Event&) {
    is_known.wait();
    ++calls;
    pump.remove(own);
  });
  known.set_value();
  (void)pump.add([&](const Event& event) {
    if (event.number == 2) done.set_value();
  });
  pump.push(numbered(1));
  pump.push(numbered(2));
  done.get_future().wait();
  EXPECT_EQ(calls, 1);
}

}  // namespace
}  // namespace godwit::node

#include "http/login_throttle.h"

#include <gtest/gtest.h>

namespace godwit::http {
namespace {

class LoginThrottleTest : public testing::Test, private LogSink {
 protected:
  /// Returns how many of `count` simultaneous logins from `address` are delayed.
  int delayed(int count, Login::Result result, const std::string& address = "a") {
    int total = 0;
    for (int i = 0; i < count; ++i) total += throttle_.record({result}, address, now_) ? 1 : 0;
    return total;
  }

  MonoTime now_{std::chrono::hours(1)};
  int lines_ = 0;

 private:
  [[nodiscard]] bool wants(LogLevel /*level*/) const override { return true; }
  void write(LogLevel /*level*/, std::string_view /*message*/,
             std::initializer_list<LogField> /*fields*/) override {
    ++lines_;
  }

  LoginThrottle throttle_{*this, "test"};
};

TEST_F(LoginThrottleTest, guesses_delay_every_login_from_their_address_for_a_while) {
  EXPECT_EQ(delayed(150, Login::Result::wrong), 50);
  EXPECT_EQ(delayed(1, Login::Result::accepted), 1);
  EXPECT_EQ(delayed(1, Login::Result::accepted, "b"), 0);
  now_ += std::chrono::seconds(1);
  EXPECT_EQ(delayed(1000, Login::Result::accepted), 0);
}

TEST_F(LoginThrottleTest, anonymous_requests_delay_only_each_other) {
  EXPECT_EQ(delayed(150, Login::Result::invalid), 50);
  EXPECT_EQ(delayed(1, Login::Result::accepted), 0);
}

TEST_F(LoginThrottleTest, a_flood_does_not_hide_the_failures_of_another_address) {
  delayed(1000, Login::Result::invalid);
  EXPECT_EQ(lines_, 10);
  delayed(1, Login::Result::wrong, "b");
  EXPECT_EQ(lines_, 11);
}

}  // namespace
}  // namespace godwit::http

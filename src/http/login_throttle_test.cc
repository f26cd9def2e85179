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
  std::string subjects_;  ///< of the last line

 private:
  [[nodiscard]] bool wants(LogLevel /*level*/) const override { return true; }
  void write(LogLevel /*level*/, std::string_view /*message*/,
             std::initializer_list<LogField> fields) override {
    subjects_.clear();
    for (const LogField& field : fields) subjects_ += field.is_subject ? field.value + " " : "";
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

TEST_F(LoginThrottleTest, the_log_can_limit_the_lines_of_each_address_separately) {
  delayed(1, Login::Result::wrong, "b");
  EXPECT_EQ(subjects_, "test b ");
}

}  // namespace
}  // namespace godwit::http

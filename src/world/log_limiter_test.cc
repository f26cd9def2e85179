#include "world/log_limiter.h"

#include <gtest/gtest.h>

#include "support/run_task.h"
#include "support/sim/sim_world.h"
#include "world/context.h"

namespace godwit {
namespace {

class LogLimiterTest : public testing::Test {
 protected:
  void warn(const std::string& message, const std::string& store, int times = 1) {
    for (int i = 0; i < times; ++i)
      limiter_.write(LogLevel::warning, message, "g", {LogField::subject("at", store), {"ms", i}});
  }
  void append(LogLevel /*level*/, std::string_view message, std::string_view /*group*/,
              std::initializer_list<LogField> fields) {
    std::string& line = lines_.emplace_back(message);
    for (const LogField& field : fields) line += "|" + field.value;
  }

  SimWorld world_{1};
  Context context_{world_};
  std::vector<std::string> lines_;
  LogLimiter limiter_{world_, std::bind_front(&LogLimiterTest::append, this)};
};

TEST_F(LogLimiterTest, reports_the_number_of_suppressed_lines_when_the_interval_ends) {
  warn("slow", "a", 1000);
  limiter_.summarize_due();
  EXPECT_EQ(lines_.size(), 10U);
  ASSERT_TRUE(test::run_task(world_, context_.sleep(LogLimiter::kInterval)));
  limiter_.summarize_due();
  EXPECT_EQ(lines_.back(), "similar lines were suppressed|slow|a|990");
  warn("slow", "a");
  limiter_.summarize_all();
  EXPECT_EQ(lines_.back(), "slow|a|0");
}

TEST_F(LogLimiterTest, a_flood_hides_no_other_subject_or_message_and_no_information) {
  warn("slow", "a", 100);
  warn("slow", "b");
  warn("full", "a");
  for (int i = 0; i < 100; ++i) limiter_.write(LogLevel::info, "operator action", "g", {});
  EXPECT_EQ(lines_.size(), 112U);
}

TEST_F(LogLimiterTest, any_number_of_subjects_and_messages_is_bounded_and_counted) {
  for (int i = 0; i < 1000; ++i) warn("denied", std::to_string(i));
  EXPECT_EQ(lines_.size(), LogLimiter::kMaxSeries + LogLimiter::kMaxLines);
  warn("full", "a");
  EXPECT_EQ(lines_.back(), "full|a|0");
  limiter_.summarize_all();
  EXPECT_EQ(lines_.back(), "similar lines were suppressed|denied||734");
  for (int i = 0; i < 1000; ++i) warn(std::to_string(i), "a");
  limiter_.summarize_all();
  EXPECT_EQ(lines_.back(), "similar lines were suppressed|||478");
}

}  // namespace
}  // namespace godwit

#include "world/failure_log.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "support/run_task.h"
#include "support/sim/sim_world.h"
#include "world/context.h"

namespace godwit {
namespace {

using namespace std::chrono_literals;
using testing::ElementsAre;

class FailureLogTest : public testing::Test, public LogSink {
 protected:
  bool wants(LogLevel /*level*/) const override { return true; }
  void write(LogLevel /*level*/, std::string_view message,
             std::initializer_list<LogField> fields) override {
    std::string& line = lines_.emplace_back(message);
    for (const LogField& field : fields) {
      if (field.name != "error") line += " " + field.value;
    }
  }
  void wait(Duration duration) { ASSERT_TRUE(test::run_task(world_, context_.sleep(duration))); }

  const FailureLog::Activity scan_{"scan the store", "nyc3"};
  const Result<void> success_;
  const Result<void> failure_ = fail(Code::permission_denied, "read-only");
  SimWorld world_{1};
  Context context_{world_};
  std::vector<std::string> lines_;
  FailureLog log_{world_, *this};
};

TEST_F(FailureLogTest, counts_and_logs_every_failure_and_logs_the_recovery) {
  for (int round = 0; round < 2; ++round) {
    log_.record(scan_, failure_);
    wait(FailureLog::kPersistence);
  }
  log_.record(scan_, success_);
  EXPECT_EQ(log_.count(), 2U);
  EXPECT_THAT(lines_, ElementsAre("cannot scan the store nyc3", "cannot scan the store nyc3",
                                  "can scan the store again nyc3"));
}

TEST_F(FailureLogTest, a_failure_is_persistent_from_its_repetition_until_a_success) {
  log_.record(scan_, failure_);
  wait(1h);
  EXPECT_TRUE(log_.persistent().empty());
  log_.record(scan_, failure_);
  ASSERT_EQ(log_.persistent().size(), 1U);
  EXPECT_EQ(log_.persistent().front().since, world_.wall_now() - 1h);
  log_.record(scan_, success_);
  EXPECT_TRUE(log_.persistent().empty());
}

TEST_F(FailureLogTest, intermittent_failures_do_not_persist) {
  for (int round = 0; round < 5; ++round) {
    log_.record(scan_, failure_);
    log_.record(scan_, success_);
    log_.report(scan_, failure_);
    wait(10s);
  }
  EXPECT_TRUE(log_.persistent().empty());
  EXPECT_THAT(lines_, testing::Each("cannot scan the store nyc3"));
}

TEST_F(FailureLogTest, cancellation_is_not_a_failure) {
  log_.record(scan_, Result<void>(fail(Code::cancelled, "the group is closing")));
  EXPECT_EQ(log_.count(), 0U);
  EXPECT_TRUE(lines_.empty());
}

}  // namespace
}  // namespace godwit

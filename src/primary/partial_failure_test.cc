#include "support/primary_fixture.h"

namespace godwit::primary {
namespace {

using namespace group;  // the fixture

/// A primary that is slow, full or unable to write, while its reads work. Times are simulated.
class PartialFailureTest : public PrimaryReplicaTest {
 protected:
  PartialFailureTest() { check_interval_ = 30s; }

  /// Starts `outage` at the primary, and returns the time until a write succeeds.
  Duration time_until_write(Outage outage) {
    outages_["sgp1"] = outage;
    const MonoTime begun = world_.mono_now();
    while (!put("k", "2") && world_.mono_now() < begun + 5min) wait(50ms);
    return world_.mono_now() - begun;
  }
};

TEST_F(PartialFailureTest, a_slow_primary_is_degraded_and_is_not_replaced) {
  open();
  outages_["sgp1"] = Outage::is_busy;
  wait(4s);
  EXPECT_EQ(group_->status().primary_health, Health::degraded);
  for (int i = 0; i < 20; ++i) ASSERT_TRUE(put("k", "1"));
  EXPECT_EQ(group_->status().epoch, 1U);
  EXPECT_THAT(group_->status().background_failures,
              ElementsAre(testing::Field(&BackgroundFailure::error, HasSubstr("slowly"))));
  outages_["sgp1"] = Outage::none;
  wait(10s);
  EXPECT_THAT(group_->status().background_failures, IsEmpty());
}

TEST_F(PartialFailureTest, a_primary_that_returns_errors_is_not_reported_as_slow) {
  options_.failover.automatic = false;
  options_.failover.detection_window = 1min;
  open();
  outages_["sgp1"] = Outage::refuses;
  wait(20s);
  const auto is_slow = testing::Field(&BackgroundFailure::error, HasSubstr("slowly"));
  EXPECT_THAT(group_->status().background_failures, testing::Not(testing::Contains(is_slow)));
}

TEST_F(PartialFailureTest, a_slow_primary_may_be_silent_for_ten_times_its_latency) {
  open();
  outages_["sgp1"] = Outage::is_busy;
  wait(10s);
  outages_["sgp1"] = Outage::hangs;
  wait(9 * kBusyLatency);
  EXPECT_EQ(group_->status().epoch, 1U);
  wait(3 * kBusyLatency);
  EXPECT_EQ(group_->status().epoch, 2U);
}

TEST_F(PartialFailureTest, three_seconds_of_silence_cause_no_failover) {
  open();
  outages_["sgp1"] = Outage::hangs;
  wait(3s);
  outages_["sgp1"] = Outage::none;
  wait(1min);
  EXPECT_EQ(group_->status().epoch, 1U);
}

TEST_F(PartialFailureTest, a_primary_whose_writes_all_fail_is_replaced_quickly) {
  open();
  EXPECT_LT(time_until_write(Outage::fails_puts), 2500ms);
  EXPECT_NE(group_->primary(), "sgp1");
}

TEST_F(PartialFailureTest, a_primary_whose_writes_hang_rejoins_only_when_it_can_write) {
  mode_ = Mode::sync;
  open();
  EXPECT_LT(time_until_write(Outage::hangs_puts), 8s);
  wait(2min);
  EXPECT_EQ(status("sgp1").health, Health::unhealthy);
  EXPECT_TRUE(put("k", "3"));
  outages_["sgp1"] = Outage::none;
  wait(2min);
  EXPECT_EQ(status("sgp1").health, Health::healthy);
  EXPECT_EQ(held("k"), "3|3|3");
  EXPECT_EQ(held("sgp1", ".godwit/probes/write"), "-");
}

TEST_F(PartialFailureTest, the_status_reports_failing_writes_until_the_store_recovers) {
  options_.failover.automatic = false;
  open();
  outages_["sgp1"] = Outage::fails_puts;
  ASSERT_FALSE(put("k", "1"));
  wait(3s);
  EXPECT_EQ(group_->status().primary_health, Health::unhealthy);
  EXPECT_THAT(group_->status().primary_error, HasSubstr("cannot write"));
  outages_["sgp1"] = Outage::none;
  wait(10s);
  EXPECT_EQ(group_->status().primary_health, Health::healthy);
}

TEST_F(PartialFailureTest, one_failing_key_or_a_briefly_full_store_causes_no_failover) {
  open();
  for (const Outage outage : {Outage::fails_bad, Outage::is_full}) {
    outages_["sgp1"] = outage;
    for (int i = 0; i < 30; ++i) {
      ASSERT_FALSE(put("bad", "1"));
      wait(100ms);
    }
  }
  EXPECT_EQ(group_->status().epoch, 1U);
}

TEST_F(PartialFailureTest, a_delete_reaches_a_full_target_whose_queue_is_full_too) {
  roles_["nyc3"].limits.max_queued = 4;
  open();
  ASSERT_TRUE(put("old", "1"));
  wait(1s);
  outages_["nyc3"] = Outage::is_full;
  for (int i = 0; i < 10; ++i) ASSERT_TRUE(put("new" + std::to_string(i), "1"));
  wait(5s);
  ASSERT_TRUE(remove("old"));
  wait(5s);
  EXPECT_EQ(held("old"), "-|-|-");
  outages_["nyc3"] = Outage::none;
  wait(1min);
  EXPECT_EQ(held("new9"), "1|1|1");
  EXPECT_TRUE(status("nyc3").caught_up);
}

TEST_F(PartialFailureTest, an_idle_store_receives_at_most_six_requests_a_minute) {
  open();
  ASSERT_TRUE(put("k", "1"));
  wait(2min);
  for (const std::string& store : kStores) requests_[store] = {};
  wait(10min);
  for (const std::string& store : kStores) EXPECT_LE(requests_[store].all, 60U) << store;
}

TEST_F(PartialFailureTest, an_idle_store_that_rejects_writes_is_unhealthy_until_it_recovers) {
  open();
  wait(2min);
  outages_["nyc3"] = Outage::fails_puts;
  wait(6min);
  EXPECT_EQ(status("nyc3").health, Health::unhealthy);
  outages_["nyc3"] = Outage::none;
  wait(10s);
  EXPECT_EQ(status("nyc3").health, Health::healthy);
}

TEST_F(PartialFailureTest, a_primary_that_hung_while_idle_is_replaced_as_quickly_as_a_busy_one) {
  open();
  wait(5min);
  EXPECT_LT(time_until_write(Outage::hangs), 8s);
}

TEST_F(PartialFailureTest, a_read_reveals_a_primary_that_hung_while_idle) {
  open();
  ASSERT_TRUE(put("k", "1"));
  wait(5min);
  outages_["sgp1"] = Outage::hangs;
  const MonoTime begun = world_.mono_now();
  EXPECT_EQ(get("k"), "1");
  EXPECT_LT(world_.mono_now() - begun, 8s);
}

TEST_F(PartialFailureTest, a_second_process_never_takes_over_from_an_idle_process) {
  open();
  for (int i = 0; i < 12; ++i) {
    wait(7s);  // covers the start of the idle period, and several phases of the pings
    const auto second = open_stores("/second" + std::to_string(i));
    ASSERT_FALSE(second) << i;
    EXPECT_THAT(second.error().message(), HasSubstr("served by another node"));
  }
}

/// A client writes every 30 seconds, so new markers take the place of pings.
class QuietGroupTest : public PartialFailureTest {
 protected:
  QuietGroupTest() {
    open();
    client_.spawn(write_rarely());
    wait(160s);
  }
  ~QuietGroupTest() override {
    stopped_.cancel();
    EXPECT_TRUE(world_.run(client_.join()));
  }

 private:
  asio::awaitable<void> write_rarely() {
    const Context until_stopped = context_.with_cancel(stopped_.token());
    const WriteParams defaults;
    const std::string key = "rare";
    while (co_await until_stopped.sleep(30s)) {
      MemoryBody body("1");
      const transfer::Incoming incoming{.body = &body, .size = 1};
      const Result<Receipt> written = co_await group_->put(context_, key, incoming, defaults);
      EXPECT_TRUE(written);
    }
  }

  CancelSource stopped_;
  TaskGroup client_{world_.executor()};
};

TEST_F(QuietGroupTest, a_second_process_never_takes_over) {
  for (int i = 0; i < 4; ++i) {
    const auto second = open_stores("/second" + std::to_string(i));
    ASSERT_FALSE(second) << i;
    EXPECT_THAT(second.error().message(), HasSubstr("served by another node"));
  }
}

TEST_F(QuietGroupTest, a_hung_primary_is_replaced_in_time) {
  EXPECT_LT(time_until_write(Outage::hangs), 6500ms);
}

TEST_F(QuietGroupTest, a_primary_that_refuses_connections_is_replaced_in_time) {
  EXPECT_LT(time_until_write(Outage::refuses), 2500ms);
}

}  // namespace
}  // namespace godwit::primary

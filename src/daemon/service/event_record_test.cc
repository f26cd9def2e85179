#include "daemon/common/event_record.h"

#include <gtest/gtest.h>

#include "support/sim/sim_world.h"

namespace godwit::daemon {
namespace {

class EventRecordTest : public testing::Test {
 protected:
  EventRecordTest() {
    EXPECT_TRUE(world_.disk().make_directory("/data", godwit::Access::owner_only));
  }
  Event event(EventType type, const std::string& key = "") {
    return {.number = ++last_, .type = type, .target = "b", .key = key};
  }
  /// Returns the events that a new process would load, as "failover_triggered 1".
  std::vector<std::string> known() {
    EventRecord record(world_, "/data");
    EXPECT_TRUE(record.load());
    std::vector<std::string> all;
    for (const Json& each : record.all()) {
      all.push_back(each["event"].get<std::string>() + " " + each["number"].dump());
    }
    return all;
  }

  SimWorld world_{1};
  std::uint64_t last_ = 0;
};

TEST_F(EventRecordTest, recorded_events_survive_a_restart) {
  EXPECT_TRUE(known().empty());
  EventRecord record(world_, "/data");
  ASSERT_TRUE(record.load());
  ASSERT_TRUE(record.append(event(EventType::failover_triggered)));
  ASSERT_TRUE(record.append(event(EventType::write_replicated, "k")));
  ASSERT_TRUE(record.append(event(EventType::conflict_detected, "k")));
  --last_;
  ASSERT_TRUE(record.append(event(EventType::conflict_detected, "k")))
      << "the event is already recorded";
  EXPECT_EQ(known(), (std::vector<std::string>{"failover_triggered 1", "conflict_detected 3"}));
}

TEST_F(EventRecordTest, conflicts_and_a_flapping_region_do_not_evict_a_failover_event) {
  for (int run = 0; run < 3; ++run) {
    EventRecord record(world_, "/data");
    ASSERT_TRUE(record.load());
    if (run == 0) {
      ASSERT_TRUE(record.append(event(EventType::failover_triggered)));
    }
    for (int i = 0; i < 2500; ++i) {
      ASSERT_TRUE(record.append(event(EventType::conflict_detected, "k")));
      ASSERT_TRUE(record.append(event(EventType::target_unhealthy)));
    }
  }
  const auto all = known();
  EXPECT_EQ(all.front(), "failover_triggered 1");
  EXPECT_EQ(all.back(), "target_unhealthy 15001");
  EXPECT_EQ(all.size(), 1 + EventRecord::kMaxKeyEvents + EventRecord::kMaxOtherEvents);
  EXPECT_LT(world_.disk().stat("/data/events")->size, 300 * kKiB);
}

TEST_F(EventRecordTest, a_line_that_was_torn_by_a_crash_is_left_out) {
  const std::string text = R"({"number":1,"event":"primary_moved"})"
                           "\n"
                           R"({"number":2,"event":"pri)";
  ASSERT_TRUE(replace_file(world_.disk(), "/data/events", as_bytes(text)));
  EXPECT_EQ(known(), std::vector<std::string>{"primary_moved 1"});
}

}  // namespace
}  // namespace godwit::daemon

#include "support/primary_fixture.h"

namespace godwit::primary {
namespace {

using namespace group;  // the fixture

/// Calls that begin just after the primary's store has failed.
class FailoverWaitTest : public PrimaryReplicaTest, public testing::WithParamInterface<Outage> {
 protected:
  void lose_primary() {
    open();
    const auto written = put("k", "1");
    ASSERT_TRUE(written);
    version_ = written->version;
    wait(1s);
    outages_["sgp1"] = GetParam();
  }

  Version version_;
};

TEST_P(FailoverWaitTest, a_get_is_served_by_the_next_primary) {
  mode_ = Mode::semi_sync;
  lose_primary();
  EXPECT_EQ(get("k"), "1");
}

TEST_P(FailoverWaitTest, a_head_is_served_by_the_next_primary) {
  lose_primary();
  const std::string key = "k";
  const ReadOptions options;
  const auto head = run(group_->head(context_, key, options));
  ASSERT_TRUE(head) << head.error().to_string();
  EXPECT_NE(head->from, "sgp1");
}

TEST_P(FailoverWaitTest, a_conditional_write_is_executed_by_the_next_primary) {
  lose_primary();
  const auto written = put("k", "2", {.expected = Expected{version_}});
  ASSERT_TRUE(written) << written.error().to_string();
  EXPECT_EQ(get("k"), "2");
}

TEST_P(FailoverWaitTest, a_read_fails_if_no_failover_is_possible) {
  options_.failover.automatic = false;
  lose_primary();
  EXPECT_THAT(get("k"), testing::AnyOf("unavailable", "timed_out"));
}

INSTANTIATE_TEST_SUITE_P(Outages, FailoverWaitTest,
                         testing::Values(Outage::refuses, Outage::hangs));

}  // namespace
}  // namespace godwit::primary

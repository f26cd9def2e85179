#include "patroni/candidates.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace godwit::patroni {
namespace {

using testing::HasSubstr;

MemberReport report(const char* position, std::uint64_t value) {
  return {.state = "running", .body = {{"xlog", {{position, value}}}}};
}

class CandidatesTest : public testing::Test {
 protected:
  CandidatesTest() {
    state.leader = "a";
    state.members = {{.name = "a"}, {.name = "b"}, {.name = "c"}};
    state.synchronous = Synchronous::on;
    state.synchronous_standbys = {"b"};
    reports = {{"a", report("location", 5000)},
               {"b", report("received_location", 5100)},
               {"c", report("received_location", 4000)}};
  }
  Result<void> check(const std::string& to) {
    return check_candidates(state, candidates_of(state, reports), to);
  }

  State state;
  Reports reports;
};

TEST_F(CandidatesTest, are_standbys_that_have_all_commits) {
  const std::vector<Candidate> candidates = candidates_of(state, reports);
  ASSERT_EQ(candidates.size(), 2U);
  EXPECT_EQ(candidates[0].lag, 0U);
  EXPECT_EQ(candidates[0].obstacle, "");
  EXPECT_EQ(candidates[1].lag, 1000U);
  EXPECT_EQ(candidates[1].obstacle, "not a synchronous standby");
  EXPECT_TRUE(check(""));
  EXPECT_TRUE(check("b"));
  EXPECT_THAT(check("c").error().message(),
              HasSubstr("'c' could not take over from a: b lags by 0"));
}

TEST_F(CandidatesTest, are_members_and_not_the_leader) {
  EXPECT_EQ(check("a").error().message(), "'a' is already the leader");
  EXPECT_EQ(check("bb").error().message(), "the cluster has no member 'bb'");
}

TEST_F(CandidatesTest, must_be_reachable_and_running) {
  reports.erase("b");
  EXPECT_THAT(check("").error().message(),
              HasSubstr("b lags by an unknown amount: Patroni is unreachable; c lags by 0.98 KiB"));
  reports["b"] = report("received_location", 5000);
  reports["b"].state = "starting";
  EXPECT_THAT(check("").error().message(), HasSubstr("PostgreSQL is starting"));
}

TEST_F(CandidatesTest, follow_on_the_timeline_of_the_leader) {
  reports["a"].body["timeline"] = 2;
  reports["b"].body["timeline"] = 1;
  EXPECT_THAT(check("b").error().message(),
              HasSubstr("b lags by an unknown amount: not streaming from the leader yet"));
  reports["b"].body["timeline"] = 2;
  EXPECT_TRUE(check("b"));
}

TEST_F(CandidatesTest, may_lag_slightly_with_asynchronous_replication) {
  state.synchronous = Synchronous::off;
  EXPECT_TRUE(check("c"));
  state.max_lag_on_failover = 999;
  EXPECT_THAT(check("c").error().message(), HasSubstr("lag exceeds maximum_lag_on_failover"));
}

TEST_F(CandidatesTest, are_rejected_while_patroni_is_paused) {
  state.is_paused = true;
  EXPECT_THAT(check("").error().message(), HasSubstr("paused"));
}

}  // namespace
}  // namespace godwit::patroni

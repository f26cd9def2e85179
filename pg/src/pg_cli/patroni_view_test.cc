#include "pg_cli/patroni_view.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cli/common/exit_code.h"

namespace godwit::pg {

using namespace cli;

namespace {

using testing::HasSubstr;

TEST(PatroniView, lists_failover_candidates) {
  patroni::State state;
  state.leader = "a";
  const std::vector<patroni::Candidate> candidates{
      {.name = "b", .lag = 0, .obstacle = ""},
      {.name = "c", .lag = {}, .obstacle = "Patroni is unreachable"}};
  const std::string text = plan_view(state, candidates);
  EXPECT_THAT(text, testing::StartsWith("a is the leader.\n"));
  EXPECT_THAT(text, HasSubstr("b        0 B      yes\n"));
  EXPECT_THAT(text, HasSubstr("c        unknown  no: Patroni is unreachable\n"));
  EXPECT_THAT(text, HasSubstr("A failover may lose up to 1 MiB"));
  const ServiceJson json = plan_json(state, candidates);
  EXPECT_EQ(json["standbys"][0]["lag_bytes"], 0);
  EXPECT_TRUE(json["standbys"][1]["lag_bytes"].is_null());
}

TEST(PatroniView, distinguishes_drills_from_other_promotions) {
  patroni::State state;
  state.history = {{.timeline = 1,
                    .position = 100,
                    .why = "no recovery target specified",
                    .when = "2026-01-31T05:00:00.123+00:00",
                    .leader = "b"},
                   {.timeline = 2,
                    .position = 200,
                    .why = "no recovery target specified",
                    .when = "2026-02-01T05:00:00+00:00",
                    .leader = "a"}};
  const std::vector<patroni::Drill> drills{
      {.when = {}, .timeline = 3, .outage = std::chrono::milliseconds(612), .lost = 0}};
  const std::string text = history_view(history_json(state, drills));
  EXPECT_THAT(text, HasSubstr("2         2026-01-31T05:00:00  b       promotion  -\n"));
  EXPECT_THAT(text, HasSubstr("3         2026-02-01T05:00:00  a       drill      0.612\n"));
}

TEST(PatroniView, drill_result_depends_on_lost_commits) {
  postgres::DrillReport report{.before = "a:5432", .after = "b:5432", .commits = 300};
  report.outage = std::chrono::milliseconds(612);
  EXPECT_EQ(exit_code_of(report), kDone);
  EXPECT_THAT(drill_view(report), HasSubstr("b:5432 accepted the next commit after 612ms.\n"
                                            "0 of 300 acknowledged commits were lost.\n"));
  report.after = report.before;
  EXPECT_EQ(exit_code_of(report), kPartial);
  report.lost = 1;
  EXPECT_EQ(exit_code_of(report), kDifferences);
}

}  // namespace
}  // namespace godwit::pg

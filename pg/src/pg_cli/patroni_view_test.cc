#include "pg_cli/patroni_view.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cli/common/exit_code.h"
#include "cli/common/status_view.h"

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

TEST(PatroniView, prints_an_incident_exactly_as_the_daemons_status_does) {
  const ServiceJson incidents = incidents_json({{.id = 1, .summary = "an old one"},
                                                {.id = 2,
                                                 .state = patroni::IncidentState::open,
                                                 .summary = "the primary moved from a to b",
                                                 .when = "now",
                                                 .cause = "A cause.",
                                                 .lost = "Nothing.",
                                                 .risk = "A risk.",
                                                 .next_step = "A step."}});
  const std::string record =
      "INCIDENT   orders: the primary moved from a to b\n"
      "           when:  now\n"
      "           cause: A cause.\n"
      "           lost:  Nothing.\n"
      "           risk:  A risk.\n"
      "           do: A step.\n";
  EXPECT_EQ(recent_incidents_view(incidents, "orders"), record + "\n");
  ServiceJson cluster{{"name", "orders"}, {"incidents", incidents}};
  cluster["attention"][0]["message"] = "incident 2 is open";
  const auto describe = [](const ServiceJson&) { return std::string(); };
  EXPECT_THAT(status_view(ServiceJson::array({cluster}), describe).text,
              testing::StartsWith(record));
  EXPECT_THAT(history_view(incidents), testing::StartsWith("EARLIER    incident 1: an old one\n"));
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

#include "cli/service_view.h"

#include <gtest/gtest.h>

namespace godwit::cli {
namespace {

using namespace std::chrono_literals;

ServiceJson target(const char* name) {
  return {{"name", name},
          {"region", "r-1"},
          {"health", "healthy"},
          {"state", "active"},
          {"lag_ms", 0},
          {"tasks", 0},
          {"dead_letters", 0},
          {"compared", "2m 10s ago: no problems"},
          {"note", "has every write made through godwit"}};
}

ServiceJson group(std::vector<ServiceJson> targets) {
  return ServiceJson::array({{{"name", "backups"},
                              {"primary", "sgp1"},
                              {"primary_health", "healthy"},
                              {"epoch", 3},
                              {"in_doubt", 0},
                              {"targets", std::move(targets)}}});
}

TEST(StatusView, columns_fit_their_contents) {
  EXPECT_EQ(table({{"A", "LONG", "C"}, {"wide", "x", ""}, {"y", "z", "end"}}),
            "  A     LONG  C\n  wide  x\n  y     z     end\n");
}

TEST(StatusView, says_that_all_is_well_only_when_it_is) {
  const StatusView view = status_view(group({target("nyc3"), target("fra1")}));
  EXPECT_TRUE(view.attention.empty());
  EXPECT_EQ(view.text,
            "All is well.\n\n"
            "backups: primary sgp1 (healthy), epoch 3\n"
            "  TARGET  REGION  HEALTH   STATE   LAG  QUEUE  LAST COMPARED\n"
            "  nyc3    r-1     healthy  active  0    0      2m 10s ago: no problems  "
            "has every write made through godwit\n"
            "  fra1    r-1     healthy  active  0    0      2m 10s ago: no problems  "
            "has every write made through godwit\n");
}

TEST(StatusView, reports_external_writes_in_progress) {
  ServiceJson groups = group({target("nyc3")});
  groups[0]["being_written"] = 1;
  EXPECT_NE(status_view(groups).text.find(
                "\n  external tools are writing 1 object; each is imported when it stops "
                "changing\n"),
            std::string::npos);
}

TEST(StatusView, prints_null_values_as_unknown) {
  ServiceJson silent = target("nyc3");
  silent["lag_ms"] = nullptr;
  silent["tasks"] = nullptr;
  const ServiceJson groups = group({silent});
  EXPECT_NE(status_view(groups).text.find("active  unknown  unknown  "), std::string::npos);
  EXPECT_NE(lag_view(groups).find("nyc3    unknown  unknown"), std::string::npos);
}

TEST(StatusView, unreachable_daemon_is_not_reported_as_well) {
  const ServiceJson groups = group({target("nyc3")});
  const std::string text =
      unreachable_view(groups, group_view, WallTime(1'700'000'000s), "connection refused");
  EXPECT_EQ(text.find("All is well"), std::string::npos) << text;
  EXPECT_NE(text.find("  nyc3    r-1     healthy "), std::string::npos) << text;
  EXPECT_TRUE(
      text.starts_with("NO ANSWER  since 2023-11-14 22:13:20Z: connection refused\n"
                       "           The last known status follows.\n"))
      << text;
}

TEST(StatusView, lists_problems_and_remedies_first) {
  ServiceJson unreachable = target("nyc3");
  unreachable["health"] = "unhealthy";
  unreachable["note"] = "is unreachable; 1234 writes pending";
  unreachable["lag_ms"] = 723'000;
  ServiceJson groups = group({unreachable, target("lon1")});
  groups[0]["attention"] = {
      {{"kind", "primary_away"}, {"message", "primary sgp1 is unreachable"}},
      {{"kind", "away"}, {"target", "nyc3"}, {"message", "is unreachable; 1234 writes pending"}},
      {{"kind", "differs"},
       {"target", "lon1"},
       {"message", "differs from the primary in 202 objects"},
       {"todo", "godwit jobs repair lon1 --group backups"}}};
  const StatusView view = status_view(groups);
  EXPECT_TRUE(
      view.text.starts_with("ATTENTION  backups: primary sgp1 is unreachable\n"
                            "ATTENTION  backups: nyc3 is unreachable; 1234 writes pending\n"
                            "ATTENTION  backups: lon1 differs from the primary in 202 objects\n"
                            "           do: godwit jobs repair lon1 --group backups\n\n"
                            "backups: primary sgp1"))
      << view.text;
  EXPECT_EQ(view.attention.size(), 3U);
  EXPECT_NE(view.text.find("12m"), std::string::npos) << view.text;
  EXPECT_NE(view.text.find("no problems  is unreachable; 1234 writes pending\n"),
            std::string::npos);
  EXPECT_TRUE(is_lag_within(groups, 723s));
  EXPECT_FALSE(is_lag_within(groups, 722s));
}

TEST(LagLimit, unknown_lag_is_not_within_any_limit) {
  ServiceJson groups = group({target("lon1"), target("nyc3")});
  EXPECT_TRUE(is_lag_within(groups, 0s));
  groups[0]["targets"][1]["lag_ms"] = nullptr;
  EXPECT_FALSE(is_lag_within(groups, 1h));
  const ServiceJson closed = {{"name", "backups"}, {"open", false}};
  EXPECT_FALSE(is_lag_within(ServiceJson::array({closed}), 1h));
}

TEST(QueueView, counts_dead_letters) {
  ServiceJson behind = target("nyc3");
  behind["dead_letters"] = 5;
  EXPECT_EQ(queue_view(group({behind})),
            "  GROUP    TARGET  TASKS  ACTIVE  WORKERS  IN DOUBT  DEAD LETTERS  DELIVERED\n"
            "  backups  nyc3    0      0       0        0         5             0\n");
}

TEST(StatusView, prints_last_failover_and_failback_command) {
  ServiceJson groups = group({target("nyc3")});
  groups[0]["last_failover"] = "2026-11-21T05:31:10.123Z";
  groups[0]["configured_primary"] = "nyc3";
  const StatusView view = status_view(groups);
  EXPECT_TRUE(view.attention.empty());
  EXPECT_TRUE(view.text.contains(
      "\n  last failover: 2026-11-21T05:31:10.123Z; `godwit switchover --back --group "
      "backups` moves the primary back to nyc3\n"))
      << view.text;
  groups[0]["configured_primary"] = "sgp1";
  EXPECT_TRUE(status_view(groups).text.contains("last failover: 2026-11-21T05:31:10.123Z\n"));
}

TEST(StatusView, problems_are_red_on_a_terminal) {
  EXPECT_EQ(colored("g: primary a (healthy)\n  b  unhealthy  active\n\nATTENTION  g: b\n"),
            "g: primary a (healthy)\n\x1b[1;31m  b  unhealthy  active\x1b[0m\n\n"
            "\x1b[1;31mATTENTION  g: b\x1b[0m\n");
  EXPECT_EQ(colored("All is well.\n"), "\x1b[32mAll is well.\x1b[0m\n");
}

TEST(StatusView, a_group_that_is_not_open_needs_attention) {
  const StatusView view = status_view(ServiceJson::array(
      {{{"name", "g"},
        {"open", false},
        {"attention", ServiceJson::array({{{"kind", "opening"}, {"message", "not open yet"}}})}}}));
  EXPECT_EQ(view.attention, std::vector<std::string>{"g: not open yet"});
  EXPECT_NE(view.text.find("\n\ng: not open\n"), std::string::npos);
}

TEST(StatusView, tolerates_responses_from_another_version) {
  EXPECT_FALSE(status_view(ServiceJson::array({ServiceJson::object()})).text.empty());
  EXPECT_EQ(lag_view(ServiceJson::array()), "  GROUP  TARGET  LAG  QUEUE\n");
  EXPECT_FALSE(move_view(ServiceJson::object(), ServiceJson::object()).empty());
  EXPECT_FALSE(event_view(ServiceJson::object()).empty());
}

TEST(MoveView, warns_of_a_successor_that_is_behind) {
  const ServiceJson report{{"from", "a"}, {"to", "b"}, {"kind", "failover"}, {"exact", false}};
  ServiceJson group;
  group["targets"].push_back({{"name", "b"}, {"standing", "in_sync"}});
  EXPECT_EQ(move_view(report, group).find("IS BEHIND"), std::string::npos);
  group["targets"][0]["standing"] = "behind";
  EXPECT_NE(move_view(report, group).find("b IS BEHIND"), std::string::npos);
}

TEST(MoveView, lists_writes_at_risk_and_flags_an_inexact_list) {
  ServiceJson report{{"from", "a"},     {"to", "b"},      {"kind", "failover"}, {"lacking", 30},
                     {"backfilled", 5}, {"exact", false}, {"dry_run", true}};
  for (int i = 0; i < 25; ++i) {
    report["at_risk"].push_back({{"key", "key-" + std::to_string(i)}, {"version", "v"}});
  }
  const ServiceJson unreachable{{"primary_health", "unhealthy"}};
  const std::string text = move_view(report, unreachable);
  EXPECT_TRUE(
      text.starts_with("failover: a -> b (plan)\n"
                       "  b is missing 30 keys; 5 of them can be copied from other stores.\n"
                       "  At risk: 25 writes.\n"))
      << text;
  EXPECT_NE(text.find("key-19"), std::string::npos);
  EXPECT_EQ(text.find("key-20"), std::string::npos);
  EXPECT_NE(text.find("and 5 more"), std::string::npos);
  EXPECT_NE(text.find("NOT EXACT"), std::string::npos);
  report["kind"] = "switchover";
  EXPECT_EQ(move_view(report, unreachable).find("NOT EXACT"), std::string::npos)
      << "no data is lost";
}

TEST(MoveView, suggests_switchover_if_the_primary_is_reachable) {
  const ServiceJson healthy{{"primary_health", "healthy"}};
  ServiceJson report{{"from", "a"}, {"to", "b"}, {"kind", "failover"}, {"dry_run", true}};
  EXPECT_EQ(move_view(report, healthy),
            "failover: a -> b (plan)\n"
            "  a is reachable. A switchover loses nothing; a failover does not wait for writes "
            "in flight.\n"
            "  b has every write made through godwit.\n"
            "  At risk: nothing.\n"
            "  Writes wait until the failover completes.\n");
  report["kind"] = "switchover";
  EXPECT_EQ(move_view(report, healthy),
            "switchover: a -> b (plan)\n"
            "  b has every write made through godwit.\n"
            "  At risk: nothing.\n"
            "  The move waits until b has caught up; writes pause for the final changes.\n");
  report["dry_run"] = false;
  report["lacking"] = 1;
  report["backfilled"] = 1;
  EXPECT_EQ(move_view(report, healthy),
            "switchover: a -> b done\n"
            "  b was missing 1 key; 1 of them were copied from other stores.\n"
            "  At risk: nothing.\n");
}

TEST(MoveView, counts_known_differences_as_at_risk) {
  ServiceJson known = target("b");
  known["last_comparison"] = {{"differ", 202}};
  const ServiceJson group{{"primary_health", "unhealthy"},
                          {"targets", ServiceJson::array({target("c"), known})}};
  ServiceJson report{{"from", "a"}, {"to", "b"}, {"kind", "failover"}, {"dry_run", true}};
  EXPECT_EQ(move_view(report, group),
            "failover: a -> b (plan)\n"
            "  b has every write made through godwit.\n"
            "  At risk: 202 objects that differed at b when it was last compared.\n"
            "  Writes wait until the failover completes.\n");
  report["to"] = "c";
  EXPECT_NE(move_view(report, group).find("At risk: nothing."), std::string::npos);
}

TEST(EventView, is_one_line_for_any_key) {
  const std::string text = event_view({{"group", "g"},
                                       {"event", "write_failed"},
                                       {"at_ms", 1'700'000'000'000},
                                       {"target", "b"},
                                       {"key", "a\nb"}});
  EXPECT_EQ(text.find('\n'), std::string::npos);
  EXPECT_TRUE(text.starts_with("2023-11-14 22:13:20Z  g  write_failed  b  ")) << text;
}

}  // namespace
}  // namespace godwit::cli

#include "cli/service_view.h"

#include <gtest/gtest.h>

#include <sstream>

#include "base/utf8.h"
#include "cli/common/layout.h"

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
            "  nyc3    r-1     healthy  active  0    0      2m 10s ago: no problems\n"
            "  fra1    r-1     healthy  active  0    0      2m 10s ago: no problems\n\n"
            "  nyc3: has every write made through godwit\n"
            "  fra1: has every write made through godwit\n");
}

TEST(StatusView, every_view_fits_100_columns) {
  for (std::size_t length = 1; length < 130; length += 3) {
    const std::string name(length, 'n');
    std::string error = "cannot open " + name + " /";
    for (std::size_t i = 0; i < length; ++i) error += "鳥";
    ServiceJson store = target(name.c_str());
    store.update({{"note", error}, {"sync", {{"text", error}}}, {"round_trip_ms", 200}});
    ServiceJson groups = group({store, target("b")});
    groups[0].update({{"name", name}, {"primary", name}});
    groups[0]["attention"].push_back(
        {{"message", error},
         {"steps", ServiceJson::array({{{"text", error}, {"command", "godwit x " + name}}})}});
    for (int i = 0; i < 64; ++i) groups[0]["shards"].push_back({{"owner", name}});
    for (int i = 0; i < 5; ++i) groups[0]["nodes"].push_back({{"store", name}});
    std::istringstream lines(status_view(groups).text + lag_view(groups) + queue_view(groups) +
                             unreachable_view(groups, group_view, WallTime(), error) +
                             event_view({{"key", name}, {"message", error}}));
    for (std::string line; std::getline(lines, line);) {
      ASSERT_LE(line.size(), 100U) << line;
      ASSERT_TRUE(is_utf8(line)) << line;
    }
  }
}

TEST(StatusView, commands_can_be_copied) {
  const std::string name(60, 'n');
  ServiceJson groups = group({});
  groups[0]["attention"].push_back(
      {{"message", name + " (run `godwit failover --yes`)"},
       {"steps",
        ServiceJson::array({{{"text", "if lost"},
                             {"command", "godwit targets replace " + name + " --group backups"}},
                            {{"text", "or wait"}}})}});
  const std::string text = status_view(groups).text;
  EXPECT_TRUE(text.contains(" (run\n           `godwit failover --yes`)\n")) << text;
  EXPECT_TRUE(text.contains("do: if lost:\n               godwit targets replace " + name +
                            " \\\n                 --group backups\n               or wait\n"))
      << text;
}

TEST(StatusView, a_wide_table_continues_below) {
  const std::string wide(60, 'w');
  EXPECT_EQ(fitted_table({{"K", "A", "B", "C"}, {"k", "a", wide, wide}}, 1),
            "  K  A  B\n  k  a  " + wide + "\n\n  K  C\n  k  " + wide + "\n");
}

TEST(StatusView, states_a_problem_of_several_groups_once) {
  ServiceJson groups = group({});
  groups[0]["attention"].push_back({{"message", "the certificate expired"}});
  groups.push_back(ServiceJson(groups[0]));
  groups[1]["name"] = "logs";
  EXPECT_EQ(status_view(groups).attention,
            std::vector<std::string>{"backups, logs: the certificate expired"});
}

TEST(StatusView, lists_the_most_severe_problems_of_all_groups_first) {
  ServiceJson groups = group({target("b")});
  groups.push_back(ServiceJson(groups[0]));
  groups[1]["name"] = "logs";
  groups[0]["attention"].push_back({{"severity", "advice"}, {"message", "moved"}});
  groups[1]["attention"].push_back({{"severity", "problem"}, {"message", "full"}});
  groups[1]["attention"].push_back({{"severity", "warning"}, {"message", "lags"}});
  EXPECT_EQ(status_view(groups).attention,
            (std::vector<std::string>{"logs: full", "logs: lags", "backups: moved"}));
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
  unreachable["note"] = "is unhealthy; 1234 writes pending";
  unreachable["lag_ms"] = 723'000;
  ServiceJson groups = group({unreachable, target("lon1")});
  groups[0]["attention"] = {
      {{"kind", "primary_unhealthy"}, {"message", "primary sgp1 is unhealthy"}},
      {{"kind", "target_unhealthy"},
       {"target", "nyc3"},
       {"message", "is unhealthy; 1234 writes pending"}},
      {{"kind", "differs"},
       {"target", "lon1"},
       {"message", "differs from the primary in 202 objects"},
       {"steps",
        ServiceJson::parse(R"([{"command": "godwit jobs repair lon1 --group backups"}])")}}};
  const StatusView view = status_view(groups);
  EXPECT_TRUE(
      view.text.starts_with("ATTENTION  backups: primary sgp1 is unhealthy\n"
                            "ATTENTION  backups: nyc3 is unhealthy; 1234 writes pending\n"
                            "ATTENTION  backups: lon1 differs from the primary in 202 objects\n"
                            "           do: godwit jobs repair lon1 --group backups\n\n"
                            "backups: primary sgp1"))
      << view.text;
  EXPECT_EQ(view.attention.size(), 3U);
  EXPECT_NE(view.text.find("12m"), std::string::npos) << view.text;
  EXPECT_EQ(view.text.find("1234 writes"), view.text.rfind("1234 writes")) << view.text;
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

TEST(StatusView, prints_the_last_failover_without_repeating_the_remedy) {
  ServiceJson groups = group({target("nyc3")});
  groups[0]["last_failover"] = "2026-11-21T05:31:10.123Z";
  groups[0]["configured_primary"] = "nyc3";
  EXPECT_TRUE(status_view(groups).text.contains("last failover: 2026-11-21T05:31:10.123Z\n"));
}

TEST(StatusView, problems_are_red_on_a_terminal) {
  EXPECT_EQ(colored("g: primary a (healthy)\n  b  unhealthy  active\n\nATTENTION  g: b\n"),
            "g: primary a (healthy)\n\x1b[1;31m  b  unhealthy  active\x1b[0m\n\n"
            "\x1b[1;31mATTENTION  g: b\x1b[0m\n");
  EXPECT_EQ(colored("ATTENTION  a\n           b\n           do: c\n"),
            "\x1b[1;31mATTENTION  a\x1b[0m\n\x1b[1;31m           b\x1b[0m\n           do: c\n");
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

TEST(StatusView, shows_the_recovery_point_of_the_targets_that_have_one) {
  ServiceJson groups = group({target("nyc3"), target("fra1")});
  groups[0]["targets"][1]["recovery_point"] = "2026-11-21T05:00:00Z";
  EXPECT_TRUE(status_view(groups).text.contains(
      "epoch 3\n  recovery point of fra1: 2026-11-21T05:00:00Z\n  TARGET"));
}

TEST(MoveView, shows_the_recovery_point) {
  ServiceJson report{{"from", "a"}, {"to", "b"}, {"kind", "failover"}, {"exact", false}};
  const ServiceJson unreachable{{"primary_health", "unhealthy"}};
  report["recovery_point"] = "2026-11-21T05:00:00Z";
  EXPECT_TRUE(move_view(report, unreachable).contains("Recovery point: 2026-11-21T05:00:00Z"));
}

TEST(MoveView, says_that_an_async_failover_undoes_acknowledged_writes) {
  ServiceJson report{{"from", "a"}, {"to", "b"}, {"kind", "failover"}, {"exact", false}};
  report["lacking"] = 3;
  report["recovery_point"] = "2026-11-21T05:00:00Z";
  const std::string text = move_view(report, ServiceJson{{"mode", "async"}});
  EXPECT_TRUE(text.contains("3 writes that b is known to lack")) << text;
  EXPECT_TRUE(text.contains("after the recovery point disappear")) << text;
  EXPECT_FALSE(text.contains("also on a target")) << text;
}

TEST(MoveView, lists_writes_at_risk_and_flags_an_inexact_list) {
  ServiceJson report{{"from", "a"},   {"to", "b"},      {"kind", "failover"},
                     {"lacking", 30}, {"exact", false}, {"dry_run", true}};
  for (int i = 0; i < 25; ++i) {
    report["at_risk"].push_back({{"key", "key-" + std::to_string(i)}, {"version", "v"}});
  }
  const ServiceJson unreachable{{"primary_health", "unhealthy"}};
  const std::string text = move_view(report, unreachable);
  EXPECT_TRUE(
      text.starts_with("failover: a -> b (plan)\n"
                       "  b is missing 30 writes.\n"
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
  EXPECT_EQ(move_view(report, healthy),
            "switchover: a -> b done\n"
            "  b was missing 1 write.\n"
            "  At risk: nothing.\n");
}

TEST(MoveView, a_switchover_tells_holes_from_lag) {
  ServiceJson group{{"targets", ServiceJson::array({target("b")})}};
  ServiceJson report{{"from", "a"}, {"to", "b"}, {"kind", "switchover"}, {"lacking", 2}};
  EXPECT_TRUE(move_view(report, group).contains("b has yet to copy 2 keys from a."));
  group["targets"][0]["holes"] = 2;
  EXPECT_TRUE(move_view(report, group).contains("b has 2 holes, whose data is read from"));
  report["dry_run"] = false;
  report["lacking"] = 0;
  EXPECT_TRUE(move_view(report, group).contains("b has 2 holes"));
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

TEST(EventView, escapes_a_newline_in_a_key) {
  const std::string text = event_view({{"group", "g"},
                                       {"event", "write_failed"},
                                       {"at_ms", 1'700'000'000'000},
                                       {"target", "b"},
                                       {"key", "a\nb"}});
  EXPECT_EQ(text.find('\n'), text.size() - 1);
  EXPECT_TRUE(text.starts_with("2023-11-14 22:13:20Z  g  write_failed  b  ")) << text;
}

}  // namespace
}  // namespace godwit::cli

#include "daemon/monitoring/attention.h"

#include <gtest/gtest.h>

namespace godwit::daemon {
namespace {

TargetStatus target(const std::string& name) {
  TargetStatus status;
  status.name = name;
  status.health = Health::healthy;
  status.caught_up = true;
  return status;
}

GroupConfig group_config() { return {{.name = "g"}, {{.name = "a"}}, "a"}; }

std::vector<std::string> lines_of(const GroupStatus& status,
                                  const GroupConfig& config = group_config()) {
  std::vector<std::string> lines;
  for (const Attention& each : attention_of(status, config)) {
    lines.push_back(each.kind + "|" + each.subject.target + "|" + each.message);
  }
  return lines;
}

TEST(Attention, is_empty_for_a_healthy_group) {
  GroupStatus status{.primary = "a", .primary_health = Health::healthy};
  status.targets = {target("b"), target("c")};
  EXPECT_TRUE(lines_of(status).empty());
  EXPECT_EQ(summary_of(status.targets[0]), "has every write made through godwit");
}

TEST(Attention, reports_a_store_after_its_first_failed_check) {
  GroupStatus status{.primary = "a", .primary_health = Health::healthy};
  status.targets = {target("b")};
  status.targets[0].health = Health::degraded;
  status.targets[0].last_error = "refused";
  EXPECT_EQ(lines_of(status),
            std::vector<std::string>{"warning|b|failed its last health check: refused"});
}

TEST(Attention, says_that_a_new_group_needs_etcd_to_begin) {
  GroupStatus status{.primary = "a", .primary_health = Health::unhealthy};
  status.targets = {target("b")};
  status.coordinator_error = "refused";
  EXPECT_TRUE(attention_of(status, group_config()).front().todo().starts_with("make etcd"));
  status.epoch = 1;
  EXPECT_EQ(attention_of(status, group_config()).front().todo(),
            "make the primary or etcd reachable again");
}

TEST(Attention, counts_holes_among_the_dead_letters) {
  TargetStatus store = target("b");
  store.dead_letters = 3;
  store.holes = 2;
  EXPECT_EQ(summary_of(store),
            "has 3 dead letters, of which 2 are holes: their objects have one copy less");
}

TEST(Attention, names_a_failing_witness) {
  GroupStatus status{.primary = "a", .primary_health = Health::healthy};
  status.targets = {target("b")};
  status.coordinator_error = "refused";
  GroupConfig config = group_config();
  config.coordinator.url = "s3://witness";
  EXPECT_EQ(lines_of(status, config),
            std::vector<std::string>{"coordinator||automatic failover is unavailable because the "
                                     "witness is unhealthy: refused"});
}

TEST(Attention, reports_a_single_written_copy_and_targets_outside_the_in_sync_set) {
  GroupStatus status{.primary = "a", .primary_health = Health::healthy};
  status.copies_written = 1;
  status.targets = {target("b"), target("c"), target("d"), target("e")};
  status.targets[0].standing = Standing::behind;
  status.targets[1].standing = Standing::joining;
  status.targets[2].is_leaving = true;
  EXPECT_EQ(lines_of(status), (std::vector<std::string>{
                                  "one_copy_written||only one copy is being written, at a; writes "
                                  "reach d, e only after they are acknowledged",
                                  "behind|b|is behind, and cannot take over automatically",
                                  "joining|c|is joining, and cannot take over automatically",
                                  "leaving|d|is leaving, but the group still needs this store"}));
}

TEST(Attention, does_not_advise_a_failover_to_a_target_that_is_behind) {
  GroupStatus status{.primary = "a", .primary_health = Health::unhealthy};
  status.failover_hold = FailoverHold{.why = "the last failover was a minute ago"};
  status.targets = {target("b")};
  status.targets[0].standing = Standing::behind;
  EXPECT_TRUE(attention_of(status, group_config(), "").front().todo().starts_with("bring a back"));
}

TEST(Attention, warns_of_set_aside_writes_only_if_the_failover_may_have_lost_a_commit) {
  GroupStatus status{.primary = "a", .primary_health = Health::healthy, .epoch = 2};
  status.targets = {target("b")};
  status.targets[0].health = Health::unhealthy;
  status.incidents = {{.kind = IncidentKind::failover, .store = "b", .successor = "a"}};
  const auto warns = [&status] {
    return attention_of(status, group_config()).at(0).todo().contains("set-aside");
  };
  EXPECT_TRUE(warns());
  status.incidents[0].is_lossless = true;
  EXPECT_FALSE(warns());
  status.incidents = {{.kind = IncidentKind::failover,
                       .store = "c",
                       .ended = WallTime(),
                       .successor = "b",
                       .lost_writes = 1}};
  EXPECT_TRUE(warns());
}

TEST(Attention, reports_comparison_results_with_a_remedy) {
  using namespace std::chrono_literals;
  const WallTime now(20'000h);
  GroupStatus status{.at = now, .primary = "a", .primary_health = Health::healthy};
  status.name = "g";
  TargetStatus lacking = target("b");
  lacking.last_comparison =
      LastComparison{.when = now - 3h - 2min, .by = ComparedBy::verify, .differ = 202, .extra = 1};
  TargetStatus fuller = target("c");
  fuller.last_comparison = LastComparison{.when = now - 2s, .by = ComparedBy::scan, .extra = 2000};
  status.targets = {lacking, fuller};
  GroupConfig config = group_config();
  EXPECT_EQ(lines_of(status, config),
            (std::vector<std::string>{
                "differs|b|differs from the primary in 202 objects (found by verify 3h 02m ago)",
                "extra|c|has 2000 objects that others put there and that are unknown to the group "
                "(found by scan 2.0s ago)"}));
  EXPECT_EQ(attention_of(status, config)[0].todo(), "godwit jobs repair b --group g");
  EXPECT_EQ(comparison_of(lacking, now), "3h 02m ago: 202 differ, 1 extra");
  EXPECT_EQ(comparison_of(target("d"), now), "never");
  lacking.last_comparison = LastComparison{.when = now - 2s, .prefix = "logs/"};
  EXPECT_EQ(comparison_of(lacking, now), "2.0s ago below logs/: no problems");
}

TEST(Attention, reports_a_lost_quorum) {
  GroupStatus status{.write_quorum = 2, .read_quorum = 2};
  status.targets = {target("a"), target("b"), target("c")};
  status.targets[0].health = Health::unhealthy;
  EXPECT_EQ(lines_of(status).size(), 1U);
  status.targets[1].state = State::paused;
  EXPECT_EQ(lines_of(status)[0], "no_quorum||1 of 3 stores available: a write needs 2, a read 2");
}

TEST(Attention, extra_objects_do_not_hide_that_a_target_is_behind) {
  GroupStatus status{.primary = "a", .primary_health = Health::healthy};
  status.targets = {target("b")};
  status.targets[0].last_comparison = LastComparison{.extra = 5};
  status.targets[0].standing = Standing::behind;
  const std::vector<Attention> problems = attention_of(status, group_config());
  EXPECT_EQ(problems.front().kind, "extra");
  EXPECT_EQ(problems.back().kind, "behind");
}

TEST(Attention, suggests_keeping_extra_objects_before_removing_them) {
  GroupStatus status{.primary = "a", .primary_health = Health::healthy};
  status.targets = {target("b")};
  status.targets[0].last_comparison = LastComparison{.extra = 5};
  const std::string todo = attention_of(status, {{.name = "g"}})[0].todo();
  const std::size_t back = todo.find("to keep these objects");
  const std::size_t gone = todo.find("godwit jobs repair b --group g --delete");
  EXPECT_LT(back, gone) << todo;
  EXPECT_NE(gone, std::string::npos) << todo;
}

TEST(Attention, reports_the_duration_and_cause_of_refused_writes) {
  using namespace std::chrono_literals;
  const WallTime now(20'000h);
  GroupStatus status{.at = now, .primary = "a", .primary_health = Health::healthy};
  status.targets = {target("b")};
  status.refusal = Refusal{.since = now - 3min, .store = "a", .why = "disk full"};
  EXPECT_EQ(lines_of(status),
            (std::vector<std::string>{
                "writes_refused||primary a has refused writes for 3m 00s: disk full"}));
  EXPECT_NE(attention_of(status, {{.name = "g"}})[0].todo().find("godwit switchover --group g"),
            std::string::npos);
  status.refusal->store = "";
  const Attention own = attention_of(status, group_config())[0];
  EXPECT_TRUE(own.message.starts_with("the primary's catalog has refused writes"));
  EXPECT_EQ(own.todo().find("switchover"), std::string::npos) << "a switchover would not help";
  status.primary_health = Health::unhealthy;
  EXPECT_EQ(attention_of(status, group_config())[0].kind, "primary_unhealthy");
  EXPECT_EQ(attention_of(status, group_config()).size(), 1U);
}

TEST(Attention, omits_the_background_failures_that_an_outage_explains) {
  using namespace std::chrono_literals;
  const WallTime now(20'000h);
  GroupStatus status{.at = now, .primary = "a", .primary_health = Health::healthy};
  status.targets = {target("b")};
  status.background_failures = {{"", "refresh keys", now - 2s, "refused"},
                                {"b", "scrub", now - 2s, "slow"},
                                {"", "refresh buckets", now - 5s, "refused"}};
  const std::string unrelated = "background||cannot scrub at b, for 2.0s now: slow";
  EXPECT_EQ(
      lines_of(status),
      (std::vector<std::string>{"background||cannot refresh keys, for 2.0s now: refused", unrelated,
                                "background||cannot refresh buckets, for 5.0s now: refused"}));
  status.primary_health = Health::unhealthy;
  status.primary_error = "refused";
  EXPECT_EQ(
      lines_of(status),
      (std::vector<std::string>{"primary_unhealthy||primary a is unhealthy: refused", unrelated}));
}

TEST(Attention, reports_a_single_copy) {
  const GroupStatus status{.primary = "a", .primary_health = Health::healthy};
  EXPECT_EQ(lines_of(status), (std::vector<std::string>{"one_copy||a has the only copy"}));
}

TEST(Attention, announces_a_pending_automatic_failover) {
  GroupStatus status{.primary = "a", .primary_health = Health::unhealthy};
  status.targets = {target("b")};
  GroupConfig config = group_config();
  config.failover.automatic = true;
  EXPECT_TRUE(
      attention_of(status, config)[0].todo().starts_with("automatic failover should follow"));
  config.failover.automatic = false;
  EXPECT_EQ(attention_of(status, config)[0].todo(), "godwit failover --group g");
}

TEST(Attention, explains_a_blocked_failover_and_the_manual_override) {
  using namespace std::chrono_literals;
  const WallTime now(20'000h);
  GroupStatus status{.at = now, .primary = "a", .primary_health = Health::unhealthy};
  status.targets = {target("b")};
  status.failover_hold =
      FailoverHold{.why = "the last failover was at 21:00:38", .until = now + 190s};
  EXPECT_EQ(attention_of(status, {{.name = "g"}})[0].todo(),
            "automatic failover is blocked for 3m 10s more: the last failover was at 21:00:38; "
            "to fail over now: godwit failover --group g --yes");
  status.failover_hold = FailoverHold{.why = "no target answers either"};
  EXPECT_TRUE(attention_of(status, {{.name = "g"}})[0].todo().starts_with(
      "automatic failover is blocked: no target answers either; "));
  status = {.primary = "a", .primary_health = Health::healthy, .failover_is_paused = true};
  status.targets = {target("b")};
  EXPECT_EQ(attention_of(status, {{.name = "g"}})[0].todo(), "godwit failover --resume --group g");
}

TEST(Attention, reports_the_queue_of_a_remote_target_and_refers_to_its_daemon) {
  GroupStatus status{.write_quorum = 1, .read_quorum = 1};
  TargetStatus unhealthy = target("nyc3");
  unhealthy.is_remote = true;
  unhealthy.health = Health::unhealthy;
  unhealthy.last_error = "connection refused";
  unhealthy.tasks = 100;
  status.targets = {target("sgp1"), unhealthy};
  EXPECT_EQ(lines_of(status),
            (std::vector<std::string>{
                "target_unhealthy|nyc3|is unhealthy: connection refused; 100 writes pending"}));
  EXPECT_TRUE(attention_of(status, group_config())[0].todo().starts_with(
      "check that the daemon of nyc3 is"));
  status.targets.back().state = State::paused;
  EXPECT_EQ(attention_of(status, {{.name = "g"}})[0].todo(),
            "godwit targets resume nyc3 --group g");
  EXPECT_EQ(summary_of(status.targets[0], status),
            "has every known write; later writes to nyc3 are unknown");
  const GroupStatus with_primary{.primary = "fra1", .targets = status.targets};
  EXPECT_EQ(summary_of(status.targets[0], with_primary), "has every write made through godwit");
  GroupStatus moved_twice = with_primary;
  moved_twice.epoch = 3;
  moved_twice.incidents = {{.kind = IncidentKind::failover, .store = "nyc3"},
                           {.kind = IncidentKind::failover, .store = "sgp1"}};
  moved_twice.targets.back().standing = Standing::behind;
  EXPECT_EQ(summary_of(status.targets[0], moved_twice),
            "has every known write; later writes to nyc3 are unknown");
  unhealthy.is_known = false;
  EXPECT_EQ(summary_of(unhealthy),
            "is unhealthy: connection refused; the number of pending writes is unknown");
  EXPECT_EQ(readiness_of(status, {}), "open");
  status.read_quorum = 2;
  EXPECT_EQ(readiness_of(status, {}), "no_quorum");
  status.targets.front().health = Health::unhealthy;
  EXPECT_EQ(readiness_of(status, {}), "no_store");
}

TEST(Attention, a_node_is_ready_without_a_primary_only_if_its_reads_need_none) {
  GroupStatus status{.primary = "a", .primary_health = Health::degraded, .targets = {target("b")}};
  GroupConfig config;
  EXPECT_EQ(readiness_of(status, config), "open");
  status.primary_health = Health::unknown;
  EXPECT_EQ(readiness_of(status, config), "starting");
  status.primary_health = Health::unhealthy;
  EXPECT_EQ(readiness_of(status, config), "no_primary");
  config.read_preference = ReadPreference::nearest;
  EXPECT_EQ(readiness_of(status, config), "open");
  config.nodes.listen = "127.0.0.1:7071";
  EXPECT_EQ(readiness_of(status, config), "no_primary");
}

TEST(Attention, reports_store_roles_for_load_balancers) {
  GroupStatus status{.primary = "a", .primary_health = Health::healthy};
  status.targets = {target("b")};
  EXPECT_EQ(role_of(status, "a"), "primary");
  EXPECT_EQ(role_of(status, "b"), "target");
  EXPECT_EQ(role_of(status, "c"), "");
  status.primary_health = Health::unhealthy;
  EXPECT_EQ(role_of(status, "a"), "unhealthy");
  status.primary = "";
  EXPECT_EQ(role_of(status, "b"), "primary") << "all stores accept writes";
}

TEST(Attention, lists_the_primary_first_then_the_worst_problem_of_each_target) {
  GroupStatus status{.primary = "a", .primary_health = Health::unhealthy};
  TargetStatus failed = target("b");
  failed.state = State::failed;
  failed.why_failed = "its bucket is another one";
  failed.dead_letters = 3;
  TargetStatus paused = target("c");
  paused.state = State::paused;
  paused.tasks = 1;
  TargetStatus unhealthy = target("d");
  unhealthy.health = Health::unhealthy;
  unhealthy.tasks = 1234;
  TargetStatus full = target("f");
  full.is_full = true;
  full.tasks = 2;
  TargetStatus dead = target("e");
  dead.dead_letters = 2;
  status.targets = {failed, paused, unhealthy, full, dead};
  EXPECT_EQ(
      lines_of(status),
      (std::vector<std::string>{
          "primary_unhealthy||primary a is unhealthy", "failed|b|failed: its bucket is another one",
          "paused|c|paused by an operator; 1 write pending",
          "target_unhealthy|d|is unhealthy; 1234 writes pending",
          "full|f|is out of space; 2 writes pending", "dead_letters|e|has 2 dead letters"}));
  EXPECT_EQ(summary_of(unhealthy), "is unhealthy; 1234 writes pending");
  unhealthy.last_error = "AccessDenied";
  EXPECT_EQ(summary_of(unhealthy), "is unhealthy: AccessDenied; 1234 writes pending");
}

TEST(Attention, reports_warnings_of_a_working_group) {
  GroupStatus status;
  status.targets = {target("a")};
  status.targets[0].last_error = "two processes call themselves so";
  EXPECT_EQ(lines_of(status),
            std::vector<std::string>{"warning|a|two processes call themselves so"});
}

TEST(Attention, reports_failing_scans_of_the_primary) {
  GroupStatus status{.primary = "a", .primary_health = Health::healthy};
  status.targets = {target("b")};
  const auto all = attention_of(status, group_config(), "/srv/a/closed: Permission denied");
  ASSERT_EQ(all.size(), 1U);
  EXPECT_EQ(all[0].kind, "scan");
  EXPECT_NE(all[0].message.find("/srv/a/closed: Permission denied"), std::string::npos);
}

TEST(Attention, names_the_review_command_for_each_kind_of_item) {
  GroupStatus status{
      .primary = "a", .primary_health = Health::healthy, .conflicts = 1, .removals_held = 2000};
  status.targets = {target("b")};
  status.targets[0].dead_letters = 3;
  EXPECT_EQ(lines_of(status),
            (std::vector<std::string>{
                "conflicts||1 conflict needs review; the losing versions are archived",
                "removals_held||2000 removals are on hold: external clients removed more than "
                "1000 objects in an hour, or a store may have been emptied or restored",
                "dead_letters|b|has 3 dead letters"}));
  const auto all = attention_of(status, {{.name = "g"}});
  EXPECT_EQ(all[0].todo(), "godwit review --kind conflict --group g");
  EXPECT_TRUE(all[1].todo().starts_with("godwit review --kind removal --group g; "));
  EXPECT_EQ(all[2].todo(), "godwit review --kind dead_letter --store b --group g");
}

TEST(Attention, reports_a_primary_other_than_the_configured_one) {
  GroupStatus status{
      .primary = "b", .primary_health = Health::healthy, .last_failover = WallTime()};
  status.targets = {target("a")};
  EXPECT_EQ(
      lines_of(status, {.configured_primary = "a"}),
      std::vector<std::string>{"primary_moved||the primary is b, but the configured primary is a"});
  EXPECT_TRUE(lines_of(status, {.configured_primary = "b"}).empty());
}

TEST(Attention, advises_no_failback_to_a_removed_store) {
  GroupStatus status{.primary = "b", .primary_health = Health::healthy};
  status.targets = {target("c")};
  EXPECT_EQ(attention_of(status, {.configured_primary = "a"}, "").at(0).todo(),
            "set `primary` to b in the config, and reload");
}

TEST(Attention, reports_an_automatic_failback_only_if_it_is_delayed) {
  GroupStatus status{.primary = "b", .primary_health = Health::healthy};
  status.targets = {target("a")};
  status.failback = PendingFailback();
  EXPECT_TRUE(lines_of(status, {.configured_primary = "a"}).empty());
  status.failback = PendingFailback{.obstacle = "an upload"};
  EXPECT_TRUE(lines_of(status, {.configured_primary = "a"}).at(0).ends_with("delayed: an upload"));
}

TEST(Attention, another_problem_does_not_hide_the_error_of_a_target) {
  GroupStatus status{.primary = "a", .primary_health = Health::healthy};
  TargetStatus& failing = status.targets.emplace_back(target("b"));
  failing.caught_up = false;
  failing.last_error = "timeout";
  failing.last_comparison = LastComparison{.differ = 1};
  for (const std::uint64_t tasks : {1U, 1'000'000U}) {
    failing.tasks = tasks;
    EXPECT_TRUE(lines_of(status, group_config()).back().ends_with("last error: timeout"));
  }
}

TEST(Attention, reports_exceeded_alert_limits) {
  GroupConfig config = group_config();
  config.max_replication_lag = std::chrono::seconds(5);
  config.alerts.queue = 10;
  GroupStatus status{.primary = "a", .primary_health = Health::healthy};
  TargetStatus late = target("b");
  late.caught_up = false;
  late.lag = std::chrono::seconds(12);
  TargetStatus full = target("c");
  full.tasks = 11;
  status.targets = {late, full};
  EXPECT_EQ(lines_of(status, config),
            (std::vector<std::string>{"lag|b|lags 12.0s, more than 5.0s",
                                      "queue|c|11 writes pending, more than 10"}));
  EXPECT_EQ(summary_of(late), "catching up");
  late.last_error = "'a' is no directory";
  EXPECT_EQ(summary_of(late), "catching up; last error: 'a' is no directory");
  EXPECT_NE(attention_of(status, config)[0].todo().find("workers"), std::string::npos);
  status.targets[0].state = State::syncing;
  EXPECT_TRUE(attention_of(status, config)[0].todo().starts_with("wait a minute or two"));
  config.alerts.lag = std::chrono::minutes(1);
  EXPECT_EQ(lines_of(status, config).size(), 1U);
  late.state = State::syncing;
  EXPECT_EQ(summary_of(late), "comparison in progress");
}

}  // namespace
}  // namespace godwit::daemon

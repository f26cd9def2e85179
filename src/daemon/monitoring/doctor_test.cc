#include "daemon/monitoring/doctor.h"

#include <gtest/gtest.h>

#include <functional>

#include "support/service_fixture.h"

namespace godwit::daemon {
namespace {

using namespace std::chrono_literals;

constexpr WallTime kNow = WallTime(std::chrono::hours(24 * 20'000));

Json drill_of(const char* result, Duration age) {
  const auto at =
      std::chrono::duration_cast<std::chrono::milliseconds>((kNow - age).time_since_epoch());
  return {{"result", result}, {"at_ms", at.count()}};
}

/// Returns the facts of a daemon that passes every check.
Facts healthy_facts() {
  Facts facts;
  facts.node = {.now = kNow,
                .has_tokens = true,
                .has_tls = true,
                .space = DiskSpace{.free = 80 * kGiB, .total = 100 * kGiB},
                .up = 1h,
                .since_scrape = 15s};
  GroupFacts group{.detects = true};
  group.config.name = "backups";
  group.config.configured_primary = "sgp1";
  group.config.stores = {{.name = "sgp1", .region = "sgp1"}};
  group.config.mode = Mode::semi_sync;
  group.config.keep_versions = 24h;
  group.status = {.name = "backups",
                  .at = kNow,
                  .primary = "sgp1",
                  .primary_region = "sgp1",
                  .primary_health = Health::healthy};
  for (const char* name : {"nyc3", "fra1"}) {
    group.config.stores.push_back({.name = name, .region = name});
    TargetStatus target{.name = name, .region = name, .health = Health::healthy};
    target.caught_up = true;
    target.last_comparison = LastComparison{.when = kNow - 24h, .compared = 7};
    group.status.targets.push_back(target);
  }
  group.last_drill = drill_of("proven", 24h);
  for (const char* name : {"sgp1", "nyc3", "fra1"}) {
    group.probes.push_back({.store = name, .clock_offset = Duration::zero()});
  }
  facts.groups.push_back(group);
  return facts;
}

/// Returns the most severe result of a check, if the check was run.
std::optional<CheckResult> result_of(const Facts& facts, const std::string& id) {
  for (const CheckResult& each : examine(facts)) {
    if (each.id == id) return each;
  }
  return std::nullopt;
}

/// A change that makes one check fail, and the expected severity.
struct Case {
  const char* id;
  Severity severity;
  const char* about;
  std::function<void(Facts&)> inject;
};

const std::vector<Case>& cases() {
  using enum Severity;
  static const std::vector<Case> all = {
      {"tokens", advice, "", [](Facts& f) { f.node.has_tokens = false; }},
      {"tls", warning, "",
       [](Facts& f) {
         f.node.has_tls = false;
         f.node.reachable = true;
       }},
      {"disk", warning, "", [](Facts& f) { f.node.space->free = 10 * kGiB; }},
      {"disk", warning, "",
       [](Facts& f) { f.node.space = DiskSpace{.free = 400 * kMiB, .total = kGiB}; }},
      {"disk", advice, "", [](Facts& f) { f.node.space.reset(); }},
      {"alerts", advice, "", [](Facts& f) { f.node.since_scrape.reset(); }},
      {"alerts", advice, "", [](Facts& f) { f.node.since_scrape = 11min; }},
      {"copies", warning, "", [](Facts& f) { f.groups[0].status.targets.pop_back(); }},
      {"regions", warning, "", [](Facts& f) { f.groups[0].status.targets[0].region = "sgp1"; }},
      {"drill", warning, "", [](Facts& f) { f.groups[0].last_drill = nullptr; }},
      {"drill", warning, "",
       [](Facts& f) { f.groups[0].last_drill = drill_of("proven", 24h * 32); }},
      {"drill", warning, "", [](Facts& f) { f.groups[0].last_drill = drill_of("not_proven", 1h); }},
      {"drill", problem, "", [](Facts& f) { f.groups[0].last_drill = drill_of("failed", 1h); }},
      {"failover", advice, "", [](Facts& f) { f.groups[0].config.failover.automatic = false; }},
      {"failover", warning, "",
       [](Facts& f) {
         for (StoreConfig& store : f.groups[0].config.stores)
           store.is_read_replica = store.name != "sgp1";
       }},
      {"primary_moved", advice, "",
       [](Facts& f) {
         GroupStatus& status = f.groups[0].status;
         std::swap(status.primary, status.targets[0].name);
         std::swap(status.primary_region, status.targets[0].region);
       }},
      {"detection", advice, "", [](Facts& f) { f.groups[0].detects = false; }},
      {"promises", advice, "", [](Facts& f) { f.groups[0].config.mode = Mode::async; }},
      {"versions", advice, "", [](Facts& f) { f.groups[0].config.keep_versions = {}; }},
      {"in_doubt", warning, "", [](Facts& f) { f.groups[0].status.in_doubt = 1; }},
      {"access", problem, "fra1",
       [](Facts& f) {
         f.groups[0].probes[2] = {.store = "fra1", .error = Error(Code::permission_denied, "no")};
       }},
      {"clock", warning, "nyc3", [](Facts& f) { f.groups[0].probes[1].clock_offset = 20s; }},
      {"clock", problem, "nyc3", [](Facts& f) { f.groups[0].probes[1].clock_offset = -2min; }},
      {"primary_unhealthy", problem, "",
       [](Facts& f) { f.groups[0].status.primary_health = Health::unhealthy; }},
      {"writes_refused", problem, "",
       [](Facts& f) { f.groups[0].status.refusal = Refusal{.store = "sgp1", .why = "full"}; }},
      {"failed", problem, "nyc3",
       [](Facts& f) { f.groups[0].status.targets[0].state = State::failed; }},
      {"target_unhealthy", problem, "nyc3",
       [](Facts& f) { f.groups[0].status.targets[0].health = Health::unhealthy; }},
      {"paused", warning, "nyc3",
       [](Facts& f) { f.groups[0].status.targets[0].state = State::paused; }},
      {"lag", warning, "nyc3", [](Facts& f) { f.groups[0].status.targets[0].lag = 1h; }},
      {"queue", warning, "nyc3", [](Facts& f) { f.groups[0].status.targets[0].tasks = 10'001; }},
      {"full", problem, "nyc3", [](Facts& f) { f.groups[0].status.targets[0].is_full = true; }},
      {"dead_letters", problem, "nyc3",
       [](Facts& f) { f.groups[0].status.targets[0].dead_letters = 1; }},
      {"conflicts", warning, "", [](Facts& f) { f.groups[0].status.conflicts = 1; }},
      {"set_aside", warning, "", [](Facts& f) { f.groups[0].status.set_aside = 1; }},
      {"removals_held", problem, "", [](Facts& f) { f.groups[0].status.removals_held = 1; }}};
  return all;
}

TEST(Doctor, passes_every_check_of_a_healthy_daemon) {
  for (const CheckResult& each : examine(healthy_facts())) {
    EXPECT_EQ(each.severity, Severity::ok) << each.id << ": " << each.what;
    EXPECT_TRUE(each.why.empty() && each.todo.empty()) << each.id;
  }
}

void check(const Case& each) {
  const auto green = result_of(healthy_facts(), each.id);
  EXPECT_TRUE(!green || green->severity == Severity::ok) << each.id;
  Facts facts = healthy_facts();
  each.inject(facts);
  facts.groups[0].problems = attention_of(facts.groups[0].status, facts.groups[0].config);
  const auto red = result_of(facts, each.id);
  ASSERT_TRUE(red) << each.id;
  EXPECT_EQ(red->severity, each.severity) << each.id << ": " << red->what;
  EXPECT_EQ(red->about, each.about) << each.id;
  EXPECT_FALSE(red->what.empty() || red->why.empty() || red->todo.empty()) << each.id;
  EXPECT_EQ(examine(facts).front().severity, each.severity) << each.id << ": most severe first";
}

// Elements: B17
TEST(Doctor, each_check_can_fail_with_a_reason_and_a_remedy) {
  for (const Case& each : cases()) check(each);
}

TEST(Doctor, the_comparison_check_fails_if_stale_or_with_differences) {
  using enum Severity;
  const std::vector<Case> all = {
      {"comparison", advice, "nyc3",
       [](Facts& f) { f.groups[0].status.targets[0].last_comparison.reset(); }},
      {"comparison", advice, "nyc3",
       [](Facts& f) { f.groups[0].status.targets[0].last_comparison->when = kNow - 24h * 32; }},
      {"differs", problem, "nyc3",
       [](Facts& f) { f.groups[0].status.targets[0].last_comparison->differ = 202; }},
      {"extra", warning, "nyc3",
       [](Facts& f) { f.groups[0].status.targets[0].last_comparison->extra = 1; }}};
  for (const Case& each : all) check(each);
}

TEST(Doctor, no_check_restates_or_contradicts_a_problem) {
  for (const auto& [kind, id] : {std::pair(Problem::failover_paused, "failover"),
                                 {Problem::coordinator, "failover"},
                                 {Problem::one_copy, "copies"},
                                 {Problem::low_space, "disk"}}) {
    Facts facts = healthy_facts();
    EXPECT_TRUE(result_of(facts, id));
    facts.groups[0].problems = {describe(kind, {"backups"}, "")};
    EXPECT_FALSE(result_of(facts, id)) << id;
  }
}

TEST(Doctor, a_new_daemon_is_not_reported_as_unmonitored) {
  Facts facts = healthy_facts();
  facts.node.since_scrape.reset();
  facts.node.up = 1min;
  EXPECT_EQ(result_of(facts, "alerts")->severity, Severity::ok);
}

TEST(Doctor, an_unprobed_store_has_no_probe_checks) {
  Facts facts = healthy_facts();
  facts.groups[0].probes = {{.store = "nyc3", .asked = false}};
  EXPECT_FALSE(result_of(facts, "access"));
  EXPECT_FALSE(result_of(facts, "clock"));
}

TEST(Doctor, the_remedy_for_a_failed_probe_depends_on_the_error) {
  const auto todo_of = [](Code code) {
    Facts facts = healthy_facts();
    facts.groups[0].probes = {{.store = "nyc3", .error = Error(code, "no")}};
    return result_of(facts, "access")->todo;
  };
  EXPECT_EQ(todo_of(Code::no_space), "free space on the store");
  EXPECT_NE(todo_of(Code::permission_denied).find("read-only"), std::string::npos);
  EXPECT_NE(todo_of(Code::unavailable).find("is running"), std::string::npos);
}

TEST(Doctor, the_response_has_the_highest_severity) {
  Facts facts = healthy_facts();
  EXPECT_EQ(shape(examine(facts))["severity"], "ok");
  facts.groups[0].detects = false;
  EXPECT_EQ(shape(examine(facts))["severity"], "advice");
  const Json check = shape(examine(facts))["checks"][0];
  EXPECT_EQ(check["id"], "detection");
  EXPECT_EQ(check["group"], "backups");
  EXPECT_FALSE(check.contains("about"));
}

class DoctorOfService : public ServiceTest {
 protected:
  static Json check(const Json& answer, const std::string& id, const std::string& about = "") {
    for (const Json& each : answer["checks"]) {
      if (each["id"] == id && each.value("about", "") == about) return each;
    }
    return {};
  }
};

TEST_F(DoctorOfService, probes_the_stores_on_request_and_cleans_up) {
  open();
  const Json looked = ask("GET", "/api/v1/doctor").json();
  EXPECT_EQ(looked["probed"], false);
  EXPECT_TRUE(check(looked, "access", "b").is_null());
  EXPECT_EQ(check(looked, "drill")["severity"], "warning");
  EXPECT_NE(check(looked, "disk")["severity"], "advice") << "the free space is known";
  const Json tried = ask("POST", "/api/v1/doctor?group=g").json();
  EXPECT_EQ(tried["probed"], true);
  for (const char* name : {"a", "b", "c"}) {
    EXPECT_EQ(check(tried, "access", name)["severity"], "ok") << tried;
    EXPECT_EQ(check(tried, "clock", name)["severity"], "ok") << tried;
    for (const auto& entry : std::filesystem::recursive_directory_iterator(path(name))) {
      EXPECT_EQ(entry.path().filename().string().find("probe"), std::string::npos);
    }
  }
}

TEST_F(DoctorOfService, reports_a_store_that_rejects_writes) {
  group = "health_check_timeout = \"300ms\"\n";
  open();
  ASSERT_TRUE(settled());
  lose("c");
  // Retry, because on a busy machine even the healthy store "b" can miss the short timeout.
  Json tried;
  EXPECT_TRUE(test::eventually(world_, [&] {
    tried = ask("POST", "/api/v1/doctor").json();
    return check(tried, "access", "b")["severity"] == "ok";
  })) << tried;
  EXPECT_EQ(tried["severity"], "problem");
  EXPECT_EQ(check(tried, "access", "c")["severity"], "problem") << tried;
  EXPECT_TRUE(check(tried, "clock", "c").is_null());
}

TEST_F(DoctorOfService, an_unknown_group_is_refused_with_a_suggestion) {
  open();
  for (const char* method : {"GET", "POST"}) {
    const Response got = ask(method, "/api/v1/doctor?group=h");
    EXPECT_EQ(got.status, 404U);
    EXPECT_EQ(got.json()["error"]["code"], "not_found");
  }
}

}  // namespace
}  // namespace godwit::daemon

#include "patroni/doctor.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "patroni/drills.h"
#include "patroni/setup.h"

namespace godwit::patroni {
namespace {

using nlohmann::json;
using postgres::Finding;
using testing::HasSubstr;

constexpr WallTime kNow{std::chrono::days(20'000)};

/// A cluster that passes every check.
class PatroniDoctorTest : public testing::Test {
 protected:
  PatroniDoctorTest() {
    state.leader = "a";
    state.synchronous = Synchronous::on;
    state.synchronous_standbys = {"b"};
    settings = json::parse(dynamic_settings({.machines = {"10.0.0.1"}}).dump());
    settings.update(with_drill(settings, {.when = kNow - std::chrono::days(3)}));
  }

  std::vector<Finding> findings() {
    state.settings = settings.dump();
    return judge(state, kNow);
  }
  /// Returns the most severe finding with this `id`.
  Finding of(const std::string& id) {
    for (Finding& each : findings()) {
      if (each.id == id) return std::move(each);
    }
    ADD_FAILURE() << "no finding with ID " << id;
    return {};
  }

  State state;
  json settings;
};

TEST_F(PatroniDoctorTest, accepts_the_settings_of_godwit_pg_setup) {
  for (const Finding& each : findings()) {
    EXPECT_EQ(each.severity, Severity::ok) << each.id << ": " << each.what;
  }
}

TEST_F(PatroniDoctorTest, says_how_much_an_asynchronous_failover_may_lose) {
  state.synchronous = Synchronous::off;
  EXPECT_EQ(of("loss").severity, Severity::warning);
  EXPECT_THAT(of("loss").what, HasSubstr("up to 1 MiB, plus the writes of the last 10.0s"));
  state.synchronous = Synchronous::quorum;
  state.synchronous_standbys.clear();
  EXPECT_EQ(of("loss").severity, Severity::warning);
}

TEST_F(PatroniDoctorTest, wants_a_drill_each_month) {
  settings["godwit"]["drills"][0]["time"] = 0;
  EXPECT_THAT(of("drill").what, HasSubstr("was"));
  EXPECT_EQ(of("drill").severity, Severity::warning);
  settings.erase("godwit");
  EXPECT_THAT(of("drill").what, HasSubstr("no failover drill"));
}

TEST_F(PatroniDoctorTest, names_settings_that_make_a_failover_slow) {
  settings["postgresql"]["parameters"].erase("wal_retrieve_retry_interval");
  EXPECT_EQ(of("setting").todo,
            "patronictl edit-config --set "
            "postgresql.parameters.wal_retrieve_retry_interval=200ms");
  settings.erase("failsafe_mode");
  EXPECT_EQ(of("setting").severity, Severity::warning);
}

TEST_F(PatroniDoctorTest, a_cluster_without_a_leader_is_a_problem) {
  state.leader.clear();
  state.is_paused = true;
  EXPECT_EQ(of("leader").severity, Severity::problem);
  EXPECT_EQ(of("pause").severity, Severity::warning);
}

TEST(Drills, are_stored_without_overwriting_other_settings) {
  json settings{{"ttl", 30}};
  for (std::uint32_t i = 1; i <= 30; ++i) {
    const Drill drill{.when = kNow, .timeline = i, .outage = std::chrono::milliseconds(600)};
    const json changes = with_drill(settings, drill);
    EXPECT_FALSE(changes.contains("ttl"));
    settings.update(changes);
  }
  const std::vector<Drill> drills = drills_of(settings);
  ASSERT_EQ(drills.size(), 20U);
  EXPECT_EQ(drills.back().timeline, 30U);
  EXPECT_EQ(drills.back().when, kNow);
  EXPECT_EQ(drills.back().outage, std::chrono::milliseconds(600));
  EXPECT_TRUE(drills_of({{"godwit", "no"}}).empty());
}

}  // namespace
}  // namespace godwit::patroni

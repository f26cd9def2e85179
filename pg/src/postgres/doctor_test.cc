#include "postgres/doctor.h"

#include <gtest/gtest.h>

namespace godwit::postgres {
namespace {

using Json = nlohmann::json;

/// A cluster of three servers that passes every check.
class DoctorTest : public testing::Test {
 protected:
  DoctorTest() {
    for (const char* name : {"a", "b", "c"}) {
      const bool is_standby = std::string_view(name) != "a";
      status.servers.push_back({.name = name,
                                .role = is_standby ? ServerRole::standby : ServerRole::primary,
                                .health = Health::healthy});
      servers.push_back({name,
                         {{"is_standby", is_standby},
                          {"address", "10.0." + std::to_string(servers.size()) + ".1"},
                          {"sees_all", true},
                          {"settings",
                           {{"fsync", "on"},
                            {"full_page_writes", "on"},
                            {"wal_log_hints", "on"},
                            {"data_checksums", "off"},
                            {"synchronous_standby_names", ""},
                            {"max_slot_wal_keep_size", "10240"},
                            {"max_standby_streaming_delay", "5000"},
                            {"hot_standby_feedback", "on"},
                            {"wal_receiver_timeout", "5000"},
                            {"archive_mode", "on"},
                            {"archive_timeout", "60"},
                            {"primary_slot_name", is_standby ? name : ""}}},
                          {"archiver", {{"is_set_up", true}, {"is_failing", false}}},
                          {"slots", Json::array()},
                          {"lowered", Json::array()},
                          {"access", Json::array()},
                          {"managers", {"Patroni"}}}});
    }
    servers[0].values["slots"].push_back({{"name", "b"},
                                          {"is_active", true},
                                          {"is_logical", false},
                                          {"holds_rows", false},
                                          {"status", "reserved"},
                                          {"kept", 100}});
  }

  /// Returns the highest severity of the findings with this `id`.
  Severity of(const std::string& id) {
    for (const Finding& each : judge(status, servers)) {
      if (each.id == id) return each.severity;
    }
    ADD_FAILURE() << "no finding with ID " << id;
    return Severity::ok;
  }
  Json& setting(std::size_t server, const char* name) {
    return servers[server].values["settings"][name];
  }

  ClusterStatus status;
  std::vector<ServerFacts> servers;
};

TEST_F(DoctorTest, finds_nothing_where_all_is_well) {
  for (const Finding& each : judge(status, servers)) {
    EXPECT_EQ(each.severity, Severity::ok) << each.id << ": " << each.what;
  }
}

TEST_F(DoctorTest, fewer_than_three_copies_are_too_few) {
  status.servers.pop_back();
  EXPECT_EQ(of("copies"), Severity::warning);
  status.servers.pop_back();
  EXPECT_EQ(of("copies"), Severity::problem);
}

TEST_F(DoctorTest, copies_in_one_zone_are_lost_together) {
  for (std::size_t i = 0; i < 3; ++i) servers[i].values["address"] = "10.0.0." + std::to_string(i);
  EXPECT_EQ(of("zone"), Severity::advice);
  for (ServerFacts& server : servers) server.values["address"] = "127.0.0.1";
  EXPECT_EQ(of("zone"), Severity::warning);
}

TEST_F(DoctorTest, reports_an_inactive_slot) {
  servers[0].values["slots"][0]["is_active"] = false;
  EXPECT_EQ(of("slot"), Severity::warning);
  servers[0].values["slots"][0]["status"] = "lost";
  EXPECT_EQ(of("slot"), Severity::problem);
  setting(0, "max_slot_wal_keep_size") = "-1";
  EXPECT_EQ(of("slot_limit"), Severity::warning);
  setting(1, "primary_slot_name") = "";
  EXPECT_EQ(of("own_slot"), Severity::warning);
}

TEST_F(DoctorTest, a_logical_slot_needs_a_copy_on_each_standby_and_feedback) {
  setting(1, "hot_standby_feedback") = "off";
  EXPECT_EQ(of("feedback"), Severity::advice);
  servers[0].values["slots"][0]["is_logical"] = true;
  servers[1].values["slots"] = servers[0].values["slots"];
  EXPECT_EQ(of("feedback"), Severity::warning);
  EXPECT_EQ(of("logical_slot"), Severity::warning);
  servers[2].values["slots"] = servers[0].values["slots"];
  EXPECT_EQ(of("logical_slot"), Severity::ok);
}

TEST_F(DoctorTest, standbys_without_their_primary_need_frequent_keepalives) {
  setting(1, "wal_receiver_timeout") = "60000";
  EXPECT_EQ(of("keepalive"), Severity::warning);
  status.servers[1].health = Health::degraded;
  EXPECT_EQ(of("streaming"), Severity::problem);
}

TEST_F(DoctorTest, reports_a_lowered_synchronous_commit) {
  servers[0].values["lowered"].push_back("role app: synchronous_commit=off");
  EXPECT_EQ(of("synchronous_commit"), Severity::advice);
  setting(0, "synchronous_standby_names") = "ANY 1 (b, c)";
  EXPECT_EQ(of("synchronous_commit"), Severity::warning);
}

TEST_F(DoctorTest, readers_must_not_hold_up_a_failover) {
  setting(1, "max_standby_streaming_delay") = "30000";
  EXPECT_EQ(of("readers"), Severity::advice);
  setting(1, "max_standby_streaming_delay") = "-1";
  EXPECT_EQ(of("readers"), Severity::warning);
}

TEST_F(DoctorTest, a_proxy_must_not_get_in_without_a_password) {
  Json& access = servers[0].values["access"];
  access.push_back({{"line", 3},
                    {"type", "host"},
                    {"databases", {"all"}},
                    {"users", {"all"}},
                    {"address", "10.0.2.0"},
                    {"netmask", "255.255.255.0"},
                    {"method", "trust"}});
  EXPECT_EQ(of("trust"), Severity::warning);
  access[0]["address"] = "10.0.9.0";
  EXPECT_EQ(of("trust"), Severity::ok);
  // A `trust` rule for the checking machine's own address is a risk too: a proxy may run there.
  servers[1].values["client"] = "10.0.9.9";
  EXPECT_EQ(of("trust"), Severity::warning);
  access = nullptr;
  servers[1].values["client"] = "127.0.0.1";
  EXPECT_EQ(of("trust"), Severity::advice);
}

TEST_F(DoctorTest, reports_a_missing_failover_manager) {
  for (ServerFacts& server : servers) server.values["managers"] = Json::array();
  EXPECT_EQ(of("manager"), Severity::warning);
  servers[2].values["sees_all"] = false;
  EXPECT_EQ(of("monitor"), Severity::advice);
}

TEST_F(DoctorTest, reports_settings_that_risk_corruption_on_power_loss) {
  setting(0, "fsync") = "off";
  EXPECT_EQ(of("fsync"), Severity::problem);
  setting(2, "wal_log_hints") = "off";
  EXPECT_EQ(of("rewind"), Severity::warning);
}

TEST_F(DoctorTest, two_primaries_and_dead_servers_are_problems) {
  status.alarms.emplace_back("two servers are primary: a and b");
  status.servers[2].health = Health::unhealthy;
  EXPECT_EQ(of("primaries"), Severity::problem);
  EXPECT_EQ(of("server"), Severity::problem);
}

TEST_F(DoctorTest, a_malformed_reply_is_a_problem_and_the_other_servers_are_checked) {
  setting(2, "fsync") = "off";
  for (const char* reply : {"", "{", "null", "[]", "{}", "7", R"({"is_standby": "no"})"}) {
    servers[0].values = Json::parse(reply, nullptr, /*allow_exceptions=*/false);
    EXPECT_EQ(of("reply"), Severity::problem) << reply;
    EXPECT_EQ(of("fsync"), Severity::problem) << reply;
  }
}

TEST_F(DoctorTest, survives_any_value_in_any_field) {
  Json& facts = servers[0].values;
  facts["archive_delay"] = 0;
  facts["lowered"] = {"role app: synchronous_commit=off"};
  facts["access"] = Json::parse(R"([{"line": 3, "type": "host", "databases": ["all"],
                                     "users": ["all"], "address": "all", "method": "trust"}])");
  const Json good = facts;
  const Json leaves = good.flatten();
  const Json odd = Json::parse(R"([null, true, -1, 1e300, "x", "99999999999999999999", [[]], {}])");
  for (const auto& leaf : leaves.items()) {
    for (Json::json_pointer at(leaf.key()); !at.empty(); at.pop_back()) {
      for (const Json& value : odd) {
        facts = good;
        facts[at] = value;
        EXPECT_NO_THROW(of("server")) << at.to_string() << " = " << value.dump();
      }
    }
  }
}

TEST_F(DoctorTest, a_failed_query_is_reported_once) {
  servers[1] = {.name = "b", .values = {}, .error = "permission denied"};
  EXPECT_EQ(of("reply"), Severity::problem);
  status.servers[1].health = Health::unhealthy;
  for (const Finding& each : judge(status, servers)) EXPECT_NE(each.id, "reply");
}

TEST_F(DoctorTest, reports_a_missing_failing_or_stale_archive) {
  Json& primary = servers[0].values;
  primary["settings"]["archive_timeout"] = "0";
  EXPECT_EQ(of("archive"), Severity::advice);
  primary["archive_delay"] = 600;
  EXPECT_EQ(of("archive"), Severity::problem);
  primary["archive_delay"] = 0;
  primary["archiver"]["is_failing"] = true;
  EXPECT_EQ(of("archive"), Severity::problem);
  primary["settings"]["archive_mode"] = "off";
  EXPECT_EQ(of("archive"), Severity::warning);
}

}  // namespace
}  // namespace godwit::postgres

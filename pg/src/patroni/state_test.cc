#include "patroni/state.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "patroni/fakes_test.h"
#include "support/run_task.h"

namespace godwit::patroni {
namespace {

Result<State> parse(std::vector<etcd::KeyValue> keys) {
  for (etcd::KeyValue& each : keys) each.key.insert(0, "/service/orders/");
  return parse_state({.revision = 9, .keys = std::move(keys)}, "/service/orders/");
}

TEST(PatroniState, is_read_as_patroni_4_writes_it) {
  const State state =
      parse(
          {{.key = "config", .value = R"({"ttl":20,"loop_wait":5,"pause":true,
                "synchronous_mode":"quorum","failsafe_mode":true,"maximum_lag_on_failover":7})"},
           {.key = "failsafe", .value = R"({"a":"http://10.0.0.1:8008/patroni"})"},
           {.key = "history",
            .value = R"([[1,25623960,"no recovery target specified","2026-01-31T05:00:00","b"]])"},
           {.key = "leader", .value = "a", .lease = 7},
           {.key = "members/a",
            .value = R"({"conn_url":"postgres://10.0.0.1:5433/postgres","role":"primary",
                "api_url":"http://10.0.0.1:8008/patroni","state":"running","timeline":2,
                "xlog_location":67108864})"},
           {.key = "members/b",
            .value = R"({"conn_url":"postgres://[fd00::2]/postgres","role":"replica",
                "state":"running","replication_state":"streaming"})"},
           {.key = "sync", .value = R"({"leader":"a","sync_standby":"b,c","quorum":1})"}})
          .value();
  EXPECT_EQ(state.lease, 7);
  ASSERT_NE(state.leading(), nullptr);
  EXPECT_EQ(state.leading()->host, "10.0.0.1");
  EXPECT_EQ(state.leading()->port, 5433);
  EXPECT_EQ(state.leading()->api, "http://10.0.0.1:8008");
  const Member& b = *state.find("b");
  EXPECT_EQ(b.host, "fd00::2");
  EXPECT_EQ(b.port, 5432);
  EXPECT_EQ(b.role, "quorum_standby");
  EXPECT_EQ(b.state, "streaming");
  EXPECT_EQ(state.synchronous_standbys, (std::vector<std::string>{"b", "c"}));
  EXPECT_EQ(state.history.at(0).leader, "b");
  EXPECT_TRUE(state.is_paused);
  EXPECT_EQ(state.max_lag_on_failover, 7U);
}

TEST(PatroniState, normalizes_the_terms_of_patroni_3) {
  const State state = parse({{.key = "config", .value = R"({"synchronous_mode":true})"},
                             {.key = "members/a", .value = test::member_json("a", "master")},
                             {.key = "sync", .value = R"({"leader":"a","sync_standby":null})"}})
                          .value();
  EXPECT_EQ(state.leading(), nullptr);
  EXPECT_EQ(state.find("a")->role, "primary");
  EXPECT_EQ(state.synchronous, Synchronous::on);
  EXPECT_TRUE(state.synchronous_standbys.empty());
}

TEST(PatroniState, rejects_an_invalid_value_and_names_its_key) {
  const Result<State> state = parse({{.key = "config", .value = "{"}});
  EXPECT_EQ(state.error().code(), Code::corrupted);
  EXPECT_EQ(state.error().where().key, "/service/orders/config");
}

TEST(PatroniState, an_unknown_scope_lists_the_existing_scopes) {
  SimWorld world(1);
  test::FakeEtcd etcd(world);
  test::fill(etcd, "/service/orders/");
  etcd.put("/service/people/initialize", "1");
  const Error error =
      test::run_task(world, read_state(Context(world), etcd, "/service/", "order")).error();
  EXPECT_EQ(error.code(), Code::not_found);
  EXPECT_THAT(error.hint(), testing::HasSubstr("orders, people"));
}

}  // namespace
}  // namespace godwit::patroni

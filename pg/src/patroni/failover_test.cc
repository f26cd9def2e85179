#include "patroni/failover.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "patroni/fakes_test.h"

namespace godwit::patroni {
namespace {

using namespace std::chrono_literals;

const std::string kPrefix = "/service/orders/";

/// A cluster whose leader `a` fails on demand.
class FailoverTest : public testing::Test {
 public:
  FailoverTest() {
    test::fill(etcd, kPrefix);
    etcd.put(kPrefix + "config", R"({"primary_start_timeout": 0})");
    machines.leader = "10.0.0.1";
  }

  using Scenario = asio::awaitable<void> (*)(FailoverTest&);
  void play(Scenario scenario) {
    failover.emplace(world, watch, etcd, api, machines, options,
                     [this](const Event& event) { events.push_back(event); });
    ASSERT_TRUE(world.run(run_scenario(*this, scenario)));
  }
  static asio::awaitable<void> run_scenario(FailoverTest& test, Scenario scenario) {
    test.watch.start();
    test.failover->start();
    co_await test.pass(100ms);
    co_await scenario(test);
    co_await test.failover->stop();
    co_await test.watch.stop();
  }
  asio::awaitable<void> pass(Duration time) {
    (void)co_await world.sleep_until(world.mono_now() + time, CancelToken());
  }
  void kill_leader() {
    machines.postgres = Port::refused;
    machines.api = Port::refused;
    machines.wal = WalStream::ended;
  }
  void give_key_to(const char* member) {
    etcd.grant(8, 30s);
    etcd.put(kPrefix + "leader", member, 8);
  }
  void become_unreachable() { machines.postgres = machines.api = Port::silent; }
  asio::awaitable<void> end_connection() {
    machines.postgres = Port::silent;
    co_await pass(6ms);
    machines.postgres = Port::open;
  }
  int count(EventType type) const {
    return static_cast<int>(std::ranges::count(events, type, &Event::type));
  }

  test::StallingWorld world;
  test::FakeEtcd etcd{world};
  std::string patroni_report = R"({"role": "master", "state": "running"})";
  test::ScriptedTransport transport{
      world, [this](const test::Asked&) -> Result<test::ScriptedResponse> {
        return test::ScriptedResponse{.headers = {}, .body = patroni_report};
      }};
  MemberApi api{transport, {}};
  test::FakeMachines machines;
  LeaderWatch watch{world, {.etcd = &etcd, .prefix = kPrefix, .api = &api, .round_trip = [this] {
                              return machines.round_trip;
                            }}};
  std::vector<Event> events;
  Failover::Options options{.prefix = kPrefix, .fence_timeout = 10s};
  std::optional<Failover> failover;
};

TEST_F(FailoverTest, revokes_the_lease_of_a_dead_leader_immediately) {
  play([](FailoverTest& test) -> asio::awaitable<void> {
    test.kill_leader();
    co_await test.pass(100ms);
    EXPECT_EQ(test.etcd.revoked, std::vector<std::int64_t>{7});
    test.machines.leader = "";
    test.give_key_to("b");
    co_await test.pass(1100ms);
    EXPECT_EQ(test.count(EventType::failover_triggered), 1);
    EXPECT_EQ(test.count(EventType::primary_moved), 1);
    EXPECT_TRUE(test.failover->counts().last_failover);
  });
}

TEST_F(FailoverTest, a_dead_leader_keeps_its_lease_until_etcd_can_grant_another) {
  play([](FailoverTest& test) -> asio::awaitable<void> {
    test.etcd.is_full = true;
    test.kill_leader();
    co_await test.pass(10s);
    EXPECT_TRUE(test.etcd.revoked.empty());
    EXPECT_EQ(test.count(EventType::failover_failed), 1);
    test.etcd.is_full = false;
    co_await test.pass(3s);
    EXPECT_EQ(test.etcd.revoked, std::vector<std::int64_t>{7});
  });
}

TEST_F(FailoverTest, a_silent_leader_is_not_fenced_until_etcd_can_grant_a_lease) {
  options.has_fence_command = true;
  play([](FailoverTest& test) -> asio::awaitable<void> {
    co_await test.pass(1s);
    test.etcd.is_full = true;
    test.become_unreachable();
    test.machines.wal = WalStream::ended;
    co_await test.pass(10s);
    EXPECT_EQ(test.machines.fences, 0);
    test.etcd.is_full = false;
    co_await test.pass(5s);
    EXPECT_EQ(test.machines.fences, 1);
  });
}

TEST_F(FailoverTest, a_leader_that_streams_to_a_standby_keeps_its_lease) {
  play([](FailoverTest& test) -> asio::awaitable<void> {
    test.kill_leader();
    test.machines.wal = WalStream::streaming;
    co_await test.pass(10s);
    EXPECT_TRUE(test.etcd.revoked.empty());
    EXPECT_EQ(test.count(EventType::primary_unhealthy), 1);
    test.machines.postgres = Port::open;
    co_await test.pass(2s);
    EXPECT_EQ(test.count(EventType::primary_healthy), 1);
  });
}

TEST_F(FailoverTest, evidence_that_changes_between_two_checks_is_not_proof) {
  play([](FailoverTest& test) -> asio::awaitable<void> {
    test.kill_leader();
    int queries = 0;
    // Each round of probes asks both standbys. They report WAL streaming in every second round.
    test.machines.on_ask = [&] {
      test.machines.wal = queries++ / 2 % 2 == 0 ? WalStream::ended : WalStream::streaming;
    };
    co_await test.pass(10s);
    test.machines.on_ask = nullptr;
    EXPECT_GT(queries, 20);
    EXPECT_TRUE(test.etcd.revoked.empty());
  });
}

TEST_F(FailoverTest, stale_evidence_is_not_proof) {
  play([](FailoverTest& test) -> asio::awaitable<void> {
    test.kill_leader();
    test.machines.on_ask = [&] { test.world.stall(2s); };
    co_await test.pass(20s);
    test.machines.on_ask = nullptr;
    EXPECT_TRUE(test.etcd.revoked.empty());
  });
}

TEST_F(FailoverTest, standbys_with_unknown_wal_status_prove_nothing) {
  play([](FailoverTest& test) -> asio::awaitable<void> {
    test.kill_leader();
    test.machines.wal = WalStream::unknown;
    co_await test.pass(10s);
    EXPECT_TRUE(test.etcd.revoked.empty());
  });
}

TEST_F(FailoverTest, asks_the_standbys_patroni_if_login_is_denied) {
  patroni_report = R"({"role": "replica", "state": "running", "replication_state": "streaming",
                     "patroni": {"version": "4.0.7"}})";
  play([](FailoverTest& test) -> asio::awaitable<void> {
    test.kill_leader();
    test.machines.wal = WalStream::unknown;
    co_await test.pass(1s);
    EXPECT_TRUE(test.etcd.revoked.empty());
    test.patroni_report =
        R"({"role": "replica", "state": "running", "patroni": {"version": "4.0.7"}})";
    co_await test.pass(1s);
    EXPECT_EQ(test.etcd.revoked, std::vector<std::int64_t>{7});
  });
}

TEST_F(FailoverTest, a_cascading_standby_is_not_evidence_of_a_live_leader) {
  play([](FailoverTest& test) -> asio::awaitable<void> {
    test.kill_leader();
    test.machines.wal = WalStream::streaming;
    test.machines.sender = "10.0.0.2:5432";
    co_await test.pass(100ms);
    EXPECT_EQ(test.etcd.revoked, std::vector<std::int64_t>{7});
  });
}

TEST_F(FailoverTest, a_server_that_shuts_down_need_not_wait_for_us) {
  play([](FailoverTest& test) -> asio::awaitable<void> {
    EXPECT_EQ(test.machines.held, 1);
    test.machines.postgres = Port::silent;
    co_await test.pass(10ms);
    test.patroni_report = R"({"role": "master", "state": "restarting"})";
    test.machines.postgres = Port::open;
    for (int i = 0; i < 1000; ++i) {
      co_await test.pass(5ms);
      EXPECT_EQ(test.machines.held, 0);
    }
    test.patroni_report = R"({"role": "master", "state": "running"})";
    co_await test.pass(2s);
    EXPECT_EQ(test.machines.held, 1);
  });
}

TEST_F(FailoverTest, a_server_that_stops_gets_no_new_clients) {
  play([](FailoverTest& test) -> asio::awaitable<void> {
    const auto leads = [&] { return test.watch.leader_for_new_sessions() != nullptr; };
    test.patroni_report = R"({"role": "master", "state": "restarting"})";
    // PostgreSQL may close silent connections after a few seconds.
    co_await test.end_connection();
    EXPECT_TRUE(leads());
    test.patroni_report = R"({"role": "master", "state": "running"})";
    co_await test.pass(15s);
    EXPECT_TRUE(leads());
    test.patroni_report = R"({"role": "master", "state": "restarting"})";
    co_await test.end_connection();
    EXPECT_FALSE(leads());
    test.patroni_report = R"({"role": "master", "state": "running"})";
    co_await test.pass(2s);
    EXPECT_TRUE(leads());
    test.patroni_report = R"({"role": "master", "state": "stopping"})";
    co_await test.end_connection();
    co_await test.pass(1s);
    EXPECT_FALSE(leads());
  });
}

TEST_F(FailoverTest, a_server_that_was_stopped_is_replaced_at_once_where_commits_are_synchronous) {
  play([](FailoverTest& test) -> asio::awaitable<void> {
    test.patroni_report = R"({"role": "master", "state": "stopping"})";
    test.kill_leader();
    test.machines.api = Port::open;
    co_await test.pass(5s);
    EXPECT_TRUE(test.etcd.revoked.empty());
    test.etcd.put(kPrefix + "config", R"({"synchronous_mode": true})");
    test.etcd.put(kPrefix + "sync", R"({"sync_standby": "b"})");
    co_await test.pass(2s);
    EXPECT_EQ(test.etcd.revoked, std::vector<std::int64_t>{7});
  });
}

TEST_F(FailoverTest, a_leader_keeps_its_lease_while_the_policy_prefers_a_restart) {
  etcd.put(kPrefix + "config", "{}");
  etcd.put(kPrefix + "sync", R"({"sync_standby": "b"})");
  play([](FailoverTest& test) -> asio::awaitable<void> {
    test.kill_leader();
    for (const char* const settings :
         {"{}", R"({"master_start_timeout": 0, "primary_start_timeout": "30"})",
          R"({"synchronous_mode": true,
              "postgresql": {"parameters": {"synchronous_commit": "local"}}})"}) {
      test.etcd.put(kPrefix + "config", settings);
      co_await test.pass(3s);
      EXPECT_TRUE(test.etcd.revoked.empty()) << settings;
    }
    test.etcd.put(kPrefix + "config", R"({"master_start_timeout": 0})");
    co_await test.pass(2s);
    EXPECT_EQ(test.etcd.revoked, std::vector<std::int64_t>{7});
  });
}

TEST_F(FailoverTest, a_leader_keeps_its_lease_if_tags_exclude_all_standbys) {
  etcd.put(kPrefix + "members/b", R"({"tags": {"nofailover": true}})");
  etcd.put(kPrefix + "members/c", R"({"tags": {"failover_priority": 0}})");
  play([](FailoverTest& test) -> asio::awaitable<void> {
    test.kill_leader();
    co_await test.pass(5s);
    EXPECT_TRUE(test.etcd.revoked.empty());
    test.etcd.put(kPrefix + "members/b", R"({"tags": {"nofailover": false}})");
    co_await test.pass(2s);
    EXPECT_EQ(test.etcd.revoked, std::vector<std::int64_t>{7});
  });
}

TEST_F(FailoverTest, a_distant_leader_is_not_fenced_but_is_replaced_when_dead) {
  machines.round_trip = 400ms;
  options.has_fence_command = true;
  play([](FailoverTest& test) -> asio::awaitable<void> {
    co_await test.pass(15s);
    co_await test.end_connection();
    co_await test.pass(5s);
    EXPECT_EQ(test.machines.fences, 0);
    EXPECT_TRUE(test.events.empty());
    test.kill_leader();
    co_await test.pass(2s);
    EXPECT_EQ(test.etcd.revoked, std::vector<std::int64_t>{7});
  });
}

TEST_F(FailoverTest, a_paused_cluster_is_left_alone) {
  play([](FailoverTest& test) -> asio::awaitable<void> {
    test.etcd.put(kPrefix + "config", R"({"pause": true})");
    test.kill_leader();
    co_await test.pass(10s);
    EXPECT_TRUE(test.etcd.revoked.empty());
  });
}

TEST_F(FailoverTest, a_live_leader_reacquires_its_key) {
  play([](FailoverTest& test) -> asio::awaitable<void> {
    test.kill_leader();
    co_await test.pass(100ms);
    test.give_key_to("a");
    co_await test.pass(5s);
    // If the dead leader returns with a new lease, godwit must not revoke again so soon (cooldown).
    EXPECT_EQ(test.etcd.revoked, std::vector<std::int64_t>{7});
    EXPECT_EQ(test.count(EventType::primary_moved), 0);
  });
}

TEST_F(FailoverTest, the_next_leader_may_die_soon_after) {
  play([](FailoverTest& test) -> asio::awaitable<void> {
    test.kill_leader();
    co_await test.pass(100ms);
    test.machines.leader = "10.0.0.2";
    test.give_key_to("b");
    co_await test.pass(1500ms);
    EXPECT_EQ(test.etcd.revoked, (std::vector<std::int64_t>{7, 8}));
  });
}

TEST_F(FailoverTest, waits_for_lease_expiry_without_permission_to_revoke) {
  etcd.may_write = false;
  play([](FailoverTest& test) -> asio::awaitable<void> {
    EXPECT_EQ(test.count(EventType::failover_failed), 1);
    test.kill_leader();
    co_await test.pass(10s);
    EXPECT_TRUE(test.etcd.revoked.empty());
    EXPECT_EQ(test.count(EventType::failover_failed), 2);
  });
}

TEST_F(FailoverTest, an_unreachable_machine_must_be_fenced) {
  options.has_fence_command = true;
  play([](FailoverTest& test) -> asio::awaitable<void> {
    test.become_unreachable();
    co_await test.pass(4s);
    EXPECT_EQ(test.machines.fences, 1);
    EXPECT_EQ(test.etcd.revoked, std::vector<std::int64_t>{7});
  });
}

TEST_F(FailoverTest, an_unreachable_machine_that_still_streams_is_not_fenced) {
  options.has_fence_command = true;
  play([](FailoverTest& test) -> asio::awaitable<void> {
    test.become_unreachable();
    test.machines.last_message_age = 100ms;
    co_await test.pass(4s);
    EXPECT_EQ(test.machines.fences, 0);
  });
}

TEST_F(FailoverTest, a_fence_command_that_fails_proves_nothing) {
  options.has_fence_command = true;
  machines.fence_result = fail(Code::unavailable, "failed with exit code 3: no such machine");
  play([](FailoverTest& test) -> asio::awaitable<void> {
    test.become_unreachable();
    co_await test.pass(10s);
    EXPECT_EQ(test.machines.fences, 1);
    EXPECT_TRUE(test.etcd.revoked.empty());
    EXPECT_THAT(test.events.back().message, testing::HasSubstr("no such machine"));
  });
}

}  // namespace
}  // namespace godwit::patroni

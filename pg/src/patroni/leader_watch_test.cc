#include "patroni/leader_watch.h"

#include <gtest/gtest.h>

#include "patroni/fakes_test.h"

namespace godwit::patroni {
namespace {

using namespace std::chrono_literals;

const std::string kOrders = "/service/orders/";

/// A cluster with the leader `a`. Each test changes one aspect.
class LeaderWatchTest : public testing::Test {
 public:
  LeaderWatchTest() { test::fill(etcd, kOrders); }

  using Scenario = asio::awaitable<void> (*)(LeaderWatchTest&);
  void play(Scenario scenario) { ASSERT_TRUE(world.run(run_scenario(*this, scenario))); }
  static asio::awaitable<void> run_scenario(LeaderWatchTest& test, Scenario scenario) {
    test.watch.start();
    co_await test.pass(100ms);
    EXPECT_EQ(test.leader(), "a");
    co_await scenario(test);
    co_await test.watch.stop();
    EXPECT_EQ(test.leader(), "");
  }
  asio::awaitable<void> pass(Duration time) {
    (void)co_await world.sleep_until(world.mono_now() + time, CancelToken());
  }
  /// Sets `noticed` if `a` stops being the leader at any time before `until` is cancelled.
  asio::awaitable<void> watch_for_change(bool& noticed, CancelToken until) {
    while (!until.cancelled()) {
      noticed = noticed || leader() != "a";
      co_await pass(5ms);
    }
  }
  void give_key_to(const char* member) {
    etcd.grant(8, 30s);
    etcd.put(kOrders + "leader", member, 8);
  }
  std::string leader() const {
    const ServerAddress* found = watch.leader_for_new_sessions();
    return found == nullptr ? "" : found->name;
  }
  Result<test::ScriptedResponse> respond(const test::Asked& request) {
    if (patroni_response.status == 0) return fail(Code::unavailable, "refused");
    EXPECT_EQ(request.target, "/leader");
    if (request.endpoint.host == key_holder) return patroni_response;
    return test::ScriptedResponse{
        .status = 503, .headers = {}, .body = R"({"role": "replica", "state": "running"})"};
  }

  test::StallingWorld world;
  test::FakeEtcd etcd{world};
  std::string key_holder = "10.0.0.1";  ///< the host that responds with `patroni_response`
  test::ScriptedResponse patroni_response{.status = 0, .headers = {}, .body = ""};
  test::ScriptedTransport transport{
      world, [this](const test::Asked& request) { return respond(request); }};
  MemberApi api{transport, {}};
  std::string only_primary = "a";
  LeaderWatch watch{world,
                    {.etcd = &etcd,
                     .prefix = kOrders,
                     .api = &api,
                     .members = {},
                     .is_only_primary = [this](const Member& member, const State&) {
                       return member.name == only_primary;
                     }}};
};

TEST_F(LeaderWatchTest, the_only_primary_of_a_paused_cluster_leads_after_its_keys_expire) {
  etcd.put(kOrders + "config", R"({"pause": true})");
  etcd.put(kOrders + "members/a", test::member_json("a", "master"), 7);
  play([](LeaderWatchTest& test) -> asio::awaitable<void> {
    for (int i = 0; i < 400 && test.leader() == "a"; ++i) co_await test.pass(100ms);
    EXPECT_EQ(test.leader(), "a");
    test.only_primary = "";  // The operator has promoted a second server.
    co_await test.pass(5s);
    EXPECT_EQ(test.leader(), "");
    test.only_primary = "b";
    co_await test.pass(2s);
    EXPECT_EQ(test.leader(), "b");
    test.etcd.put(kOrders + "config", "{}");
    co_await test.pass(5s);
    EXPECT_EQ(test.leader(), "");
  });
}

TEST_F(LeaderWatchTest, there_is_no_leader_as_soon_as_the_key_is_gone) {
  play([](LeaderWatchTest& test) -> asio::awaitable<void> {
    EXPECT_EQ(test.watch.standbys().size(), 2U);
    test.etcd.end(7);
    co_await test.watch.changed(CancelToken());
    EXPECT_EQ(test.leader(), "");
    test.etcd.put(kOrders + "members/b", test::member_json("b", "primary"));
    test.give_key_to("b");
    co_await test.pass(1100ms);
    EXPECT_EQ(test.leader(), "b");
  });
}

TEST_F(LeaderWatchTest, a_suspended_process_knows_no_leader_when_it_resumes) {
  play([](LeaderWatchTest& test) -> asio::awaitable<void> {
    test.world.stall(28s);
    EXPECT_EQ(test.leader(), "a");
    test.world.stall(2s);
    EXPECT_EQ(test.leader(), "");
    co_return;
  });
}

TEST_F(LeaderWatchTest, without_etcd_and_patroni_the_leader_is_valid_until_its_lease_can_expire) {
  play([](LeaderWatchTest& test) -> asio::awaitable<void> {
    test.etcd.is_away = true;
    const MonoTime begun = test.world.mono_now();
    co_await test.pass(25s);
    EXPECT_EQ(test.leader(), "a");
    while (test.watch.leader() != nullptr) co_await test.watch.changed(CancelToken());
    EXPECT_LT(test.world.mono_now() - begun, 30s);
  });
}

TEST_F(LeaderWatchTest, without_etcd_a_leader_stays_while_its_patroni_has_the_key) {
  play([](LeaderWatchTest& test) -> asio::awaitable<void> {
    test.etcd.is_away = true;
    test.patroni_response = {.headers = {}, .body = R"({"role": "master", "state": "running"})"};
    co_await test.pass(60s);
    EXPECT_EQ(test.leader(), "a");
    test.patroni_response.status = 503;
    co_await test.pass(600ms);
    EXPECT_EQ(test.leader(), "");
  });
}

/// etcd returns after the leases of `a` have expired, while `a` has remained the leader.
asio::awaitable<void> outlive_lease(LeaderWatchTest& test) {
  test.etcd.put(kOrders + "members/a", test::member_json("a", "master"), 7);
  test.etcd.is_away = true;
  test.patroni_response = {.headers = {}, .body = R"({"role": "master", "state": "running"})"};
  co_await test.pass(60s);
  test.etcd.is_away = false;
  co_await test.pass(5s);
}

TEST_F(LeaderWatchTest, a_leader_that_outlives_its_lease_without_etcd_stays) {
  play([](LeaderWatchTest& test) -> asio::awaitable<void> {
    bool was_interrupted = false;
    CancelSource over;
    TaskGroup observer(test.world.executor());
    observer.spawn(test.watch_for_change(was_interrupted, over.token()));
    co_await outlive_lease(test);
    test.give_key_to("a");
    co_await test.pass(200ms);
    test.etcd.put(kOrders + "members/a", test::member_json("a", "master"), 8);
    co_await test.pass(2s);
    test.patroni_response.status = 0;
    co_await test.pass(10s);
    over.cancel();
    co_await observer.join();
    EXPECT_FALSE(was_interrupted);
  });
}

TEST_F(LeaderWatchTest, a_leader_that_outlives_its_lease_leads_until_another_has_the_key) {
  play([](LeaderWatchTest& test) -> asio::awaitable<void> {
    co_await outlive_lease(test);
    EXPECT_EQ(test.leader(), "a");
    test.give_key_to("b");
    co_await test.pass(20ms);
    EXPECT_EQ(test.leader(), "");
  });
}

TEST_F(LeaderWatchTest, a_leader_that_outlives_its_lease_leads_while_its_patroni_says_so) {
  play([](LeaderWatchTest& test) -> asio::awaitable<void> {
    co_await outlive_lease(test);
    EXPECT_EQ(test.leader(), "a");
    test.patroni_response.status = 503;
    co_await test.pass(600ms);
    EXPECT_EQ(test.leader(), "");
  });
}

TEST_F(LeaderWatchTest, a_suspected_leader_is_restored_when_patroni_reports_it_running) {
  play([](LeaderWatchTest& test) -> asio::awaitable<void> {
    test.patroni_response = {.headers = {}, .body = R"({"role": "master", "state": "stopping"})"};
    test.watch.doubt_leader();
    EXPECT_EQ(test.leader(), "");
    co_await test.pass(1s);
    EXPECT_EQ(test.leader(), "");
    test.patroni_response.body = R"({"role": "replica", "state": "running"})";
    co_await test.pass(10s);
    EXPECT_EQ(test.leader(), "");
    EXPECT_NE(test.watch.leader(), nullptr) << "established sessions must continue";
    test.patroni_response.body = R"({"role": "master", "state": "running"})";
    co_await test.pass(150ms);
    EXPECT_EQ(test.leader(), "a");
  });
}

TEST_F(LeaderWatchTest, a_suspected_leader_is_restored_if_its_patroni_is_unreachable) {
  play([](LeaderWatchTest& test) -> asio::awaitable<void> {
    test.watch.doubt_leader();
    co_await test.pass(3s);
    EXPECT_EQ(test.leader(), "");
    co_await test.pass(2s);
    EXPECT_EQ(test.leader(), "a");
  });
}

TEST_F(LeaderWatchTest, the_key_holder_becomes_leader_once_it_accepts_writes) {
  play([](LeaderWatchTest& test) -> asio::awaitable<void> {
    test.key_holder = "10.0.0.2";
    test.patroni_response = {.headers = {}, .body = R"({"role": "replica", "state": "running"})"};
    test.etcd.end(7);
    test.give_key_to("b");
    co_await test.pass(2s);
    EXPECT_EQ(test.leader(), "");
    test.patroni_response.body = R"({"role": "primary", "state": "running"})";
    co_await test.pass(50ms);
    EXPECT_EQ(test.leader(), "b");
  });
}

TEST_F(LeaderWatchTest, without_etcd_the_key_holder_is_the_leader) {
  play([](LeaderWatchTest& test) -> asio::awaitable<void> {
    test.etcd.is_away = true;
    test.key_holder = "10.0.0.3";
    test.patroni_response = {.headers = {}, .body = R"({"role": "master", "state": "running"})"};
    co_await test.pass(5s);
    EXPECT_EQ(test.leader(), "c");
    test.patroni_response.status = 0;
    co_await test.pass(5s);
    EXPECT_EQ(test.leader(), "");
    test.etcd.is_away = false;
    co_await test.pass(5s);
    EXPECT_EQ(test.leader(), "a");
  });
}

TEST_F(LeaderWatchTest, where_patroni_uses_no_etcd_only_patroni_is_asked) {
  patroni_response = {.headers = {}, .body = R"({"role": "primary", "state": "running",
                                             "patroni": {"name": "a"}})"};
  const Member a{.name = "10.0.0.1:5432", .host = "10.0.0.1", .api = "http://10.0.0.1:8008"};
  const Member b{.name = "10.0.0.2:5432", .host = "10.0.0.2", .api = "http://10.0.0.2:8008"};
  LeaderWatch alone(world, {.prefix = "", .api = &api, .members = {a, b}});
  const auto scenario = [](LeaderWatchTest& test, LeaderWatch& used) -> asio::awaitable<void> {
    used.start();
    co_await test.pass(100ms);
    EXPECT_NE(used.leader(), nullptr);
    EXPECT_EQ(used.state()->leader, "a");
    EXPECT_EQ(used.standbys().size(), 1U);
    co_await used.stop();
  };
  EXPECT_TRUE(world.run(scenario(*this, alone)));
}

}  // namespace
}  // namespace godwit::patroni

#include "patroni/incidents.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "patroni/drills.h"
#include "patroni/fakes_test.h"
#include "patroni/recorder.h"

namespace godwit::patroni {
namespace {

using namespace std::chrono_literals;
using postgres::ServerRole;
using testing::HasSubstr;
using testing::StartsWith;

/// A cluster with quorum commit, whose primary `a` is at the WAL position 1000.
class IncidentsTest : public testing::Test {
 protected:
  IncidentsTest() {
    for (const std::string name : {"a", "b", "c"}) {
      const bool leads = name == "a";
      state.members.push_back({.name = name,
                               .host = name,
                               .port = 5432,
                               .role = leads ? "primary" : "replica",
                               .state = leads ? "running" : "streaming",
                               .timeline = 1});
      seen.servers.push_back({.name = name + ":5432",
                              .role = leads ? ServerRole::primary : ServerRole::standby,
                              .health = Health::healthy,
                              .timeline = 1,
                              .position = 1000,
                              .is_streaming = !leads});
    }
    step();
    step();
  }

  /// Advances the journal through its text, and returns the last record.
  Incident step() {
    seen.now += 1s;
    const std::string text = to_text(advance(journal, state, seen));
    journal = parse_journal(text).value();
    EXPECT_EQ(to_text(journal), text);
    const std::vector<Incident> all = incidents_of(journal, state, "orders", seen.now);
    return all.empty() ? Incident() : all.back();
  }
  Member& member(const std::string& name) {
    return *std::ranges::find(state.members, name, &Member::name);
  }
  void lose(const std::string& name) {
    std::erase_if(state.members, [&](const Member& each) { return each.name == name; });
    seen.servers[static_cast<std::size_t>(name[0] - 'a')].health = Health::unhealthy;
    if (state.leader == name) state.leader.clear();
  }
  void promote(const std::string& name, std::uint64_t position) {
    state.leader = state.synchronous_leader = name;
    state.history.push_back({1, position, "no recovery target specified", seen.now, name});
    member(name).role = "primary";
    member(name).timeline = 2;
    postgres::ServerStatus& server = seen.servers[static_cast<std::size_t>(name[0] - 'a')];
    server.role = ServerRole::primary;
    server.timeline = 2;
    server.last_replayed_commit = WallTime(1s);
  }
  /// Lets Patroni on `a` release the leader key, as it does after a shutdown.
  void step_down() {
    member("a").role = "demoted";
    member("a").state = "stopped";
    seen.servers[0].health = Health::unhealthy;
    state.leader.clear();
  }
  Incident switch_over(std::uint64_t position) {
    step_down();
    step();
    promote("b", position);
    return step();
  }
  Incident fail_over(std::uint64_t position) {
    lose("a");
    step();
    promote("b", position);
    return step();
  }

  State state{.leader = "a",
              .synchronous_standbys = {"b", "c"},
              .synchronous_leader = "a",
              .synchronous = Synchronous::quorum};
  Observation seen{.watched = Watched::without_request};
  Journal journal;
};

TEST_F(IncidentsTest, a_lost_site_is_one_incident_from_the_outage_to_the_return) {
  const std::vector<Member> before = state.members;
  lose("a");
  EXPECT_EQ(step().summary, "the cluster lost its primary, a");
  EXPECT_EQ(close_incident(journal, seen.now).error().code(), Code::precondition_failed);
  lose("c");
  promote("b", 900);
  const Incident incident = step();
  EXPECT_EQ(incident.summary, "the primary moved from a to b");
  EXPECT_THAT(incident.lost, StartsWith("Nothing. b was a synchronous standby"));
  EXPECT_EQ(incident.risk, "Without a and c, no standby can take over.");
  state.members.insert(state.members.end(), {before[0], before[2]});
  EXPECT_FALSE(step().ended) << "a is still on the old timeline";
  member("a").state = "streaming";
  EXPECT_TRUE(step().ended);
  EXPECT_EQ(journal.entries.size(), 1U);
}

TEST_F(IncidentsTest, an_asynchronous_failover_reports_the_known_loss) {
  state.synchronous = Synchronous::off;
  const Incident incident = fail_over(900);
  EXPECT_EQ(incident.lost,
            "At least 100 B of WAL that a wrote after the recovery point 1970-01-01 00:00:01Z "
            "(WAL position 0/384).");
  EXPECT_THAT(incident.next_step, HasSubstr("copy the data directory of a"));
}

TEST_F(IncidentsTest, each_gap_in_the_evidence_withholds_the_claim_that_nothing_was_lost) {
  const std::map<std::string, std::function<void()>> gaps{
      {"asynchronous", [this] { state.synchronous = Synchronous::off; }},
      {"local commits", [this] { seen.servers[0].has_local_commits = true; }},
      {"b is not synchronous", [this] { state.synchronous_standbys = {"c"}; }},
      {"paused", [this] { state.is_paused = true; }},
      {"no daemon", [this] { seen.watched = Watched::no; }},
      {"a missed request", [this] { seen.watched = Watched::with_request; }},
      {"a request after the crash", [this] { state.requested_for = WallTime(); }}};
  const auto healthy = std::tuple(state, seen, journal);
  for (const auto& [name, make_gap] : gaps) {
    std::tie(state, seen, journal) = healthy;
    make_gap();
    const Incident incident = fail_over(1000);
    EXPECT_FALSE(incident.is_lossless) << name;
    EXPECT_THAT(incident.lost, StartsWith("Up to all commits that a acknowledged")) << name;
  }
}

TEST_F(IncidentsTest, a_switchover_is_lossless_if_the_successor_has_the_last_known_wal) {
  state.synchronous = Synchronous::off;
  state.requested_for = WallTime();
  step();
  state.leader_position = 1100;
  const auto requested = std::tuple(state, seen, journal);
  EXPECT_THAT(switch_over(1200).lost, StartsWith("Nothing. a shut down cleanly"));
  std::tie(state, seen, journal) = requested;
  const Incident incident = switch_over(1050);
  EXPECT_EQ(incident.kind, IncidentKind::switchover);
  EXPECT_THAT(incident.lost, StartsWith("At least 50 B"));
}

TEST_F(IncidentsTest, a_primary_that_fails_during_a_switchover_may_have_lost_commits) {
  state.synchronous = Synchronous::off;
  state.requested_for = WallTime();
  step();
  member("a").state = "stopping";
  step();
  const auto stopping = std::tuple(state, seen, journal);
  const Incident incident = fail_over(1000);
  EXPECT_EQ(incident.kind, IncidentKind::failover);
  EXPECT_THAT(incident.lost, StartsWith("Up to all commits that a acknowledged"));

  std::tie(state, seen, journal) = stopping;
  member("a").state = "crashed";
  step();
  EXPECT_FALSE(switch_over(1000).is_lossless) << "Patroni also steps down after a crash";

  std::tie(state, seen, journal) = stopping;
  seen.servers[0].health = Health::unhealthy;
  promote("b", 1000);
  EXPECT_FALSE(step().is_lossless) << "a has not finished its shutdown";
}

TEST_F(IncidentsTest, a_synchronous_switchover_stays_lossless_if_the_lease_is_revoked) {
  state.requested_for = WallTime();
  step();
  const Incident incident = fail_over(1200);
  EXPECT_EQ(incident.kind, IncidentKind::switchover);
  EXPECT_TRUE(incident.is_lossless);
}

TEST_F(IncidentsTest, the_latest_incident_and_the_latest_loss_stay_recent_for_a_day) {
  for (const Proof proof : {Proof::none, Proof::none, Proof::synchronous, Proof::synchronous}) {
    journal.entries.push_back({.ending = Ending::recovered, .ended = seen.now, .proof = proof});
  }
  const auto states = [this](Duration later) {
    std::string text;
    for (const Incident& each : incidents_of(journal, state, "orders", seen.now + later)) {
      text += enum_name(each.state).front();
    }
    return text;
  };
  EXPECT_EQ(states(23h), "crcr");
  EXPECT_EQ(states(25h), "cccc");
}

TEST_F(IncidentsTest, a_leader_that_returns_closes_its_outage) {
  state.leader.clear();
  EXPECT_FALSE(step().ended);
  state.leader = "a";
  const Incident incident = step();
  EXPECT_EQ(incident.kind, IncidentKind::restart);
  EXPECT_TRUE(incident.ended && incident.is_lossless);
}

TEST_F(IncidentsTest, an_operator_closes_the_incident_of_a_removed_standby) {
  EXPECT_EQ(close_incident(journal, seen.now).error().code(), Code::not_found);
  lose("c");
  EXPECT_EQ(step().summary, "the cluster lost the standby c");
  EXPECT_EQ(close_incident(journal, seen.now).value(), 1U);
  EXPECT_TRUE(step().ended);
}

TEST_F(IncidentsTest, patronis_history_alone_gives_bounded_records_of_unknown_loss) {
  journal = {};
  seen = {};
  for (std::uint32_t timeline = 1; timeline <= 40; ++timeline) {
    state.history.push_back(
        {timeline, 100, "no recovery target specified", WallTime(), timeline % 2 == 0 ? "a" : "b"});
  }
  state.settings = with_drill({}, {.timeline = 41, .outage = 612ms}).dump();
  const Incident incident = step();
  EXPECT_EQ(journal.entries.size(), Journal::kMaxEntries);
  EXPECT_EQ(incident.id, 40U);
  EXPECT_EQ(incident.cause, "A drill crashed PostgreSQL on b. Commits resumed after 612ms.");
  EXPECT_TRUE(incident.ended && !incident.is_lossless);
}

TEST_F(IncidentsTest, a_standby_cluster_has_one_incident_from_the_lost_stream_to_its_promotion) {
  journal = {};
  state.upstream = "far";
  member("a").role = "standby_leader";
  seen.servers[0].role = ServerRole::standby;
  step();
  EXPECT_EQ(step().id, 0U) << "the leader may still reconnect";
  seen.now += 10s;
  EXPECT_EQ(step().kind, IncidentKind::upstream_lost);
  state.upstream.clear();
  step();
  promote("a", 1000);
  const Incident incident = step();
  EXPECT_EQ(incident.id, 1U);
  EXPECT_EQ(incident.kind, IncidentKind::promotion);
  EXPECT_FALSE(incident.ended || incident.is_lossless);
}

TEST(Journal, that_is_malformed_is_refused) {
  for (const char* text : {"{", "[]", R"({"entries": 1})", R"({"entries": [{"kind": "new"}]})",
                           R"({"last_timeline": -1})", R"({"stalled_since": "now"})"}) {
    EXPECT_EQ(parse_journal(text).error().code(), Code::corrupted) << text;
  }
  EXPECT_TRUE(parse_journal(R"({"a_later_member": 1})"));
}

/// Lets Patroni fail over within one revision's read, and checks the record of two recorders.
asio::awaitable<void> record_failover(World& world, Request request) {
  const std::string prefix = "/service/orders/";
  test::FakeEtcd etcd(world);
  test::fill(etcd, prefix);
  etcd.put(prefix + "config", R"({"synchronous_mode": "quorum"})");
  etcd.put(prefix + "sync", R"({"leader": "a", "sync_standby": "b,c"})");
  Observation seen{
      .servers = {
          {.name = "10.0.0.1:5432", .role = ServerRole::primary, .health = Health::healthy}}};
  Recorder one(world, etcd, prefix, [&seen] { return seen; });
  Recorder two(world, etcd, prefix, [&seen] { return seen; });
  one.start();
  two.start();
  EXPECT_TRUE(co_await Context(world).sleep(5s));
  seen.servers[0].health = Health::unhealthy;
  if (request != Request::none) etcd.put(prefix + "failover", "{}");
  etcd.put(prefix + "leader", "b");
  etcd.put(prefix + "history",
           R"([[1, 9, "no recovery target specified", "2026-01-31T05:00:00+00:00", "b"]])");
  EXPECT_TRUE(co_await Context(world).sleep(5s));
  Recorder late(world, etcd, prefix, [&seen] { return seen; });
  late.start();
  EXPECT_TRUE(co_await Context(world).sleep(5s));
  for (Recorder* recorder : {&one, &two, &late}) {
    EXPECT_THAT(
        recorder->incidents("orders"),
        testing::ElementsAre(testing::Field(&Incident::is_lossless, request == Request::none)));
    co_await recorder->stop();
  }
}

TEST(Recorder, shares_one_record_and_notices_a_request_between_two_reads) {
  for (const Request request : {Request::none, Request::failover}) {
    test::StallingWorld world;
    EXPECT_TRUE(world.run(record_failover(world, request)));
  }
}

}  // namespace
}  // namespace godwit::patroni

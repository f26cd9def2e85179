#include "postgres/view.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "postgres/token.h"
#include "postgres/watcher.h"

namespace godwit::postgres {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using testing::HasSubstr;

constexpr std::uint64_t kCluster = 7;

MonoTime at(Duration since) { return MonoTime(std::chrono::hours(1) + since); }

Stream idle_stream(std::string sender, Duration silence) {
  return {.sender = std::move(sender),
          .silence = silence,
          .receiver_timeout = seconds(60),
          .is_replayed = true};
}

/// Three servers: a is primary, b and c follow it.
class ViewTest : public testing::Test {
 protected:
  void primary(std::size_t server, Duration when, std::uint64_t position,
               std::uint32_t timeline = 1) {
    view.on_poll_succeeded(server, {.polled_at = at(when),
                                    .cluster = kCluster,
                                    .timeline = timeline,
                                    .position = position,
                                    .promoted_at = promoted_at,
                                    .clock = when});
  }
  void standby(std::size_t server, Duration when, std::uint64_t position,
               std::uint32_t timeline = 1) {
    view.on_poll_succeeded(server, {.polled_at = at(when),
                                    .is_standby = true,
                                    .stream = streams[server],
                                    .sends_wal = server == 1,
                                    .cluster = kCluster,
                                    .timeline = timeline,
                                    .position = position,
                                    .clock = when,
                                    .last_commit = last_commit});
  }

  View view{{"a", "b", "c"}, seconds(5), milliseconds(100)};
  std::optional<std::uint64_t> promoted_at;
  std::optional<Duration> last_commit;
  /// The standbys' streams. Standbys also stream from b.
  std::vector<std::optional<Stream>> streams{3, Stream{.sender = "a"}};
};

TEST(WalHistory, returns_when_the_primary_was_at_a_standbys_position) {
  WalHistory history;
  history.add(at(seconds(0)), 100);
  history.add(at(seconds(1)), 100);
  history.add(at(seconds(2)), 300);
  EXPECT_EQ(history.time_at(99), std::nullopt);
  EXPECT_EQ(history.time_at(100), at(seconds(1)));
  EXPECT_EQ(history.time_at(200), at(milliseconds(1500)));
  EXPECT_EQ(history.time_at(300), at(seconds(2)));
}

TEST(WalHistory, reaches_back_for_days_in_bounded_memory) {
  WalHistory history;
  constexpr int kDay = 86'400;
  for (int i = 0; i <= 3 * kDay; ++i)
    history.add(at(seconds(i)), static_cast<std::uint64_t>(i) * 10);
  EXPECT_EQ(history.time_at(0), at(seconds(0)));
  const std::uint64_t an_hour_ago = (3UL * kDay - 3600) * 10;
  EXPECT_EQ(history.time_at(an_hour_ago), at(seconds(3 * kDay - 3600)));
}

TEST(Token, is_read_as_it_was_written) {
  const Token token{.cluster = 7722298771963005989U, .timeline = 3, .position = 0x40262A8};
  EXPECT_EQ(token.to_string(), "7722298771963005989-3-40262a8");
  EXPECT_EQ(*Token::parse(token.to_string()), token);
}

TEST(Token, that_is_garbage_is_refused) {
  for (const char* text : {"", "-", "1-2", "1-2-", "1-2-3x", "0-1-5", "1-0-5", "a-1-5", " 1-1-5",
                           "99999999999999999999-1-5", "1-1-5-"}) {
    const Result<Token> token = Token::parse(text);
    ASSERT_FALSE(token) << text;
    EXPECT_EQ(token.error().code(), Code::invalid_argument);
  }
}

TEST(Token, steps_back_over_the_header_of_a_page) {
  constexpr std::uint64_t kSegment = 16 << 20;
  constexpr std::uint64_t kPage = 8192;
  EXPECT_EQ(before_page_header(kSegment * 3 + 40, kSegment), kSegment * 3);
  EXPECT_EQ(before_page_header(kSegment * 3 + kPage + 24, kSegment), kSegment * 3 + kPage);
  EXPECT_EQ(before_page_header(kSegment * 3 + 24, kSegment), kSegment * 3 + 24);
  EXPECT_EQ(before_page_header(kSegment * 3 + kPage + 40, kSegment), kSegment * 3 + kPage + 40);
}

TEST(Timelines, are_read_from_the_record_of_a_promoted_server) {
  const auto ends = parse_timeline_history(
      "1\t0/40262A8\tno recovery target specified\n\n2\t1/10\tno recovery target specified\n");
  EXPECT_THAT(ends,
              testing::ElementsAre(testing::Pair(1, 0x40262A8), testing::Pair(2, 0x100000010)));
}

TEST_F(ViewTest, a_caught_up_standby_has_no_lag_while_the_primary_is_idle) {
  for (int i = 0; i < 100; ++i) {
    primary(0, seconds(i), 500);
    standby(1, seconds(i) + milliseconds(1), 500);
  }
  EXPECT_EQ(view.lag(1, at(seconds(99))), Duration::zero());
  EXPECT_EQ(view.lag(0, at(seconds(99))), std::nullopt);
}

TEST_F(ViewTest, the_lag_of_a_standby_that_stands_still_grows) {
  for (int i = 0; i <= 10; ++i) {
    primary(0, seconds(i), static_cast<std::uint64_t>(i) * 100);
    standby(1, seconds(i), 300);
  }
  EXPECT_EQ(view.lag(1, at(seconds(10))), seconds(7));
  EXPECT_FALSE(view.is_fresh(1, std::nullopt, at(seconds(10))));
  EXPECT_EQ(view.status(at(seconds(10))).servers[1].lag_bytes, 700);
}

TEST_F(ViewTest, lag_is_unknown_before_the_first_replayed_commit) {
  primary(0, seconds(1), 500);
  standby(1, seconds(1), 400);
  EXPECT_EQ(view.lag(1, at(seconds(1))), std::nullopt);
  EXPECT_TRUE(view.is_fresh(1, std::nullopt, at(seconds(1))));
  EXPECT_FALSE(view.is_fresh(1, seconds(60), at(seconds(1))));
  last_commit = Duration(milliseconds(200));
  standby(1, seconds(1), 400);
  EXPECT_EQ(view.lag(1, at(seconds(1))), milliseconds(800));
}

TEST_F(ViewTest, a_standby_that_is_cut_off_before_its_first_commit_is_not_healthy) {
  primary(0, seconds(1), 500);
  standby(1, seconds(1), 400);
  const ServerStatus status = view.status(at(seconds(1))).servers[1];
  EXPECT_EQ(status.health, Health::degraded);
  EXPECT_EQ(status.lag_bytes, 100);
  primary(0, seconds(7), 500);
  standby(1, seconds(7), 400);
  EXPECT_FALSE(view.is_fresh(1, std::nullopt, at(seconds(7))));
  standby(1, seconds(7), 500);
  EXPECT_EQ(view.status(at(seconds(7))).servers[1].health, Health::healthy);
}

TEST_F(ViewTest, standbys_serve_reads_up_to_max_lag_while_the_primary_is_unreachable) {
  streams[1] = idle_stream("a", seconds(0));
  primary(0, seconds(0), 500);
  standby(1, seconds(0), 500);
  view.on_poll_failed(0, Error(Code::unavailable, "refused"), Reached::nobody);
  streams[1]->silence = seconds(4);
  standby(1, seconds(4), 500);
  EXPECT_TRUE(view.is_fresh(1, std::nullopt, at(seconds(4))));
  streams[1]->silence = seconds(20);
  standby(1, seconds(20), 500);
  EXPECT_EQ(view.lag(1, at(seconds(20))), seconds(20));
  EXPECT_FALSE(view.is_fresh(1, std::nullopt, at(seconds(20))));
  EXPECT_TRUE(view.is_fresh(1, seconds(30), at(seconds(20))));
}

TEST_F(ViewTest, a_standby_is_no_fresher_than_its_upstream) {
  // The sender is named, has another name, or is hidden from the role.
  for (const char* sender : {"b", "10.0.0.2:5432", ""}) {
    view = View({"a", "b", "c"}, seconds(5), milliseconds(100));
    const auto poll = [this](Duration when) {
      standby(1, when, 500);
      standby(2, when, 500);
      return view.status(at(when)).servers;
    };
    streams = {{}, idle_stream("far", seconds(0)), idle_stream(sender, seconds(0))};
    EXPECT_EQ(poll(seconds(0))[2].lag, Duration::zero());
    streams[1].reset();
    EXPECT_THAT(poll(seconds(1))[1].why, testing::StartsWith("not streaming"));
    const ServerStatus cascaded = poll(seconds(9))[2];
    EXPECT_EQ(cascaded.lag, seconds(9)) << sender;
    EXPECT_EQ(cascaded.why, "lags, because its upstream b is not streaming");
    streams[1] = Stream{.sender = "far", .silence = seconds(0), .is_replayed = false};
    EXPECT_FALSE(poll(seconds(10))[2].is_fresh) << "the upstream is still catching up";
    streams[1]->is_replayed = true;
    EXPECT_TRUE(poll(seconds(11))[2].is_fresh);
  }
}

TEST_F(ViewTest, a_silent_link_counts_as_lag_once_a_keepalive_is_overdue) {
  streams[1] = idle_stream("far", seconds(29));
  standby(1, seconds(29), 500);
  EXPECT_EQ(view.lag(1, at(seconds(29))), Duration::zero());
  streams[1]->silence = seconds(32);
  standby(1, seconds(32), 500);
  const ServerStatus status = view.status(at(seconds(32))).servers[1];
  EXPECT_EQ(status.lag, seconds(32));
  EXPECT_THAT(status.why, HasSubstr("not streaming: far is silent"));
}

TEST_F(ViewTest, a_standby_of_a_former_primary_is_stale_although_its_position_is_higher) {
  primary(1, seconds(1), 750, 2);
  streams[2] = idle_stream("a", seconds(0));
  last_commit = seconds(1);
  standby(2, seconds(1), 900, 1);
  EXPECT_FALSE(view.is_fresh(2, std::nullopt, at(seconds(1))));
  EXPECT_FALSE(view.is_fresh(2, seconds(60), at(seconds(1))));
}

TEST_F(ViewTest, a_standby_of_a_former_primary_is_also_stale_without_pg_monitor) {
  streams[2] = Stream{.is_replayed = true};
  primary(1, seconds(1), 750, 2);
  standby(2, seconds(1), 900, 1);
  EXPECT_EQ(view.lag(2, at(seconds(1))), std::nullopt);
  EXPECT_FALSE(view.is_fresh(2, std::nullopt, at(seconds(1))));
  EXPECT_THAT(view.status(at(seconds(1))).servers[2].why, HasSubstr("pg_monitor"));
  standby(2, seconds(1), 900, 2);
  EXPECT_TRUE(view.is_fresh(2, std::nullopt, at(seconds(1))));
}

TEST_F(ViewTest, a_lagging_standby_is_used_again_at_half_of_max_lag) {
  const auto lags = [this](Duration lag, int turn) {
    primary(0, seconds(turn * 100), static_cast<std::uint64_t>(turn) * 1'000'000);
    primary(0, seconds(turn * 100) + lag, static_cast<std::uint64_t>(turn) * 1'000'000 + 1);
    standby(1, seconds(turn * 100) + lag, static_cast<std::uint64_t>(turn) * 1'000'000);
    return view.is_fresh(1, std::nullopt, at(seconds(turn * 100) + lag));
  };
  EXPECT_TRUE(lags(milliseconds(4900), 1));
  EXPECT_FALSE(lags(milliseconds(5100), 2));
  EXPECT_FALSE(lags(milliseconds(4900), 3));
  EXPECT_TRUE(lags(milliseconds(2400), 4));
}

TEST_F(ViewTest, a_write_that_the_new_primary_never_had_is_lost) {
  primary(0, seconds(0), 900);
  standby(1, seconds(0), 700);
  promoted_at = 700;
  primary(1, seconds(1), 750, 2);
  EXPECT_TRUE(view.check({kCluster, 1, 700}));
  const Result<void> lost = view.check({kCluster, 1, 701});
  ASSERT_FALSE(lost);
  EXPECT_EQ(lost.error().code(), Code::precondition_failed);
  EXPECT_THAT(lost.error().message(), HasSubstr("lost"));
  EXPECT_EQ(view.check({kCluster + 1, 1, 1}).error().code(), Code::invalid_argument);
}

TEST_F(ViewTest, the_fate_of_a_write_after_an_unobserved_failover_is_unknown) {
  primary(1, seconds(1), 750, 2);
  EXPECT_EQ(view.check({kCluster, 1, 10}).error().code(), Code::precondition_failed);
  view.record_timeline_ends({{1, 700}});
  EXPECT_TRUE(view.check({kCluster, 1, 10}));
}

TEST_F(ViewTest, a_standby_on_the_old_timeline_does_not_have_a_write_of_the_new_one) {
  view.record_timeline_ends({{1, 700}});
  EXPECT_FALSE(view.has({kCluster, 2, 800}, 1, 900));
  EXPECT_TRUE(view.has({kCluster, 2, 800}, 2, 800));
  EXPECT_TRUE(view.has({kCluster, 1, 600}, 2, 800));
  EXPECT_FALSE(view.has({kCluster, 1, 701}, 2, 800));
}

TEST_F(ViewTest, two_primaries_block_writes_and_are_reported) {
  primary(0, seconds(1), 900);
  primary(1, seconds(1), 750, 2);
  const auto writer = view.primary(at(seconds(1)));
  ASSERT_FALSE(writer);
  EXPECT_EQ(writer.error().code(), Code::precondition_failed);
  EXPECT_THAT(writer.error().message(), HasSubstr("a (timeline 1) and b (timeline 2)"));
  EXPECT_THAT(view.status(at(seconds(1))).alarms, testing::SizeIs(1));
}

TEST_F(ViewTest, two_primaries_on_one_timeline_also_block_reads) {
  primary(0, seconds(1), 900, 2);
  standby(2, seconds(1), 900, 2);
  EXPECT_TRUE(view.is_fresh(2, std::nullopt, at(seconds(1))));
  primary(1, seconds(1), 750, 2);
  EXPECT_FALSE(view.is_fresh(2, std::nullopt, at(seconds(1))));
}

TEST_F(ViewTest, a_former_primary_gets_no_writes_while_the_new_primary_is_unreachable) {
  primary(1, seconds(1), 750, 2);
  view.on_poll_failed(1, Error(Code::unavailable, "refused"), Reached::nobody);
  primary(0, seconds(2), 900, 1);
  const auto writer = view.primary(at(seconds(2)));
  ASSERT_FALSE(writer);
  EXPECT_THAT(writer.error().message(), HasSubstr("a is a former primary (timeline 1)"));
}

TEST_F(ViewTest, a_primary_is_refused_only_while_a_standby_streams_a_later_timeline) {
  streams[2] = idle_stream("b", seconds(0));
  primary(0, seconds(1), 700);
  standby(2, seconds(1), 900, 2);
  const auto writer = view.primary(at(seconds(1)));
  ASSERT_FALSE(writer);
  EXPECT_THAT(writer.error().message(),
              HasSubstr("a (timeline 1) and the upstream of c (timeline 2)"));
  EXPECT_THAT(view.status(at(seconds(1))).alarms, testing::SizeIs(1));
  EXPECT_TRUE(view.is_fresh(2, std::nullopt, at(seconds(1))));
  EXPECT_FALSE(view.is_fresh(2, seconds(60), at(seconds(1)))) << "a's position proves nothing";
  view.on_poll_failed(2, Error(Code::unavailable, "refused"), Reached::nobody);
  EXPECT_TRUE(view.primary(at(seconds(1))));
  streams[2].reset();
  standby(2, seconds(1), 900, 2);
  EXPECT_TRUE(view.primary(at(seconds(1)))) << "c may be a stray server";
}

TEST_F(ViewTest, only_standbys_are_named_with_their_roles) {
  standby(0, seconds(1), 1);
  standby(1, seconds(1), 1);
  view.on_poll_failed(2, Error(Code::unavailable, "connection refused"), Reached::nobody);
  EXPECT_EQ(view.primary(at(seconds(1))).error().message(),
            "there is no primary: a is a standby, b is a standby, c: connection refused");
}

TEST_F(ViewTest, a_standby_past_the_end_of_its_timeline_is_excluded) {
  primary(0, seconds(0), 900);
  standby(1, seconds(0), 700);
  promoted_at = 700;
  primary(1, seconds(1), 750, 2);
  standby(2, seconds(1), 900, 1);
  EXPECT_FALSE(view.is_usable(2, at(seconds(1))));
  EXPECT_EQ(view.lag(2, at(seconds(1))), std::nullopt);
  EXPECT_THAT(view.status(at(seconds(1))).alarms, testing::Contains(HasSubstr("pg_rewind")));
}

TEST_F(ViewTest, an_unresponsive_server_is_excluded_within_half_a_second) {
  primary(0, seconds(0), 500);
  standby(1, seconds(0), 500);
  view.on_poll_started(1, at(milliseconds(100)));
  view.on_poll_started(1, at(milliseconds(550)));
  EXPECT_TRUE(view.is_usable(1, at(milliseconds(550))));
  EXPECT_FALSE(view.is_usable(1, at(milliseconds(650))));
}

TEST_F(ViewTest, servers_of_different_clusters_are_named) {
  primary(0, seconds(0), 500);
  view.on_poll_succeeded(1, {.is_standby = true, .cluster = 8});
  EXPECT_EQ(view.check_one_cluster().error().message(),
            "the servers belong to different clusters: a of 7, b of 8");
  EXPECT_FALSE(view.is_usable(1, at(seconds(0))));
}

}  // namespace
}  // namespace godwit::postgres

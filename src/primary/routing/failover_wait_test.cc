#include "support/primary_fixture.h"

namespace godwit::primary {
namespace {

using namespace group;  // the fixture

/// Puts `body` as a stream of `size` bytes, like a part of an upload.
Task<Receipt> put_stream(const Context& context, PrimaryReplica& group, std::string key, Body& body,
                         Bytes size, WriteParams options = {},
                         std::function<void()> interrupt = {}) {
  const transfer::Incoming incoming{.body = &body,
                                    .size = size,
                                    .s3_etag = true,
                                    .may_buffer = false,
                                    .interrupt = std::move(interrupt)};
  co_return co_await group.put(context, key, incoming, options);
}

/// Calls that begin just after the primary's store has failed.
class FailoverWaitTest : public PrimaryReplicaTest, public testing::WithParamInterface<Outage> {
 protected:
  void lose_primary() {
    open();
    const auto written = put("k", "1");
    ASSERT_TRUE(written);
    version_ = written->version;
    wait(1s);
    outages_["sgp1"] = GetParam();
  }

  Version version_;
};

TEST_P(FailoverWaitTest, a_get_is_served_by_the_next_primary) {
  mode_ = Mode::semi_sync;
  lose_primary();
  EXPECT_EQ(get("k"), "1");
}

TEST_P(FailoverWaitTest, a_head_is_served_by_the_next_primary) {
  lose_primary();
  const std::string key = "k";
  const ReadOptions options;
  const auto head = run(group_->head(context_, key, options));
  ASSERT_TRUE(head) << head.error().to_string();
  EXPECT_NE(head->from, "sgp1");
}

TEST_P(FailoverWaitTest, a_conditional_write_is_executed_by_the_next_primary) {
  lose_primary();
  const auto written = put("k", "2", {.expected = Expected{version_}});
  ASSERT_TRUE(written) << written.error().to_string();
  EXPECT_EQ(get("k"), "2");
}

TEST_P(FailoverWaitTest, a_streamed_put_is_executed_by_the_next_primary) {
  mode_ = Mode::semi_sync;
  lose_primary();
  MemoryBody body("2");
  const auto written = run(put_stream(context_, *group_, "k", body, 1));
  ASSERT_TRUE(written) << written.error().to_string();
  EXPECT_EQ(get("k"), "2");
}

TEST_P(FailoverWaitTest, a_conditional_streamed_put_is_executed_by_the_next_primary) {
  lose_primary();
  MemoryBody body("2");
  const auto written =
      run(put_stream(context_, *group_, "k", body, 1, {.expected = Expected{version_}}));
  ASSERT_TRUE(written) << written.error().to_string();
  EXPECT_EQ(get("k"), "2");
}

TEST_P(FailoverWaitTest, a_stream_that_was_read_is_not_sent_again_and_fails_after_the_failover) {
  struct BreakingBody final : Body {
    Task<std::size_t> read(MutableByteSpan /*into*/) override {
      on_read();
      co_return fail(Code::unavailable, "the store broke during the transfer");
    }
    std::function<void()> on_read;
  } body;
  int reads = 0;
  body.on_read = [&] {
    ++reads;
    outages_["sgp1"] = GetParam();
  };
  open();
  EXPECT_FALSE(run(put_stream(context_, *group_, "k", body, 1)));
  EXPECT_EQ(reads, 1);
  EXPECT_NE(group_->status().primary, "sgp1");
}

TEST_P(FailoverWaitTest, a_streamed_put_fails_if_no_failover_is_possible) {
  options_.failover.automatic = false;
  lose_primary();
  MemoryBody body("2");
  EXPECT_FALSE(run(put_stream(context_, *group_, "k", body, 1)));
}

TEST_P(FailoverWaitTest, a_read_fails_if_no_failover_is_possible) {
  options_.failover.automatic = false;
  lose_primary();
  EXPECT_THAT(get("k"), testing::AnyOf("unavailable", "timed_out"));
}

INSTANTIATE_TEST_SUITE_P(Outages, FailoverWaitTest,
                         testing::Values(Outage::refuses, Outage::hangs));

/// A switchover to nyc3, with the default patience of 30 s, while clients upload slowly.
class SlowUploadTest : public PrimaryReplicaTest, public testing::WithParamInterface<Mode> {
 protected:
  /// Yields one byte at the end of `delay`, unless the write is interrupted before.
  struct DelayedByte final : Body {
    DelayedByte(const Context& parent, Duration time)
        : context(parent.with_cancel(interrupted.token())), delay(time) {}
    Task<std::size_t> read(MutableByteSpan into) override {
      const Result<void> slept = co_await context.sleep(std::exchange(delay, {}));
      if (!slept) co_return fail(Code::invalid_argument, "interrupted");
      co_return co_await byte.read(into);
    }
    CancelSource interrupted;
    Context context;
    Duration delay;
    MemoryBody byte{"x"};
  };

  SlowUploadTest() {
    mode_ = GetParam();
    open();
  }
  asio::awaitable<void> upload(std::string key, Duration delay) {
    DelayedByte body(context_, delay);
    const std::function<void()> interrupt = [&body] { body.interrupted.cancel(); };
    const WriteParams options;
    const auto written = co_await put_stream(context_, *group_, key, body, 1, options, interrupt);
    ended_.push_back(key + (written ? "" : " failed"));
  }
  asio::awaitable<void> switch_over() {
    const MoveOptions options{.to = "nyc3"};
    const auto moved = co_await group_->move_primary(context_, options);
    ended_.emplace_back(moved ? "switchover" : "switchover failed");
  }
  void start(asio::awaitable<void> task, Duration lead) {
    tasks_.spawn(std::move(task));
    wait(lead);
  }
  void join() { EXPECT_TRUE(world_.run(tasks_.join())); }

  std::vector<std::string> ended_;
  TaskGroup tasks_{world_.executor()};
};

TEST_P(SlowUploadTest, other_streams_pass_an_idle_upload_that_holds_up_a_switchover) {
  start(upload("idle", 1h), 1s);
  start(switch_over(), 1s);
  start(upload("first", 0s), 5s);
  start(upload("second", 0s), 1s);
  EXPECT_THAT(ended_, ElementsAre("first", "second"));
  join();
  EXPECT_THAT(ended_, ElementsAre("first", "second", "idle failed", "switchover"));
  EXPECT_EQ(held("nyc3", "second"), "x");
}

TEST_P(SlowUploadTest, an_idle_upload_that_begins_during_a_switchover_is_passed_too) {
  start(upload("slow", 8s), 1s);
  start(switch_over(), 5s);
  start(upload("idle", 1h), 3s);
  start(upload("other", 0s), 5s);
  EXPECT_THAT(ended_, ElementsAre("slow", "other"));
  join();
  EXPECT_THAT(ended_, ElementsAre("slow", "other", "idle failed", "switchover"));
}

TEST_P(SlowUploadTest, overlapping_uploads_neither_starve_a_switchover_nor_fail) {
  start(upload("slow", 8s), 1s);
  start(switch_over(), 0s);
  for (int i = 0; i < 15; ++i) start(upload(std::to_string(i), 3s), 1s);
  EXPECT_THAT(ended_, testing::Contains("switchover"));
  join();
  EXPECT_THAT(ended_, testing::Each(testing::Not(HasSubstr("failed"))));
}

TEST_P(SlowUploadTest, an_automatic_failback_interrupts_no_upload) {
  options_.failover = {.cooldown = 10s, .failback = Failback::automatic};
  reopen();
  ASSERT_TRUE(move({.kind = MoveKind::failover, .to = "nyc3"}));
  wait(5s);
  start(upload("slow", 100s), 90s);
  EXPECT_THAT(group_->status().failback.value_or(PendingFailback()).obstacle,
              HasSubstr("in flight"));
  join();
  EXPECT_THAT(ended_, ElementsAre("slow"));
  wait(70s);
  EXPECT_EQ(group_->primary(), "sgp1");
  EXPECT_EQ(held("sgp1", "slow"), "x");
}

INSTANTIATE_TEST_SUITE_P(Modes, SlowUploadTest, testing::Values(Mode::async, Mode::semi_sync));

}  // namespace
}  // namespace godwit::primary

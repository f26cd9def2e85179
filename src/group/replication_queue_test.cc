#include "group/replication_queue.h"

#include <gtest/gtest.h>

#include <map>
#include <string>
#include <vector>

namespace godwit::group {
namespace {

using namespace std::chrono_literals;

constexpr Bytes kLarge = 100;

class ReplicationQueueTest : public testing::Test {
 protected:
  void add(const std::string& key, catalog::FeedPosition position, Bytes size = 1) {
    queue_.add(
        {.key = key, .record = {}, .position = position, .stored = {.size = size, .etag = {}}});
  }
  /// Starts all entries that are ready, and returns their keys.
  std::vector<std::string> begin() {
    std::vector<std::string> keys;
    while (auto attempt = queue_.start(now_)) {
      const std::string key = attempt->offer.key;
      keys.push_back(key);
      attempts_[key] = *std::move(attempt);
    }
    return keys;
  }
  void end(const std::string& key) { queue_.finish(attempts_.at(key)); }
  void fail(const std::string& key, Fault fault) {
    queue_.fail(attempts_.at(key), Error(Code::unavailable, "no"), fault, now_);
  }

  CopyLimits limits_;
  ReplicationQueue queue_{kLarge, limits_};
  MonoTime now_{};
  std::map<std::string, ReplicationQueue::Attempt> attempts_;
};

using Keys = std::vector<std::string>;

TEST_F(ReplicationQueueTest, an_attempt_from_before_a_clear_does_not_finish_a_later_change) {
  add("a", 1);
  EXPECT_EQ(begin(), Keys{"a"});
  queue_.clear();  // the peer has a new replica ID, and its change feed is read again
  add("a", 2);
  end("a");
  EXPECT_EQ(queue_.oldest(), 2);
  EXPECT_EQ(begin(), Keys{"a"});
  end("a");
  EXPECT_TRUE(queue_.empty());
}

TEST_F(ReplicationQueueTest, the_oldest_change_stays_until_it_is_applied) {
  add("a", 1);
  add("b", 2);
  EXPECT_EQ(begin(), (Keys{"a", "b"}));
  end("b");
  EXPECT_EQ(queue_.oldest(), 1);
  end("a");
  EXPECT_TRUE(queue_.empty());
  EXPECT_EQ(queue_.oldest(), std::nullopt);
}

TEST_F(ReplicationQueueTest, deletes_go_first_only_while_the_store_is_full) {
  limits_.workers = 1;
  const catalog::Record put{.versions = {catalog::Version()}};
  queue_.add({.key = "a", .record = put, .position = 1, .stored = {}});
  queue_.add({.key = "b", .record = put, .position = 2, .stored = {}});
  add("delete", 3);
  EXPECT_EQ(begin(), Keys{"a"});
  queue_.fail(attempts_.at("a"), Error(Code::no_space, "full"), Fault::store, now_);
  EXPECT_TRUE(queue_.wants_more(now_)) << "a delete may follow in the feed";
  EXPECT_EQ(begin(), Keys{"delete"});
}

TEST_F(ReplicationQueueTest, the_store_is_full_until_the_key_that_lacked_space_is_finished) {
  add("a", 1);
  add("b", 2);
  begin();
  queue_.fail(attempts_.at("a"), Error(Code::no_space, "full"), Fault::store, now_);
  end("b");
  now_ += std::chrono::minutes(1);
  ASSERT_EQ(begin(), Keys{"a"});
  queue_.fail(attempts_.at("a"), Error(Code::unavailable, "no source"), Fault::store, now_);
  EXPECT_TRUE(queue_.is_store_full());
  now_ += std::chrono::minutes(1);
  ASSERT_EQ(begin(), Keys{"a"});
  end("a");
  EXPECT_FALSE(queue_.is_store_full());
}

TEST_F(ReplicationQueueTest, small_objects_overtake_large_ones_however_many_there_are) {
  for (catalog::FeedPosition i = 1; i <= 100; ++i) add("large" + std::to_string(i), i, kLarge + 1);
  EXPECT_EQ(begin().size(), ReplicationQueue::kMaxLargeCopies);
  add("small", 101);
  EXPECT_EQ(begin(), Keys{"small"});
  EXPECT_TRUE(queue_.wants_more(now_));
  end("large1");
  EXPECT_EQ(begin(), Keys{"large17"});
}

TEST_F(ReplicationQueueTest, a_rewritten_key_is_applied_again_but_never_concurrently) {
  add("a", 1);
  EXPECT_EQ(begin(), Keys{"a"});
  add("a", 5);
  add("a", 7);
  EXPECT_EQ(begin(), Keys{});
  EXPECT_EQ(queue_.oldest(), 1);
  end("a");
  EXPECT_EQ(queue_.oldest(), 5)
      << "otherwise the replica would adopt a clock that covers the unapplied change";
  EXPECT_EQ(begin(), Keys{"a"});
  EXPECT_EQ(attempts_["a"].offer.position, 7);
  end("a");
  EXPECT_TRUE(queue_.empty());
}

TEST_F(ReplicationQueueTest, a_failing_key_backs_off_and_becomes_a_dead_letter) {
  add("a", 1);
  for (const Duration pause : {0s, 1s, 2s, 4s, 8s, 16s, 32s, 60s}) {
    EXPECT_EQ(queue_.dead_letter_count(), 0U);
    const MonoTime since = now_;
    while (begin().empty()) now_ += 10ms;
    EXPECT_LE(now_ - since, pause);
    EXPECT_GE(now_ - since, pause * 3 / 4);
    fail("a", Fault::key);
  }
  EXPECT_EQ(queue_.dead_letter_count(), 1U);
  EXPECT_TRUE(queue_.has_failures());
  add("a", 2);  // the attempt in flight may already copy this version
  EXPECT_EQ(begin(), Keys{"a"});
  EXPECT_TRUE(attempts_["a"].has_failed);
  end("a");
  EXPECT_FALSE(queue_.has_failures());
}

TEST_F(ReplicationQueueTest, the_delay_of_a_dead_letter_doubles_up_to_a_day) {
  add("a", 1);
  for (Duration delay = 1min; delay < 100h; delay *= 2) {
    ASSERT_EQ(begin(), Keys{"a"});
    fail("a", Fault::rejected);
    const MonoTime next_try = queue_.dead_letters().at(0).next_try;
    EXPECT_EQ(next_try - now_, std::min<Duration>(delay, 24h));
    now_ = next_try;
  }
}

TEST_F(ReplicationQueueTest, failures_of_earlier_changes_do_not_lengthen_the_delay) {
  for (catalog::FeedPosition position = 1; position <= 30; ++position) {
    add("a", position);
    ASSERT_EQ(begin(), Keys{"a"});
    fail("a", Fault::key);
  }
  EXPECT_EQ(queue_.dead_letters().at(0).next_try - now_, limits_.max_retry_delay);
}

TEST_F(ReplicationQueueTest, retries_of_an_unreachable_store_are_rate_limited) {
  for (catalog::FeedPosition i = 1; i <= 1000; ++i) add("k" + std::to_string(i), i);
  EXPECT_FALSE(queue_.wants_more(now_));
  std::size_t tries = 0;
  for (Keys keys = begin(); !keys.empty(); keys = begin()) {
    tries += keys.size();
    for (const std::string& key : keys) fail(key, Fault::store);
  }
  EXPECT_EQ(tries, limits_.workers);
  EXPECT_EQ(queue_.dead_letter_count(), 0U);
  now_ += 1s;
  EXPECT_EQ(begin().size(), limits_.workers);
}

TEST_F(ReplicationQueueTest, attempts_in_flight_are_harmless_when_the_feed_restarts) {
  add("a", 1, kLarge + 1);
  (void)begin();
  const ReplicationQueue::Attempt before = attempts_["a"];
  queue_.clear();
  add("a", 1, kLarge + 1);
  EXPECT_EQ(begin(), Keys{"a"});
  queue_.finish(before);
  end("a");
  EXPECT_TRUE(queue_.empty());
  EXPECT_EQ(begin(), Keys{});
}

TEST_F(ReplicationQueueTest, a_page_that_could_reuse_a_queued_position_is_an_error) {
  const catalog::FeedEntry change{.key = "b", .position = 6};
  EXPECT_TRUE(queue_.check_page({.end = 4}, 5));
  add("a", 5);
  EXPECT_FALSE(queue_.check_page({.end = 4}, 5));
  EXPECT_TRUE(queue_.check_page({.offers = {change}, .end = 6}, 5));
  EXPECT_FALSE(queue_.check_page({.offers = {change}, .end = 6}, 6));
  EXPECT_FALSE(queue_.check_page({.offers = {change}, .end = 5}, 5));
  EXPECT_FALSE(queue_.check_page({.offers = {change, change}, .end = 6}, 5));
}

}  // namespace
}  // namespace godwit::group

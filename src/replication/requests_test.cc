#include "support/far_store.h"
#include "support/group_fixture.h"

namespace godwit::replication {
namespace {

asio::awaitable<void> replicate_k(Context context, Group& group, Result<void>& ended) {
  const std::string key = "k";
  const auto job = co_await group.requests().ask(context, key, Priority::normal);
  if (!job) ended = std::unexpected(job.error());
}

asio::awaitable<void> keep_theirs(Context context, Group& group, Result<void>& ended) {
  ended = co_await group.resolve(context, "a", "k", Standing::other);
}

class RequestsTest : public GroupTest {
 protected:
  RequestsTest() { start_with("p", std::make_unique<test::FarStore>(store("p"), way_)); }
  const Context patient_ = Context(world_).with_timeout(5min);
};

TEST_F(RequestsTest, nobody_who_asks_a_primary_that_hangs_holds_up_a_failover) {
  ASSERT_TRUE(put("k", "1"));
  wait();
  way_ = test::kForEver;
  Result<void> replicated;
  Result<void> resolved;
  TaskGroup callers(world_.executor());
  callers.spawn(replicate_k(patient_, *group_, replicated));
  callers.spawn(keep_theirs(patient_, *group_, resolved));
  wait(1s);
  const MonoTime begun = world_.mono_now();
  ASSERT_TRUE(move({.kind = MoveKind::failover, .to = "a"}));
  EXPECT_LE(world_.mono_now() - begun, 1s);
  for (const auto& ended : {replicated, resolved}) {
    ASSERT_FALSE(ended);
    EXPECT_EQ(ended.error().code(), Code::unavailable) << ended.error().to_string();
  }
}

TEST_F(RequestsTest, whoever_asks_a_primary_that_hangs_for_a_copy_hears_so_within_seconds) {
  way_ = test::kForEver;
  const MonoTime begun = world_.mono_now();
  const std::string key = "k";
  Requests& requests = group_->requests();
  const auto asked = test::run_task(world_, requests.ask(patient_, key, Priority::normal));
  ASSERT_FALSE(asked);
  EXPECT_EQ(asked.error().retry(), Retry::later);
  EXPECT_LE(world_.mono_now() - begun, 5s);
}

}  // namespace
}  // namespace godwit::replication

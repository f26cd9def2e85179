#include "daemon/monitoring/event_webhook.h"

#include <gtest/gtest.h>

#include <sstream>
#include <utility>

#include "support/scripted_transport.h"
#include "support/sim/sim_world.h"
#include "world/signal.h"

namespace godwit::daemon {
namespace {

class EventWebhookTest : public testing::Test {
 protected:
  asio::awaitable<void> post_for(Duration time) {
    TaskGroup tasks(world_.executor());
    CancelSource stop;
    const Context context(world_);
    auto work = post_events(context.with_cancel(stop.token()), transport_, log_,
                            {.group = "g", .url = "https://chat/hook?key=secret"}, events_);
    tasks.spawn(std::move(work));
    (void)co_await context.sleep(time);
    stop.cancel();
    co_await tasks.join();
  }

  SimWorld world_{1};
  std::ostringstream lines_;
  LineLog log_{world_, lines_, {}};
  unsigned status_ = 200;
  test::ScriptedTransport transport_{
      world_, [this](const test::Asked&) {
        return test::ScriptedResponse{.status = std::exchange(status_, 200)};
      }};
  std::shared_ptr<Subscription> events_ =
      std::make_shared<Subscription>(EventFilter{.group = "g", .writes = Writes::none});
};

TEST_F(EventWebhookTest, retries_each_event_until_it_is_accepted) {
  status_ = 503;
  events_->push(
      "g", {.number = 7, .type = EventType::primary_moved, .target = "b", .message = "from a"});
  EXPECT_TRUE(world_.run(post_for(std::chrono::seconds(20))));
  ASSERT_EQ(transport_.asked.size(), 2U) << "the first request was rejected";
  EXPECT_EQ(transport_.asked.back().line(), "POST https://chat/hook?key=secret");
  const Json posted = Json::parse(transport_.asked.back().body);
  EXPECT_EQ(posted["event"], "primary_moved");
  EXPECT_EQ(posted["text"], "g: primary moved: b: from a");
  EXPECT_EQ(lines_.str(), "");
}

TEST_F(EventWebhookTest, gives_up_eventually_and_logs_without_the_secret) {
  transport_.script = [](const test::Asked&) { return test::ScriptedResponse{.status = 404}; };
  events_->push("g", {.number = 7, .type = EventType::primary_moved});
  EXPECT_TRUE(world_.run(post_for(std::chrono::minutes(5))));
  EXPECT_EQ(transport_.asked.size(), 6U);
  EXPECT_NE(lines_.str().find("cannot deliver an event to the webhook"), std::string::npos);
  EXPECT_EQ(lines_.str().find("secret"), std::string::npos) << lines_.str();
}

}  // namespace
}  // namespace godwit::daemon

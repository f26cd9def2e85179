// The events of writes that only a former primary holds.

#include <gmock/gmock.h>

#include "base/checksum.h"
#include "sim/swarm/script_fixture.h"
#include "sim/swarm/subscriber.h"

namespace godwit::swarm {
namespace {

using namespace std::chrono_literals;

class ReturningEvents : public ScriptedTest {
 protected:
  void SetUp() override {
    cluster_.options().s3->webhooks = {{Subscriber::kWebhook, {.url = "http://subscriber/"}}};
    cluster_.options().reach_webhooks = std::bind_front(&Subscriber::connect, &subscriber_);
    ScriptedTest::SetUp();
    run(subscribe());
    settle();
  }

  void replace_primary() {
    isolate_only_a();
    force_failover("b");
    wait(20s);  // until "a" has stopped its deliveries
  }

  /// Waits for an event of "docs/k" that announces `content`.
  [[nodiscard]] bool is_announced(const std::string& content) {
    const std::string etag = to_hex(md5(as_bytes(content)));
    return until([&] {
      return std::ranges::count(subscriber_.events_of("k"), etag, &Subscriber::Event::etag) > 0;
    });
  }

  /// Lets "a" return, and checks that the events add up to the final state of "docs/k".
  void expect_complete_events() {
    bring_back();
    wait(10s);
    EXPECT_TRUE(until([this] {
      return primary_node().gateway->metrics().events[Subscriber::kWebhook].waiting == 0;
    }));
    read();
    must({Verb::list_versions, "docs", "k"});
    for (const Violation& violation : subscriber_.check(client_, /*is_exact=*/false))
      ADD_FAILURE() << violation.rule << "\n" << violation.details;
  }

  Subscriber subscriber_{story_};

 private:
  asio::awaitable<void> subscribe() {
    const bool is_subscribed = co_await Subscriber::subscribe(primary_node());
    EXPECT_TRUE(is_subscribed);
  }
};
INSTANTIATE_TEST_SUITE_P(
    , ReturningEvents,
    testing::Values(Variant{.mode = Mode::async},
                    Variant{.mode = Mode::async, .versioning = "Enabled"},
                    Variant{.mode = Mode::async, .versioning = "Suspended"},
                    Variant{.stores = 2, .degrades = true},
                    Variant{.stores = 2, .versioning = "Enabled", .degrades = true}),
    testing::PrintToStringParamName());

TEST_P(ReturningEvents, a_successors_write_hides_no_event_and_does_not_wait) {
  subscriber_.set_down(true);
  put("replicated");
  settle();
  isolate_targets();
  put("first");
  put("second");
  replace_primary();
  put("successor");
  subscriber_.set_down(false);
  EXPECT_TRUE(is_announced("replicated"));
  EXPECT_TRUE(is_announced("successor"));
  expect_complete_events();
  EXPECT_FALSE(is_announced("second")) << "the write was set aside";
}

}  // namespace
}  // namespace godwit::swarm

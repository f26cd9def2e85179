// Writes drop a target that makes no progress, and wait for a target that is merely slow.

#include "sim/swarm/script_fixture.h"
#include "store/layers/around.h"
#include "store/traffic.h"

namespace godwit::swarm {
namespace {

using namespace std::chrono_literals;

/// How a store delays the puts and copies of objects.
struct WritePace {
  Duration delay{};
  Bytes min_size = 0;  ///< of the writes that `delay` applies to
  int refusals = 0;    ///< so many of the next writes are throttled
  bool hangs = false;  ///< no request of any kind gets a response
};

class PacedWritesStore final : public Around {
 public:
  PacedWritesStore(std::unique_ptr<Store> store, WritePace& pace)
      : Around(std::move(store)), pace_(pace) {}

 protected:
  Task<Context> before(const Context& context, StoreCall call) override {
    while (pace_.hangs) GODWIT_CO_CHECK(co_await context.sleep(100ms));
    const bool is_write =
        call.operation == godwit::Operation::put || call.operation == godwit::Operation::copy;
    if (!is_write || is_health_check_key(call.key)) co_return context;
    if (pace_.refusals > 0) {
      --pace_.refusals;
      co_return fail(Error(Code::throttled, "slow down").with(Outcome::not_applied));
    }
    if (call.sent >= pace_.min_size) GODWIT_CO_CHECK(co_await context.sleep(pace_.delay));
    co_return context;
  }

 private:
  WritePace& pace_;
};

class TargetProgress : public ScriptedTest {
 protected:
  TargetProgress() {
    cluster_.options().wrap = [this](const std::string& name, std::unique_ptr<Store> store) {
      return std::make_unique<PacedWritesStore>(std::move(store), paces_[name]);
    };
  }

  /// Limits the copies to "b".
  void limit_bandwidth(const std::string& bandwidth) {
    node("b").group->targets().set_role({.name = "b", .region = "b", .bandwidth = bandwidth});
  }

  void expect_write_drops_target(const std::string& content) {
    const MonoTime begun = world_.mono_now();
    put(content);
    EXPECT_LT(world_.mono_now() - begun, 7500ms) << "simulated time";
    EXPECT_EQ(standing("b"), Standing::behind);
  }
  void expect_write_awaits_target(const std::string& content) {
    const std::uint64_t degraded = status().writes_degraded;
    put(content);
    EXPECT_EQ(status().writes_degraded, degraded) << content.substr(0, 20);
    EXPECT_EQ(standing("b"), Standing::in_sync);
  }

  std::map<std::string, WritePace> paces_;
  const std::string large_ = std::string(kMiB, 'x');
};
INSTANTIATE_TEST_SUITE_P(
    , TargetProgress,
    testing::Values(Variant{.stores = 2, .degrades = true, .coordination = Coordination::witness},
                    Variant{.stores = 2,
                            .has_node_per_store = false,
                            .versioning = "Enabled",
                            .degrades = true}),
    testing::PrintToStringParamName());

TEST_P(TargetProgress, a_target_whose_writes_hang_is_dropped_and_returns) {
  for (const std::string& content : {std::string("small"), large_}) {
    cluster_.set_stalled("b", true);
    expect_write_drops_target(content);
    cluster_.set_stalled("b", false);
    settle();
  }
}

TEST_P(TargetProgress, an_upload_that_still_moves_does_not_hide_that_new_writes_hang) {
  limit_bandwidth("64KiB");
  start({Verb::put, "docs", "large", "", large_});
  wait(2s);
  paces_["b"].delay = 2s;
  expect_write_awaits_target("queued");
  cluster_.set_stalled("b", true);
  expect_write_drops_target("hung");
  cluster_.set_stalled("b", false);
}

TEST_P(TargetProgress, deletes_and_moved_versions_do_not_hide_that_uploads_hang) {
  constexpr int kKeys = 6;
  Client other(world_, cluster_, story_);
  const auto write = [&](Verb verb, int number) -> asio::awaitable<void> {
    const Request request{verb, "docs", std::to_string(number), "", verb == Verb::put ? "old" : ""};
    const Response response = co_await other.send(primary_node(), request);
    EXPECT_EQ(response.status, Status::ok);
  };
  for (int i = 0; i < kKeys; ++i) run(write(Verb::put, i));
  cluster_.set_stalled("b", true);
  start({Verb::put, "docs", "k", "", "hung"});
  TaskGroup deletes(world_.executor());
  for (int tick = 0; tick < 10 * kKeys; ++tick) {
    if (tick % 10 == 0) deletes.spawn(write(Verb::remove, tick / 10));
    wait(100ms);
  }
  EXPECT_EQ(standing("b"), Standing::behind);
  cluster_.set_stalled("b", false);
  run(deletes.join());
  EXPECT_EQ(finish().status, Status::ok);
}

TEST_P(TargetProgress, a_target_that_only_passes_probes_is_dropped) {
  paces_["b"].delay = 20s;
  expect_write_drops_target("small");
  paces_["b"] = {};
}

TEST_P(TargetProgress, a_slow_or_throttling_target_paces_the_client) {
  // A simulated store has no layer that repeats the upload of a staged body.
  if (GetParam().has_node_per_store) paces_["b"] = {.refusals = 4};
  expect_write_awaits_target("throttled");
  paces_["b"] = {.delay = 2s};
  expect_write_awaits_target("slow");
  expect_write_awaits_target("still slow");
}

TEST_P(TargetProgress, a_large_write_may_be_silent_at_a_working_target) {
  paces_["b"] = {.delay = 15s, .min_size = kMiB};
  expect_write_awaits_target(large_);
}

/// No write waits for the target "c".
class BackgroundTarget : public TargetProgress {
 protected:
  std::string last_error() { return target("c").last_error; }
};
INSTANTIATE_TEST_SUITE_P(
    , BackgroundTarget,
    testing::Values(Variant{.mode = Mode::async, .has_node_per_store = false},
                    Variant{.degrades = true, .coordination = Coordination::witness, .host = "a"},
                    Variant{.degrades = true,
                            .coordination = Coordination::witness,
                            .host = "b",
                            .has_vault = true}),
    testing::PrintToStringParamName());

TEST_P(BackgroundTarget, has_an_error_in_the_status_soon_after_its_writes_begin_to_hang) {
  for (const Duration offset : {0s, 7s, 14s}) {  // from the periodic health check
    wait(offset);
    cluster_.set_stalled("c", true);
    put("hung");
    EXPECT_TRUE(until([this] { return !last_error().empty(); }, 8s));
    cluster_.set_stalled("c", false);
    settle();
    EXPECT_EQ(last_error(), "");
  }
}

class HungAtStart : public TargetProgress {};
INSTANTIATE_TEST_SUITE_P(, HungAtStart,
                         testing::Values(Variant{.mode = Mode::async,
                                                 .stores = 2,
                                                 .has_node_per_store = false,
                                                 .coordination = Coordination::none},
                                         Variant{.stores = 2,
                                                 .has_node_per_store = false,
                                                 .degrades = true,
                                                 .coordination = Coordination::none}),
                         testing::PrintToStringParamName());

TEST_P(HungAtStart, a_single_process_waits_for_the_target_only_once) {
  put("before");
  settle();
  run(cluster_.stop(node("a")));
  paces_["b"].hangs = true;
  const MonoTime begun = world_.mono_now();
  run(cluster_.start(node("a")));
  put("after");
  EXPECT_LT(world_.mono_now() - begun, 9s) << "simulated time";
  paces_["b"].hangs = false;
  settle();
  EXPECT_TRUE(holds("b", "docs/k", "after"));
}

}  // namespace
}  // namespace godwit::swarm

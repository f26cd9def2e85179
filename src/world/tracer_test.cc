#include "world/tracer.h"

#include <gtest/gtest.h>

#include "support/run_task.h"
#include "support/sim/sim_world.h"

namespace godwit {
namespace {

using namespace std::chrono_literals;

const std::string kSampled = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";
const std::string kUnsampled = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-00";

TEST(SpanContextTest, accepts_only_the_traceparents_of_the_standard) {
  EXPECT_EQ(SpanContext::parse(kSampled).value_or(SpanContext()).traceparent(), kSampled);
  EXPECT_EQ(SpanContext::parse(kUnsampled).value_or(SpanContext()).traceparent(), kUnsampled);
  const std::string later = "cc" + kSampled.substr(2) + "-more";
  EXPECT_EQ(SpanContext::parse(later).value_or(SpanContext()).traceparent(), kSampled);
  const auto with = [](std::size_t at, const std::string& text) {
    return std::string(kSampled).replace(at, text.size(), text);
  };
  for (const std::string& wrong : {std::string(), kSampled.substr(1), kSampled + "-more",
                                   with(0, "ff"), with(3, "4BF"), with(3, "+"), with(35, "_"),
                                   with(3, std::string(32, '0')), with(36, std::string(16, '0'))}) {
    EXPECT_FALSE(SpanContext::parse(wrong)) << wrong;
  }
}

TEST(MainWaitTest, names_the_innermost_stage_that_explains_the_time) {
  const auto stage = [](StageKind kind, const char* store, Duration duration) {
    return Stage{.kind = kind, .store = store, .duration = duration};
  };
  const auto wait_of = [](const std::vector<Stage>& totals) {
    const Stage* const wait = main_wait(totals, 2s);
    return wait == nullptr ? "" : to_string(*wait);
  };
  const Stage commit = stage(StageKind::commit, "", 1200ms);
  const Stage target = stage(StageKind::target, "b", 1100ms);
  EXPECT_EQ(wait_of({commit, stage(StageKind::target, "c", 700ms), target}), "target b");
  EXPECT_EQ(wait_of({stage(StageKind::store, "a", 700ms), commit, target}), "target b");
  EXPECT_EQ(wait_of({commit, target, stage(StageKind::store, "b", 700ms)}), "store b");
  EXPECT_EQ(wait_of({commit, stage(StageKind::target, "b", 10ms)}), "commit");
  EXPECT_EQ(wait_of({stage(StageKind::store, "a", 1900ms), stage(StageKind::client, "", 1800ms)}),
            "client");
  EXPECT_EQ(wait_of({stage(StageKind::catalog, "", 100ms)}), "");
}

struct Recorder final : TraceListener {
  TracePolicy policy() const override { return wanted; }
  void receive(const RequestTrace& request) override { requests.push_back(request); }

  TracePolicy wanted{.slow_request = 1s};
  std::vector<RequestTrace> requests;
};

class TracerTest : public testing::Test {
 protected:
  void pass(Duration duration) { ASSERT_TRUE(test::run_task(world_, context_.sleep(duration))); }
  void write(const Context& context, const std::string& store, const std::string& key) {
    tracer_.record(context, {.stage = {.kind = StageKind::store, .store = store},
                             .began = world_.mono_now(),
                             .key = key,
                             .has_changed_key = true});
  }
  void client_writes(const std::string& key, const std::string& traceparent) {
    const TracedRequest request(&tracer_, context_, {"id", traceparent}, {"put", key});
    write(request.context(), "a", key);
  }

  SimWorld world_{1};
  Context context_{world_};
  const std::shared_ptr<Recorder> listener_ = std::make_shared<Recorder>();
  std::vector<RequestTrace>& requests_ = listener_->requests;
  Tracer tracer_{world_, null_log(), listener_};
};

TEST_F(TracerTest, a_request_is_slow_after_the_threshold_and_a_second_for_each_mebibyte) {
  for (const auto& [duration, bytes] : {std::pair(1000ms, 0 * kMiB), std::pair(3900ms, 3 * kMiB),
                                        std::pair(1001ms, kKiB), std::pair(4100ms, 3 * kMiB)}) {
    const TracedRequest request(&tracer_, context_, {}, {"put", "k", bytes});
    pass(duration);
  }
  ASSERT_EQ(requests_.size(), 2U);
  EXPECT_EQ(requests_[0].duration, 1001ms);
  EXPECT_EQ(requests_[1].duration, 4100ms);
}

TEST_F(TracerTest, the_end_of_a_request_cuts_its_running_stages_short) {
  const std::shared_ptr<Trace> trace = tracer_.begin({"id"});
  pass(1s);
  StageTimer stage(trace.get(), StageKind::target, "b");
  pass(2s);
  tracer_.finish(*trace, {});
  pass(4s);
  stage.end();
  ASSERT_EQ(requests_.size(), 1U);
  EXPECT_EQ(requests_[0].waited_for, "target b");
  const Stage& cut = trace->stages().front();
  EXPECT_EQ(std::tuple(cut.start, cut.duration, cut.unfinished), std::tuple(1s, 2s, 1U));
}

TEST_F(TracerTest, a_long_request_has_a_bounded_number_of_stages_and_keeps_their_time) {
  const std::shared_ptr<Trace> trace = tracer_.begin({"id"});
  for (int i = 0; i < 1000; ++i) {
    const StageTimer stage(trace.get(), StageKind::store, "a", "head");
    pass(1ms);
  }
  EXPECT_EQ(trace->stages().size(), Trace::kMaxSeparateStages);
  const Stage total = totals_of(trace->stages()).at(0);
  EXPECT_EQ(std::pair(total.calls, total.duration), std::pair(1000U, Duration(1s)));
  for (int i = 0; i < 1000; ++i) {
    const StageTimer stage(trace.get(), StageKind::store, std::to_string(i));
  }
  EXPECT_EQ(trace->stages().size(), 2 * Trace::kMaxSeparateStages);
}

TEST_F(TracerTest, only_the_first_node_decides_whether_a_request_is_sampled) {
  EXPECT_EQ(tracer_.begin({"id", kSampled})->traceparent(), kSampled) << "without an exporter";
  listener_->wanted = {.exports = true, .sample_one_in = 1};
  EXPECT_TRUE(tracer_.begin({"id"})->traceparent().ends_with("-01"));
  EXPECT_EQ(tracer_.begin({"id", "", RequestOrigin::Sender::node})->traceparent(), "");
  EXPECT_EQ(tracer_.begin({"id", kUnsampled})->traceparent(), kUnsampled);
  const std::string child = tracer_.begin({"id", kSampled})->traceparent();
  EXPECT_NE(child, kSampled);
  EXPECT_EQ(child.substr(0, 36), kSampled.substr(0, 36));
}

TEST_F(TracerTest, one_copy_to_each_target_joins_the_trace_of_the_latest_write) {
  listener_->wanted.wants_all = true;
  client_writes("k", kSampled);
  client_writes("overwritten", kSampled);
  client_writes("overwritten", "");
  requests_.clear();
  for (const char* const store : {"a", "b", "b", "c"}) write(context_, store, "k");
  write(context_, "b", "overwritten");
  ASSERT_EQ(requests_.size(), 2U);
  EXPECT_EQ(requests_[0].operation, "copy");
  EXPECT_EQ(requests_[0].traceparent, kSampled);
  EXPECT_EQ(requests_[0].stages.at(0).store + requests_[1].stages.at(0).store, "bc");
  for (int i = 0; i < 10'000; ++i) tracer_.remember_write(std::to_string(i), kSampled);
  requests_.clear();
  write(context_, "d", "k");
  EXPECT_TRUE(requests_.empty()) << "the memory is bounded";
  write(context_, "d", "6000");
  ASSERT_EQ(requests_.size(), 1U);
  EXPECT_EQ(requests_[0].traceparent, kSampled);
}

}  // namespace
}  // namespace godwit

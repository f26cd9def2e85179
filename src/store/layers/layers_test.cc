#include "store/layers/layers.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>

#include "store/layers/traced.h"
#include "store/memory/memory_store.h"
#include "support/run_task.h"
#include "support/sim/sim_world.h"
#include "world/tracer.h"

namespace godwit {
namespace {

using namespace std::chrono_literals;

/// A store whose latency and failures are set by the test.
class Scripted final : public ForwardingStore {
 public:
  using ForwardingStore::ForwardingStore;

  Task<ObjectInfo> head(const Context& context, const std::string& key) override {
    ++calls;
    GODWIT_CO_CHECK(co_await context.sleep(takes));
    if (failures > 0) {
      --failures;
      co_return fail(Error(error));
    }
    co_return co_await inner().head(context, key);
  }
  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    GODWIT_CO_CHECK(co_await context.sleep(takes));
    co_return co_await inner().get(context, key, options);
  }
  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    GODWIT_CO_CHECK(co_await context.sleep(takes));
    co_return co_await inner().put(context, key, upload, options);
  }
  Task<std::vector<Result<void>>> remove(const Context&, std::span<const std::string> keys,
                                         const RemoveOptions&) override {
    std::vector<Result<void>> outcome;
    for (const std::string& key : keys) {
      asked.push_back(key);
      std::size_t& left = refuse[key];
      if (left == 0) outcome.emplace_back();
      if (left > 0) outcome.push_back(fail(Error(error)));
      if (left > 0) --left;
    }
    co_return outcome;
  }

  Duration takes{};
  std::size_t failures = 0;
  std::size_t calls = 0;
  Error error = Error(Code::unavailable, "down").with(Retry::later);
  std::map<std::string, std::size_t> refuse;
  std::vector<std::string> asked;
};

class Lines final : public LogSink {
 public:
  [[nodiscard]] bool wants(LogLevel level) const override { return level >= LogLevel::warning; }
  void write(LogLevel, std::string_view message, std::initializer_list<LogField> fields) override {
    std::string line(message);
    for (const LogField& field : fields) line += " " + std::string(field.name) + "=" + field.value;
    lines.push_back(line);
  }
  std::vector<std::string> lines;
};

class LayersTest : public testing::Test {
 protected:
  LayersTest() {
    auto scripted = std::make_unique<Scripted>(make_memory_store(world_, "m"));
    driver_ = scripted.get();
    under_ = std::move(scripted);
  }
  Store& layered() {
    options_.metrics = &metrics_;
    store_ = with_layers(std::move(under_), options_);
    return *store_;
  }
  template <class T>
  Result<T> run(Task<T> task) {
    const MonoTime start = world_.mono_now();
    Result<T> result = test::run_task(world_, std::move(task));
    elapsed_ = world_.mono_now() - start;
    return result;
  }
  Result<PutResult> put(Store& store, const std::string& key, Bytes size) {
    MemoryBody body(std::string(size, 'x'));
    const PutOptions options;
    return run(store.put(context_, key, {&body, size}, options));
  }
  Code head(Store& store) {
    const auto found = run(store.head(context_, key_));
    return found ? Code::internal : found.error().code();
  }

  SimWorld world_{1};
  Context context_{world_};
  Scripted* driver_ = nullptr;
  std::unique_ptr<Store> under_;
  std::unique_ptr<Store> store_;
  LayerOptions options_;
  StoreMetrics metrics_;
  Duration elapsed_{};
  const std::string key_ = "a";
};

TEST_F(LayersTest, a_transient_failure_is_retried_with_backoff) {
  driver_->failures = 3;
  EXPECT_EQ(head(layered()), Code::not_found);
  EXPECT_EQ(driver_->calls, 4);
  EXPECT_LE(elapsed_, 200ms + 400ms + 800ms);
}

TEST_F(LayersTest, attempts_are_limited) {
  driver_->failures = 100;
  EXPECT_EQ(head(layered()), Code::unavailable);
  EXPECT_EQ(driver_->calls, options_.retry.attempts);
}

TEST_F(LayersTest, a_permanent_failure_is_not_retried) {
  driver_->failures = 1;
  driver_->error = Error(Code::permission_denied, "no").with(Retry::never);
  EXPECT_EQ(head(layered()), Code::permission_denied);
  EXPECT_EQ(driver_->calls, 1);
}

TEST_F(LayersTest, the_requested_retry_delay_is_honoured_up_to_a_limit) {
  driver_->failures = 1;
  driver_->error = Error(driver_->error).with_retry_after(3s);
  Store& store = layered();
  EXPECT_EQ(head(store), Code::not_found);
  EXPECT_GE(elapsed_, 3s);
  driver_->failures = 1;
  driver_->error = Error(driver_->error).with_retry_after(1h);
  EXPECT_EQ(head(store), Code::not_found);
  EXPECT_EQ(elapsed_, options_.retry.longest_pause);
}

TEST_F(LayersTest, the_retry_delay_may_be_zero) {
  options_.retry.first_pause = Duration::zero();
  driver_->failures = 3;
  EXPECT_EQ(head(layered()), Code::not_found);
  EXPECT_EQ(elapsed_, Duration::zero());
}

TEST_F(LayersTest, an_empty_budget_ends_retries) {
  const auto budget = std::make_shared<RetryBudget>();
  while (budget->spend()) continue;
  context_ = context_.with_retry_budget(budget);
  driver_->failures = 1;
  EXPECT_EQ(head(layered()), Code::unavailable);
}

TEST_F(LayersTest, a_batch_delete_retries_only_the_failed_keys) {
  driver_->refuse = {{"b", 2}, {"c", 100}};
  const std::vector<std::string> keys = {"a", "b", "c", "d"};
  const auto outcome = run(layered().remove(context_, keys)).value();
  ASSERT_EQ(outcome.size(), 4);
  EXPECT_TRUE(outcome[0]);
  EXPECT_TRUE(outcome[1]);
  EXPECT_EQ(outcome[2].error().code(), Code::unavailable);
  EXPECT_TRUE(outcome[3]);
  EXPECT_EQ(std::ranges::count(driver_->asked, "a"), 1);
  EXPECT_EQ(std::ranges::count(driver_->asked, "b"), 3);
  EXPECT_EQ(std::ranges::count(driver_->asked, "c"), 4);
}

TEST_F(LayersTest, a_delete_with_a_lost_response_is_retried_only_on_request) {
  const std::vector<std::string> keys = {"a", "b"};
  driver_->error = Error(driver_->error).with(Outcome::unknown);
  driver_->refuse = {{"b", 1}};
  Store& store = layered();
  const auto outcome = run(store.remove(context_, keys)).value();
  EXPECT_TRUE(outcome[0]);
  EXPECT_EQ(outcome[1].error().outcome(), Outcome::unknown);
  EXPECT_EQ(driver_->asked, keys);
}

TEST_F(LayersTest, a_sync_retries_a_delete_with_a_lost_response) {
  const std::vector<std::string> keys = {"a"};
  driver_->error = Error(driver_->error).with(Outcome::unknown);
  driver_->refuse = {{"a", 1}};
  options_.retry.removals = LostDeletePolicy::repeat;
  EXPECT_TRUE(run(layered().remove(context_, keys)).value()[0]);
  EXPECT_EQ(driver_->asked.size(), 2);
}

TEST_F(LayersTest, a_call_that_hangs_ends_by_its_deadline) {
  driver_->takes = 24h;
  Store& store = layered();
  EXPECT_EQ(head(store), Code::timed_out);
  EXPECT_LE(elapsed_, options_.deadline.per_call);
  EXPECT_EQ(put(store, "a", 10).error().code(), Code::timed_out);
}

TEST_F(LayersTest, the_deadline_scales_with_body_size_and_a_get_has_its_own) {
  driver_->takes = 6min;
  Store& store = layered();
  EXPECT_TRUE(put(store, "a", 2 * kMiB));
  const GetOptions get;
  EXPECT_TRUE(run(store.get(context_, key_, get)));
  EXPECT_EQ(head(store), Code::timed_out);
}

TEST_F(LayersTest, the_deadline_bounds_all_retries_of_a_call_together) {
  options_.deadline.per_call = 1s;
  options_.retry.attempts = 1000;
  driver_->failures = 1000;
  EXPECT_FALSE(run(layered().head(context_, key_)));
  EXPECT_LE(elapsed_, 1s);
}

Task<void> head_often(const Context& context, Store& store, std::size_t times) {
  const std::string key = "a";
  for (std::size_t i = 0; i < times; ++i) (void)co_await store.head(context, key);
  co_return Result<void>();
}

TEST_F(LayersTest, the_call_rate_is_limited) {
  options_.calls_per_second = 50;
  ASSERT_TRUE(run(head_often(context_, layered(), 500)));
  EXPECT_NEAR(std::chrono::duration<double>(elapsed_).count(), 10, 0.2);
}

TEST_F(LayersTest, a_throttled_call_can_be_cancelled) {
  options_.calls_per_second = 0.001;
  Store& store = layered();
  context_ = context_.with_timeout(1s);
  EXPECT_EQ(head(store), Code::not_found);
  EXPECT_EQ(head(store), Code::timed_out);
}

TEST_F(LayersTest, metrics_count_logical_calls) {
  Store& store = layered();
  ASSERT_TRUE(put(store, "a", 1000));
  driver_->failures = 2;
  EXPECT_EQ(head(store), Code::internal);
  driver_->failures = 100;
  EXPECT_EQ(head(store), Code::unavailable);
  driver_->failures = 0;
  const std::string none = "none";
  EXPECT_FALSE(run(store.head(context_, none)));
  EXPECT_EQ(metrics_.of(Operation::head), 3) << "a retried call counts once";
  EXPECT_EQ(metrics_.of(Operation::put), 1);
}

TEST_F(LayersTest, a_traced_store_measures_calls_and_logs_slow_background_calls) {
  Lines log;
  const auto times = std::make_shared<StoreTimes>();
  const auto tracer = std::make_shared<Tracer>(world_, log, listener_for({}, 1ms, log));
  driver_->takes = 10ms;
  const auto store = with_tracing(std::move(under_), "disk", tracer, times);
  ASSERT_TRUE(put(*store, "a", 10));
  EXPECT_TRUE(log.lines.empty());
  driver_->takes = 20ms;
  const std::string absent = "b";
  EXPECT_FALSE(run(store->head(context_.with_request_id("job-7"), absent)));
  ASSERT_EQ(log.lines.size(), 1U);
  EXPECT_TRUE(log.lines[0].starts_with("slow request request_id=job-7 operation=background"));
  EXPECT_TRUE(log.lines[0].contains("stages=store disk head 20ms not_found")) << log.lines[0];
  const StoreTimes::Calls& heads = times->by_operation[std::to_underlying(Operation::head)];
  EXPECT_EQ(heads.time.sum(), 20ms);
  EXPECT_EQ(heads.faults, 0U) << "a missing object is no fault";
}

TEST_F(LayersTest, pages_and_uploads_pass_through_every_layer) {
  options_.calls_per_second = 1e6;
  Store& store = layered();
  ASSERT_TRUE(put(store, "a", 10));
  const auto listing = store.list(ListOptions{});
  EXPECT_EQ(run(listing->next(context_))->size(), 1);
  EXPECT_TRUE(run(listing->next(context_))->empty());
  const PutOptions options;
  const UploadId upload = run(store.multipart()->create(context_, key_, options)).value();
  MemoryBody body("xyz");
  const PartInfo part =
      run(store.multipart()->put_part(context_, upload, {1, 0}, {&body, 3})).value();
  const std::vector<PartInfo> parts = {part};
  ASSERT_TRUE(run(store.multipart()->complete(context_, upload, parts, options)));
  EXPECT_EQ(metrics_.of(Operation::list), 2);
  EXPECT_EQ(metrics_.of(Operation::put_part), 1);
  EXPECT_EQ(metrics_.of(Operation::complete_upload), 1);
  EXPECT_EQ(to_string(Operation::list_uploads), "list_uploads");
}

/// A service whose connections break after one read.
class BreakingReads final : public ForwardingStore {
 public:
  using ForwardingStore::ForwardingStore;
  [[nodiscard]] const Capabilities& capabilities() const override { return capabilities_; }
  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    GODWIT_CO_TRY(GetResult got, co_await inner().get(context, key, options));
    got.body = std::make_unique<Breaking>(std::move(got.body));
    co_return got;
  }

 private:
  struct Breaking final : Body {
    explicit Breaking(std::unique_ptr<Body> whole) : body(std::move(whole)) {}
    Task<std::size_t> read(MutableByteSpan into) override {
      GODWIT_CO_TRY(const std::size_t count, co_await body->read(into));
      if (count == 0 || !std::exchange(was_read, true)) co_return count;
      co_return fail(Error(Code::unavailable, "connection reset").with(Retry::later));
    }
    std::unique_ptr<Body> body;
    bool was_read = false;
  };
  Capabilities capabilities_;
};

TEST_F(LayersTest, a_broken_read_resumes_with_a_range_of_the_same_version) {
  under_ = std::make_unique<BreakingReads>(std::move(under_));
  Store& store = layered();
  std::string content;
  while (content.size() < 300 * kKiB) content += std::to_string(content.size());
  MemoryBody body(content);
  ASSERT_TRUE(run(store.put(context_, key_, {&body, content.size()}, {})));
  const auto open = [&](const GetOptions& options) {
    return run(store.get(context_, key_, options)).value().body;
  };
  EXPECT_TRUE(run(read_all(*open({}), kMiB)) == content);
  const auto range = open({.range = ByteRange{7, 100 * kKiB}});
  EXPECT_TRUE(run(read_all(*range, kMiB)) == content.substr(7, 100 * kKiB));

  const auto replaced = open({});
  ASSERT_TRUE(put(store, key_, content.size()));
  EXPECT_EQ(run(read_all(*replaced, kMiB)).error().code(), Code::unavailable);
}

}  // namespace
}  // namespace godwit

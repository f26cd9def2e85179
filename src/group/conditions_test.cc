// Tests conditional writes, which apply only if the object is still the version that was read.
#include "support/group_fixture.h"

namespace godwit::group {
namespace {

/// A store with varying latency.
class SlowStore final : public ForwardingStore {
 public:
  explicit SlowStore(std::unique_ptr<Store> inner) : ForwardingStore(std::move(inner)) {}
  Task<ObjectInfo> head(const Context& context, const std::string& key) override {
    GODWIT_CO_CHECK(co_await pause(context));
    co_return co_await inner().head(context, key);
  }
  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    GODWIT_CO_CHECK(co_await pause(context));
    co_return co_await inner().put(context, key, upload, options);
  }

 private:
  static Task<void> pause(const Context& context) {
    return context.sleep(Duration(context.world().random() % 3'000'000));
  }
};

class Conditions : public GroupFixture, public testing::WithParamInterface<Topology> {
 protected:
  static constexpr int kTimes = 25;

  void SetUp() override {
    options_.topology = GetParam();
    if (GetParam() == Topology::leaderless) {
      options_.mode = Mode::semi_sync;
      options_.read_quorum = 2;
    }
    open();
    wait(1s);
    put("sgp1", "k", "0:0");
  }
  std::unique_ptr<Store> store_of(const std::string& region) override {
    return std::make_unique<SlowStore>(GroupFixture::store_of(region));
  }

  /// Reads the test key. A body "3:7" means 7 increments since the third unconditional overwrite.
  Task<std::pair<std::string, Version>> read(std::string region) {
    const ReadOptions options{.region = region};
    GODWIT_CO_TRY(ReadResult got, co_await group_->get(context_, "k", options));
    GODWIT_CO_TRY(std::string body, co_await read_all(*got.object.body, kMiB));
    co_return std::pair(std::move(body), std::move(got.version));
  }
  asio::awaitable<void> add(std::string region) {
    for (int i = 0; i < kTimes; ++i) {
      const auto seen = co_await read(region);
      if (!seen) continue;
      const std::size_t colon = seen->first.find(':');
      const int seen_resets = std::stoi(seen->first);
      const int resets = resets_;
      const std::string more = std::to_string(std::stoi(seen->first.substr(colon + 1)) + 1);
      const WriteParams options{.expected = Expected{seen->second}, .region = region};
      const auto written = co_await write("k", seen->first.substr(0, colon + 1) + more, options);
      if (!written) continue;
      ++added_;
      EXPECT_GE(seen_resets, resets) << "a write replaced a version that its writer had not read";
    }
  }
  asio::awaitable<void> reset(std::string region) {
    for (int i = 1; i <= kTimes; ++i) {
      (void)co_await context_.sleep(Duration(world_.random() % 20'000'000));
      const WriteParams options{.region = region};
      const auto written = co_await write("k", std::to_string(i) + ":0", options);
      if (written) resets_ = i;
    }
  }
  asio::awaitable<void> remove(std::string region, Version expected) {
    const WriteParams options{.expected = Expected{expected}, .region = region};
    const auto removed = co_await group_->remove(context_, "k", options);
    if (removed) ++added_;
  }
  Task<void> join(TaskGroup& tasks) {
    co_await tasks.join();
    co_return Result<void>();
  }

  int added_ = 0;
  int resets_ = 0;
};

TEST_P(Conditions, only_one_conditional_write_of_a_version_wins) {
  TaskGroup tasks(world_.executor());
  for (const std::string& region : kRegions) tasks.spawn(add(region));
  ASSERT_TRUE(run(join(tasks)));
  EXPECT_GE(added_, kTimes) << "one writer wins among those that read the same version";
  wait(1s);
  const auto last = run(read("fra1"));
  EXPECT_EQ(last->first, "0:" + std::to_string(added_));
  added_ = 0;
  for (const std::string& region : kRegions) tasks.spawn(remove(region, last->second));
  ASSERT_TRUE(run(join(tasks)));
  EXPECT_EQ(added_, 1) << "the same holds for deletes";
}

TEST_P(Conditions, conditional_writes_never_miss_an_unconditional_write) {
  TaskGroup tasks(world_.executor());
  for (const std::string& region : kRegions) tasks.spawn(add(region));
  tasks.spawn(reset("nyc3"));
  ASSERT_TRUE(run(join(tasks)));
  EXPECT_EQ(resets_, kTimes);
  wait(1s);
  EXPECT_EQ(std::stoi(get("k", {.region = "fra1"})), kTimes);
}

std::string name_of(const testing::TestParamInfo<Topology>& topology) {
  return topology.param == Topology::leaderless ? "leaderless" : "multi_primary";
}

INSTANTIATE_TEST_SUITE_P(Topologies, Conditions,
                         testing::Values(Topology::multi_primary, Topology::leaderless), name_of);

}  // namespace
}  // namespace godwit::group

#include "group/follower.h"

#include <gtest/gtest.h>

#include "group/group.h"
#include "kv/sim_engine.h"
#include "store/layers/forwarding.h"
#include "store/memory/memory_store.h"
#include "support/run_task.h"
#include "world/sim/sim_world.h"

namespace godwit::group {
namespace {

using namespace std::chrono_literals;

constexpr Bytes kPart = 8;

/// Simulates the link for reads of objects whose keys begin with "large".
struct Way {
  Duration pause{};  ///< delay before each response
  std::size_t gets = 0;
  std::size_t most = 10'000;  ///< number of gets before the link fails
};

class FarStore final : public ForwardingStore {
 public:
  FarStore(std::unique_ptr<Store> inner, Way& way) : ForwardingStore(std::move(inner)), way_(way) {}
  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    if (key.starts_with("large")) {
      if (way_.gets >= way_.most) co_return fail(Code::unavailable, "the link is down");
      ++way_.gets;
      GODWIT_CO_CHECK(co_await context.sleep(way_.pause));
    }
    co_return co_await inner().get(context, key, options);
  }

 private:
  Way& way_;
};

class FollowerTest : public testing::Test {
 protected:
  FollowerTest() {
    registry_.add(memory_scheme());
    open();
  }
  ~FollowerTest() override { close(); }
  void open() {
    std::vector<ReplicaStore> stores;
    for (const std::string region : {"sgp1", "nyc3"}) {
      auto store = registry_.open(world_, {.scheme = "memory", .name = region}).value();
      stores.push_back({region, region, std::make_unique<FarStore>(std::move(store), way_)});
    }
    GroupOptions options{.group = "g", .region = "sgp1", .data_dir = "/data", .part_size = kPart};
    group_ = test::run_task(world_,
                            Group::open(context_, engine_, std::move(options), std::move(stores)))
                 .value();
  }
  void close() { EXPECT_TRUE(test::run_task(world_, group_->close())); }
  void put(const std::string& key, const std::string& body) {
    MemoryBody bytes(body);
    const transfer::Incoming incoming{.body = &bytes, .size = body.size()};
    const WriteOptions there{.region = "sgp1"};
    EXPECT_TRUE(test::run_task(world_, group_->put(context_, key, incoming, there)));
  }
  void wait(Duration duration) { (void)test::run_task(world_, context_.sleep(duration)); }
  Task<std::string> read(std::string key) {
    const ReadOptions there{.from = "nyc3"};
    auto got = co_await group_->get(context_, key, there);
    if (!got) co_return std::string(to_string(got.error().code()));
    co_return co_await read_all(*got->object.body, kMiB);
  }
  /// Returns the other region's body of `key`.
  std::string copy_of(const std::string& key) { return test::run_task(world_, read(key)).value(); }
  TargetStatus there() { return group_->status().targets.back(); }

  Way way_;
  StoreRegistry registry_;
  SimWorld world_{1};
  Context context_{world_};
  kv::SimEngine engine_{[this] { return world_.random(); }};
  std::unique_ptr<Group> group_;
};

TEST_F(FollowerTest, a_large_object_on_a_slow_link_does_not_block_small_objects) {
  way_.pause = 42s;
  constexpr std::size_t kParts = 80;  // four are copied concurrently
  constexpr std::size_t kObjects = 20;
  for (std::size_t i = 0; i < kObjects; ++i) {
    put("large" + std::to_string(i), std::string(kParts * kPart, 'a'));
  }
  wait(1min);
  put("small", "1");
  wait(1s);
  EXPECT_EQ(copy_of("small"), "1");
  EXPECT_FALSE(there().caught_up);
  EXPECT_EQ(std::chrono::floor<std::chrono::seconds>(there().lag), 61s);
  wait(1h);
  EXPECT_TRUE(there().caught_up);
  EXPECT_EQ(there().lag, 0s);
  // Each copy times out once or twice, and a timeout wastes only the parts in flight.
  EXPECT_LE(way_.gets, kObjects * (kParts + 16));
}

TEST_F(FollowerTest, an_interrupted_copy_resumes_at_its_offset) {
  way_.most = 7;
  const std::string body =
      "a body that goes in ten parts of eight bytes each, whatever happens on its way.";
  put("large", body);
  wait(1min);
  EXPECT_EQ(way_.gets, 7);
  close();
  open();
  way_.most = 10'000;
  wait(2min);
  way_.gets = 0;
  EXPECT_EQ(copy_of("large"), body);
  EXPECT_TRUE(there().caught_up);
}

TEST_F(FollowerTest, lag_is_the_age_of_the_oldest_missing_write) {
  put("a", "1");
  wait(100s);
  way_.pause = 10s;
  put("large", "a body of two parts");
  wait(2s);
  EXPECT_EQ(std::chrono::floor<std::chrono::seconds>(there().lag), 2s);
  // Compute the same lag from the other node's point of view.
  const auto& members = group_->replicas().members();
  const auto& missing = members.front()->replica->self().missing;
  ASSERT_TRUE(missing.contains(members.back()->replica->self().id));
  const HybridTime since{missing.begin()->second};
  EXPECT_EQ(std::chrono::floor<std::chrono::seconds>(world_.wall_now() - since.wall()), 2s);
}

}  // namespace
}  // namespace godwit::group

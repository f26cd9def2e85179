#include "peers/remote_store.h"

#include <gtest/gtest.h>

#include "peers/batcher.h"
#include "store/memory/memory_store.h"
#include "support/run_task.h"
#include "support/sim/sim_world.h"
#include "world/signal.h"

namespace godwit::peers {
namespace {

TEST(SmallGets, share_a_call_that_leaves_out_large_and_missing_objects) {
  SimWorld world(1);
  const Context context(world);
  StoreRegistry registry;
  registry.add(memory_scheme());
  const auto store = registry.open(world, {.scheme = "memory", .name = "a"}).value();
  const std::map<std::string, Bytes> sizes{
      {"empty", 0}, {"small", 16 * kKiB}, {"large", 17 * kKiB}};
  for (const auto& [key, size] : sizes) {
    MemoryBody body(std::string(size, 'x'));
    ASSERT_TRUE(test::run_task(world, store->put(context, key, {&body, size}, {})));
  }
  const replica::RecentBodies bodies(*store);
  int calls = 0;
  Batcher<KeyRequest, SmallObject> gets(
      [&](const Context&, const std::vector<KeyRequest>& keys) -> Task<std::vector<SmallObject>> {
        ++calls;
        const std::string arguments = encode(keys);
        GODWIT_CO_TRY(const auto read, co_await read_small_objects(context, bodies, arguments));
        co_return decode<std::vector<SmallObject>>(encode(read));
      });
  const std::vector<KeyRequest> keys{{"empty"}, {"small"}, {"large"}, {"missing"}};
  std::vector<Result<std::optional<SmallObject>>> got(keys.size());
  const auto get_all = [&]() -> asio::awaitable<void> {
    TaskGroup tasks(world.executor());
    for (std::size_t i = 0; i < keys.size(); ++i)
      tasks.spawn(store_result(gets.send(context, keys[i], kKiB), got[i]));
    co_await tasks.join();
  };
  ASSERT_TRUE(world.run(get_all()));
  EXPECT_EQ(calls, 1);
  EXPECT_EQ(got[0].value().value().head.value().info.key, "empty");
  EXPECT_EQ(got[1].value().value().body.size(), 16 * kKiB);
  EXPECT_FALSE(got[2].value().value().head);
  EXPECT_FALSE(got[3].value().value().head);
}

}  // namespace
}  // namespace godwit::peers

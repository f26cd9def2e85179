#include "store/layers/shard_view.h"

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "store/layers/etag_fence.h"
#include "store/layers/forwarding.h"
#include "store/memory/memory_store.h"
#include "store/objects.h"
#include "support/run_task.h"
#include "support/sim/sim_world.h"
#include "support/store_calls.h"

namespace godwit {
namespace {

using testing::ElementsAre;

class SharedStoreTest : public testing::Test {
 protected:
  SharedStoreTest() { registry_.add(memory_scheme()); }

  std::unique_ptr<Store> whole() {
    return registry_.open(world_, {.scheme = "memory", .name = "m"}).value();
  }
  std::unique_ptr<Store> half(std::uint32_t index) {
    return with_shard_view(whole(), {index, 2}, nullptr);
  }
  Result<PutResult> put(Store& store, const std::string& key, const std::string& body = "x") {
    return test::run_task(world_, test::put_object(context_, store, key, body));
  }
  std::string read(Store& store, const std::string& key) {
    return test::run_task(world_, test::read_object(context_, store, key)).value_or("absent");
  }
  std::vector<std::string> keys(Store& store, const std::string& prefix) {
    std::vector<std::string> all;
    const auto listing = store.list({.prefix = prefix, .page_size = 2});
    while (true) {
      const auto page = test::run_task(world_, listing->next(context_)).value();
      if (page.empty()) return all;
      for (const ListEntry& entry : page) all.push_back(entry.key);
    }
  }

  SimWorld world_{1};
  const Context context_{world_};
  StoreRegistry registry_;
};

TEST_F(SharedStoreTest, a_shard_sees_and_changes_only_its_own_buckets) {
  // The shards of these names are part of the stored format.
  const auto store = whole();
  for (const char* const key : {"a/1", "d/1", "d/2", "d/3", "d/4", "docs/1", "e"})
    ASSERT_TRUE(put(*store, key));
  EXPECT_THAT(keys(*half(0), ""), ElementsAre("d/1", "d/2", "d/3", "d/4", "e"));
  EXPECT_THAT(keys(*half(1), ""), ElementsAre("a/1", "docs/1"));
  EXPECT_EQ(read(*half(0), "a/1"), "absent");
  EXPECT_FALSE(put(*half(0), "a/1", "y"));
  EXPECT_FALSE(test::run_task(world_, remove_one(context_, *half(0), "a/1")));
  EXPECT_EQ(read(*store, "a/1"), "x");
}

TEST_F(SharedStoreTest, a_shard_copies_a_part_from_an_internal_object) {
  const auto shard = half(1);
  ASSERT_TRUE(put(*shard, ".godwit/parts/1", "part"));
  Multipart& uploads = *shard->multipart();
  const UploadId upload = test::run_task(world_, uploads.create(context_, "a/1", {})).value();
  const CopySource source{.store = shard.get(), .key = ".godwit/parts/1"};
  const auto part = test::run_task(world_, uploads.copy_part(context_, upload, {1, 0}, source));
  ASSERT_TRUE(part);
  ASSERT_TRUE(test::run_task(world_, uploads.complete(context_, upload, {&*part, 1}, {})));
  EXPECT_EQ(read(*shard, "a/1"), "part");
}

TEST_F(SharedStoreTest, each_shard_has_its_own_internal_objects) {
  const auto store = whole();
  ASSERT_TRUE(put(*half(0), ".godwit/system/k", "0"));
  ASSERT_TRUE(put(*half(1), ".godwit/system/k", "1"));
  EXPECT_EQ(read(*half(0), ".godwit/system/k"), "0");
  EXPECT_EQ(read(*store, ".godwit/shards/01/system/k"), "1");
  EXPECT_THAT(keys(*half(1), ".godwit/"), ElementsAre(".godwit/system/k"));
}

/// A store in which a successor writes each key just after the former owner has read its ETag.
class OvertakenStore final : public ForwardingStore {
 public:
  using ForwardingStore::ForwardingStore;
  Task<ObjectInfo> head(const Context& context, const std::string& key) override {
    Result<ObjectInfo> found = co_await inner().head(context, key);
    GODWIT_CO_CHECK(co_await test::put_object(context, inner(), key, fmt::to_string(++writes_)));
    co_return found;
  }

 private:
  int writes_ = 0;
};

TEST_F(SharedStoreTest, a_delayed_write_does_not_undo_the_write_of_a_successor) {
  const auto former = with_etag_fence(std::make_unique<OvertakenStore>(whole()));
  EXPECT_FALSE(put(*former, "k", "creates"));
  EXPECT_FALSE(put(*former, "k", "replaces"));
  EXPECT_FALSE(test::run_task(world_, remove_one(context_, *former, "k")));
  EXPECT_EQ(read(*former, "k"), "3");
}

/// Answers every put with a conflict that has nothing to do with the put's condition.
class ImmutableStore final : public ForwardingStore {
 public:
  using ForwardingStore::ForwardingStore;
  Task<PutResult> put(const Context& /*context*/, const std::string& /*key*/, Upload /*upload*/,
                      const PutOptions& /*options*/) override {
    co_return fail(Error(Code::precondition_failed, "immutable").with_service_code("Immutable"));
  }
};

TEST_F(SharedStoreTest, the_fence_does_not_take_a_refusal_for_a_concurrent_write) {
  const auto fenced = with_etag_fence(std::make_unique<ImmutableStore>(whole()));
  EXPECT_EQ(put(*fenced, "k").error().code(), Code::precondition_failed);
}

}  // namespace
}  // namespace godwit

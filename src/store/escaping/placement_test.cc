#include <gtest/gtest.h>

#include <map>

#include "store/escaping/escaped_name.h"
#include "store/escaping/escaping_store.h"
#include "store/layers/forwarding.h"
#include "store/memory/memory_store.h"
#include "store/objects.h"
#include "support/run_task.h"
#include "support/sim/sim_world.h"
#include "support/store_calls.h"
#include "world/for_each.h"

namespace godwit::escaping {
namespace {

constexpr std::size_t kGarageLimit = 479;

/// Has the folders of SeaweedFS, and refuses long names as Garage does.
class FolderStore final : public ForwardingStore {
 public:
  using ForwardingStore::ForwardingStore;
  Task<ObjectInfo> head(const Context& context, const std::string& key) override {
    if (!key.ends_with('/')) co_return co_await inner().head(context, key);
    const auto listing = inner().list({.prefix = key});
    GODWIT_CO_TRY(const auto page, co_await listing->next(context));
    if (page.empty()) co_return no_such_object();
    co_return ObjectInfo();
  }
  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    GODWIT_CO_CHECK(co_await context.sleep(std::chrono::seconds(context.world().random() % 3)));
    const std::string folder = key + '/';
    const bool is_folder = (co_await head(context, folder)).has_value();
    if (is_folder || key.size() > max_length) co_return fail(Code::unavailable, "internal error");
    for (std::string parent = key; parent.contains('/');) {
      parent.resize(parent.rfind('/'));
      GODWIT_CO_CHECK(co_await remove_one(context, inner(), parent));
    }
    co_return co_await inner().put(context, key, upload, options);
  }

  std::size_t max_length = kGarageLimit;
};

class TwoNames : public testing::Test {
 protected:
  TwoNames() {
    auto backend = std::make_unique<FolderStore>(make_memory_store(world_, "m"));
    backend_ = backend.get();
    store_ = with_escaping(std::move(backend), [](std::string_view) { return KeyFit::always; }, {},
                           {.safe_length = kGarageLimit, .paths_collide = [] { return true; }});
  }

  template <class T>
  Result<T> run(Task<T> task) {
    return test::run_task(world_, std::move(task));
  }
  using Contents = std::map<std::string, std::string>;
  Contents contents() {
    Contents found;
    for (const auto listing = store_->list({});;) {
      const std::vector<ListEntry> page = run(listing->next(context_)).value();
      if (page.empty()) return found;
      for (const ListEntry& entry : page) {
        EXPECT_EQ(run(store_->head(context_, entry.key)).value().etag, entry.etag);
        found[entry.key] = run(test::read_object(context_, *store_, entry.key)).value();
      }
    }
  }

  SimWorld world_{1};
  Context context_{world_};
  FolderStore* backend_ = nullptr;
  std::unique_ptr<Store> store_;
};

TEST_F(TwoNames, concurrent_writes_of_colliding_and_long_keys_lose_nothing) {
  const std::vector<std::string> keys = {"a/b", "a", "a/b/c", "a/d", std::string(600, 'k')};
  Contents expected;
  const auto change = [&](std::size_t i) -> Task<void> {
    if (world_.random() % 2 == 0) {
      expected.erase(keys[i]);
      co_return co_await remove_one(context_, *store_, keys[i]);
    }
    expected[keys[i]] = std::to_string(world_.random());
    GODWIT_CO_CHECK(co_await test::put_object(context_, *store_, keys[i], expected[keys[i]]));
    co_return Result<void>();
  };
  for (std::size_t round = 0; round < 100; ++round) {
    ASSERT_TRUE(run(for_each_index(world_, keys.size(), 1 + round % keys.size(), change)));
    ASSERT_EQ(contents(), expected) << "round " << round;
  }
}

TEST_F(TwoNames, a_long_key_keeps_its_name_if_the_service_accepts_it) {
  backend_->max_length = kLongestKey;
  const std::string key(kLongestKey, 'k');
  ASSERT_TRUE(run(test::put_object(context_, *store_, key, "x")));
  EXPECT_TRUE(run(backend_->head(context_, key)));
  EXPECT_TRUE(run(backend_->list({.prefix = ".godwit/"})->next(context_))->empty());
}

TEST_F(TwoNames, a_delete_does_not_uncover_a_hidden_object) {
  ASSERT_TRUE(run(test::put_object(context_, *backend_, escaped_name("a"), "hidden")));
  ASSERT_TRUE(run(test::put_object(context_, *backend_, "a", "late")));
  EXPECT_EQ(contents(), (Contents{{"a", "late"}}));
  ASSERT_TRUE(run(remove_one(context_, *store_, "a")));
  EXPECT_EQ(contents(), Contents());
}

TEST_F(TwoNames, an_object_survives_the_late_removal_of_a_folder_with_its_name) {
  for (const std::string key : {"a/b/c", "d/e"}) {
    ASSERT_TRUE(run(test::put_object(context_, *store_, key, "x")));
    ASSERT_TRUE(run(remove_one(context_, *store_, key)));
  }
  ASSERT_TRUE(run(context_.sleep(std::chrono::minutes(5))));
  ASSERT_TRUE(run(test::put_object(context_, *store_, "a", "y")));
  ASSERT_TRUE(run(remove_one(context_, *backend_, "a")));
  EXPECT_EQ(contents(), (Contents{{"a", "y"}}));

  ASSERT_TRUE(run(context_.sleep(std::chrono::hours(2))));
  ASSERT_TRUE(run(test::put_object(context_, *store_, "d", "y")));
  EXPECT_TRUE(run(backend_->head(context_, "d")));
}

TEST_F(TwoNames, an_upload_does_not_complete_into_a_new_collision) {
  Multipart& uploads = *store_->multipart();
  for (const bool is_retry : {false, true}) {
    const UploadId upload = run(uploads.create(context_, "a/b", {})).value();
    const std::vector parts{run(test::put_part(context_, *store_, upload, {1, 0}, "y")).value()};
    ASSERT_TRUE(run(test::put_object(context_, *store_, "a", "x")));
    const Result<PutResult> stored = run(uploads.complete(context_, upload, parts, {}));
    EXPECT_EQ(stored.has_value(), is_retry);
    EXPECT_TRUE(stored || stored.error().reason() == Reason::path_conflict);
  }
  EXPECT_EQ(contents(), (Contents{{"a", "x"}, {"a/b", "y"}}));
}

}  // namespace
}  // namespace godwit::escaping

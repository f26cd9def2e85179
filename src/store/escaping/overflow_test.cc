#include "store/escaping/overflow.h"

#include <gtest/gtest.h>

#include "store/escaping/escaping_store.h"
#include "store/memory/memory_store.h"
#include "store/objects.h"
#include "support/run_task.h"
#include "support/sim/sim_world.h"
#include "support/store_calls.h"
#include "support/vendor_store.h"

namespace godwit::escaping {
namespace {

/// Runs `before_put` when the side object, if any, exists and the object "k" does not yet.
class InterruptedStore final : public ForwardingStore {
 public:
  using ForwardingStore::ForwardingStore;
  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    if (key == "k" && before_put) GODWIT_CO_CHECK(co_await before_put());
    co_return co_await inner().put(context, key, upload, options);
  }

  std::function<Task<void>()> before_put;
};

/// A service with S3's limit on metadata, which keeps no tags.
class Overflow : public testing::Test {
 protected:
  Overflow() {
    auto backend = std::make_unique<InterruptedStore>(std::make_unique<test::VendorStore>(
        make_memory_store(world_, "m"), test::kVendorProfiles.front()));
    backend_ = backend.get();
    store_ = with_overflow(world_, std::move(backend), [](Metadata& metadata) {
      return Metadata{.tags = std::exchange(metadata.tags, {})};
    });
  }

  template <class T>
  Result<T> run(Task<T> task) {
    return test::run_task(world_, std::move(task));
  }
  static Metadata large(char fill) {
    return {.content_type = "a/b", .user = {{"a", std::string(3000, fill)}}, .tags = {{"b", "c"}}};
  }
  bool put(const std::string& key, const Metadata& metadata) {
    return run(test::put_object(context_, *store_, key, "x", {.metadata = metadata})).has_value();
  }
  Metadata read(const std::string& key) {
    Metadata metadata = run(store_->head(context_, key)).value().metadata;
    EXPECT_EQ(run(store_->get(context_, key, {})).value().info.metadata, metadata);
    return metadata;
  }
  Metadata stored(const std::string& key) { return run(backend_->head(context_, key))->metadata; }
  std::vector<ListEntry> sides() {
    return run(backend_->list({.prefix = std::string(kSideObjects)})->next(context_)).value();
  }
  Task<void> collect_after(Duration pause) {
    GODWIT_CO_CHECK(co_await context_.sleep(pause));
    co_return co_await store_->collect_garbage(context_);
  }

  SimWorld world_{1};
  Context context_{world_};
  InterruptedStore* backend_ = nullptr;
  std::unique_ptr<Store> store_;
};

TEST_F(Overflow, small_metadata_needs_no_side_object_and_keeps_its_persistent_format) {
  const Metadata ordinary{.content_type = "a/b", .user = {{"a", "b"}}};
  const Metadata odd{.tags = {{"city", "Zürich"}}};
  ASSERT_TRUE(put("ordinary", ordinary) && put("odd", odd));
  EXPECT_EQ(stored("ordinary"), ordinary);
  EXPECT_EQ(stored("odd").user.at("godwit-overflow"), "AAAAAAAAAAABBGNpdHkHWsO8cmljaA==");
  EXPECT_EQ(read("odd"), odd);
  EXPECT_TRUE(sides().empty());
}

TEST_F(Overflow, metadata_of_any_size_reads_back_exactly) {
  for (std::size_t size = 1; size < 3000; size += 97) {
    const std::string text(size, 'v');
    for (const Metadata& metadata :
         {Metadata{.content_type = text}, Metadata{.user = {{"a", text}}},
          Metadata{.tags = {{"a", text}}}}) {
      ASSERT_TRUE(put("k", metadata)) << size;
      EXPECT_EQ(read("k"), metadata) << size;
    }
  }
}

TEST_F(Overflow, a_writer_cannot_name_the_side_object_of_another_key) {
  ASSERT_TRUE(put("secret", large('a')) && put("k", stored("secret")));
  EXPECT_EQ(read("k"), stored("secret"));
}

TEST_F(Overflow, overwrites_deletes_and_interrupted_writes_leave_no_side_objects) {
  ASSERT_TRUE(put("k", large('a')) && put("k", large('b')) && put("deleted", large('b')));
  ASSERT_TRUE(run(remove_one(context_, *store_, "deleted")));
  backend_->before_put = []() -> Task<void> { co_return fail(Code::unavailable, "crashed"); };
  ASSERT_FALSE(put("k", large('c')));
  ASSERT_TRUE(run(collect_after(kSideObjectGrace / 2)));
  EXPECT_EQ(sides().size(), 4);
  ASSERT_TRUE(run(collect_after(kSideObjectGrace)));
  EXPECT_EQ(sides().size(), 1);
  EXPECT_EQ(read("k"), large('b'));
}

TEST_F(Overflow, a_listing_of_the_internal_keys_omits_side_objects) {
  store_ = with_escaping(std::move(store_), [](std::string_view) { return KeyFit::always; });
  ASSERT_TRUE(put("k", large('a')));
  ASSERT_EQ(sides().size(), 1);
  EXPECT_TRUE(run(store_->list({.prefix = std::string(kOwnKeys)})->next(context_)).value().empty());
}

TEST_F(Overflow, a_copy_outlives_its_source) {
  ASSERT_TRUE(put("k", large('a')));
  ASSERT_TRUE(run(store_->copy(context_, "copy", {.store = store_.get(), .key = "k"}, {})));
  ASSERT_TRUE(run(remove_one(context_, *store_, "k")));
  ASSERT_TRUE(run(collect_after(2 * kSideObjectGrace)));
  EXPECT_EQ(read("copy"), large('a'));
}

TEST_F(Overflow, writes_that_take_days_keep_their_metadata) {
  const PutOptions options{.metadata = large('a'), .s3_etag = true};
  const UploadId upload = run(store_->multipart()->create(context_, "parts", options)).value();
  const std::vector parts{run(test::put_part(context_, *store_, upload, {1, 0}, "x")).value()};
  backend_->before_put = [this] { return collect_after(2 * kSideObjectGrace); };
  ASSERT_TRUE(put("k", large('a')));
  ASSERT_TRUE(run(store_->multipart()->complete(context_, upload, parts, options)));
  EXPECT_EQ(read("k"), large('a'));
  EXPECT_EQ(read("parts"), large('a'));
}

TEST_F(Overflow, the_loss_of_a_side_object_is_damage_and_not_a_delete) {
  ASSERT_TRUE(put("k", large('a')));
  const std::string side = sides().at(0).key;
  ASSERT_TRUE(run(test::put_object(context_, *backend_, side, "other")));
  EXPECT_EQ(run(store_->head(context_, "k")).error().code(), Code::corrupted);
  ASSERT_TRUE(run(remove_one(context_, *backend_, side)));
  EXPECT_EQ(run(store_->head(context_, "k")).error().code(), Code::corrupted);
}

}  // namespace
}  // namespace godwit::escaping

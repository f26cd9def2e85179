#include "node/stores/item_objects.h"

#include <atomic>
#include <map>
#include <mutex>
#include <stdexcept>

#include "support/store_fixture.h"

namespace godwit {
namespace {

/// A custom store, written as an application would write it.
class MapStore final : public ItemStore {
 public:
  explicit MapStore(std::string name) : name_(std::move(name)) {}

  std::string url() const override { return "map:" + name_; }
  Result<void> put(const std::string& id, const std::string& body) override {
    GODWIT_CHECK(behave());
    const std::scoped_lock lock(mutex_);
    items_[id] = body;
    return {};
  }
  Result<std::optional<std::string>> get(const std::string& id) override {
    GODWIT_CHECK(behave());
    const std::scoped_lock lock(mutex_);
    const auto found = items_.find(id);
    return found == items_.end() ? std::nullopt : std::optional(found->second);
  }
  Result<void> remove(const std::string& id) override {
    GODWIT_CHECK(behave());
    const std::scoped_lock lock(mutex_);
    items_.erase(id);
    return {};
  }
  Result<std::vector<std::string>> ids() override {
    GODWIT_CHECK(behave());
    const std::scoped_lock lock(mutex_);
    std::vector<std::string> ids;
    for (const auto& [id, body] : items_) ids.push_back(id);
    return ids;
  }

  std::string body_in_b(const std::string& id) { return get(id).value().value_or("(nothing)"); }

  std::atomic<bool> throws = false;
  std::atomic<bool> hangs = false;

 private:
  Result<void> behave() const {
    if (throws) throw std::runtime_error("a bug of the program");
    hangs.wait(true);
    return {};
  }

  std::string name_;
  std::mutex mutex_;
  std::map<std::string, std::string> items_;
};

class ItemObjects : public StoreTest {
 protected:
  void open_with_own_target() {
    config_.targets[0].url.clear();
    config_.targets[0].store = own_;
    open();
  }
  std::shared_ptr<MapStore> own_ = std::make_shared<MapStore>("own");
};

TEST_F(ItemObjects, a_programs_own_store_is_a_target_like_any_other) {
  open_with_own_target();
  ASSERT_TRUE(store_->put("k", "1", {.metadata = {.content_type = "text/x"}}));
  ASSERT_TRUE(store_->put("gone", "1"));
  ASSERT_TRUE(store_->remove("gone"));
  ASSERT_TRUE(eventually([&] { return settled(); }));
  EXPECT_EQ(own_->body_in_b("k"), "1");
  EXPECT_EQ(own_->body_in_b("gone"), "(nothing)");
  const auto head = store_->head("k", {.from = config_.targets[0].name});
  ASSERT_TRUE(head);
  EXPECT_EQ(head->info.metadata.content_type, "text/x");
}

TEST_F(ItemObjects, a_programs_own_store_can_become_the_primary) {
  open_with_own_target();
  ASSERT_TRUE(store_->put("k", "1"));
  const auto moved = store_->move_primary({.to = config_.targets[0].name});
  ASSERT_TRUE(moved) << moved.error().to_string();
  ASSERT_TRUE(store_->put("k", "2"));
  EXPECT_EQ(own_->body_in_b("k"), "2");
  ASSERT_TRUE(eventually([&] { return settled(); }));
}

TEST_F(ItemObjects, a_custom_store_that_throws_or_hangs_is_an_isolated_outage) {
  config_.health_check_interval = 100ms;
  open_with_own_target();
  const std::string name = config_.targets[0].name;
  own_->throws = true;
  ASSERT_TRUE(store_->put("k", "1"));
  ASSERT_TRUE(eventually([&] { return status(name).health == Health::unhealthy; }));
  EXPECT_NE(status(name).last_error.find("a bug of the program"), std::string::npos);
  own_->hangs = true;
  own_->throws = false;
  EXPECT_TRUE(store_->put("k", "2"));
  own_->hangs = false;
  own_->hangs.notify_all();
  EXPECT_TRUE(eventually([&] { return own_->body_in_b("k") == "2"; }));
}

TEST_F(ItemObjects, setting_both_url_and_store_is_rejected) {
  config_.targets[0].store = own_;
  const auto refused = config_.validate();
  ASSERT_FALSE(refused);
  EXPECT_NE(refused.error().message().find("not both"), std::string::npos);
}

TEST(ObjectStoreTest, puts_gets_lists_and_removes) {
  const auto store = ObjectStore::open("memory:x").value();
  ASSERT_TRUE(store->put("b", "2"));
  ASSERT_TRUE(store->put("a", "1", {.user = {{"who", "me"}}}));
  const auto object = store->get("a");
  ASSERT_TRUE(object);
  EXPECT_EQ(object->body, "1");
  EXPECT_EQ(object->info.metadata.user.at("who"), "me");
  const auto listed = store->list();
  ASSERT_EQ(listed->size(), 2U);
  EXPECT_EQ(listed->front().key, "a");
  ASSERT_TRUE(store->remove("a"));
  EXPECT_EQ(store->head("a").error().code(), Code::not_found);
  EXPECT_EQ(ObjectStore::open("s4://b").error().code(), Code::invalid_argument);
}

TEST_F(StoreTest, a_file_is_uploaded_and_downloaded_as_a_whole_with_its_progress) {
  const auto store = ObjectStore::open("rocksdb://" + path("one")).value();
  fs::create_directories(root_);
  const std::string body(100 << 20, 'x');
  std::ofstream(path("large")) << body;
  Bytes moved = 0;
  ASSERT_TRUE(store->upload(path("large"), "k", {.user = {{"who", "me"}}},
                            [&](Bytes bytes) { moved = bytes; }));
  EXPECT_EQ(store->head("k")->metadata.user.at("who"), "me");
  ASSERT_TRUE(store->download("k", path("back")));
  EXPECT_EQ(fs::file_size(path("back")), body.size());
  EXPECT_EQ(moved, body.size());
  EXPECT_EQ(store->download("none", path("back")).error().code(), Code::not_found);
  EXPECT_EQ(fs::file_size(path("back")), body.size());
  const auto stop = [](Bytes) { throw std::runtime_error("enough"); };
  EXPECT_THROW((void)store->upload(path("large"), "l", {}, stop), std::runtime_error);
}

}  // namespace
}  // namespace godwit

#include "godwit/store.h"

#include <map>
#include <mutex>
#include <set>
#include <stdexcept>

#include "base/bytes.h"
#include "godwit/replication_manager.h"
#include "library/map_store_test.h"
#include "support/store_fixture.h"

namespace godwit {
namespace {

/// A streaming store that records how godwit uses it.
class PieceStore final : public CustomStore {
 public:
  struct Version {
    Entry entry;
    std::string body = {};
  };

  std::string url() const override { return "pieces:"; }
  Result<std::unique_ptr<Reader>> open(const std::string& key) override {
    const std::scoped_lock lock(mutex);
    if (!objects.contains(key)) return nullptr;
    return std::make_unique<Stream>(*this, objects.at(key));
  }
  Result<std::unique_ptr<Writer>> create(const std::string& key, Bytes size) override {
    return std::make_unique<Stream>(*this, std::make_shared<Version>(Version{{key, size}}));
  }
  Result<void> erase(const std::string& key) override {
    const std::scoped_lock lock(mutex);
    objects.erase(key);
    return {};
  }
  Result<std::vector<Entry>> list(const std::string& prefix, const std::string& after) override {
    const std::scoped_lock lock(mutex);
    prefixes.insert(prefix);
    std::vector<Entry> page;
    for (const auto& [key, version] : objects) {
      if (key > after && key.starts_with(prefix) && page.size() < 2) page.push_back(version->entry);
    }
    return page;
  }

  std::mutex mutex;
  std::map<std::string, std::shared_ptr<Version>> objects;
  std::set<std::string> prefixes;
  std::size_t largest_piece = 0;
  Bytes bytes_read = 0;  ///< of the key "large"

 private:
  struct Stream final : Reader, Writer {
    Stream(PieceStore& owner, std::shared_ptr<Version> own)
        : store(owner), version(std::move(own)) {}
    Entry entry() const override { return version->entry; }
    Result<void> read(Bytes offset, std::span<std::byte> into) override {
      const std::scoped_lock lock(store.mutex);
      store.largest_piece = std::max(store.largest_piece, into.size());
      if (version->entry.key == "large") store.bytes_read += into.size();
      std::ranges::copy(as_bytes(version->body).subspan(offset, into.size()), into.begin());
      return {};
    }
    Result<void> append(std::string_view bytes) override {
      const std::scoped_lock lock(store.mutex);
      store.largest_piece = std::max(store.largest_piece, bytes.size());
      version->body += bytes;
      return {};
    }
    Result<void> commit(const std::string& attributes) override {
      const std::scoped_lock lock(store.mutex);
      version->entry.attributes = attributes;
      store.objects[version->entry.key] = version;
      return {};
    }

    PieceStore& store;
    std::shared_ptr<Version> version;
  };
};

// Elements: A6
TEST_F(StoreTest, a_custom_store_streams_large_objects_and_lists_by_prefix) {
  const auto pieces = std::make_shared<PieceStore>();
  pieces->objects["theirs"] =
      std::make_shared<PieceStore::Version>(PieceStore::Version{{"theirs", 3}, "old"});
  config_.primary.url.clear();
  config_.primary.store = pieces;
  open();
  std::string large(10 * kMiB, 'x');
  for (std::size_t i = 0; i < large.size(); i += 1000) large[i] = static_cast<char>(i / 1000);
  ASSERT_TRUE(store_->put("large", large));
  for (const char* key : {"a/1", "a/2", "a/3", "b/1"}) ASSERT_TRUE(store_->put(key, ""));
  ASSERT_TRUE(eventually([&] { return settled() && body_in_b("theirs") == "old"; }));
  EXPECT_TRUE(body_in_b("large") == large);

  std::unique_lock lock(pieces->mutex);
  pieces->bytes_read = 0;
  lock.unlock();
  EXPECT_EQ(get("large", {.range = ByteRange{5 * kMiB - 10, 2000}}),
            large.substr(5 * kMiB - 10, 2000));
  const auto report =
      ReplicationManager(*store_).verify("b", {.level = VerifyLevel::listing, .prefix = "a/"});
  EXPECT_EQ(report.value().primary_count, 3U);
  lock.lock();
  EXPECT_LT(pieces->bytes_read, large.size());
  EXPECT_EQ(pieces->largest_piece, kMiB);
  EXPECT_TRUE(pieces->prefixes.contains("a/"));
}

class ItemObjects : public StoreTest {
 protected:
  void open_with_own_target() {
    config_.targets[0].url.clear();
    config_.targets[0].store = own_;
    open();
  }
  std::shared_ptr<MapStore> own_ = std::make_shared<MapStore>("own");
};

// Elements: A6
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

// Elements: A35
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

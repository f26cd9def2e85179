// Tests common accidents, such as an unmounted disk or a directory restored from a backup.
#include <set>

#include "support/store_fixture.h"

namespace godwit {
namespace {

constexpr auto kCopy = fs::copy_options::recursive;

class Mishaps : public StoreTest {
 protected:
  Mishaps() {
    config_.health_check_interval = 1s;
    config_.late_write_window = 1s;
  }
  void close() {
    ASSERT_TRUE(store_->close(0s));
    store_.reset();
  }
};

TEST_F(Mishaps, a_restored_data_dir_is_distrusted_and_every_target_is_compared) {
  open();
  ASSERT_TRUE(store_->pause("b"));
  copy_data_dir_in_use();
  ASSERT_TRUE(store_->put("k", "missed by b"));
  close();
  fs::remove_all(path("data"));
  fs::rename(path("snapshot"), path("data"));
  open();
  resume("b");
  EXPECT_EQ(body_in_b("k"), "missed by b");
}

TEST_F(Mishaps, a_data_dir_that_is_removed_while_in_use_loses_no_write) {
  open();
  ASSERT_TRUE(store_->pause("b"));
  ASSERT_TRUE(store_->put("before", "1"));
  fs::rename(path("data"), path("removed"));
  ASSERT_TRUE(store_->put("after", "2"));
  std::ignore = store_->close(0s);  // the catalogs may miss their directory
  store_.reset();
  open();
  EXPECT_EQ(get("before") + get("after"), "12");
  resume("b");
  EXPECT_EQ(body_in_b("before") + body_in_b("after"), "12");
}

TEST_F(Mishaps, a_process_with_a_copied_data_dir_displaces_the_original) {
  config_.targets.front().url = "file://" + path("a");  // RocksDB admits only one process
  open();
  ASSERT_TRUE(store_->put("k", "1"));
  copy_data_dir_in_use();
  config_.data_dir = path("snapshot");
  const std::unique_ptr<ReplicatedStore> original = std::move(store_);
  open();
  EXPECT_EQ(get("k"), "1");
  ASSERT_TRUE(store_->put("k", "2"));
  EXPECT_FALSE(original->put("k", "3"));
  EXPECT_EQ(get("k"), "2");
  std::ignore = original->close(0s);
}

TEST_F(Mishaps, nothing_is_written_beneath_a_target_that_is_not_mounted) {
  open();
  ASSERT_TRUE(store_->put("k", "1"));
  ASSERT_TRUE(eventually([&] { return body_in_b("k") == "1"; }));
  fs::rename(path("b"), path("b.disk"));
  fs::create_directory(path("b"));
  ASSERT_TRUE(store_->put("k", "2"));
  ASSERT_TRUE(eventually([&] { return status("b").health == Health::unhealthy; }));
  EXPECT_TRUE(fs::is_empty(path("b")));
  fs::remove(path("b"));
  fs::rename(path("b.disk"), path("b"));
  EXPECT_TRUE(eventually([&] { return body_in_b("k") == "2"; })) << diagnostics();
}

TEST_F(Mishaps, a_target_missing_at_startup_is_not_recreated) {
  open();
  ASSERT_TRUE(store_->put("k", "1"));
  ASSERT_TRUE(eventually([&] { return settled(); }));
  close();
  fs::rename(path("b"), path("b.disk"));
  store_ = ReplicatedStore::open(config_).value();
  ASSERT_TRUE(store_->put("k", "2"));
  EXPECT_FALSE(status("b").caught_up);
  EXPECT_FALSE(fs::exists(path("b")));
  fs::rename(path("b.disk"), path("b"));
  EXPECT_TRUE(eventually([&] { return body_in_b("k") == "2"; })) << diagnostics();
}

TEST_F(Mishaps, a_rolled_back_target_is_compared) {
  open();
  ASSERT_TRUE(store_->put("old", "1"));
  ASSERT_TRUE(eventually([&] { return body_in_b("old") == "1"; }));
  fs::copy(path("b"), path("b.copy"), kCopy);
  ASSERT_TRUE(store_->put("old", "2"));
  ASSERT_TRUE(store_->put("new", "1"));
  ASSERT_TRUE(eventually([&] { return body_in_b("new") == "1" && settled(); }));
  store_.reset();
  fs::rename(path("b"), path("b.disk"));
  fs::rename(path("b.copy"), path("b"));
  open();
  EXPECT_TRUE(eventually([&] { return body_in_b("new") == "1" && body_in_b("old") == "2"; }))
      << diagnostics();
}

TEST_F(Mishaps, a_brief_primary_outage_loses_no_write) {
  config_.failover.detection_window = test::kNever;
  open();
  ASSERT_TRUE(store_->put("k", "0"));
  std::atomic<bool> ended = false;
  std::atomic<int> acknowledged = 0;
  std::set<std::string> may_be{"0"};  // the last acknowledged write and later in-doubt writes
  std::thread writer([&] {
    for (int i = 1; !ended; ++i) {
      const auto put = store_->put("k", std::to_string(i));
      if (put) {
        may_be.clear();
        ++acknowledged;
      }
      if (put || put.error().outcome() == Outcome::unknown) may_be.insert(std::to_string(i));
    }
  });
  for (int i = 0; i < 5; ++i) {
    const int before = acknowledged;
    EXPECT_TRUE(eventually([&] { return acknowledged > before; }));
    fs::rename(path("p"), path("p.disk"));
    fs::create_directory(path("p"));
    EXPECT_FALSE(store_->put("barrier", "1", {.timeout = 50ms}));
    EXPECT_TRUE(fs::is_empty(path("p")));
    fs::remove_all(path("p"));
    fs::rename(path("p.disk"), path("p"));
  }
  ended = true;
  writer.join();
  ASSERT_TRUE(eventually([&] { return may_be.contains(get("k")); })) << get("k");
}

}  // namespace
}  // namespace godwit

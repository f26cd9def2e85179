// Tests the loss of one replica in a group of two real S3 regions, a directory and a database.
#include <gtest/gtest.h>
#include <signal.h>

#include <chrono>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <map>
#include <random>
#include <string>
#include <thread>

#include "godwit/replicated_store.h"
#include "http/client.h"
#include "support/eventually.h"
#include "support/make_bucket.h"
#include "support/run_task.h"
#include "world/real/real_world.h"

namespace godwit {
namespace {

using namespace std::chrono_literals;
namespace fs = std::filesystem;

class Regions : public testing::Test {
 protected:
  static constexpr std::size_t kLarge = 40 << 20;

  void SetUp() override {
    ASSERT_NE(std::getenv("GODWIT_TEST_S3_A"), nullptr) << "run with tests/support/with_rgw.sh";
    lab_ = testing::TempDir() + "godwit-regions-" + std::to_string(std::random_device()());
    config_.name = "regions";
    config_.data_dir = lab_ + "/data";
    config_.primary = {.name = "a", .url = bucket("GODWIT_TEST_S3_A"), .region = "a"};
    config_.targets = {{.name = "b", .url = bucket("GODWIT_TEST_S3_B"), .region = "b"},
                       {.name = "disk", .url = "file://" + lab_ + "/disk", .region = "disk"},
                       {.name = "base",
                        .url = "rocksdb://" + lab_ + "/base",
                        .region = "base",
                        .is_read_replica = true}};
    config_.mode = Mode::semi_sync;
    config_.late_write_window = 3s;
    auto opened = ReplicatedStore::open(config_);
    ASSERT_TRUE(opened) << opened.error().to_string();
    store_ = *std::move(opened);
  }
  void TearDown() override {
    store_.reset();
    fs::remove_all(lab_);
  }

  static std::string bucket(const char* endpoint) {
    const std::string url =
        std::string("s3://regions?endpoint=") + std::getenv(endpoint) + "&region=us-east-1";
    RealWorld world;
    const auto client = http::make_client(world);
    const auto made = test::run_task(
        world, test::make_bucket(Context(world), *client, parse_store_url(url, "/").value()));
    EXPECT_TRUE(made) << made.error().to_string();
    (void)test::run_task(world, client->close());
    return url;
  }
  /// Sends a signal to the gateway of region "a". Requests hang while the gateway is stopped.
  static void signal_region(int signal) {
    std::ifstream file(std::string(std::getenv("GODWIT_RGW_DIR")) + "/a/run/rgw.pid");
    pid_t gateway = 0;
    file >> gateway;
    ASSERT_GT(gateway, 1);
    ASSERT_EQ(::kill(gateway, signal), 0);
  }

  void put(const std::string& key, const std::string& body) {
    const auto receipt = store_->put(key, body);
    ASSERT_TRUE(receipt) << receipt.error().to_string();
    truth_[key] = body;
  }
  void remove(const std::string& key) {
    const auto receipt = store_->remove(key);
    ASSERT_TRUE(receipt) << receipt.error().to_string();
    truth_.erase(key);
  }
  [[nodiscard]] bool settled() const {
    const auto status = store_->status();
    return status && status->in_doubt == 0 &&
           std::ranges::all_of(status->targets, &TargetStatus::caught_up);
  }
  /// Reads every key from each region explicitly, and expects the written value.
  void expect_the_same_everywhere() {
    for (const std::string region : {"a", "b", "disk", "base"}) {
      const ReadOptions nearest{.preference = ReadPreference::nearest, .region = region};
      for (const auto& [key, body] : truth_) {
        const auto object = store_->get(key, nearest);
        ASSERT_TRUE(object) << region << " " << key << ": " << object.error().to_string();
        EXPECT_EQ(object->head.from, region) << key;
        EXPECT_TRUE(object->body == body) << region << " " << key;
      }
    }
    std::size_t count = 0;
    ASSERT_TRUE(store_->list({}, [&](const ListEntry& entry) {
      EXPECT_TRUE(truth_.contains(entry.key)) << entry.key;
      return ++count > 0;
    }));
    EXPECT_EQ(count, truth_.size());
  }

  std::string lab_;
  ReplicationConfig config_;
  std::unique_ptr<ReplicatedStore> store_;
  std::map<std::string, std::string> truth_;
};

TEST_F(Regions, a_hung_region_is_replaced_and_catches_up_when_it_returns) {
  for (int i = 0; i < 100; ++i) put("k/" + std::to_string(i), "1");
  put("large", std::string(kLarge, 'x'));
  for (int i = 0; i < 100; i += 5) remove("k/" + std::to_string(i));
  ASSERT_TRUE(test::eventually([&] { return settled(); }));
  expect_the_same_everywhere();

  signal_region(SIGSTOP);
  const auto lost = std::chrono::steady_clock::now();
  const WriteOptions impatient{.timeout = 1s};
  // On a busy machine, the gateway's threads can serve a few more requests after the signal.
  const bool written = test::eventually(
      [&] { return store_->put("first", "1", impatient) && store_->status()->primary == "b"; });
  const std::chrono::duration<double> silence = std::chrono::steady_clock::now() - lost;
  std::printf("from the loss to the first write: %.1f s\n", silence.count());
  if (written) truth_["first"] = "1";
  EXPECT_TRUE(written);
  for (int i = 50; i < 150; ++i) put("k/" + std::to_string(i), "2");
  for (int i = 1; i < 100; i += 10) remove("k/" + std::to_string(i));
  put("large", std::string(kLarge, 'y'));

  signal_region(SIGCONT);
  ASSERT_TRUE(test::eventually([&] { return settled(); }));
  expect_the_same_everywhere();
  EXPECT_EQ(store_->metrics()->failovers, 1U);

  const auto back = store_->move_primary({.to = "a"});
  ASSERT_TRUE(back) << back.error().to_string();
  EXPECT_TRUE(back->at_risk.empty());
  put("k/0", "3");
  ASSERT_TRUE(test::eventually([&] { return settled(); }));
  expect_the_same_everywhere();
}

TEST_F(Regions, a_read_replica_paused_across_a_restart_catches_up) {
  ASSERT_TRUE(store_->pause("base"));
  for (int i = 0; i < 50; ++i) put("p/" + std::to_string(i), "1");
  ASSERT_TRUE(store_->close(test::kHangLimit));
  auto opened = ReplicatedStore::open(config_);
  ASSERT_TRUE(opened) << opened.error().to_string();
  store_ = *std::move(opened);
  ASSERT_TRUE(store_->resume("base"));
  ASSERT_TRUE(test::eventually([&] { return settled(); }));
  const ReadOptions nearest{.preference = ReadPreference::nearest, .region = "base"};
  // The primary serves reads until godwit has scanned the nearest store, so wait for that scan.
  ASSERT_TRUE(test::eventually([&] {
    const auto first = store_->get("p/0", nearest);
    return first && first->head.from == "base";
  }));
  for (int i = 0; i < 50; ++i) {
    const auto object = store_->get("p/" + std::to_string(i), nearest);
    ASSERT_TRUE(object) << object.error().to_string();
    EXPECT_EQ(object->head.from, "base");
  }
}

}  // namespace
}  // namespace godwit

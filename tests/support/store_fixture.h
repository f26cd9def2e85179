#pragma once

#include <gtest/gtest.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <stdexcept>
#include <thread>
#include <tuple>

#include "godwit/replicated_store.h"
#include "support/eventually.h"

namespace godwit {

using namespace std::chrono_literals;
namespace fs = std::filesystem;
using test::eventually;
using test::kHangLimit;

class Lines final : public LogSink {
 public:
  bool wants(LogLevel) const override { return true; }
  void write(LogLevel, std::string_view, std::initializer_list<LogField>) override { ++count; }
  std::atomic<int> count = 0;
};

/// A fixture with a group of three stores: a primary directory, a RocksDB target and a directory
/// target.
class StoreTest : public testing::Test {
 protected:
  StoreTest() {
    const auto* test = testing::UnitTest::GetInstance()->current_test_info();
    root_ = fs::path(testing::TempDir()) /
            ("godwit-api-" + std::to_string(::getpid()) + "-" + std::string(test->name()));
    fs::remove_all(root_);
    config_.name = "g";
    config_.data_dir = path("data");
    config_.region = "here";
    config_.primary = {.name = "p", .url = "file://" + path("p"), .region = "here"};
    config_.targets = {{.name = "a", .url = "rocksdb://" + path("a"), .region = "there"},
                       {.name = "b", .url = "file://" + path("b"), .region = "far"}};
    config_.log = log_;
    // A slow machine must not look like an outage.
    config_.health_check_timeout = kHangLimit;
  }
  ~StoreTest() override {
    if (store_) std::ignore = store_->close(0s);  // the test may have closed the store already
    store_.reset();
    fs::remove_all(root_);
  }
  std::string path(const std::string& name) const { return root_ / name; }
  void open() {
    auto opened = ReplicatedStore::open(config_);
    if (!opened) throw std::runtime_error(opened.error().to_string());
    store_ = *std::move(opened);
    ASSERT_TRUE(eventually([&] { return settled(); })) << diagnostics();
  }
  void reopen() {
    ASSERT_TRUE(store_->close(0s));
    store_.reset();
    open();
  }
  void resume(const std::string& target) {
    ASSERT_TRUE(store_->resume(target));
    ASSERT_TRUE(eventually([&] { return settled(); })) << diagnostics();
  }
  bool settled() {
    const auto status = store_->status().value();
    return std::ranges::all_of(status.targets, [](const TargetStatus& target) {
      return target.state == State::paused ||
             (target.caught_up && target.health == Health::healthy);
    });
  }
  std::string diagnostics() {
    std::string all = to_json(store_->status().value());
    const auto events = store_->events().value();
    for (const Event& event : events) all += "\n" + to_json(event);
    return all;
  }
  TargetStatus status(const std::string& target) {
    const auto all = store_->status().value();
    return *std::ranges::find(all.targets, target, &TargetStatus::name);
  }
  std::string get(const std::string& key, const ReadOptions& options = {}) {
    const auto object = store_->get(key, options);
    return object ? object->body : object.error().to_string();
  }
  /// Returns the body that the store of target "b" holds.
  std::string body_in_b(const std::string& key) const {
    std::ifstream file(path("b/" + key));
    return {std::istreambuf_iterator<char>(file), {}};
  }
  /// Writes directly to target "b", as an external client would.
  void write_externally(const std::string& key, const std::string& body) {
    fs::create_directories(path("b"));
    std::ofstream(path("b/" + key)) << body;
  }
  std::vector<ReviewItem> review(const std::string& store = "") {
    return store_->review({.store = store}).value().items;
  }
  /// Copies the open data_dir to "snapshot", so that the copy looks like the result of a crash.
  void copy_data_dir_in_use() {
    fs::remove(path("data/owner.sock"));  // `fs::copy` rejects sockets
    fs::copy(path("data"), path("snapshot"), fs::copy_options::recursive);
  }
  std::string refusal() {
    const auto refused = ReplicatedStore::open(config_);
    return refused ? "(opened)" : refused.error().to_string();
  }

  fs::path root_;
  std::shared_ptr<Lines> log_ = std::make_shared<Lines>();
  ReplicationConfig config_;
  std::unique_ptr<ReplicatedStore> store_;
};

}  // namespace godwit

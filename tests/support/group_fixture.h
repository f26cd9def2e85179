#pragma once

#include <gtest/gtest.h>

#include "group/group.h"
#include "store/layers/forwarding.h"
#include "store/memory/memory_store.h"
#include "support/run_task.h"
#include "support/sim/sim_engine.h"
#include "support/sim/sim_world.h"

namespace godwit::group {

using namespace std::chrono_literals;

inline const std::vector<std::string> kRegions = {"sgp1", "nyc3", "fra1"};

/// A group without a primary on simulated time. Each store is named after its region.
class GroupFixture : public testing::Test {
 protected:
  GroupFixture() { registry_.add(memory_scheme()); }
  void TearDown() override { close(); }

  /// Opens the store of `region`. Override this to inject faults.
  virtual std::unique_ptr<Store> store_of(const std::string& region) {
    return registry_.open(world_, {.scheme = "memory", .name = region}).value();
  }
  /// Opens the group with `options_`, on a node in the first of `regions`.
  void open(const std::vector<std::string>& regions = kRegions) {
    std::vector<ReplicaStore> stores;
    for (const std::string& region : regions) stores.push_back({region, region, store_of(region)});
    options_.region = regions.front();
    group_ = run(Group::open(context_, engine_, options_, std::move(stores))).value();
  }
  void close() { EXPECT_TRUE(run(group_->close())); }

  template <class T>
  Result<T> run(Task<T> task) {
    return test::run_task(world_, std::move(task));
  }
  void wait(Duration duration) { (void)run(context_.sleep(duration)); }
  Task<Receipt> write(std::string key, std::string body, WriteParams options) {
    MemoryBody bytes(body);
    const transfer::Incoming incoming{.body = &bytes, .size = body.size()};
    co_return co_await group_->put(context_, key, incoming, options);
  }
  void put(const std::string& region, const std::string& key, const std::string& body) {
    const auto written = run(write(key, body, {.region = region}));
    EXPECT_TRUE(written) << written.error().to_string();
  }
  /// Returns the body of `key`, or the error code.
  std::string get(const std::string& key, const ReadOptions& options = {}) {
    const auto got = run(group_->get(context_, key, options));
    if (!got) return std::string(to_string(got.error().code()));
    return run(read_all(*got->object.body, kMiB)).value();
  }
  /// Returns the result of `get` from each of kRegions, such as "1|1|not_found".
  std::string bodies(const std::string& key) {
    std::vector<std::string> all;
    for (const std::string& region : kRegions) all.push_back(get(key, {.from = region}));
    return fmt::to_string(fmt::join(all, "|"));
  }
  Member& member(const std::string& region) { return *group_->replicas().find(region).value(); }
  Store& store(const std::string& region) { return member(region).replica->store(); }
  TargetStatus status(const std::string& region) {
    const GroupStatus all = group_->status();
    return *std::ranges::find(all.targets, region, &TargetStatus::name);
  }

  StoreRegistry registry_;
  SimWorld world_{1};
  Context context_{world_};
  kv::SimEngine engine_{[this] { return world_.random(); }};
  GroupOptions options_{.group = "g", .data_dir = "/data"};
  std::unique_ptr<Group> group_;
};

}  // namespace godwit::group

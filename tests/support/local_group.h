#pragma once

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "primary/local_set.h"
#include "primary/serving/primary_group.h"
#include "support/run_task.h"
#include "support/sim/sim_engine.h"
#include "support/sim/sim_world.h"

namespace godwit::test {

/// A group with a primary whose stores are all in this process, on simulated time. The constructor
/// opens the group, and the destructor closes it.
class LocalGroup {
 public:
  struct NamedStore {
    std::string name;  ///< also the store's region
    std::unique_ptr<Store> store;
  };
  struct Options {
    std::string name;
    std::string data_dir;
    log::GroupOptions group;
  };

  /// The first of `stores` is the configured primary. `world` and `engine` must outlive this
  /// object. Throws if the group does not open.
  LocalGroup(SimWorld& world, kv::Engine& engine, std::vector<NamedStore> stores,
             const Options& options)
      : world_(world), stores_(std::move(stores)), failures_(world, null_log()), events_(world) {
    using std::chrono::seconds;
    std::vector<log::ReplicaSet::Setup> setups;
    for (const auto& [name, store] : stores_) {
      catalogs_.push_back(engine.open(options.data_dir + "/" + name, {}).value());
      const log::MemberOptions member{.replica = {.group = options.name,
                                                  .store = name,
                                                  .region = name,
                                                  .installer = {.late_write_window = seconds(1)}},
                                      .priority = static_cast<int>(setups.size()),
                                      .check_interval = seconds(1),
                                      .check_timeout = seconds(1)};
      setups.push_back({*store, *catalogs_.back(), member});
    }
    const log::PrimaryGroup::SetFactory make_set = [&](auto own) {
      return std::make_unique<log::LocalSet>(world_, own, options.group.stores, failures_);
    };
    group_ = run_task(world_, log::PrimaryGroup::open(context_, std::move(setups), make_set,
                                                      options.group, failures_, events_))
                 .value();
  }
  LocalGroup(LocalGroup&&) = delete;
  ~LocalGroup() { EXPECT_TRUE(run_task(world_, group_->close())); }

  [[nodiscard]] log::PrimaryGroup& group() const { return *group_; }

 private:
  SimWorld& world_;
  const Context context_{world_};
  std::vector<NamedStore> stores_;
  std::vector<std::unique_ptr<kv::Database>> catalogs_;
  FailureLog failures_;
  Events events_;
  std::unique_ptr<log::PrimaryGroup> group_;
};

}  // namespace godwit::test

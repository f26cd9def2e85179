// Contract of Coordinator, tested against the local coordinator, a real etcd at $GODWIT_ETCD, and a
// witness in the real bucket $GODWIT_WITNESS.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>

#include "coordination/etcd_coordinator.h"
#include "coordination/local_coordinator.h"
#include "coordination/witness.h"
#include "http/client.h"
#include "store/s3/s3_store.h"
#include "support/eventually.h"
#include "support/run_task.h"
#include "world/real/real_world.h"
#include "world/signal.h"

namespace godwit {
namespace {

using namespace std::chrono_literals;

class Contract : public testing::TestWithParam<std::string> {
 protected:
  void SetUp() override { restart(); }
  void TearDown() override {
    (void)run(client_->close());
    std::filesystem::remove_all(place_);
  }

  /// Simulates a process restart.
  void restart() {
    coordinator_.reset();
    if (GetParam() == "local") {
      coordinator_ = run(LocalCoordinator::open(context_, place_)).value();
      return;
    }
    const char* const url = std::getenv(is_witness() ? "GODWIT_WITNESS" : "GODWIT_ETCD");
    ASSERT_NE(url, nullptr) << "run with tests/integration/test_servers.py";
    if (is_witness()) {
      StoreSpec spec = parse_store_url(url, "/").value();
      spec.prefix = std::filesystem::path(place_).filename().string() + "/";
      spec.options["conditional_put"] = "strict";
      coordinator_ = make_witness(s3::s3_scheme(*client_).open(world_, spec).value(), group_);
      return;
    }
    coordinator_ =
        make_etcd_coordinator(etcd::Client::make(*client_, {.endpoints = {url}}).value(), place_);
  }
  bool is_witness() const { return GetParam() == "witness"; }
  template <class T>
  Result<T> run(Task<T> task) {
    return test::run_task(world_, std::move(task));
  }
  Result<GroupSnapshot> read() { return run(coordinator_->read(context_, group_)); }
  Task<std::uint64_t> write(std::uint32_t epoch, std::uint64_t revision) {
    const GroupSnapshot next{.state = {.epoch = epoch, .primary = "sgp1", .lease = 7},
                             .revision = revision};
    co_return co_await coordinator_->compare_and_swap(context_, group_, next);
  }
  Task<std::ptrdiff_t> winners_of_swaps_side_by_side(std::uint64_t revision) {
    std::vector<std::optional<Result<std::uint64_t>>> results(8);
    TaskGroup swaps(world_.executor());
    for (std::uint32_t i = 0; i < results.size(); ++i)
      swaps.spawn(test::keep(write(static_cast<std::uint32_t>(10 * revision) + i + 1, revision),
                             results[i]));
    co_await swaps.join();
    co_return std::ranges::count_if(results, [](const auto& each) { return each->has_value(); });
  }
  /// Grants a lease and records it in the group's state, as a primary does.
  LeaseId acquire(std::chrono::seconds ttl) {
    const LeaseId lease = run(coordinator_->grant_lease(context_, ttl)).value();
    const GroupSnapshot next{.state = {.epoch = 1, .primary = "sgp1", .lease = lease}};
    EXPECT_TRUE(run(coordinator_->compare_and_swap(context_, group_, next)));
    return lease;
  }
  bool has_ended(Task<void> call) {
    const auto answer = run(std::move(call));
    return !answer && answer.error().code() == Code::not_found;
  }

  RealWorld world_;
  Context context_{world_};
  std::unique_ptr<http::Client> client_ = http::make_client(world_, {});
  std::string place_ = testing::TempDir() + "godwit-" + std::to_string(world_.random());
  std::string group_ = "backups";
  std::unique_ptr<Coordinator> coordinator_;
};

TEST_P(Contract, starts_with_an_unwritten_group) {
  ASSERT_TRUE(run(write(1, 0)));
  group_ = "backup";
  restart();
  EXPECT_EQ(read().value(), GroupSnapshot());
}

TEST_P(Contract, swaps_only_an_unchanged_value) {
  EXPECT_EQ(run(write(1, 0)).value(), 1U);
  EXPECT_EQ(run(write(2, 0)).error().code(), Code::precondition_failed);
  EXPECT_EQ(read()->state.epoch, 1U);
  EXPECT_EQ(run(write(2, 1)).value(), 2U);
  EXPECT_EQ(run(write(1, 2)).error().code(), Code::invalid_argument) << "an epoch never decreases";
  restart();
  const GroupSnapshot last{.state = {.epoch = 2, .primary = "sgp1", .lease = 7}, .revision = 2};
  EXPECT_EQ(read().value(), last);
}

TEST_P(Contract, lets_one_of_many_swaps_win) {
  for (std::uint64_t revision = 0; revision < 10; ++revision) {
    EXPECT_EQ(run(winners_of_swaps_side_by_side(revision)).value(), 1);
    EXPECT_EQ(read()->revision, revision + 1);
  }
}

TEST_P(Contract, rejects_names_that_could_escape_the_directory) {
  for (const char* name : {"", "../x", "a/b", "A"}) {
    group_ = name;
    EXPECT_EQ(read().error().code(), Code::invalid_argument) << name;
  }
}

TEST_P(Contract, a_lease_lasts_while_it_is_renewed) {
  if (is_witness()) GTEST_SKIP() << "a witness has only one lease; see witness_test.cc";
  const LeaseId kept = run(coordinator_->grant_lease(context_, 3s)).value();
  const LeaseId left = run(coordinator_->grant_lease(context_, 3s)).value();
  ASSERT_TRUE(test::eventually(world_, [&] {
    EXPECT_TRUE(run(coordinator_->renew_lease(context_, kept)));
    return has_ended(coordinator_->check_lease(context_, left));
  }));
  EXPECT_TRUE(has_ended(coordinator_->renew_lease(context_, left)));
  EXPECT_TRUE(run(coordinator_->check_lease(context_, kept)));
}

TEST_P(Contract, the_lease_of_a_dead_process_ends) {
  const LeaseId lease = acquire(2s);
  restart();
  ASSERT_TRUE(test::eventually(
      world_, [&] { return has_ended(coordinator_->check_lease(context_, lease)); }));
  EXPECT_TRUE(has_ended(coordinator_->renew_lease(context_, lease)));
}

TEST_P(Contract, a_revoked_lease_cannot_be_renewed) {
  const LeaseId lease = acquire(60s);
  EXPECT_TRUE(run(coordinator_->renew_lease(context_, lease)));
  EXPECT_TRUE(run(coordinator_->revoke_lease(context_, lease)));
  EXPECT_TRUE(has_ended(coordinator_->renew_lease(context_, lease)));
  EXPECT_TRUE(has_ended(coordinator_->check_lease(context_, lease)));
  EXPECT_TRUE(has_ended(coordinator_->revoke_lease(context_, lease)));
}

INSTANTIATE_TEST_SUITE_P(Coordinators, Contract, testing::Values("local", "etcd", "witness"),
                         [](const auto& each) { return each.param; });

}  // namespace
}  // namespace godwit

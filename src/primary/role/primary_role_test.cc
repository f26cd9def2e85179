#include "primary/role/primary_role.h"

#include <gtest/gtest.h>

#include "support/run_task.h"
#include "support/sim/sim_world.h"

namespace godwit::primary {
namespace {

/// A coordinator that applies every swap, and loses every response to a swap.
class LossyCoordinator final : public Coordinator {
 public:
  Task<GroupSnapshot> read(const Context& /*context*/, const std::string& /*group*/) override {
    co_return stored_;
  }
  Task<std::uint64_t> compare_and_swap(const Context& /*context*/, const std::string& /*group*/,
                                       const GroupSnapshot& next) override {
    stored_ = {.state = next.state, .revision = stored_.revision + 1};
    co_return fail(Error(Code::timed_out, "no response").with(Outcome::unknown));
  }
  Task<LeaseId> grant_lease(const Context& /*context*/, std::chrono::seconds /*ttl*/) override {
    co_return 1;
  }
  Task<void> renew_lease(const Context& /*context*/, LeaseId /*lease*/) override { return close(); }
  Task<void> check_lease(const Context& /*context*/, LeaseId /*lease*/) override { return close(); }
  Task<void> revoke_lease(const Context& /*context*/, LeaseId /*lease*/) override {
    return close();
  }
  Task<void> close() override { co_return Result<void>(); }

 private:
  GroupSnapshot stored_;
};

TEST(PrimaryRole, is_verified_by_a_swap_whose_response_was_lost) {
  SimWorld world{1};
  const Context context{world};
  LossyCoordinator coordinator;
  PrimaryRole role(world, coordinator,
                   {.group = "g", .initial_primary = "a", .stores = {"a"}, .is_shared = true});
  ASSERT_FALSE(role.is_verified());
  ASSERT_TRUE(test::run_task(world, role.sync(context)));
  EXPECT_TRUE(role.is_verified());
}

TEST(PrimaryRole, rejects_a_malformed_state_and_ignores_an_older_state) {
  SimWorld world{1};
  LossyCoordinator coordinator;
  PrimaryRole role(world, coordinator, {.group = "g", .initial_primary = "a", .stores = {"a"}});
  EXPECT_TRUE(role.learn({.epoch = 2, .primary = "a"}));
  EXPECT_TRUE(role.learn({.epoch = 1, .primary = "a"}));
  EXPECT_FALSE(role.learn({.epoch = UINT32_MAX, .primary = "a"}));
  EXPECT_FALSE(role.learn({.epoch = 3, .primary = "a", .members = {{"b"}, {"a"}}}));
  EXPECT_FALSE(role.learn({.epoch = 3, .primary = "a", .members = {{"a"}, {"a"}}}));
  EXPECT_EQ(role.epoch(), 2U);
}

TEST(PrimaryRole, a_primary_that_a_received_state_omits_may_become_in_sync) {
  SimWorld world{1};
  const Context context{world};
  LossyCoordinator coordinator;
  PrimaryRole role(world, coordinator, {.group = "g", .initial_primary = "a", .stores = {"a"}});
  ASSERT_TRUE(role.learn({.epoch = 2, .primary = "a"}));
  const PrimaryRole::Edit admit = [](GroupState& state) -> Result<void> {
    state.edit("a").standing = Standing::in_sync;
    return {};
  };
  EXPECT_TRUE(test::run_task(world, role.change(context, admit)));
}

}  // namespace
}  // namespace godwit::primary

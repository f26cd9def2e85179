#include "coordination/witness.h"

#include <gtest/gtest.h>

#include <functional>
#include <utility>

#include "store/layers/forwarding.h"
#include "store/memory/memory_store.h"
#include "support/run_task.h"
#include "support/sim/sim_world.h"

namespace godwit {
namespace {

using namespace std::chrono_literals;

/// One node's view of the bucket.
class WitnessLink final : public ForwardingStore {
 public:
  using ForwardingStore::ForwardingStore;

  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    ++puts;
    if (const auto other = std::exchange(before_next_put, nullptr)) {
      EXPECT_TRUE(co_await other());
    }
    const std::optional<Error> error = std::exchange(next_error, std::nullopt);
    if (error && error->outcome() == Outcome::not_applied) co_return fail(Error(*error));
    const PutOptions sent = ignores_conditions ? PutOptions() : options;
    Result<PutResult> written = co_await inner().put(context, key, upload, sent);
    if (error) co_return fail(Error(*error));
    co_return written;
  }

  std::function<Task<void>()> before_next_put;
  std::optional<Error> next_error;  ///< the put takes effect unless the outcome is not_applied
  bool ignores_conditions = false;
  int puts = 0;
};

class WitnessTest : public testing::Test {
 protected:
  std::unique_ptr<Store> open_bucket() {
    return scheme_.open(world_, {.scheme = "memory", .name = "witness"}).value();
  }
  std::unique_ptr<Coordinator> open_node(WitnessLink*& link) {
    auto store = std::make_unique<WitnessLink>(open_bucket());
    link = store.get();
    return make_witness(std::move(store), group_);
  }
  template <class T>
  Result<T> run(Task<T> task) {
    return test::run_task(world_, std::move(task));
  }
  void wait(Duration time) { ASSERT_TRUE(run(context_.sleep(time))); }
  Result<GroupSnapshot> read(Coordinator& node) { return run(node.read(context_, group_)); }
  Result<std::uint64_t> write(Coordinator& node, std::uint32_t epoch, std::uint64_t revision) {
    const GroupSnapshot next{.state = {.epoch = epoch, .primary = "a", .lease = lease_},
                             .revision = revision};
    return run(node.compare_and_swap(context_, group_, next));
  }
  void acquire() {
    lease_ = run(primary_->grant_lease(context_, 3s)).value();
    ASSERT_TRUE(write(*primary_, 1, 0));
  }
  Result<void> renew() { return run(primary_->renew_lease(context_, lease_)); }
  Result<void> check() { return run(target_->check_lease(context_, lease_)); }
  static bool has_ended(const Result<void>& result) {
    return !result && result.error().code() == Code::not_found;
  }

  SimWorld world_{1};
  Context context_{world_};
  SchemeInfo scheme_ = memory_scheme();
  const std::string group_ = "main";
  const std::string key_ = "main.state";
  WitnessLink* primary_link_ = nullptr;
  WitnessLink* target_link_ = nullptr;
  std::unique_ptr<Coordinator> primary_ = open_node(primary_link_);
  std::unique_ptr<Coordinator> target_ = open_node(target_link_);
  LeaseId lease_ = 0;
};

TEST_F(WitnessTest, a_lease_expires_only_after_another_node_has_seen_it_unchanged_for_its_period) {
  acquire();
  wait(1h);
  EXPECT_TRUE(run(primary_->check_lease(context_, lease_)));
  EXPECT_TRUE(check()) << "the target cannot know how old the renewal is";
  wait(2s);
  EXPECT_TRUE(renew());
  wait(2s);
  EXPECT_TRUE(check());
  wait(2999ms);
  EXPECT_TRUE(check());
  wait(1ms);
  EXPECT_TRUE(has_ended(check()));
  EXPECT_TRUE(has_ended(renew()));
}

TEST_F(WitnessTest, another_node_waits_for_the_period_of_the_last_renewal) {
  acquire();
  ASSERT_TRUE(run(primary_->renew_lease_for(context_, lease_, 12s)));
  EXPECT_TRUE(check());
  const std::vector keys{key_};
  ASSERT_TRUE(run(open_bucket()->remove(context_, keys)));
  ASSERT_TRUE(write(*target_, 1, 0)) << "the restored object keeps the period";
  EXPECT_TRUE(check());
  wait(11s);
  EXPECT_TRUE(check());
  wait(1s);
  EXPECT_TRUE(has_ended(check()));
}

TEST_F(WitnessTest, a_change_of_the_state_neither_renews_nor_revives_the_lease) {
  acquire();
  EXPECT_TRUE(check());
  wait(3s);
  EXPECT_TRUE(write(*target_, 1, 1));
  EXPECT_TRUE(has_ended(check()));
  EXPECT_TRUE(write(*primary_, 1, 2));
  EXPECT_TRUE(has_ended(renew()));
}

TEST_F(WitnessTest, a_renewal_that_overtakes_the_expiry_keeps_the_lease) {
  acquire();
  EXPECT_TRUE(check());
  wait(3s);
  target_link_->before_next_put = [this] { return primary_->renew_lease(context_, lease_); };
  EXPECT_TRUE(check());
  EXPECT_FALSE(target_link_->before_next_put);
  EXPECT_TRUE(renew());
}

TEST_F(WitnessTest, an_expiry_that_overtakes_the_renewal_ends_the_lease) {
  acquire();
  EXPECT_TRUE(check());
  wait(3s);
  primary_link_->before_next_put = [this]() -> Task<void> {
    EXPECT_TRUE(has_ended(co_await target_->check_lease(context_, lease_)));
    co_return Result<void>();
  };
  EXPECT_TRUE(has_ended(renew()));
}

TEST_F(WitnessTest, a_renewal_costs_one_put_and_does_not_disturb_a_change_of_the_state) {
  acquire();
  const std::uint64_t revision = read(*target_)->revision;
  primary_link_->puts = 0;
  EXPECT_TRUE(renew());
  EXPECT_EQ(primary_link_->puts, 1);
  EXPECT_TRUE(write(*target_, 2, revision));
  EXPECT_EQ(write(*primary_, 3, revision).error().code(), Code::precondition_failed);
}

TEST_F(WitnessTest, reports_whether_a_failed_change_may_have_taken_effect) {
  acquire();
  primary_link_->next_error = Error(Code::unavailable, "refused").with(Outcome::not_applied);
  EXPECT_EQ(write(*primary_, 2, 1).error().outcome(), Outcome::not_applied);
  primary_link_->next_error = Error(Code::timed_out, "no response").with(Outcome::unknown);
  EXPECT_EQ(write(*primary_, 2, 1).error().outcome(), Outcome::unknown);
  EXPECT_TRUE(renew());
  EXPECT_EQ(read(*target_)->state.epoch, 2U);
}

TEST_F(WitnessTest, repeats_a_put_after_a_broken_connection_and_applies_it_once) {
  acquire();
  primary_link_->next_error = Error(Code::unavailable, "reset").with(Outcome::unknown);
  EXPECT_EQ(write(*primary_, 2, 1).value(), 2U);
  EXPECT_EQ(read(*target_)->revision, 2U);
}

TEST_F(WitnessTest, a_missing_bucket_is_not_the_end_of_the_lease) {
  acquire();
  primary_link_->next_error = Error(Code::not_found, "NoSuchBucket").with(Outcome::not_applied);
  EXPECT_EQ(renew().error().code(), Code::unavailable);
}

TEST_F(WitnessTest, refuses_a_store_that_ignores_conditions) {
  primary_link_->ignores_conditions = true;
  EXPECT_EQ(read(*primary_).error().code(), Code::unsupported);
  EXPECT_EQ(write(*primary_, 1, 0).error().code(), Code::unsupported);
  EXPECT_EQ(read(*target_).value(), GroupSnapshot());
}

TEST_F(WitnessTest, deleting_the_object_does_not_shorten_the_lease) {
  acquire();
  const std::vector keys{key_};
  ASSERT_TRUE(run(open_bucket()->remove(context_, keys)));
  EXPECT_EQ(check().error().code(), Code::unavailable);
  EXPECT_EQ(read(*target_).value(), GroupSnapshot());
  ASSERT_TRUE(write(*target_, 1, 0));
  EXPECT_TRUE(check());
  wait(3s);
  EXPECT_TRUE(has_ended(check()));
}

TEST_F(WitnessTest, never_overwrites_a_damaged_object) {
  acquire();
  MemoryBody body(std::string("junk"));
  ASSERT_TRUE(run(open_bucket()->put(context_, key_, {&body, 4}, {})));
  EXPECT_EQ(renew().error().code(), Code::corrupted);
  EXPECT_EQ(check().error().code(), Code::corrupted);
  EXPECT_EQ(write(*target_, 1, 0).error().code(), Code::corrupted);
  EXPECT_EQ(read(*primary_).error().code(), Code::corrupted);
}

}  // namespace
}  // namespace godwit

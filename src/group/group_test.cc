#include "group/group.h"

#include <gtest/gtest.h>

#include "kv/sim_engine.h"
#include "replica/archive.h"
#include "store/layers/forwarding.h"
#include "store/memory/memory_store.h"
#include "support/run_task.h"
#include "world/sim/sim_world.h"

namespace godwit::group {
namespace {

const std::vector<std::string> kRegions = {"sgp1", "nyc3", "fra1"};

/// Rejects puts of the key "locked" while `locked` is set. The marker and "hot" are slow to read.
class LockedStore final : public ForwardingStore {
 public:
  LockedStore(std::unique_ptr<Store> inner, const bool& locked)
      : ForwardingStore(std::move(inner)), locked_(locked) {}
  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    if (locked_ && key == "locked") co_return fail(Code::permission_denied, "it is locked");
    co_return co_await inner().put(context, key, upload, options);
  }
  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    const bool is_slow = key == "hot" || key == ".godwit/group";
    if (is_slow) GODWIT_CO_CHECK(co_await context.sleep(std::chrono::milliseconds(20)));
    co_return co_await inner().get(context, key, options);
  }

 private:
  const bool& locked_;
};

class GroupTest : public testing::Test {
 protected:
  GroupTest() { registry_.add(memory_scheme()); }
  void open(const std::vector<std::string>& regions = kRegions) {
    std::vector<ReplicaStore> stores;
    for (const std::string& region : regions) {
      auto store = registry_.open(world_, {.scheme = "memory", .name = region}).value();
      if (region == "fra1") store = std::make_unique<LockedStore>(std::move(store), locked_);
      stores.push_back({region, region, std::move(store)});
    }
    GroupOptions options{.group = "g",
                         .region = "sgp1",
                         .data_dir = "/data",
                         .alerts = {.lag = {}, .queue = 10},
                         .archive_retention = std::chrono::minutes(30)};
    group_ = test::run_task(world_,
                            Group::open(context_, engine_, std::move(options), std::move(stores)))
                 .value();
  }
  Receipt put(const std::string& region, const std::string& key, const std::string& body) {
    MemoryBody bytes(body);
    const transfer::Incoming incoming{.body = &bytes, .size = body.size()};
    return test::run_task(world_, group_->put(context_, key, incoming, {.region = region})).value();
  }
  void wait(Duration duration) { (void)test::run_task(world_, context_.sleep(duration)); }
  Task<std::string> read(const std::string& key, const ReadOptions& options) {
    auto got = co_await group_->get(context_, key, options);
    if (!got) co_return std::string(to_string(got.error().code()));
    co_return co_await read_all(*got->object.body, kMiB);
  }
  std::size_t count(EventType type, const std::string& store) {
    const std::vector<Event> events = group_->events().recent();
    return static_cast<std::size_t>(std::ranges::count_if(
        events, [&](const Event& event) { return event.type == type && event.target == store; }));
  }
  /// Returns each region's body of `key`, such as "1|1|not_found".
  std::string shown(const std::string& key) {
    std::string all;
    for (const std::string& region : kRegions) {
      const ReadOptions options{.from = region};
      if (!all.empty()) all += '|';
      all += test::run_task(world_, read(key, options)).value();
    }
    return all;
  }

  Task<ScanReport> scan() { co_return co_await group_->scan(context_); }
  asio::awaitable<void> write_soon(std::string key) {
    (void)co_await context_.sleep(std::chrono::milliseconds(10));
    MemoryBody bytes("of others");
    const transfer::Incoming incoming{.body = &bytes, .size = 9};
    const WriteOptions there{.region = "fra1"};
    (void)co_await group_->put(context_, key, incoming, there);
  }
  Task<Receipt> put_if_absent_while_others_write(std::string key) {
    TaskGroup others(world_.executor());
    others.spawn(write_soon(key));
    MemoryBody bytes("2");
    const transfer::Incoming incoming{.body = &bytes, .size = 1};
    const WriteOptions if_absent{.expected = Expected{}, .region = "sgp1"};
    auto written = co_await group_->put(context_, key, incoming, if_absent);
    co_await others.join();
    co_return written;
  }

  bool locked_ = false;
  StoreRegistry registry_;
  SimWorld world_{1};
  Context context_{world_};
  kv::SimEngine engine_{[this] { return world_.random(); }};
  std::unique_ptr<Group> group_;
};

TEST_F(GroupTest, writes_in_each_region_reach_all_regions) {
  open();
  (void)put("sgp1", "a", "1");
  (void)put("nyc3", "b", "2");
  (void)put("fra1", "c", "3");
  wait(std::chrono::seconds(1));
  EXPECT_EQ(shown("a"), "1|1|1");
  EXPECT_EQ(shown("b"), "2|2|2");
  EXPECT_EQ(shown("c"), "3|3|3");
  EXPECT_TRUE(test::run_task(world_, group_->close()));
}

TEST_F(GroupTest, a_store_is_not_caught_up_before_its_first_check) {
  open();
  EXPECT_FALSE(group_->status().targets.back().caught_up);
  wait(std::chrono::seconds(1));
  EXPECT_TRUE(group_->status().targets.back().caught_up);
  EXPECT_TRUE(test::run_task(world_, group_->close()));
}

TEST_F(GroupTest, a_rejected_key_becomes_a_dead_letter_and_blocks_no_other_key) {
  open();
  locked_ = true;
  (void)put("sgp1", "locked", "1");
  (void)put("sgp1", "free", "1");
  wait(std::chrono::seconds(5));
  EXPECT_EQ(shown("free"), "1|1|1");
  EXPECT_EQ(shown("locked"), "1|1|not_found");
  const TargetStatus behind = group_->status().targets.back();
  EXPECT_FALSE(behind.caught_up);
  EXPECT_NE(behind.last_error.find("it is locked"), std::string::npos) << behind.last_error;
  locked_ = false;
  wait(std::chrono::seconds(5));
  EXPECT_EQ(shown("locked"), "1|1|1");
  EXPECT_TRUE(group_->status().targets.back().caught_up);
  EXPECT_TRUE(test::run_task(world_, group_->close()));
}

TEST_F(GroupTest, a_key_that_is_written_while_it_is_copied_is_up_to_date_soon_after) {
  open();
  for (int i = 1; i <= 100; ++i) {
    (void)put("fra1", "hot", std::to_string(i));
    wait(std::chrono::milliseconds(7));
  }
  wait(std::chrono::seconds(10));
  EXPECT_EQ(shown("hot"), "100|100|100");
  EXPECT_TRUE(test::run_task(world_, group_->close()));
}

TEST_F(GroupTest, a_dead_letter_survives_a_change_of_its_peers_id) {
  open();
  locked_ = true;
  (void)put("sgp1", "locked", "1");
  (void)put("sgp1", "free", "1");
  wait(std::chrono::seconds(5));
  replica::Replica& renewed = *group_->replicas().members().front()->replica;
  EXPECT_TRUE(test::run_task(world_, renewed.trust().renew(replica::Outdated::maybe)));
  renewed.report_failure();
  wait(std::chrono::seconds(5));
  locked_ = false;
  wait(std::chrono::seconds(5));
  EXPECT_EQ(shown("locked"), "1|1|1");
  EXPECT_TRUE(test::run_task(world_, group_->close()));
}

TEST_F(GroupTest, a_feed_is_not_complete_while_a_rewritten_key_is_missing) {
  open();
  locked_ = true;
  ASSERT_TRUE(test::run_task(world_, group_->pause("fra1")));
  (void)put("sgp1", "locked", "1");
  (void)put("sgp1", "free", "1");
  wait(std::chrono::seconds(1));
  const replica::Replica& sgp1 = *group_->replicas().find("sgp1").value()->replica;
  const catalog::FeedPosition end = sgp1.self().last;
  (void)put("sgp1", "locked", "2");
  ASSERT_TRUE(test::run_task(world_, group_->resume("fra1")));
  wait(std::chrono::seconds(5));
  const Member& fra1 = *group_->replicas().find("fra1").value();
  ASSERT_GE(catalog::position_of(fra1.replica->self().read_from, sgp1.self().id), end);
  EXPECT_FALSE(group_->replicas().follower(fra1, sgp1).has_all_up_to(end));
  locked_ = false;
  wait(std::chrono::minutes(1));
  EXPECT_TRUE(group_->replicas().follower(fra1, sgp1).has_all_up_to(end));
  EXPECT_TRUE(test::run_task(world_, group_->close()));
}

TEST_F(GroupTest, a_lost_object_is_not_absent_for_a_conditional_write) {
  open();
  (void)put("sgp1", "a", "1");
  wait(std::chrono::seconds(1));
  Store& emptied = group_->replicas().members().front()->replica->store();
  EXPECT_TRUE(test::run_task(world_, remove_one(context_, emptied, "a")));
  MemoryBody bytes("2");
  const transfer::Incoming incoming{.body = &bytes, .size = 1};
  const WriteOptions if_absent{.expected = Expected{}, .region = "sgp1"};
  const auto written = test::run_task(world_, group_->put(context_, "a", incoming, if_absent));
  ASSERT_FALSE(written);
  EXPECT_EQ(written.error().code(), Code::precondition_failed);
  EXPECT_EQ(shown("a"), "1|1|1");
  EXPECT_TRUE(test::run_task(world_, group_->close()));
}

TEST_F(GroupTest, a_write_that_times_out_waiting_for_a_store_repair_has_no_effect) {
  open();
  EXPECT_TRUE(test::run_task(world_, group_->pause("nyc3")));  // only fra1 gets the write
  (void)put("fra1", "hot", "1");
  wait(std::chrono::seconds(1));
  Store& emptied = group_->replicas().members().front()->replica->store();
  EXPECT_TRUE(test::run_task(world_, remove_one(context_, emptied, "hot")));
  const auto written = test::run_task(world_, put_if_absent_while_others_write("hot"));
  ASSERT_FALSE(written);
  EXPECT_EQ(written.error().outcome(), Outcome::not_applied);
  EXPECT_TRUE(test::run_task(world_, group_->close()));
}

TEST_F(GroupTest, a_lost_object_replaced_elsewhere_is_not_treated_as_deleted) {
  open();
  (void)put("sgp1", "a", "1");
  wait(std::chrono::seconds(1));
  EXPECT_TRUE(test::run_task(world_, group_->pause("fra1")));
  (void)put("sgp1", "a", "2");
  wait(std::chrono::seconds(1));
  Store& emptied = group_->replicas().members().back()->replica->store();
  EXPECT_TRUE(test::run_task(world_, remove_one(context_, emptied, "a")));
  EXPECT_EQ(shown("a"), "2|2|2");
  EXPECT_TRUE(test::run_task(world_, group_->close()));
}

TEST_F(GroupTest, a_rolled_back_store_gets_the_versions_that_replaced_its_own) {
  open();
  Store& store = group_->replicas().members().back()->replica->store();
  (void)put("sgp1", "a", "1");
  wait(std::chrono::seconds(1));
  const ObjectInfo old = test::run_task(world_, store.head(context_, "a")).value();
  (void)put("sgp1", "a", "2");
  wait(std::chrono::seconds(1));
  EXPECT_TRUE(test::run_task(world_, group_->pause("fra1")));
  (void)put("sgp1", "a", "3");
  wait(std::chrono::seconds(1));
  MemoryBody bytes("1");
  const Upload upload{.body = &bytes, .size = 1};
  const PutOptions as_it_was{.metadata = old.metadata};
  EXPECT_TRUE(test::run_task(world_, store.put(context_, "a", upload, as_it_was)));
  EXPECT_TRUE(test::run_task(world_, group_->resume("fra1")));
  wait(std::chrono::seconds(5));
  EXPECT_TRUE(group_->status().targets.back().caught_up);
  EXPECT_EQ(shown("a"), "3|3|3");
  EXPECT_TRUE(test::run_task(world_, group_->close()));
}

TEST_F(GroupTest, a_pause_lasts_until_it_is_ended) {
  open();
  EXPECT_TRUE(test::run_task(world_, group_->pause("fra1")));
  EXPECT_TRUE(test::run_task(world_, group_->close()));
  open();
  (void)put("sgp1", "a", "1");
  wait(std::chrono::seconds(5));
  EXPECT_EQ(shown("a"), "1|1|not_found");
  EXPECT_TRUE(test::run_task(world_, group_->resume("fra1")));
  wait(std::chrono::seconds(5));
  EXPECT_EQ(shown("a"), "1|1|1");
  EXPECT_TRUE(test::run_task(world_, group_->close()));
}

TEST_F(GroupTest, events_report_excessive_lag_and_a_long_queue) {
  open();
  locked_ = true;
  (void)put("sgp1", "locked", "1");
  wait(std::chrono::seconds(20));
  EXPECT_EQ(count(EventType::lag_exceeded, "fra1"), 1U);
  EXPECT_EQ(count(EventType::lag_exceeded, "nyc3"), 0U);
  for (int i = 0; i < 12; ++i) (void)put("sgp1", "k" + std::to_string(i), "1");
  wait(std::chrono::seconds(5));
  EXPECT_EQ(count(EventType::queue_exceeded, "fra1"), 1U);
  EXPECT_TRUE(test::run_task(world_, group_->close()));
}

TEST_F(GroupTest, a_losing_version_is_kept_for_the_retention_period) {
  open();
  EXPECT_TRUE(test::run_task(world_, group_->pause("fra1")));
  (void)put("sgp1", "a", "1");
  (void)put("fra1", "a", "2");
  EXPECT_TRUE(test::run_task(world_, group_->resume("fra1")));
  const auto kept = [this] {
    Store& sgp1 = group_->replicas().find("sgp1").value()->replica->store();
    return test::run_task(world_, replica::archived_names(context_, sgp1))->size();
  };
  wait(std::chrono::seconds(5));
  EXPECT_EQ(kept(), 1U);
  wait(std::chrono::hours(2));
  EXPECT_EQ(kept(), 0U);
  EXPECT_TRUE(test::run_task(world_, group_->close()));
}

TEST_F(GroupTest, an_event_reports_that_expiry_deletes_were_reverted) {
  open();
  (void)put("sgp1", "a", "1");
  wait(std::chrono::seconds(1));
  EXPECT_TRUE(test::run_task(
      world_, remove_one(context_, group_->replicas().members().back()->replica->store(), "a")));
  (void)test::run_task(world_, scan());
  wait(std::chrono::seconds(5));
  EXPECT_EQ(shown("a"), "1|1|1");
  EXPECT_EQ(count(EventType::removals_undone, "fra1"), 1U);
  EXPECT_TRUE(test::run_task(world_, group_->close()));
}

TEST_F(GroupTest, a_rejoining_store_resurrects_no_deleted_object) {
  open();
  (void)put("sgp1", "a", "1");
  (void)put("sgp1", "b", "1");
  wait(std::chrono::seconds(5));
  EXPECT_TRUE(test::run_task(world_, group_->close()));
  open({"sgp1", "nyc3"});
  EXPECT_TRUE(test::run_task(world_, group_->remove(context_, "a", {})));
  (void)put("nyc3", "b", "2");
  wait(std::chrono::minutes(1));
  EXPECT_TRUE(test::run_task(world_, group_->close()));
  open();
  wait(std::chrono::seconds(5));
  EXPECT_EQ(shown("a"), "not_found|not_found|not_found");
  EXPECT_EQ(shown("b"), "2|2|2");
  EXPECT_TRUE(test::run_task(world_, group_->close()));
}

}  // namespace
}  // namespace godwit::group

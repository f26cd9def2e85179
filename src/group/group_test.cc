#include "group/group.h"

#include "replica/state/archive.h"
#include "support/group_fixture.h"

namespace godwit::group {
namespace {

/// Rejects puts of the key "locked" while `locked` is set. Reads ".godwit/group" and "hot" slowly.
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
    if (is_slow) GODWIT_CO_CHECK(co_await context.sleep(20ms));
    co_return co_await inner().get(context, key, options);
  }

 private:
  const bool& locked_;
};

class GroupTest : public GroupFixture {
 protected:
  void SetUp() override {
    options_.alerts = {.lag = {}, .queue = 10};
    options_.archive_retention = 30min;
    open();
  }
  std::unique_ptr<Store> store_of(const std::string& region) override {
    auto inner = GroupFixture::store_of(region);
    if (region != "fra1") return inner;
    return std::make_unique<LockedStore>(std::move(inner), locked_);
  }

  std::size_t count(EventType type, const std::string& store) {
    const std::vector<Event> events = group_->events().recent();
    return static_cast<std::size_t>(std::ranges::count_if(
        events, [&](const Event& event) { return event.type == type && event.target == store; }));
  }
  Task<ScanReport> scan() { co_return co_await group_->scan(context_); }
  asio::awaitable<void> write_soon(std::string key) {
    (void)co_await context_.sleep(10ms);
    const WriteParams at_fra1{.region = "fra1"};
    (void)co_await write(key, "concurrent", at_fra1);
  }
  Task<Receipt> put_if_absent_while_others_write(std::string key) {
    TaskGroup others(world_.executor());
    others.spawn(write_soon(key));
    const WriteParams if_absent{.expected = Expected{}, .region = "sgp1"};
    auto written = co_await write(key, "2", if_absent);
    co_await others.join();
    co_return written;
  }

  bool locked_ = false;
};

TEST_F(GroupTest, writes_in_each_region_reach_all_regions) {
  put("sgp1", "a", "1");
  put("nyc3", "b", "2");
  put("fra1", "c", "3");
  wait(1s);
  EXPECT_EQ(bodies("a"), "1|1|1");
  EXPECT_EQ(bodies("b"), "2|2|2");
  EXPECT_EQ(bodies("c"), "3|3|3");
}

TEST_F(GroupTest, a_store_is_not_caught_up_before_its_first_check) {
  EXPECT_FALSE(status("fra1").caught_up);
  wait(1s);
  EXPECT_TRUE(status("fra1").caught_up);
}

TEST_F(GroupTest, a_rejected_key_becomes_a_dead_letter_and_blocks_no_other_key) {
  locked_ = true;
  put("sgp1", "locked", "1");
  put("sgp1", "free", "1");
  wait(5s);
  EXPECT_EQ(bodies("free"), "1|1|1");
  EXPECT_EQ(bodies("locked"), "1|1|not_found");
  const TargetStatus lagging = status("fra1");
  EXPECT_FALSE(lagging.caught_up);
  EXPECT_NE(lagging.last_error.find("it is locked"), std::string::npos) << lagging.last_error;
  locked_ = false;
  wait(5s);
  EXPECT_EQ(bodies("locked"), "1|1|1");
  EXPECT_TRUE(status("fra1").caught_up);
}

TEST_F(GroupTest, a_key_that_is_written_while_it_is_copied_is_up_to_date_soon_after) {
  for (int i = 1; i <= 100; ++i) {
    put("fra1", "hot", std::to_string(i));
    wait(7ms);
  }
  wait(10s);
  EXPECT_EQ(bodies("hot"), "100|100|100");
}

TEST_F(GroupTest, a_dead_letter_survives_a_change_of_its_peers_id) {
  locked_ = true;
  put("sgp1", "locked", "1");
  put("sgp1", "free", "1");
  wait(5s);
  replica::Replica& renewed = *member("sgp1").replica;
  EXPECT_TRUE(run(renewed.trust().renew(replica::Outdated::maybe)));
  renewed.report_failure();
  wait(5s);
  locked_ = false;
  wait(5s);
  EXPECT_EQ(bodies("locked"), "1|1|1");
}

TEST_F(GroupTest, a_feed_is_not_complete_while_a_rewritten_key_is_missing) {
  locked_ = true;
  ASSERT_TRUE(run(group_->pause("fra1")));
  put("sgp1", "locked", "1");
  put("sgp1", "free", "1");
  wait(1s);
  const replica::Replica& sgp1 = *member("sgp1").replica;
  const catalog::FeedPosition end = sgp1.self().last;
  put("sgp1", "locked", "2");
  ASSERT_TRUE(run(group_->resume("fra1")));
  wait(5s);
  const Member& fra1 = member("fra1");
  ASSERT_GE(catalog::position_of(fra1.replica->self().read_from, sgp1.self().id), end);
  EXPECT_FALSE(group_->replicas().follower(fra1, sgp1).has_all_up_to(end));
  locked_ = false;
  wait(1min);
  EXPECT_TRUE(group_->replicas().follower(fra1, sgp1).has_all_up_to(end));
}

TEST_F(GroupTest, a_lost_object_is_not_absent_for_a_conditional_write) {
  put("sgp1", "a", "1");
  wait(1s);
  EXPECT_TRUE(run(remove_one(context_, store("sgp1"), "a")));
  const auto written = run(write("a", "2", {.expected = Expected{}, .region = "sgp1"}));
  ASSERT_FALSE(written);
  EXPECT_EQ(written.error().code(), Code::precondition_failed);
  EXPECT_EQ(bodies("a"), "1|1|1");
}

TEST_F(GroupTest, a_write_that_times_out_waiting_for_a_store_repair_has_no_effect) {
  EXPECT_TRUE(run(group_->pause("nyc3")));  // only fra1 gets the write
  put("fra1", "hot", "1");
  wait(1s);
  EXPECT_TRUE(run(remove_one(context_, store("sgp1"), "hot")));
  const auto written = run(put_if_absent_while_others_write("hot"));
  ASSERT_FALSE(written);
  EXPECT_EQ(written.error().outcome(), Outcome::not_applied);
}

TEST_F(GroupTest, a_lost_object_replaced_elsewhere_is_not_treated_as_deleted) {
  put("sgp1", "a", "1");
  wait(1s);
  EXPECT_TRUE(run(group_->pause("fra1")));
  put("sgp1", "a", "2");
  wait(1s);
  EXPECT_TRUE(run(remove_one(context_, store("fra1"), "a")));
  EXPECT_EQ(bodies("a"), "2|2|2");
}

TEST_F(GroupTest, a_rolled_back_store_gets_the_versions_that_replaced_its_own) {
  put("sgp1", "a", "1");
  wait(1s);
  const ObjectInfo old = run(store("fra1").head(context_, "a")).value();
  put("sgp1", "a", "2");
  wait(1s);
  EXPECT_TRUE(run(group_->pause("fra1")));
  put("sgp1", "a", "3");
  wait(1s);
  MemoryBody bytes("1");
  const Upload upload{.body = &bytes, .size = 1};
  const PutOptions old_options{.metadata = old.metadata};
  EXPECT_TRUE(run(store("fra1").put(context_, "a", upload, old_options)));
  EXPECT_TRUE(run(group_->resume("fra1")));
  wait(5s);
  EXPECT_TRUE(status("fra1").caught_up);
  EXPECT_EQ(bodies("a"), "3|3|3");
}

TEST_F(GroupTest, a_pause_lasts_until_it_is_ended) {
  EXPECT_TRUE(run(group_->pause("fra1")));
  close();
  open();
  put("sgp1", "a", "1");
  wait(5s);
  EXPECT_EQ(bodies("a"), "1|1|not_found");
  EXPECT_TRUE(run(group_->resume("fra1")));
  wait(5s);
  EXPECT_EQ(bodies("a"), "1|1|1");
}

TEST_F(GroupTest, events_report_excessive_lag_and_a_long_queue) {
  locked_ = true;
  put("sgp1", "locked", "1");
  wait(20s);
  EXPECT_EQ(count(EventType::lag_exceeded, "fra1"), 1U);
  EXPECT_EQ(count(EventType::lag_exceeded, "nyc3"), 0U);
  for (int i = 0; i < 12; ++i) put("sgp1", "k" + std::to_string(i), "1");
  wait(5s);
  EXPECT_EQ(count(EventType::queue_exceeded, "fra1"), 1U);
}

TEST_F(GroupTest, a_losing_version_is_kept_for_the_retention_period) {
  EXPECT_TRUE(run(group_->pause("fra1")));
  put("sgp1", "a", "1");
  put("fra1", "a", "2");
  EXPECT_TRUE(run(group_->resume("fra1")));
  const auto kept = [&] { return run(replica::archived_names(context_, store("sgp1")))->size(); };
  wait(5s);
  EXPECT_EQ(kept(), 1U);
  wait(2h);
  EXPECT_EQ(kept(), 0U);
}

TEST_F(GroupTest, an_event_reports_that_expiry_deletes_were_reverted) {
  put("sgp1", "a", "1");
  wait(1s);
  EXPECT_TRUE(run(remove_one(context_, store("fra1"), "a")));
  (void)run(scan());
  wait(5s);
  EXPECT_EQ(bodies("a"), "1|1|1");
  EXPECT_EQ(count(EventType::removals_undone, "fra1"), 1U);
}

TEST_F(GroupTest, a_rejoining_store_resurrects_no_deleted_object) {
  put("sgp1", "a", "1");
  put("sgp1", "b", "1");
  wait(5s);
  close();
  open({"sgp1", "nyc3"});
  EXPECT_TRUE(run(group_->remove(context_, "a", {})));
  put("nyc3", "b", "2");
  wait(1min);
  close();
  open();
  wait(5s);
  EXPECT_EQ(bodies("a"), "not_found|not_found|not_found");
  EXPECT_EQ(bodies("b"), "2|2|2");
}

}  // namespace
}  // namespace godwit::group

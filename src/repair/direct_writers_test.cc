// Tests programs that write directly to a store: mirror tools, which also delete `.godwit/`, and
// programs that keep writing to the configured primary after a failover.
#include "support/group_fixture.h"
#include "support/primary_fixture.h"

namespace godwit::repair {
namespace {

using namespace std::chrono_literals;
using testing::IsEmpty;

/// Object bodies by key.
using Files = std::map<std::string, std::string>;

/// Makes `store` equal to `source`, as `rclone sync` does. Deletes godwit's own objects too.
Task<void> run_mirror_tool(const Context& context, Store& store, Files source) {
  const auto listing = store.list({});
  GODWIT_CO_TRY(const auto page, co_await listing->next(context));
  const GetOptions whole;
  for (const ListEntry& entry : page) {
    if (!source.contains(entry.key)) {
      GODWIT_CO_CHECK(co_await remove_one(context, store, entry.key));
      continue;
    }
    GODWIT_CO_TRY(const auto got, co_await store.get(context, entry.key, whole));
    GODWIT_CO_TRY(const std::string body, co_await read_all(*got.body, kMiB));
    if (body == source.at(entry.key)) source.erase(entry.key);
  }
  const PutOptions options;
  for (const auto& [key, text] : source) {
    MemoryBody body(text);
    const Upload upload{.body = &body, .size = text.size()};
    GODWIT_CO_CHECK(co_await store.put(context, key, upload, options));
  }
  co_return Result<void>();
}

class DirectWriters : public group::PrimaryReplicaTest {
 protected:
  DirectWriters() { detection_ = {.others_write = true, .propagate_deletes = true}; }

  void mirror(const Files& source) {
    const auto store = bare("sgp1");
    ASSERT_TRUE(run(run_mirror_tool(context_, *store, source)));
  }
  void mirror_and_wait(const Files& source) {
    mirror(source);
    wait(10s);
  }
  Task<ScanReport> scan_all() { co_return co_await stores().scan(context_); }
  ScanReport scan() { return run(scan_all()).value(); }
  void fail_over() {
    only_fails("sgp1");
    wait(10s);
    ASSERT_NE(group_->status().primary, "sgp1");
  }
};

TEST_F(DirectWriters, a_mirror_tool_works_night_after_night) {
  mirror({{"ledger", "0"}, {"day0", "x"}});
  open();
  for (int night = 1; night < 5; ++night) {
    const std::string number = std::to_string(night);
    mirror_and_wait({{"ledger", number}, {"day" + number, "x"}});
    EXPECT_EQ(held("ledger"), fmt::format("{0}|{0}|{0}", night));
    EXPECT_EQ(held("day" + number), "x|x|x");
    EXPECT_EQ(held("day" + std::to_string(night - 1)), "-|-|-");
    if (night == 2) reopen();
  }
  EXPECT_THAT(review(), IsEmpty());
  EXPECT_EQ(list(), "day4ledger");
}

TEST_F(DirectWriters, an_unreadable_object_is_a_hole_until_it_is_readable_or_deleted) {
  mirror({{"bad1", "1"}, {"bad2", "1"}});
  outages_["sgp1"] = group::Outage::hides_bad;
  open();
  EXPECT_EQ(list(), "bad1bad2");
  EXPECT_EQ(get("bad1"), "unavailable");
  EXPECT_EQ(group_->status().primary_holes, 2U);
  erase("sgp1", "bad2");
  outages_["sgp1"] = group::Outage::none;
  wait(3min);
  EXPECT_EQ(list(), "bad1");
  EXPECT_EQ(held("bad1"), "1|1|1");
  EXPECT_THAT(review(), IsEmpty());
}

TEST_F(DirectWriters, an_unreadable_overwrite_is_a_hole_and_the_targets_keep_their_copies) {
  open();
  ASSERT_TRUE(put("bad", "1"));
  wait(5s);
  outages_["sgp1"] = group::Outage::hides_bad;
  for (const std::string body : {"22", "333"}) {
    scribble("sgp1", "bad", body);
    EXPECT_EQ(scan().written, 1U);
    wait(10s);
    EXPECT_EQ(get("bad"), "unavailable");
    EXPECT_EQ(held("bad"), body + "|1|1");
  }
  outages_["sgp1"] = group::Outage::none;
  wait(3min);
  EXPECT_EQ(held("bad"), "333|333|333");
}

TEST_F(DirectWriters, an_unreadable_copy_does_not_hide_a_write_after_the_loss_of_the_catalogs) {
  open();
  ASSERT_TRUE(put("bad", "1"));
  wait(5s);
  ASSERT_TRUE(run(group_->close()));
  group_.reset();
  outages_["sgp1"] = group::Outage::hides_bad;
  open("/empty");
  wait(30s);
  EXPECT_EQ(get("bad", {.from = "nyc3"}), "1");
  outages_["sgp1"] = group::Outage::none;
  wait(3min);
  EXPECT_EQ(get("bad"), "1");
  EXPECT_EQ(group_->status().primary_holes, 0U);
}

TEST_F(DirectWriters, listings_and_status_are_true_while_a_mirrored_store_is_compared) {
  mirror({{"a", "1"}, {"b", "1"}, {"old", "1"}});
  open();
  mirror({{"a", "1"}, {"b", "1"}, {"new", "1"}});
  for (int i = 0; i < 1000 && !group_->status().primary_sync; ++i) wait(100ms);
  EXPECT_EQ(group_->status().primary_sync, (SyncProgress{.is_total_known = false}));
  EXPECT_EQ(list(), "abnew");
}

TEST_F(DirectWriters, objects_deleted_from_a_target_are_restored_after_its_promotion) {
  open();
  for (const char* key : {"read", "scanned"}) ASSERT_TRUE(put(key, "1"));
  wait(10s);
  for (const char* key : {"read", "scanned"}) erase("nyc3", key);
  ASSERT_TRUE(move({.kind = MoveKind::switchover, .to = "nyc3"}));
  EXPECT_EQ(get("read"), "1");
  wait(20s);
  EXPECT_EQ(held("read") + " " + held("scanned"), "1|1|1 1|1|1");
  // After that scan, a missing object is a delete, even across a restart.
  reopen();
  erase("nyc3", "scanned");
  EXPECT_EQ(scan().removed, 1U);
}

TEST_F(DirectWriters, deletes_that_are_not_propagated_stay_deleted_at_the_mirrored_store) {
  detection_.propagate_deletes = false;
  mirror({{"a", "1"}, {"b", "1"}});
  open();
  for (const char* body : {"2", "3"}) {
    mirror_and_wait({{"a", body}});
    EXPECT_EQ(held("b"), "-|1|1");
  }
  EXPECT_EQ(held("a"), "3|3|3");
}

TEST_F(DirectWriters, a_read_or_scan_before_the_next_health_check_restores_nothing) {
  check_interval_ = 1h;
  mirror({{"a", "1"}, {"b", "1"}});
  open();
  mirror({{"a", "1"}});
  EXPECT_THAT(get("b"), testing::AnyOf("unavailable", "1"));
  EXPECT_EQ(scan().failed, 0U);
  wait(1s);
  EXPECT_EQ(held("b"), "-|-|-");
}

TEST_F(DirectWriters, older_versions_that_the_tool_deletes_are_copied_back) {
  keep_versions_ = 24h;
  mirror({{"k", "1"}});
  open();
  for (const char* body : {"2", "3", "3"}) mirror_and_wait({{"k", body}});
  const auto store = bare("sgp1");
  const auto listing = store->list({.prefix = std::string(replica::kVersionKeys)});
  const auto page = run(listing->next(context_));
  std::vector<std::string> bodies;
  for (const ListEntry& entry : page.value()) bodies.push_back(held(entry.key));
  EXPECT_THAT(bodies, testing::UnorderedElementsAre("1|1|1", "2|2|2"));
}

TEST_F(DirectWriters, a_store_that_is_emptied_slowly_is_refilled) {
  const Files files = {{"a", "1"}, {"b", "1"}, {"c", "1"}, {"d", "1"}, {"e", "1"}, {"f", "1"}};
  mirror(files);
  open();
  erase("sgp1", ".godwit/group");
  for (const auto& [key, body] : files) {
    wait(700ms);
    erase("sgp1", key);
  }
  wait(10s);
  for (const auto& [key, body] : files) EXPECT_EQ(held(key), "1|1|1") << key;
}

TEST_F(DirectWriters, writes_through_godwit_do_not_make_an_emptied_store_look_mirrored) {
  mirror({{"old", "1"}});
  open();
  mirror({});
  for (const char* key : {"a", "b"}) ASSERT_TRUE(put(key, "1"));
  wait(10s);
  EXPECT_EQ(held("old"), "1|1|1");
}

TEST_F(DirectWriters, deletes_are_held_if_most_of_the_store_is_gone) {
  mirror({{"a", "1"}, {"b", "1"}});
  open();
  mirror_and_wait({{"new", "1"}});
  scan();
  wait(1s);
  EXPECT_EQ(held("a") + " " + held("new"), "-|1|1 1|1|1");
  ASSERT_EQ(review({.kind = ReviewKind::removal}).size(), 2U);
  EXPECT_TRUE(resolve("removal/sgp1/a", ReviewAction::restore));
  EXPECT_EQ(held("a"), "1|1|1");
}

TEST_F(DirectWriters, a_backup_restored_without_its_marker_deletes_nothing) {
  mirror({{"same", "1"}});
  open();
  ASSERT_TRUE(put("k", "old"));
  const Metadata stamped = metadata_at("sgp1", "k");
  for (const char* key : {"k", "later"}) ASSERT_TRUE(put(key, "new"));
  wait(3s);
  mirror({{"same", "1"}});
  scribble("sgp1", "k", "old", stamped);
  wait(10s);
  EXPECT_EQ(held("k") + " " + held("later"), "new|new|new new|new|new");
}

TEST_F(DirectWriters, without_detection_a_refill_does_not_overwrite_a_newer_object) {
  detection_ = {};
  mirror({{"k", "1"}, {"gone", "1"}});
  open();
  mirror_and_wait({{"k", "2"}});
  EXPECT_EQ(held("k") + " " + held("gone"), "2|2|2 1|1|1");
}

TEST_F(DirectWriters, the_configured_primary_remains_a_source_after_a_failover) {
  mirror({{"k", "monday"}, {"gone", "1"}});
  open();
  fail_over();
  ASSERT_TRUE(put("k", "through godwit"));
  only_fails("");
  wait(15s);
  reopen();
  scribble("sgp1", "k", "tuesday");
  EXPECT_EQ(run(stores().import_change(context_, "k", {})), ExternalChange::written);
  wait(2s);
  EXPECT_EQ(held("k"), "tuesday|tuesday|tuesday");
  mirror_and_wait({{"k", "wednesday"}, {"new", "1"}});
  EXPECT_EQ(held("k"), "wednesday|wednesday|wednesday");
  EXPECT_EQ(held("new") + " " + held("gone"), "1|1|1 -|-|-");
  EXPECT_THAT(review(), IsEmpty());
}

TEST_F(DirectWriters, writes_on_both_sides_of_a_failover_are_ordered_by_time) {
  mirror({{"a", "0"}, {"b", "0"}});
  open();
  scribble("sgp1", "a", "direct");
  fail_over();
  for (const char* key : {"a", "b"}) ASSERT_TRUE(put(key, "through godwit"));
  wait(1s);
  scribble("sgp1", "b", "direct");
  only_fails("");
  wait(30s);
  EXPECT_EQ(held("a"), "through godwit|through godwit|through godwit");
  EXPECT_EQ(held("b"), "direct|direct|direct");
  EXPECT_EQ(review().size(), 2U) << "both losers are archived";
}

using DirectWritersWithoutPrimary = group::GroupFixture;

TEST_F(DirectWritersWithoutPrimary, a_mirror_tool_can_write_to_any_store) {
  options_.detection = {.others_write = true, .propagate_deletes = true};
  open();
  for (const char* key : {"changed", "gone"}) put("sgp1", key, "1");
  wait(1min);
  ASSERT_TRUE(run(run_mirror_tool(context_, store("nyc3"), {{"changed", "2"}, {"new", "1"}})));
  wait(1min);
  EXPECT_EQ(bodies("changed") + " " + bodies("new"), "2|2|2 1|1|1");
  EXPECT_EQ(bodies("gone"), "not_found|not_found|not_found");
}

TEST_F(DirectWritersWithoutPrimary, an_older_object_keeps_both_versions_and_holds_deletes) {
  options_.detection = {.others_write = true, .propagate_deletes = true};
  options_.max_clock_drift = 1h;
  open();
  // The store's clock cannot be set back, so date the group's version in the future instead.
  ASSERT_TRUE(run(write("k", "ours", {.time = world_.wall_now() + 10min})));
  put("sgp1", "later", "1");
  wait(1min);
  // The second run deletes the mirrored store's archive, but the other stores hold the loser.
  for (int night = 0; night < 2; ++night) {
    ASSERT_TRUE(run(run_mirror_tool(context_, store("nyc3"), {{"k", "theirs"}})));
    wait(1min);
    EXPECT_EQ(bodies("k") + " " + bodies("later"), "theirs|theirs|theirs 1|not_found|1");
    EXPECT_EQ(group_->status().conflicts, 1U);
    EXPECT_EQ(group_->status().removals_held, 1U);
  }
}

}  // namespace
}  // namespace godwit::repair

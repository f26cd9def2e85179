// Tests external writes and deletes in the stores of a group.
#include "repair/sync.h"
#include "repair/verify.h"
#include "support/primary_fixture.h"

namespace godwit::repair {
namespace {

using namespace std::chrono_literals;
using group::kStores;
using group::Outage;
using group::PrimaryReplicaTest;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

class ExternalChanges : public PrimaryReplicaTest {
 protected:
  ExternalChanges() { detection_.others_write = true; }
  std::string import(const std::string& key, const ChangeHint& hint = {}) {
    const auto change = run(stores().import_change(context_, key, hint));
    return std::string(change ? to_string(*change) : to_string(change.error().code()));
  }
  Task<ScanReport> scan_all() { co_return co_await stores().scan(context_); }
  ScanReport scan() { return run(scan_all()).value(); }
  void fill(int count) {
    for (int i = 0; i < count; ++i) ASSERT_TRUE(put("k" + std::to_string(i), "1"));
    wait(3s);
  }
  static Task<void> ignore(Finding /*finding*/) { co_return Result<void>(); }
  RepairReport repair_all(const std::string& target, const RepairOptions& options) {
    const FindingSink sink = ignore;
    return run(repair(context_, stores(), target, options, sink)).value();
  }
};

TEST_F(ExternalChanges, an_external_write_to_the_primary_reaches_every_target_once) {
  open();
  scribble("sgp1", "k", "theirs");
  EXPECT_EQ(import("k"), "written");
  wait(1s);
  EXPECT_EQ(held("k"), "theirs|theirs|theirs");
  EXPECT_EQ(import("k"), "none");
  scribble("sgp1", "k", "again");
  EXPECT_EQ(scan().written, 1U);
  wait(1s);
  EXPECT_EQ(held("k"), "again|again|again");
  EXPECT_THAT(review(), IsEmpty());
}

TEST_F(ExternalChanges, an_object_edited_repeatedly_or_moved_away_and_back_is_kept) {
  detection_.propagate_deletes = true;
  open();
  ASSERT_TRUE(put("k", "0"));
  const Metadata stamped = metadata_at("sgp1", "k");
  for (const char* body : {"1", "2", "3"}) {
    scribble("sgp1", "k", body, stamped);
    EXPECT_EQ(import("k"), "written");
    wait(1s);
  }
  erase("sgp1", "k");
  EXPECT_EQ(import("k"), "removed");
  wait(20s);
  scribble("sgp1", "k", "3", stamped);
  EXPECT_EQ(import("k"), "written");
  wait(1s);
  EXPECT_EQ(held("k"), "3|3|3");
  EXPECT_THAT(review(), IsEmpty());
}

TEST_F(ExternalChanges, an_old_object_of_a_rolled_back_primary_is_not_an_edit) {
  check_interval_ = 1h;
  open();
  ASSERT_TRUE(put("k", "old"));
  const Metadata stamped = metadata_at("sgp1", "k");
  ASSERT_TRUE(put("k", "new", {.mode = Mode::sync}));
  erase("sgp1", ".godwit/group");
  scribble("sgp1", "k", "old", stamped);
  EXPECT_EQ(get("k"), "new");
}

TEST_F(ExternalChanges, the_review_list_does_not_wait_for_a_store_that_has_begun_to_hang) {
  open();
  outages_["nyc3"] = Outage::hangs;
  const MonoTime begun = world_.mono_now();
  EXPECT_THAT(run(godwit::repair::review(context_, stores(), {}))->skipped, ElementsAre("nyc3"));
  EXPECT_LT(world_.mono_now() - begun, 5s);
}

TEST_F(ExternalChanges, a_notification_of_our_own_write_costs_no_request) {
  open();
  const Receipt receipt = put("k", "1").value();
  requests_["sgp1"] = {};
  EXPECT_EQ(import("k", {.etag = receipt.etag}), "own_write");
  EXPECT_EQ(requests_["sgp1"].heads, 0U);
}

TEST_F(ExternalChanges, an_object_still_being_written_counts_as_lag_until_a_timeout_imports_it) {
  detection_.settle = 2s;
  detection_.max_settle = 10s;
  open();
  for (int i = 0; i < 10; ++i) {
    scribble("sgp1", "log", std::to_string(i));
    EXPECT_EQ(import("log"), "unavailable");
    wait(1s);
  }
  EXPECT_EQ(group_->status().being_written, 1U);
  EXPECT_GE(status("nyc3").lag, 9s);
  EXPECT_EQ(import("log"), "written");
  wait(1s);
  EXPECT_EQ(held("log"), "9|9|9");
  EXPECT_EQ(status("nyc3").lag, 0s);
}

TEST_F(ExternalChanges, without_detection_objects_lost_from_the_primary_are_restored) {
  detection_ = {};
  open();
  fill(1);
  erase("sgp1", "k0");
  EXPECT_EQ(get("k0"), "1");
}

TEST_F(ExternalChanges, by_default_an_external_delete_is_neither_reverted_nor_propagated) {
  open();
  fill(1);
  erase("sgp1", "k0");
  EXPECT_EQ(import("k0"), "kept");
  EXPECT_EQ(get("k0"), "not_found");
  reopen();
  requests_["sgp1"] = {};
  scan();
  EXPECT_EQ(requests_["sgp1"].heads, 0U) << "the catalog already has the object";
  EXPECT_EQ(held("k0"), "-|1|1");
  EXPECT_THAT(review(), IsEmpty());
  scribble("sgp1", "k0", "2");
  EXPECT_EQ(import("k0"), "written");
  wait(1s);
  EXPECT_EQ(held("k0"), "2|2|2");
}

TEST_F(ExternalChanges, an_object_deleted_before_replication_blocks_no_target) {
  open();
  for (const char* target : {"nyc3", "fra1"}) set_paused(target, true);
  ASSERT_TRUE(put("k", "1"));
  erase("sgp1", "k");
  for (const char* target : {"nyc3", "fra1"}) set_paused(target, false);
  wait(10s);
  EXPECT_TRUE(status("nyc3").caught_up);
  EXPECT_EQ(held("k"), "-|-|-");
}

TEST_F(ExternalChanges, deletes_propagate_up_to_the_limit_and_the_rest_await_review) {
  detection_.propagate_deletes = true;
  detection_.max_deletes_per_hour = 2;
  open();
  fill(4);
  for (const char* key : {"k0", "k1", "k2", "k3"}) erase("sgp1", key);
  EXPECT_EQ(import("k0", {.may_be_removed = false}), "kept") << "the notification was for a write";
  for (const char* key : {"k0", "k1"}) EXPECT_EQ(import(key), "removed");
  for (const char* key : {"k2", "k3"}) EXPECT_EQ(import(key), "held");
  wait(2s);
  EXPECT_TRUE(has_happened(EventType::removals_held));
  reopen();
  EXPECT_EQ(held("k1"), "-|-|-");
  EXPECT_EQ(held("k2"), "-|1|1");
  EXPECT_EQ(group_->status().removals_held, 2U);
  const auto items = review();
  ASSERT_EQ(items.size(), 2U);
  EXPECT_EQ(items[0].id, "removal/sgp1/k2");
  EXPECT_EQ(review({.start_after = items[0].id}).at(0).key, "k3");
  EXPECT_EQ(resolve(items[0].id, ReviewAction::retry).error().code(), Code::invalid_argument);
  EXPECT_TRUE(resolve(items[0].id, ReviewAction::restore));
  EXPECT_TRUE(resolve(items[1].id, ReviewAction::drop));
  EXPECT_EQ(resolve(items[0].id, ReviewAction::drop).error().code(), Code::not_found);
  wait(1s);
  EXPECT_EQ(held("k2"), "1|1|1");
  EXPECT_EQ(held("k3"), "-|-|-");
  EXPECT_EQ(group_->status().removals_held, 0U);
}

TEST_F(ExternalChanges, the_delete_allowance_refills_within_an_hour) {
  replica::ExternalChanges changes({.max_deletes_per_hour = 2});
  const MonoTime now{};
  EXPECT_TRUE(changes.take_removal(now) && changes.take_removal(now));
  EXPECT_FALSE(changes.take_removal(now + 29min));
  EXPECT_EQ(changes.removals_left(now + 31min), 1U);
  EXPECT_EQ(changes.removals_left(now + 10h), 2U);
}

TEST_F(ExternalChanges, a_scan_removes_nothing_when_too_much_is_gone) {
  detection_.propagate_deletes = true;
  detection_.max_deletes_per_hour = 3;
  open();
  fill(6);
  for (const char* key : {"k0", "k1", "k2", "k3"}) erase("sgp1", key);
  const ScanReport many = scan();
  EXPECT_EQ(many.held, 4U);
  EXPECT_EQ(many.removed, 0U);
  for (const char* key : {"k4", "k5"}) erase("sgp1", key);
  EXPECT_EQ(scan().removed, 2U);
  wait(1s);
  EXPECT_EQ(held("k0"), "-|1|1");
  EXPECT_EQ(held("k5"), "-|-|-");
}

TEST_F(ExternalChanges, an_emptied_primary_removes_nothing) {
  detection_.propagate_deletes = true;
  open();
  fill(2);
  for (const char* key : {".godwit/group", "k0", "k1"}) erase("sgp1", key);
  EXPECT_EQ(import("k0"), "unavailable") << "a mirror tool may have deleted the marker";
  wait(10s);
  EXPECT_EQ(held("k0"), "1|1|1");
  EXPECT_EQ(held("k1"), "1|1|1");
}

TEST_F(ExternalChanges, undetected_external_writes_are_imported_after_the_primary_moves) {
  open();
  scribble("sgp1", "k", "theirs");
  ASSERT_TRUE(move({.to = "nyc3"}));
  wait(5s);
  EXPECT_EQ(held("k"), "theirs|theirs|theirs");
  scribble("nyc3", "k", "again");
  ASSERT_TRUE(move({.to = "fra1"}));
  wait(10s);
  EXPECT_EQ(held("k"), "again|again|again");
  scribble("nyc3", "later", "stray");
  scan();
  wait(1s);
  EXPECT_EQ(held("later"), "-|stray|-") << "only the configured primary remains a source";
}

TEST_F(ExternalChanges, an_unmanaged_object_replicates_only_once_its_store_is_primary) {
  scribble("nyc3", "stray", "x");
  open();
  wait(5s);
  EXPECT_EQ(get("stray", {.from = "nyc3"}), "not_found");
  EXPECT_EQ(held("stray"), "-|x|-");
  EXPECT_EQ(status("nyc3").last_comparison->extra, 1U);
  reopen();
  ASSERT_TRUE(move({.to = "nyc3"}));
  wait(5s);
  EXPECT_EQ(held("stray"), "x|x|x");
}

TEST_F(ExternalChanges, stores_that_are_equal_from_the_start_copy_nothing) {
  for (const std::string& store : kStores) scribble(store, "k", "same");
  open();
  for (const std::string& store : kStores) EXPECT_EQ(requests_[store].puts, 0U);
  EXPECT_THAT(review(), IsEmpty());
  for (const Duration pause : {0s, 10s}) {
    wait(pause);
    EXPECT_EQ(status("nyc3").last_comparison->extra, 0U);
  }
  ASSERT_TRUE(remove("k"));
  wait(1s);
  EXPECT_EQ(held("k"), "-|-|-");
}

TEST_F(ExternalChanges, a_populated_primary_serves_calls_during_its_import) {
  // More than one page of a listing.
  for (int i = 0; i < 1100; ++i) scribble("sgp1", "k" + std::to_string(i), "old");
  outages_["sgp1"] = Outage::is_saturated;
  open();
  ASSERT_FALSE(stores().replicas().home().replica->readiness().is_known);
  EXPECT_EQ(get("k999", {.preference = ReadPreference::secondary}), "old");
  EXPECT_TRUE(put("k998", "new", {.mode = Mode::sync}));
  EXPECT_TRUE(remove("k997"));
  EXPECT_THAT(list(), HasSubstr("k0k1"));
  wait(2min);
  EXPECT_EQ(held("k0") + held("k998") + held("k997"), "old|old|oldnew|new|new-|-|-");
  EXPECT_LT(requests_["sgp1"].heads, 1200U) << "one HEAD per object";
}

TEST_F(ExternalChanges, repair_deletes_extra_objects_only_on_request_and_within_the_limit) {
  open();
  fill(4);
  erase("sgp1", "k0");
  scribble("nyc3", "stray", "x");
  EXPECT_EQ(repair_all("nyc3", {}).unchanged, 2U);
  const RepairReport refused = repair_all("nyc3", {.extra = Extra::remove, .max_delete = 1});
  EXPECT_EQ(refused.error->code(), Code::limit_exceeded);
  EXPECT_EQ(held("k0") + held("stray"), "-|1|1-|x|-");
  EXPECT_TRUE(repair_all("nyc3", {.extra = Extra::remove}).is_complete());
  wait(1s);
  EXPECT_EQ(held("k0") + held("stray"), "-|-|--|-|-");
  EXPECT_EQ(review().at(0).key, "stray") << "the object is archived";
  EXPECT_TRUE(status("nyc3").last_comparison->found_nothing());
}

TEST(LastComparison, is_cleared_only_by_a_comparison_with_enough_coverage) {
  using replica::after_comparison;
  const LastComparison hidden{.differ = 2, .prefix = "a/", .level = VerifyLevel::content};
  const LastComparison nothing;
  EXPECT_EQ(after_comparison(hidden, nothing, {})->differ, 2U);
  EXPECT_EQ(after_comparison(hidden, nothing, {VerifyLevel::content, false})->differ, 2U);
  EXPECT_EQ(after_comparison(hidden, {.prefix = "b/"}, {VerifyLevel::content})->differ, 2U);
  EXPECT_EQ(after_comparison(hidden, nothing, {VerifyLevel::content})->differ, 0U);
  const auto both = after_comparison(hidden, {.extra = 1, .prefix = "b/"}, {});
  EXPECT_EQ(both->differ + both->extra, 3U);
  EXPECT_EQ(both->prefix, "");
}

TEST_F(ExternalChanges, copy_back_brings_the_direct_writes_of_a_target_to_the_primary) {
  open();
  fill(4);
  const Metadata outdated = metadata_at("nyc3", "k3");
  ASSERT_TRUE(put("k3", "2"));
  wait(3s);
  scribble("nyc3", "new", "n");
  scribble("nyc3", "k0", "t");
  scribble("sgp1", "k1", "p");
  scribble("nyc3", "k1", "t");
  erase("sgp1", "k2");
  scribble("nyc3", "k3", "1", outdated);
  EXPECT_FALSE(repair_all("nyc3", {.copy_back = true}).error);
  wait(10s);
  EXPECT_EQ(held("new"), "n|n|n");
  EXPECT_EQ(held("k0"), "t|t|t");
  EXPECT_EQ(held("k1"), "p|p|p");
  EXPECT_EQ(held("k2"), "-|1|1");
  EXPECT_EQ(held("k3"), "2|2|2");
  EXPECT_EQ(std::ranges::count(review(), "new", &ReviewItem::key), 0);
  EXPECT_FALSE(has_happened(EventType::primary_moved));
}

TEST_F(ExternalChanges, a_failed_copy_back_changes_nothing_and_can_be_repeated) {
  open();
  ASSERT_TRUE(put("bad", "1"));
  wait(3s);
  scribble("nyc3", "bad", "2");
  outages_["sgp1"] = Outage::denies_bad;
  EXPECT_TRUE(repair_all("nyc3", {.copy_back = true}).error);
  EXPECT_EQ(held("bad"), "1|2|1");
  only_fails("");
  EXPECT_FALSE(repair_all("nyc3", {.copy_back = true}).error);
  wait(10s);
  EXPECT_EQ(held("bad"), "2|2|2");
}

TEST_F(ExternalChanges, commands_succeed_as_soon_as_an_outage_has_ended) {
  open();
  const ProgressSink no_progress;
  const auto sync_target = [&] {
    return run(sync(context_, stores(), "nyc3", no_progress))->targets.at(0);
  };
  const auto pass_outage = [&] {
    only_fails("nyc3");
    ASSERT_TRUE(put("k", "1"));
    wait(1min);
    EXPECT_TRUE(sync_target().error);
    only_fails("");
    ASSERT_EQ(status("nyc3").health, Health::unhealthy);
  };
  pass_outage();
  EXPECT_FALSE(sync_target().error);
  EXPECT_EQ(held("k"), "1|1|1");
  pass_outage();
  EXPECT_FALSE(repair_all("nyc3", {}).error);
  pass_outage();
  EXPECT_TRUE(move({.kind = MoveKind::failover, .to = "nyc3"}));
}

}  // namespace
}  // namespace godwit::repair

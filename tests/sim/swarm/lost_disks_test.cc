// Jobs that use the library, each of which starts with an empty `data_dir`.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <iostream>

#include "replica/format/version_key.h"
#include "replica/format/versioning.h"
#include "sim/region.h"
#include "sim/swarm/programs.h"
#include "sim/swarm/story.h"
#include "store/objects.h"
#include "support/run_task.h"
#include "support/store_calls.h"

namespace godwit::swarm {
namespace {

using namespace std::chrono_literals;

class LostDisks : public testing::Test {
 protected:
  using Objects = std::map<std::string, std::string>;
  using Stores = std::set<std::string>;

  explicit LostDisks(Programs::Options options = {}) : programs_(world_, std::move(options)) {
    programs_.options().log = &story_.log_of("job");
  }
  void TearDown() override {
    if (HasFailure()) {
      std::cout << "events:" << story_.text() << "\n";
      kill();
    }
    EXPECT_TRUE(world_.run(programs_.finish()));
  }

  template <class T>
  T run(Task<T> task) {
    Result<T> result = test::run_task(world_, std::move(task));
    if (!result) throw std::runtime_error(result.error().to_string());
    return std::move(result).value();
  }
  /// Starts a job while the stores `down` are unreachable. An empty value deletes its key.
  void begin(const Objects& writes, const Stores& down = {}) {
    story_.add("a job starts without " + testing::PrintToString(down));
    programs_.set_down(down);
    run(programs_.start());
    for (const auto& [key, value] : writes) run(programs_.write(key, value));
  }
  void job(const Objects& writes = {}, const Stores& down = {}) {
    begin(writes, down);
    run(programs_.close());
  }
  void kill() {
    programs_.kill();
    run(programs_.close());
  }
  void scribble(const std::string& store, const std::string& key, const std::string& value) {
    run(test::put_object(context_, programs_.store(store), key, value));
  }
  void expect_everywhere(const Objects& objects) {
    EXPECT_EQ(run(programs_.contents("a")), objects);
    EXPECT_EQ(run(programs_.contents("b")), objects);
  }

  SimWorld world_{1};
  const Context context_{world_};
  Story story_{world_, Detail::everything};
  Programs programs_;
};

TEST_F(LostDisks, a_save_after_a_clean_close_needs_few_requests) {
  Objects items;
  for (int i = 0; i < 120; ++i) items[std::to_string(i)] = "item";
  job(items);
  for (const char* const key : {"x", "y"}) {
    job({{key, items[key] = "new"}});
    EXPECT_LE(programs_.requests(), 70U);
  }
  expect_everywhere(items);
}

TEST_F(LostDisks, a_killed_job_leads_to_a_scan_that_keeps_the_deletes) {
  job({{"old", "1"}});
  job({{"old", ""}}, {"b"});
  begin({{"new", "2"}}, {"b"});
  kill();
  job({{"newer", "3"}});
  expect_everywhere({{"new", "2"}, {"newer", "3"}});
}

TEST_F(LostDisks, a_job_that_closes_during_its_first_scan_keeps_its_deletes) {
  job({{"x", "1"}});
  Objects others;  // these keys delay the scan of a
  for (int i = 0; i < 120; ++i) others[std::to_string(i)] = "item";
  begin(others, {"b"});
  kill();
  begin({{"x", ""}}, {"b"});
  run(programs_.close());
  job({{"y", others["y"] = "2"}}, {"a"});
  job();
  expect_everywhere(others);
}

TEST_F(LostDisks, a_job_resumes_again_after_a_scan) {
  begin({{"x", "1"}});
  kill();
  job({{"y", "2"}});
  job({{"z", "3"}});
  const std::size_t requests = programs_.requests();
  job({{"w", "4"}});
  EXPECT_LE(std::min(requests, programs_.requests()), 80U) << "either may write the checkpoints";
}

TEST_F(LostDisks, jobs_that_reached_different_stores_keep_their_puts_and_deletes) {
  job({{"x", "1"}, {"y", "1"}});
  job({{"x", ""}, {"at-a", "2"}}, {"b"});
  job({{"y", ""}, {"at-b", "3"}}, {"a"});
  job();
  expect_everywhere({{"at-a", "2"}, {"at-b", "3"}});
}

TEST_F(LostDisks, an_earlier_job_with_a_faster_clock_undoes_no_delete) {
  // The two rounds differ in which store the job loses.
  for (const auto& [lost, other] : {std::pair("a", "b"), std::pair("b", "a")}) {
    job({{"x", "1"}});
    world_.set_wall_clock(40s);
    begin({});
    run(context_.sleep(1s));
    programs_.set_down({lost});
    run(programs_.close(0s));
    world_.set_wall_clock(0s);
    job({{"x", ""}}, {other});
    job();
    expect_everywhere({});
    run(context_.sleep(1min));
  }
}

TEST_F(LostDisks, a_store_that_returns_during_a_job_brings_its_deletes) {
  job({{"x", "1"}});
  job({{"x", ""}}, {"b"});
  begin({{"y", "2"}}, {"a"});
  programs_.set_down({});
  run(programs_.close());
  expect_everywhere({{"y", "2"}});
}

TEST_F(LostDisks, the_delete_of_a_killed_job_reaches_the_other_store) {
  job({{"x", "1"}});
  begin({{"x", ""}}, {"b"});
  kill();
  begin({}, {"b"});
  EXPECT_THAT(run(programs_.list()), testing::IsEmpty());
  EXPECT_EQ(run(programs_.read("x")), "");
  run(programs_.close());
  job();
  expect_everywhere({});
}

TEST_F(LostDisks, an_emptied_primary_deletes_nothing) {
  job({{"x", "1"}});
  ASSERT_TRUE(world_.run(sim::remove_all(context_, programs_.store("a"))));
  job({{"y", "2"}});
  expect_everywhere({{"x", "1"}, {"y", "2"}});
}

TEST_F(LostDisks, an_object_that_an_async_primary_has_lost_is_restored) {
  job({{"x", "1"}});
  begin({});
  kill();
  const std::string key = "x";
  run(remove_one(context_, programs_.store("a"), key));
  job();
  expect_everywhere({{"x", "1"}});
}

TEST_F(LostDisks, an_object_that_a_sync_primary_has_lost_is_restored) {
  programs_.options().mode = Mode::sync;
  job({{"x", "1"}, {"y", "1"}});
  begin({{"y", ""}});
  kill();
  const std::string key = "x";
  run(remove_one(context_, programs_.store("a"), key));
  job();
  expect_everywhere({{"x", "1"}});
}

TEST_F(LostDisks, the_writes_of_a_process_that_kept_its_disk_reach_the_next_job) {
  job({{"x", "1"}});
  run(programs_.start(Programs::Disk::kept));
  run(programs_.write("y", "2"));
  kill();
  job({{"z", "3"}});
  expect_everywhere({{"x", "1"}, {"y", "2"}, {"z", "3"}});
}

TEST_F(LostDisks, a_late_put_of_a_killed_job_revives_no_deleted_key) {
  programs_.options().mode = Mode::sync;
  programs_.options().tuning.max_inline_size = 0;
  job();
  begin({{"y", "1"}});
  programs_.options().late = 1;
  EXPECT_FALSE(test::run_task(world_, programs_.write("x", "late")));
  programs_.options().late = 0;
  run(programs_.write("x", ""));
  kill();
  begin({{"y", "2"}});  // this job must leave the tombstone in the store
  kill();
  ASSERT_TRUE(world_.run(programs_.finish()));
  begin({});
  EXPECT_EQ(run(programs_.read("x")), "");
  run(programs_.write("x", "3"));  // the tombstone must not delete a later put
  kill();
  begin({});
  run(context_.sleep(3min));
  run(programs_.close());
  expect_everywhere({{"x", "3"}, {"y", "2"}});
}

TEST_F(LostDisks, a_late_copy_of_a_killed_job_revives_no_deleted_key) {
  programs_.options().mode = Mode::sync;
  programs_.options().round_trip = 100ms;
  programs_.options().tuning.max_inline_size = 0;
  job();
  begin({{"y", "1"}});
  const auto delay_the_copy = [this]() -> asio::awaitable<void> {
    (co_await context_.sleep(35ms)).value();  // the primary has the object by then
    programs_.options().late = 1;
  };
  TaskGroup faults(world_.executor());
  faults.spawn(delay_the_copy());
  EXPECT_FALSE(test::run_task(world_, programs_.write("x", "late")));
  ASSERT_TRUE(world_.run(faults.join()));
  programs_.options().late = 0;
  run(programs_.write("x", ""));
  kill();
  ASSERT_TRUE(world_.run(programs_.finish()));
  job();
  expect_everywhere({{"y", "1"}});
}

TEST_F(LostDisks, a_damaged_checkpoint_is_ignored) {
  programs_.options().tuning.segments_per_checkpoint = 2;
  for (const char* const value : {"3", "2", "1"}) job({{"x", value}});
  for (const char* const store : {"a", "b"}) {
    const Objects checkpoints = run(programs_.contents(store, ".godwit/checkpoints/"));
    ASSERT_FALSE(checkpoints.empty());
    scribble(store, checkpoints.rbegin()->first, "damaged");
  }
  job({{"y", "2"}});
  expect_everywhere({{"x", "1"}, {"y", "2"}});
}

TEST_F(LostDisks, a_scan_finds_what_was_written_directly_between_two_jobs) {
  programs_.options().detection.others_write = true;
  job({{"x", "1"}});
  scribble("a", "direct", "2");
  begin({});
  ScanReport report;
  ASSERT_TRUE(world_.run(store_result(programs_.group().upkeep().scan(context_), report)));
  run(programs_.close());
  expect_everywhere({{"direct", "2"}, {"x", "1"}});
}

TEST_F(LostDisks, short_jobs_scan_the_stores_once_a_day) {
  job({{"x", "1"}});
  const std::string key = "x";
  run(remove_one(context_, programs_.store("b"), key));
  run(context_.sleep(25h));
  job();
  expect_everywhere({{"x", "1"}});
}

TEST_F(LostDisks, a_commit_succeeds_while_the_scan_of_a_rejoining_store_ends) {
  programs_.options().mode = Mode::semi_sync;
  programs_.options().round_trip = 100ms;
  job({{"x", "0"}});
  for (Duration pause = 0ms; pause < 120ms; pause += 20ms) {
    programs_.options().on_insufficient_acks = OnInsufficientAcks::degrade;
    begin({{"x", "1"}});
    run(context_.sleep(5s));
    programs_.set_down({"b"});
    run(programs_.write("y", "1"));
    run(context_.sleep(5s));
    run(programs_.close());
    programs_.options().on_insufficient_acks = OnInsufficientAcks::fail;
    begin({{"new" + std::to_string(pause / 1ms), "1"}});  // prolongs the next scan
    kill();
    begin({{"z", "1"}});
    run(context_.sleep(pause));
    for (int i = 0; i < 5; ++i) run(programs_.write("x", std::to_string(i)));
    run(programs_.close());
  }
}

class LostDisksWithASpare : public LostDisks {
 protected:
  LostDisksWithASpare() : LostDisks({.stores = {"a", "b", "c"}, .mode = Mode::semi_sync}) {}
};

TEST_F(LostDisksWithASpare, a_delete_that_the_spare_has_missed_survives_a_kill) {
  job({{"x", "1"}});
  begin({{"y", "2"}});
  run(context_.sleep(1s));
  programs_.set_down({"b"});
  for (const char* const key : {"x", "y"}) run(programs_.write(key, ""));
  kill();
  begin({}, {"a"});
  for (const char* const key : {"x", "y"}) EXPECT_EQ(run(programs_.read(key)), "");
  run(programs_.close());
  job();
  expect_everywhere({});
}

TEST_F(LostDisksWithASpare, a_primary_that_returns_during_a_hold_keeps_its_deletes) {
  programs_.options().mode = Mode::sync;
  // After some of these pauses, the scan of the store precedes the end of the hold.
  for (Duration pause = 0ms; pause < 500ms; pause += 125ms) {
    begin({{"x", "1"}, {"kept", "1"}});
    const std::string former = programs_.state().primary;
    run(programs_.close());
    begin({{"x", ""}}, {former});
    const std::string successor = programs_.state().primary;
    kill();
    begin({}, {successor});
    run(context_.sleep(pause));
    programs_.set_down({});
    run(context_.sleep(10s));
    EXPECT_EQ(run(programs_.read("x")), "");
    run(programs_.close());
    expect_everywhere({{"kept", "1"}});
  }
}

TEST_F(LostDisksWithASpare, a_target_that_returns_during_a_hold_keeps_its_deletes) {
  job({{"x", "1"}, {"kept", "1"}});
  begin({{"x", ""}}, {"a"});
  const std::string successor = programs_.state().primary;
  kill();
  begin({}, {"b", "c"});
  programs_.set_down({successor});
  run(context_.sleep(20s));
  EXPECT_EQ(run(programs_.read("x")), "");
  run(programs_.close());
  job();
  expect_everywhere({{"kept", "1"}});
}

TEST_F(LostDisksWithASpare, a_delete_of_the_first_job_survives_a_kill) {
  begin({{"x", "1"}, {"y", "1"}});
  run(context_.sleep(1s));
  programs_.set_down({"b"});
  run(programs_.write("x", ""));
  kill();
  begin({}, {"a"});
  EXPECT_EQ(run(programs_.read("x")), "");
  run(programs_.close());
  job();
  expect_everywhere({{"y", "1"}});
}

TEST_F(LostDisksWithASpare, a_delete_survives_the_loss_of_a_machine_that_had_kept_its_disk) {
  job({{"x", "1"}, {"kept", "1"}});
  run(programs_.start(Programs::Disk::kept));
  run(programs_.write("y", "2"));
  run(context_.sleep(1s));
  programs_.set_down({"b"});
  for (const char* const key : {"x", "y"}) run(programs_.write(key, ""));
  kill();
  begin({}, {"a"});
  for (const char* const key : {"x", "y"}) EXPECT_EQ(run(programs_.read(key)), "");
  run(programs_.close());
  job();
  expect_everywhere({{"kept", "1"}});
}

TEST_F(LostDisksWithASpare, a_store_that_is_behind_revives_no_deleted_object) {
  for (const char* const away : {"b", "a"}) {
    begin({{"x", "1"}});
    run(context_.sleep(2s));
    kill();
    begin({{"x", ""}}, {"c"});
    kill();
    begin({}, {away});
    run(context_.sleep(5s));
    EXPECT_EQ(run(programs_.read("x")), "") << "without " << away;
    run(programs_.close());
  }
}

TEST_F(LostDisksWithASpare, a_primary_of_an_unfinished_takeover_revives_no_deleted_object) {
  job();
  // Some of these kills interrupt the first takeover.
  for (Duration pause = 20ms; pause < 200ms; pause += 20ms) {
    const std::string deleted = "x" + std::to_string(pause / 1ms);
    begin({{deleted, "1"}, {"kept", deleted}});
    const std::string first = programs_.state().primary;
    run(context_.sleep(1s));
    kill();
    begin({}, {first});
    const std::string second = programs_.state().primary;
    run(context_.sleep(pause));
    kill();
    begin({{deleted, ""}}, {second});
    kill();
    job({}, {first});
    job();
    expect_everywhere({{"kept", deleted}});
  }
}

TEST_F(LostDisksWithASpare, a_primary_that_has_missed_the_close_keeps_its_deletes) {
  begin({{"x", "1"}, {"kept", "1"}});
  run(context_.sleep(2s));
  programs_.set_down({"a"});
  run(programs_.close(0s));
  begin({{"x", ""}}, {"b"});
  kill();
  begin({}, {"c"});
  EXPECT_EQ(run(programs_.read("x")), "");
  run(programs_.close());
  job();
  expect_everywhere({{"kept", "1"}});
}

TEST_F(LostDisksWithASpare, an_interrupted_refill_of_the_primary_deletes_nothing) {
  const Objects objects{{"x", "1"}, {"y", "1"}};
  for (Duration pause = 0ms; pause < 300ms; pause += 20ms) {
    SCOPED_TRACE(pause / 1ms);
    begin(objects);
    const std::string primary = programs_.state().primary;
    run(context_.sleep(2s));
    run(programs_.close());
    ASSERT_TRUE(world_.run(sim::remove_all(context_, programs_.store(primary))));
    for (int kills = 0; kills < 3; ++kills) {
      begin({});
      run(context_.sleep(pause));
      kill();
    }
    job();
    expect_everywhere(objects);
  }
}

TEST_F(LostDisksWithASpare, a_store_rejoins_only_with_the_commits_of_a_killed_job) {
  job({{"x", "1"}});
  begin({{"x", "2"}}, {"c"});
  run(programs_.write("x", "3"));
  run(context_.sleep(5s));
  kill();
  programs_.options().round_trip = 400ms;
  begin({});
  const auto standing = [this] {
    const GroupStatus status = programs_.group().objects().status();
    return sim::find_target(status, "c")->standing;
  };
  for (int i = 0; i < 5000 && standing() != Standing::in_sync; ++i) run(context_.sleep(10ms));
  EXPECT_EQ(standing(), Standing::in_sync);
  kill();
  for (const char* const store : {"a", "b"})
    ASSERT_TRUE(world_.run(sim::remove_all(context_, programs_.store(store))));
  job();
  expect_everywhere({{"x", "3"}});
}

class AcknowledgedDeletes : public LostDisksWithASpare {};

TEST_F(AcknowledgedDeletes, a_sync_delete_survives_a_kill_and_a_second_failover) {
  programs_.options().mode = Mode::sync;
  begin({{"x", "1"}, {"kept", "1"}});
  run(context_.sleep(2s));
  kill();
  begin({{"x", ""}}, {"a"});
  const std::string successor = programs_.state().primary;
  kill();
  job({{"y", "2"}}, {successor});
  job();
  expect_everywhere({{"kept", "1"}, {"y", "2"}});
}

TEST_F(AcknowledgedDeletes, survive_the_loss_of_a_kept_disk_together_with_the_primary) {
  job({{"kept", "1"}});
  run(programs_.start(Programs::Disk::kept));
  run(programs_.write("x", "1"));
  run(context_.sleep(1s));
  programs_.set_down({"c"});
  run(programs_.write("x", ""));
  kill();
  ASSERT_TRUE(world_.run(sim::remove_all(context_, programs_.store("a"))));
  job();
  expect_everywhere({{"kept", "1"}});
}

/// Deletes one version of a key while the store "c" is down, and loses the primary's machine.
class DeletedVersions : public AcknowledgedDeletes {
 protected:
  /// Returns the versions that remain after the delete of the version `deleted` of `values`.
  std::multiset<std::string> remains(const std::vector<std::string>& values, std::size_t deleted) {
    const replica::VersioningPolicy enabled{.state = replica::Versioning::enabled};
    begin({{replica::policy_key("b/"), enabled.to_text()}});
    std::vector<std::string> ids;
    for (const std::string& value : values) {
      run(programs_.write("b/x", value));
      const ObjectInfo info = run(programs_.group().objects().head(context_, "b/x", {})).info;
      ids.push_back(replica::Label::parse(info.label).id);
    }
    run(context_.sleep(1s));
    programs_.set_down({"c"});
    run(programs_.group().objects().apply(context_, "b/x", replica::DeleteVersion{ids.at(deleted)},
                                          {}));
    kill();
    EXPECT_TRUE(world_.run(sim::remove_all(context_, programs_.store("a"))));
    job();
    begin({});
    std::multiset<std::string> bodies;
    std::string current;
    for (const std::string& id : ids) {
      const std::string body = run(programs_.read(replica::version_key("b/x", id)));
      if (!body.empty()) bodies.insert(current = body);
    }
    run(programs_.close());
    EXPECT_EQ(run(programs_.contents("c", "b/"))["b/x"], current);
    return bodies;
  }
};

TEST_F(DeletedVersions, an_older_version_stays_deleted) {
  EXPECT_THAT(remains({"1", "2"}, 0), testing::ElementsAre("2"));
}

TEST_F(DeletedVersions, the_current_version_stays_deleted) {
  EXPECT_THAT(remains({"1", "2"}, 1), testing::AllOf(testing::Contains("1"), testing::Each("1")));
}

TEST_F(DeletedVersions, the_only_version_stays_deleted) {
  EXPECT_THAT(remains({"1"}, 0), testing::IsEmpty());
}

TEST_F(AcknowledgedDeletes, bind_a_later_async_job) {
  job({{"x", "1"}});
  begin({{"x", ""}}, {"a"});
  const std::string successor = programs_.state().primary;
  kill();
  programs_.options().mode = Mode::async;
  begin({{"y", "2"}}, {successor});
  run(context_.sleep(1min));
  EXPECT_EQ(run(programs_.read("x")), "");
  run(programs_.close());
}

TEST_F(AcknowledgedDeletes, outlast_the_refill_of_a_store_that_may_be_unmounted) {
  job({{"x", "1"}, {"kept", "1"}});
  const Objects unmounted = [this] {
    Objects all = run(programs_.contents("a"));
    all.merge(run(programs_.contents("a", ".godwit/")));
    return all;
  }();
  ASSERT_TRUE(world_.run(sim::remove_all(context_, programs_.store("a"))));
  begin({});
  run(context_.sleep(2min));
  run(programs_.write("x", ""));
  run(context_.sleep(2min));
  run(programs_.close());
  ASSERT_TRUE(world_.run(sim::remove_all(context_, programs_.store("a"))));
  for (const auto& [key, value] : unmounted) scribble("a", key, value);
  job();
  expect_everywhere({{"kept", "1"}});
}

TEST_F(AcknowledgedDeletes, delete_no_later_put) {
  job({{"x", "1"}, {"y", "1"}});
  begin({{"x", ""}, {"y", ""}}, {"c"});
  run(programs_.write("x", "2"));
  kill();
  begin({}, {"c"});
  run(context_.sleep(2min));
  run(programs_.close());
  job();
  expect_everywhere({{"x", "2"}});
}

TEST_F(AcknowledgedDeletes, survive_a_kill_if_they_were_concurrent) {
  Objects items;
  for (int i = 0; i < 60; ++i) items[std::to_string(i) + std::string(700, 'k')] = "item";
  job(items);
  begin({}, {"c"});
  std::map<std::string, Result<void>> results;
  TaskGroup deletes(world_.executor());
  for (const auto& [key, value] : items) {
    deletes.spawn(store_result(programs_.write(key, ""), results[key]));
    if (results.size() % 10 != 0) continue;
    ASSERT_TRUE(world_.run(deletes.join()));
  }
  for (const auto& [key, result] : results) EXPECT_TRUE(result);
  kill();
  job();
  expect_everywhere({});
}

class AsyncLostDisks : public LostDisks {
 protected:
  AsyncLostDisks() : LostDisks({.stores = {"a", "b", "c"}, .round_trip = 100ms}) {}
};

TEST_F(AsyncLostDisks, a_copy_that_no_catalog_lists_restores_a_missing_object) {
  job();
  job({{"x", "1"}}, {"c"});
  Objects others;  // these keys delay the scan of c
  for (int i = 0; i < 40; ++i) others[std::to_string(i)] = "item";
  begin(others);
  run(context_.sleep(5s));  // c copies x
  kill();
  const std::string key = "x";
  run(remove_one(context_, programs_.store("a"), key));
  begin({}, {"b"});
  run(programs_.write("y", "2"));
  EXPECT_THAT(test::run_task(world_, programs_.list()).value_or(Stores()), testing::Contains("x"));
  run(programs_.close());
}

TEST_F(AsyncLostDisks, a_version_that_only_an_unreachable_store_holds_blocks_no_read) {
  job({{"x", "1"}});
  begin({});
  run(context_.sleep(5s));  // the targets open
  run(programs_.write("x", "2"));
  run(programs_.close(0s));
  begin({}, {"a"});
  const std::string successor = programs_.state().primary;
  run(programs_.close());
  begin({}, {"a", successor});
  EXPECT_THAT(test::run_task(world_, programs_.read("x")).value_or("an error"),
              testing::AnyOf("1", "2"));
  run(programs_.close());
  job();
  expect_everywhere({{"x", "2"}});
}

TEST_F(AsyncLostDisks, an_interrupted_copy_blocks_no_later_version) {
  // Some of these closes interrupt the copies to the targets.
  for (Duration pause = 0ms; pause < 600ms; pause += 50ms) {
    job({{"x", "1"}});
    begin({{"x", "2"}});
    run(context_.sleep(pause));
    run(programs_.close(0s));
    begin({{"x", "3"}});
    run(context_.sleep(5s));
    kill();
    begin({}, {"a"});
    EXPECT_EQ(test::run_task(world_, programs_.read("x")).value_or("an error"), "3");
    kill();
  }
}

class OverwrittenReplacement : public LostDisks {
 protected:
  OverwrittenReplacement() : LostDisks({.stores = {"a", "b", "c"}, .round_trip = 50ms}) {}

  /// The primary has lost the object of a key, which the other stores have overwritten twice.
  void expect_listing_without(const Stores& down) {
    const std::string key = "x";
    job({{key, "1"}});
    job({{key, "2"}}, {"a"});
    Objects objects{{key, "3"}};  // the other keys delay the scans of b and c
    for (int i = 0; i < 80; ++i) objects[std::to_string(i)] = "item";
    begin(objects);
    run(context_.sleep(5s));
    kill();
    begin({{"0", "item"}}, {"b", "c"});  // a becomes the primary
    kill();
    run(remove_one(context_, programs_.store("a"), key));
    begin({}, down);
    EXPECT_EQ(programs_.state().primary, "a");
    EXPECT_THAT(test::run_task(world_, programs_.list()).value_or(Stores()),
                testing::Contains(key));
    run(programs_.close());
    job();
    expect_everywhere(objects);
  }
};

TEST_F(OverwrittenReplacement, blocks_no_listing) { expect_listing_without({}); }

TEST_F(OverwrittenReplacement, blocks_no_listing_while_a_store_is_down) {
  expect_listing_without({"b"});
}

}  // namespace
}  // namespace godwit::swarm

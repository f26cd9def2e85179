#include <fmt/core.h>
#include <gmock/gmock.h>

#include "godwit/log.h"
#include "mesh/mesh_group.h"
#include "store/objects.h"
#include "support/process_store.h"
#include "support/run_task.h"
#include "support/sim/sim_engine.h"
#include "support/sim/sim_world.h"

namespace godwit::mesh {
namespace {

using namespace std::chrono_literals;
using testing::ElementsAre;
using testing::IsEmpty;
using testing::Pair;
using Objects = std::map<std::string, std::string>;

const std::string kLarge(20, '.');
const std::array<std::string, 3> kStores{"a", "b", "c"};

/// One process, and the stores "a", "b" and "c", each in a region of that name.
class Mesh : public testing::Test {
 protected:
  ~Mesh() override {
    if (group) kill();
    EXPECT_TRUE(world.run(tasks_.join()));
  }

  template <class T>
  Result<T> finish(Task<T> task) {
    return test::run_task(world, std::move(task));
  }
  void sleep(Duration time) { finish(context.sleep(time)).value(); }

  Store& store(const std::string& name) {
    if (!stores_.contains(name)) stores_[name] = make_memory_store(world, name);
    return *stores_[name];
  }
  test::ProcessStore& view(const std::string& name) { return *views_.at(name); }

  /// Each process has empty catalogs.
  void start(const std::string& away = "") {
    std::vector<log::ReplicaSet::Setup> setups;
    for (const std::string& name : kStores) {
      views_[name] = &all_views_.emplace_back(world, store(name), tasks_);
      view(name).conditions.is_dead = name == away;
      databases_.push_back(engine_.open(std::to_string(all_views_.size()), {}).value());
      const log::ReplicaOptions replica{.group = "g",
                                        .store = name,
                                        .region = name,
                                        .max_inline_size = kLarge.size(),
                                        .reserve_size = 10};
      setups.push_back(
          {view(name), *databases_.back(), {.replica = replica, .check_interval = 5s}});
    }
    group.emplace(world, setups, std::nullopt, options, failures_, events_);
    finish(group->start(context)).value();
  }
  void kill() {
    for (const auto& [name, each] : views_) each->conditions.is_dead = true;
    EXPECT_TRUE(world.run(group->close_within({})));
    group.reset();
  }
  void stop() {
    EXPECT_TRUE(world.run(group->stores().drain(context)));
    finish(group->close()).value();
    group.reset();
  }
  void use_quorums() {
    options.mesh.topology = Topology::leaderless;
    options.mesh.write_quorum = options.mesh.read_quorum = 2;
  }
  void isolate(bool is_isolated) {
    for (MeshStore& each : group->stores().stores())
      finish(each.set_paused(context, is_isolated)).value();
    if (!is_isolated) sleep(10s);
  }

  Result<Receipt> put(const std::string& key, const std::string& content, const WriteParams& how) {
    transfer::PrefetchedBody bytes{.begun = content, .is_whole = true};
    return finish(group->apply(context, key, replica::Put{&bytes}, how));
  }
  void put(const char* region, const std::string& key, const std::string& content) {
    put(key, content, {.region = region}).value();
  }
  void remove(const std::string& region, const std::string& key) {
    const WriteParams how{.region = region};
    finish(group->remove(context, key, how)).value();
  }
  /// Returns the content, or the name of the error's code.
  std::string get(const std::string& key, const ReadOptions& how = {}) {
    const auto got = finish(group->get(context, key, how));
    if (!got) return std::string(to_string(got.error().code()));
    return finish(read_all(*got->object.body, kGiB)).value();
  }

  /// Returns the objects of a store, as another program sees them.
  Objects objects(const std::string& name, std::string_view prefix = "k") {
    Objects found;
    const auto listing = store(name).list({.prefix = std::string(prefix)});
    for (const auto page = finish(listing->next(context)).value(); const ListEntry& entry : page) {
      const GetResult object = finish(store(name).get(context, entry.key, {})).value();
      found[entry.key] = finish(read_all(*object.body, kGiB)).value();
    }
    return found;
  }
  void expect_everywhere(const Objects& wanted) {
    for (const std::string& name : kStores) EXPECT_EQ(objects(name), wanted) << name;
  }
  void plant(const std::string& name, const std::string& key, const std::string& content) {
    ViewBody bytes(as_bytes(content));
    finish(store(name).put(context, key, {&bytes, content.size()}, {})).value();
  }
  void replace_contents(const std::string& name, const Objects& contents) {
    stores_[name] = make_memory_store(world, name);
    for (const auto& [key, content] : contents) plant(name, key, content);
  }

  log::Replica& replica(const std::string& name) {
    return group->stores().find(name).value()->group()->replica();
  }
  std::vector<format::Row> rows(const std::string& name, format::Table table) {
    return finish(replica(name).catalog().scan(context, "", {table, ""}, 1000)).value();
  }
  /// Returns the contents of the rows of a table, by key.
  Objects contents(const std::string& name, format::Table table) {
    Objects items;
    for (const format::Row& row : rows(name, table)) {
      const auto item =
          finish(replica(name).get(context, [&row](const log::Rows&) { return row; }));
      items[row.key()] = item ? finish(read_all(*item->content.body, kGiB)).value() : "lost";
    }
    return items;
  }

  SimWorld world{1};
  Context context{world};
  MeshGroup::Options options;
  std::optional<MeshGroup> group;

 private:
  TaskGroup tasks_{world.executor()};
  std::map<std::string, std::unique_ptr<Store>> stores_;
  std::list<test::ProcessStore> all_views_;
  std::map<std::string, test::ProcessStore*> views_;
  kv::SimEngine engine_{[this] { return world.random(); }};
  std::vector<std::unique_ptr<kv::Database>> databases_;
  FailureLog failures_{world, null_log()};
  Events events_{world};
};

TEST_F(Mesh, replicates_the_puts_and_deletes_of_every_region) {
  start();
  put("a", "k1", "small");
  put("b", "k2", kLarge + "large");
  put("c", "k3", "deleted");
  EXPECT_FALSE(group->status().targets.front().caught_up);
  sleep(5s);
  remove("a", "k3");
  sleep(5s);
  expect_everywhere({{"k1", "small"}, {"k2", kLarge + "large"}});
  for (const TargetStatus& each : group->status().targets) EXPECT_TRUE(each.caught_up) << each.name;
}

TEST_F(Mesh, deletes_the_write_that_the_process_has_just_made_in_another_region) {
  start();
  put("b", "k", "new");
  remove("a", "k");
  sleep(5s);
  expect_everywhere({});
}

TEST_F(Mesh, keeps_the_loser_of_a_conflict_for_review_in_every_store) {
  start();
  isolate(true);
  put("a", "k", kLarge + "first");
  put("b", "k", kLarge + "second");
  isolate(false);
  expect_everywhere({{"k", kLarge + "second"}});
  put("c", "k", "third");
  sleep(3min);
  expect_everywhere({{"k", "third"}});
  for (const std::string& name : kStores)
    EXPECT_THAT(contents(name, format::REVIEW), ElementsAre(Pair("k", kLarge + "first")));
}

TEST_F(Mesh, makes_a_loser_current_if_a_delete_has_seen_only_the_winner) {
  start();
  isolate(true);
  put("a", "k", kLarge + "loser");
  put("b", "k", kLarge + "winner");
  MeshSet& set = group->stores();
  for (const char* const name : {"a", "b"})
    finish(set.find(name).value()->set_paused(context, false)).value();
  const KeyVersions winner = finish(set.find("b").value()->read(context, "k")).value();
  sleep(5s);
  finish(set.find("c").value()->set_paused(context, false)).value();
  const KeyVersions removal{"k", winner.context};
  finish(set.find("c").value()->merge(context, *set.find("b").value(), removal)).value();
  sleep(10s);
  expect_everywhere({{"k", kLarge + "loser"}});
  EXPECT_THAT(contents("a", format::REVIEW), IsEmpty());
}

TEST_F(Mesh, merges_siblings_on_reads_until_a_put_includes_them) {
  options.mesh.stores.policy = ConflictPolicy::merge;
  options.mesh.stores.group.review_retention = 1h;
  options.merger = Mergers().find("set").value();
  start();
  isolate(true);
  put("a", "k", "[1]");
  put("b", "k", "[2]");
  isolate(false);
  sleep(3h);
  stop();
  start();
  for (const std::string& name : kStores) EXPECT_EQ(get("k", {.from = name}), "[1,2]");
  put("k", "[3]", {.merge = true}).value();
  sleep(3min);
  expect_everywhere({{"k", "[1,2,3]"}});
  for (const std::string& name : kStores) EXPECT_THAT(objects(name, log::kSpareKeys), IsEmpty());
}

TEST_F(Mesh, keeps_a_quorums_delete_although_a_store_has_missed_it_and_all_catalogs_are_lost) {
  use_quorums();
  start();
  put("a", "k", "valid");
  stop();
  start("c");
  remove("a", "k");
  kill();
  start("a");
  EXPECT_EQ(get("k", {.region = "c"}), "not_found");
  sleep(5s);
  EXPECT_THAT(objects("c"), IsEmpty());
}

TEST_F(Mesh, takes_no_vote_from_an_emptied_store) {
  use_quorums();
  start();
  stop();
  start("c");
  put("a", "k", "acknowledged");
  kill();
  replace_contents("b", {});
  start("a");
  sleep(10s);
  EXPECT_EQ(get("k"), "unavailable");
  view("a").conditions.is_dead = false;
  sleep(20s);
  view("a").conditions.is_dead = true;
  sleep(20s);
  EXPECT_EQ(get("k"), "acknowledged");
}

TEST_F(Mesh, returns_its_own_later_writes_and_deletes_to_a_restored_store) {
  start();
  put("a", "k1", "deleted");
  stop();
  const Objects backup = objects("a", "");
  start();
  remove("a", "k1");
  put("a", "k2", kLarge + "later");
  stop();
  replace_contents("a", backup);
  start();
  put("a", "k3", "after");
  sleep(3min);
  expect_everywhere({{"k2", kLarge + "later"}, {"k3", "after"}});
}

TEST_F(Mesh, keeps_the_write_that_a_restored_store_has_lost_if_that_store_writes_the_key_again) {
  start();
  stop();
  const Objects backup = objects("a", "");
  start("c");
  sleep(1s);
  put("a", "k", "lost");
  stop();
  replace_contents("a", backup);
  start("b");
  put("a", "k", "unaware");
  view("b").conditions = {};
  sleep(1min);
  expect_everywhere({{"k", "unaware"}});
  EXPECT_THAT(contents("b", format::REVIEW), ElementsAre(Pair("k", "lost")));
}

TEST_F(Mesh, overwrites_a_put_whose_time_is_ahead_of_the_clock) {
  start();
  put("k", "ahead", {.time = world.wall_now() + 30s}).value();
  put("a", "k", "next");
  EXPECT_TRUE(put("k", "backdated", {.time = world.wall_now()}).value().superseded);
  EXPECT_EQ(get("k"), "next");
}

TEST_F(Mesh, grants_a_lock_only_once_although_its_store_is_cut_off) {
  start();
  isolate(true);
  ASSERT_TRUE(put("k", "first", {.expected = Expected(), .region = "a"}));
  EXPECT_EQ(put("k", "second", {.expected = Expected(), .region = "b"}).error().code(),
            Code::precondition_failed);
}

TEST_F(Mesh, writes_to_a_quorum_of_the_other_stores_while_the_nearest_is_paused) {
  use_quorums();
  start();
  finish(group->stores().find("a").value()->set_paused(context, true)).value();
  EXPECT_TRUE(put("k", "value", {.region = "a"}));
}

TEST_F(Mesh, adopts_prefilled_stores_and_reviews_only_the_objects_that_differ) {
  replace_contents("a", {{"k1", "equal"}, {"k2", "older"}});
  sleep(1s);
  replace_contents("b", {{"k1", "equal"}, {"k2", "newer"}, {"k3", "only"}});
  start();
  sleep(3min);
  expect_everywhere({{"k1", "equal"}, {"k2", "newer"}, {"k3", "only"}});
  for (const std::string& name : kStores)
    EXPECT_THAT(contents(name, format::REVIEW), ElementsAre(Pair("k2", "older")));
}

TEST_F(Mesh, retains_the_version_that_another_program_has_overwritten) {
  start();
  put("a", "k", "ours");
  sleep(3min);
  plant("a", "k", "theirs");
  EXPECT_EQ(get("k", {.from = "a"}), "theirs");
  sleep(1min);
  expect_everywhere({{"k", "theirs"}});
  EXPECT_THAT(contents("b", format::RETAINED), ElementsAre(Pair("k", "ours")));
}

TEST_F(Mesh, puts_back_an_object_that_another_program_has_deleted) {
  start();
  put("a", "k", kLarge + "body");
  sleep(3min);
  finish(remove_one(context, store("a"), "k")).value();
  EXPECT_EQ(get("k", {.from = "a"}), kLarge + "body");
  sleep(1min);
  expect_everywhere({{"k", kLarge + "body"}});
}

TEST_F(Mesh, replicates_the_other_keys_beside_one_whose_body_is_unreadable) {
  start();
  sleep(3min);
  view("a").conditions.unreadable_key = "k1";
  put("a", "k1", kLarge + "unreadable");
  put("a", "k2", kLarge + "readable");
  sleep(2s);
  EXPECT_THAT(objects("b"), ElementsAre(Pair("k2", kLarge + "readable")));
  sleep(1min);
  EXPECT_EQ(group->status().targets.back().holes, 1U);
  view("a").conditions = {};
  sleep(5min);
  EXPECT_EQ(objects("b"), objects("a"));
}

TEST_F(Mesh, stops_reporting_failed_reads_although_no_client_reads_again) {
  start();
  put("a", "k", kLarge + "large");
  sleep(3min);
  view("a").conditions.unreadable_key = "k";
  for (int i = 0; i < 2; ++i) {
    EXPECT_EQ(get("k"), kLarge + "large");
    sleep(2min);
  }
  EXPECT_EQ(group->status().background_failures.size(), 1U);
  view("a").conditions.unreadable_key.clear();
  sleep(2min);
  EXPECT_THAT(group->status().background_failures, IsEmpty());
}

TEST_F(Mesh, forgets_a_delete_only_once_every_store_has_it) {
  start();
  put("a", "k", "deleted");
  stop();
  start("c");
  remove("a", "k");
  stop();
  sleep(std::chrono::days(31));
  start("c");
  sleep(2min);
  EXPECT_EQ(rows("a", format::CAUSALITY).size(), 1U);
  stop();
  start();
  sleep(2min);
  EXPECT_THAT(rows("a", format::CAUSALITY), IsEmpty());
  expect_everywhere({});
}

}  // namespace
}  // namespace godwit::mesh

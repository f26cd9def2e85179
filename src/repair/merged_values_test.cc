// A merged value depends on versions in the conflict archive, and must keep all of them.
#include "repair/review.h"
#include "replica/state/archive.h"
#include "support/group_fixture.h"

namespace godwit::repair {
namespace {

using namespace std::chrono_literals;
using group::kRegions;

const std::string kAllCounts = R"({"fra1":3,"nyc3":20,"sgp1":100})";

class MergedValues : public group::GroupFixture, public testing::WithParamInterface<Topology> {
 protected:
  void SetUp() override {
    options_.topology = GetParam();
    if (GetParam() == Topology::leaderless) options_.mode = Mode::semi_sync;
    options_.policy = ConflictPolicy::merge;
    options_.merger = Mergers().find("join").value();
    options_.archive_retention = 30min;
    open();
    wait(1s);
  }

  /// Writes to one store, without a quorum and without replacing the versions of other stores.
  void write_at(const std::string& region, const std::string& key, const std::string& text,
                const WriteParams& options) {
    MemoryBody bytes(text);
    const transfer::Incoming incoming{.body = &bytes, .size = text.size()};
    transfer::PrefetchedBody body = run(transfer::prefetch_body(incoming)).value();
    const replica::ClientWrite write{
        .key = key, .operation = replica::Put{&body}, .options = options};
    ASSERT_TRUE(run(member(region).replica->apply(context_, write, {})));
    wait(10ms);
  }
  /// Writes one of `bodies` in each region, concurrently.
  void diverge(const std::string& key, const std::vector<std::string>& bodies,
               const WriteParams& options) {
    for (const std::string& region : kRegions) ASSERT_TRUE(run(group_->pause(region)));
    for (std::size_t i = 0; i < bodies.size(); ++i) write_at(kRegions[i], key, bodies[i], options);
    for (const std::string& region : kRegions) {
      ASSERT_TRUE(run(group_->resume(region)));
      wait(1s);
    }
  }
  void count(const std::string& key) {
    diverge(key, {R"({"sgp1":100})", R"({"nyc3":20})", R"({"fra1":3})"}, {.merge = true});
  }
  /// Opens the stores of `regions` with an empty `data_dir`. REQUIRES: the group is closed.
  void open_on_new_disk(const std::vector<std::string>& regions = kRegions) {
    options_.data_dir += "-new";
    open(regions);
  }
  void replace_disk(const std::vector<std::string>& regions = kRegions) {
    close();
    open_on_new_disk(regions);
  }
  std::vector<std::string> keys_below(const std::string& region, std::string_view prefix) {
    std::vector<std::string> keys;
    const auto listing = store(region).list({.prefix = std::string(prefix)});
    const std::vector<ListEntry> page = run(listing->next(context_)).value();
    for (const ListEntry& entry : page) keys.push_back(entry.key);
    return keys;
  }
  void empty(const std::string& region) {
    const auto bare = store_of(region);
    for (const std::string_view prefix : {"", ".godwit/"}) {
      for (const std::string& key : keys_below(region, prefix))
        ASSERT_TRUE(run(remove_one(context_, *bare, key)));
    }
  }
  static std::string everywhere(const std::string& body) { return body + "|" + body + "|" + body; }
};
INSTANTIATE_TEST_SUITE_P(, MergedValues,
                         testing::Values(Topology::multi_primary, Topology::leaderless),
                         [](const auto& each) { return std::string(to_string(each.param)); });

TEST_P(MergedValues, outlive_the_retention_of_conflicts) {
  const std::string long_key(1000, 'k');
  count("visits");
  count(long_key);
  wait(61min);
  EXPECT_EQ(bodies("visits"), everywhere(kAllCounts));
  EXPECT_EQ(bodies(long_key), everywhere(kAllCounts));
}

TEST_P(MergedValues, replaced_versions_still_expire) {
  count("visits");
  ASSERT_TRUE(run(write("visits", R"({"sgp1":101})", {.merge = true})));
  wait(61min);
  EXPECT_EQ(get("visits"), R"({"fra1":3,"nyc3":20,"sgp1":101})");
  EXPECT_TRUE(keys_below("sgp1", replica::kArchiveKeys).empty());
}

TEST_P(MergedValues, are_complete_at_the_first_read_with_an_empty_data_dir) {
  const std::string long_key(1000, 'k');
  count("visits");
  diverge(long_key, {"[1]", "[2]", "[3]"}, {.merge = true});
  for (int disk = 0; disk < 3; ++disk) {
    replace_disk();
    EXPECT_EQ(bodies("visits"), everywhere(kAllCounts));
    EXPECT_EQ(bodies(long_key), everywhere("[1,2,3]"));
    wait(disk * 2min);
  }
}

TEST_P(MergedValues, are_part_of_the_first_merge_with_an_empty_data_dir) {
  count("visits");
  replace_disk();
  ASSERT_TRUE(run(write("visits", R"({"sgp1":101})", {.merge = true})));
  wait(1s);
  replace_disk();
  EXPECT_EQ(bodies("visits"), everywhere(R"({"fra1":3,"nyc3":20,"sgp1":101})"));
}

TEST_P(MergedValues, can_be_rebuilt_from_any_one_store) {
  // The latest version is that of sgp1, so fra1 is never offered the version of nyc3 on its own.
  ASSERT_TRUE(run(group_->pause("fra1")));
  ASSERT_TRUE(run(group_->pause("sgp1")));
  write_at("nyc3", "set", R"(["nyc3"])", {.merge = true});
  write_at("sgp1", "set", R"(["sgp1"])", {.merge = true});
  for (const std::string region : {"sgp1", "fra1"}) {
    ASSERT_TRUE(run(group_->resume(region)));
    wait(1s);
  }
  for (const std::string& region : kRegions) {
    replace_disk({region});
    EXPECT_EQ(get("set"), R"(["nyc3","sgp1"])") << region;
  }
}

TEST_P(MergedValues, survive_the_emptying_of_each_store_in_turn) {
  count("visits");
  for (const std::string& region : kRegions) {
    empty(region);
    wait(5min);
  }
  EXPECT_EQ(bodies("visits"), everywhere(kAllCounts));
}

TEST_P(MergedValues, an_overwrite_and_a_delete_last_although_their_stamps_name_no_replaced_write) {
  // Each disk adds write IDs, until a stamp has no room for them.
  for (int disk = 0; disk < 7; ++disk) {
    count("first write of disk " + std::to_string(disk));
    replace_disk();
    wait(1s);
  }
  count("reset");
  count("deleted");
  put("sgp1", "reset", "{}");
  ASSERT_TRUE(run(group_->remove(context_, "deleted", {})));
  wait(1s);
  const auto object = run(store("sgp1").head(context_, "reset"));
  ASSERT_TRUE(replica::stamp_of(object->metadata, {"g", "reset"})->context.empty());
  replace_disk();
  EXPECT_EQ(bodies("reset"), everywhere("{}"));
  EXPECT_EQ(bodies("deleted"), everywhere("not_found"));
}

TEST_P(MergedValues, versions_that_a_killed_process_has_replaced_do_not_return) {
  count("reset");
  count("deleted");
  put("sgp1", "reset", "{}");
  ASSERT_TRUE(run(group_->remove(context_, "deleted", {})));
  wait(1s);
  for (const std::string& region : kRegions)  // so that `close` leaves the stores as they are
    member(region).health.record_write(fail(Code::unavailable, "killed"));
  close();
  const auto bare = store_of("sgp1");
  ASSERT_EQ(run(replica::list_archive(context_, *bare, "", 10))->size(), 4U);
  open_on_new_disk();
  EXPECT_EQ(bodies("reset"), everywhere("{}"));
  EXPECT_EQ(bodies("deleted"), everywhere("not_found"));
  put("sgp1", "deleted", "{}");
  wait(1s);
  replace_disk();
  EXPECT_EQ(bodies("deleted"), everywhere("{}"));
}

TEST_P(MergedValues, a_version_that_a_plain_write_has_replaced_stays_for_review) {
  const std::string long_key(1000, 'k');
  for (const std::string& key : {std::string("text"), long_key}) {
    diverge(key, {"no JSON", "no JSON either"}, {});
    put("sgp1", key, "newest");
  }
  wait(1s);
  replace_disk();
  const auto bare = store_of("sgp1");
  std::vector<std::string> keys;
  const auto entries = run(replica::list_archive(context_, *bare, "", 10)).value();
  for (const replica::Archived& entry : entries) {
    keys.push_back(entry.key);
    const auto kept = run(replica::open_archived(context_, *bare, entry.name)).value();
    EXPECT_TRUE(run(read_all(*kept.object.body, kMiB))->starts_with("no JSON"));
  }
  std::ranges::sort(keys);
  EXPECT_EQ(keys, (std::vector<std::string>{long_key, "text"}));
  EXPECT_EQ(bodies("text"), everywhere("newest"));
}

TEST_P(MergedValues, a_merging_write_leaves_the_versions_that_it_omits_for_review) {
  diverge("rejected", {"no JSON", R"({"valid":1})", R"({"latest":1})"}, {});
  diverge("overwritten", {R"({"older":1})", R"({"latest":1})"}, {});
  write_at("sgp1", "overwritten", "{}", {});
  count("merged");
  for (const std::string key : {"rejected", "overwritten", "merged"})
    write_at("sgp1", key, R"({"new":1})", {.merge = true});
  wait(1s);
  replace_disk();
  const auto bare = store_of("sgp1");
  std::set<std::string> kept;
  const auto entries = run(replica::list_archive(context_, *bare, "", 10)).value();
  for (const replica::Archived& entry : entries) {
    const auto version = run(replica::open_archived(context_, *bare, entry.name)).value();
    kept.insert(run(read_all(*version.object.body, kMiB)).value());
  }
  EXPECT_EQ(kept, (std::set<std::string>{"no JSON", R"({"valid":1})", R"({"older":1})"}));
}

TEST_P(MergedValues, review_lists_and_drops_only_versions_that_no_read_merges) {
  count("visits");
  diverge("text", {"no JSON", "no JSON either"}, {});
  count("views");
  std::vector<ReviewItem> items;
  for (ReviewQuery query{.most = 1};; query.start_after = items.back().id) {
    const ReviewPage page = run(review(context_, *group_, query)).value();
    if (page.items.empty()) break;
    items.push_back(page.items.front());
  }
  ASSERT_EQ(items.size(), 1U);
  EXPECT_EQ(items.front().key, "text");
  EXPECT_TRUE(run(resolve(context_, *group_, *group_, items.front().id, ReviewAction::drop)));

  const std::vector<std::string> inputs = keys_below("sgp1", replica::kArchiveKeys);
  ASSERT_EQ(inputs.size(), 4U);
  for (const std::string& entry : inputs) {
    const std::string id = "conflict/" + entry.substr(replica::kArchiveKeys.size());
    for (const ReviewAction action : {ReviewAction::drop, ReviewAction::restore}) {
      const Result<void> resolved = run(resolve(context_, *group_, *group_, id, action));
      ASSERT_FALSE(resolved);
      EXPECT_EQ(resolved.error().code(), Code::precondition_failed);
    }
  }
  EXPECT_EQ(bodies("visits"), everywhere(kAllCounts));
}

}  // namespace
}  // namespace godwit::repair

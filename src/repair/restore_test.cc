#include "repair/restore.h"

#include "replica/format/version_key.h"
#include "support/primary_fixture.h"

namespace godwit::repair {
namespace {

using namespace std::chrono_literals;
using group::kStores;
using group::PrimaryReplicaTest;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

class OlderVersions : public PrimaryReplicaTest {
 protected:
  OlderVersions() { keep_versions_ = 1h; }
  std::vector<ObjectVersion> versions(const std::string& key) {
    return run(group_->local_view().versions_of(context_, key)).value();
  }
  /// Returns what the three stores hold for each older version of `key`, newest first.
  std::vector<std::string> kept(const std::string& key) {
    std::vector<std::string> all;
    for (const ObjectVersion& version : versions(key)) {
      if (version.replaced) all.push_back(held(replica::version_key(key, version.id)));
    }
    return all;
  }
  Result<RestoreReport> restore_page(const RestoreOptions& options) {
    return run(restore(context_, *group_, stores(), options));
  }
  /// Runs a restore to its end and returns the keys of all steps. Deleted keys get a minus sign.
  std::string restore_all(RestoreOptions options) {
    std::string keys;
    do {
      const RestoreReport report = restore_page(options).value();
      for (const RestoreStep& step : report.steps) {
        EXPECT_FALSE(step.error) << step.error->to_string();
        keys += (step.version ? " " : " -") + step.key;
      }
      options.start_after = report.next;
    } while (!options.start_after.empty());
    return keys;
  }
  WallTime moment() {
    wait(1s);
    const WallTime now = world_.wall_now();
    wait(1s);
    return now;
  }
};

TEST_F(OlderVersions, replaced_versions_are_kept_in_every_store_without_a_transfer) {
  open();
  ASSERT_TRUE(put("k", "1"));
  wait(1s);
  requests_ = {{"sgp1", {}}, {"nyc3", {}}, {"fra1", {}}};
  ASSERT_TRUE(put("k", "2"));
  wait(1s);
  ASSERT_TRUE(remove("k"));
  wait(1s);
  EXPECT_EQ(requests_["sgp1"].gets, 0U);
  for (const std::string& store : kStores) EXPECT_EQ(requests_[store].puts, 1U);
  EXPECT_THAT(kept("k"), ElementsAre("2|2|2", "1|1|1"));
  EXPECT_EQ(list(), "");
  EXPECT_THAT(review(), IsEmpty());
  EXPECT_EQ(status("nyc3").counts.replicated, 3U);
}

TEST_F(OlderVersions, a_target_also_gets_versions_that_it_never_held) {
  open();
  set_paused("nyc3", true);
  for (const char* body : {"1", "2", "3"}) ASSERT_TRUE(put("k", body));
  set_paused("nyc3", false);
  wait(2s);
  EXPECT_THAT(kept("k"), ElementsAre("2|2|2", "1|1|1"));
}

TEST_F(OlderVersions, targets_keep_versions_overwritten_externally_at_the_primary) {
  detection_ = {.others_write = true, .propagate_deletes = true};
  open();
  ASSERT_TRUE(put("k", "ours"));
  const WallTime before = moment();
  scribble("sgp1", "k", "theirs");
  EXPECT_EQ(get("k"), "theirs");
  wait(2s);
  erase("sgp1", "k");
  EXPECT_EQ(get("k"), "not_found");
  wait(2s);
  EXPECT_THAT(kept("k"), ElementsAre("theirs|theirs|theirs", "ours|ours|ours"));
  EXPECT_THAT(review(), IsEmpty());
  EXPECT_EQ(restore_all({.key = "k", .at = before}), " k");
  EXPECT_EQ(get("k"), "ours");
}

TEST_F(OlderVersions, an_undetected_external_object_is_kept_when_overwritten) {
  open();
  scribble("sgp1", "k", "theirs");
  ASSERT_TRUE(put("k", "ours"));
  wait(2s);
  EXPECT_THAT(kept("k"), ElementsAre("theirs|theirs|theirs"));
}

TEST_F(OlderVersions, retention_counts_from_when_a_version_was_replaced) {
  keep_versions_ = 100s;
  open();
  ASSERT_TRUE(put("k", "1"));
  wait(200s);
  ASSERT_TRUE(put("k", "2"));
  const std::string name = replica::version_key("k", versions("k").back().id);
  wait(99s);
  EXPECT_EQ(held(name), "1|1|1");
  wait(13s);
  EXPECT_EQ(held(name), "-|-|-");
  EXPECT_EQ(versions("k").size(), 1U);
  EXPECT_EQ(held("k"), "2|2|2");
}

TEST_F(OlderVersions, versions_survive_the_loss_of_the_primary_a_store_and_the_catalogs) {
  open();
  for (const char* body : {"1", "2"}) ASSERT_TRUE(put("k", body));
  wait(2s);
  const std::string id = versions("k").back().id;
  erase("nyc3", ".godwit/group");
  erase("nyc3", replica::version_key("k", id));
  wait(10s);
  ASSERT_TRUE(run(group_->close()));
  open("/new");
  wait(10s);
  EXPECT_THAT(kept("k"), ElementsAre("1|1|1"));
  only_fails("sgp1");
  wait(10s);
  EXPECT_EQ(restore_all({.key = "k", .version = id}), " k");
  EXPECT_EQ(get("k"), "1");
}

TEST_F(OlderVersions, a_folder_restore_is_paginated_and_can_be_undone) {
  open();
  for (const char* key : {"d/changed", "d/changed/below", "d/removed", "d/same", "other"}) {
    ASSERT_TRUE(put(key, "old", {.metadata = {.content_type = "text/old"}}));
  }
  ASSERT_TRUE(put("d/gone", "old"));
  ASSERT_TRUE(remove("d/gone"));
  const WallTime good = moment();
  for (const char* body : {"bad", "worse"}) {
    for (const char* key : {"d/changed", "d/changed/below", "d/gone", "d/new", "other"}) {
      ASSERT_TRUE(put(key, body));
    }
  }
  ASSERT_TRUE(remove("d/removed"));
  const WallTime bad = moment();
  RestoreOptions folder{.key = "d/", .is_prefix = true, .at = good, .dry_run = true, .most = 1};
  EXPECT_EQ(restore_all(folder), " d/changed/below d/changed d/removed");
  EXPECT_EQ(get("d/changed"), "worse");
  folder.dry_run = false;
  folder.remove_newer = true;
  EXPECT_EQ(restore_all(folder), " -d/gone -d/new d/changed/below d/changed d/removed");
  EXPECT_EQ(list(), "d/changedd/changed/belowd/removedd/sameother");
  EXPECT_EQ(get("d/changed") + get("d/removed") + get("other"), "oldoldworse");
  const auto head = run(group_->head(context_, "d/changed", {}));
  EXPECT_EQ(head->info.metadata, Metadata{.content_type = "text/old"});
  EXPECT_EQ(restore_all(folder), "") << "a second restore has nothing to do";
  folder.at = bad;
  restore_all(folder);
  EXPECT_EQ(get("d/changed") + get("d/new") + get("d/removed"), "worseworsenot_found");
}

TEST_F(OlderVersions, a_restore_detects_external_overwrites_and_deletes) {
  detection_ = {.others_write = true};
  open();
  for (const char* key : {"d/changed", "d/removed", "changed", "removed"}) {
    ASSERT_TRUE(put(key, "good"));
  }
  const WallTime good = moment();
  for (const char* key : {"d/changed", "d/new", "changed"}) scribble("sgp1", key, "bad");
  for (const char* key : {"d/removed", "removed"}) erase("sgp1", key);
  EXPECT_EQ(restore_all({.key = "d/", .is_prefix = true, .at = good, .remove_newer = true}),
            " -d/new d/removed d/changed");
  for (const char* key : {"changed", "removed"}) restore_all({.key = key, .at = good});
  wait(2s);
  for (const char* key : {"d/changed", "d/removed", "changed", "removed"}) {
    EXPECT_EQ(held(key), "good|good|good") << key;
  }
}

TEST_F(OlderVersions, a_key_without_a_retained_version_is_reported_and_unchanged) {
  keep_versions_ = {};
  open();
  ASSERT_TRUE(put("k", "good"));
  const WallTime good = moment();
  ASSERT_TRUE(put("k", "bad"));
  keep_versions_ = 1h;
  reopen();
  const auto report = restore_page({.is_prefix = true, .at = good, .remove_newer = true});
  ASSERT_EQ(report->steps.size(), 1U);
  EXPECT_EQ(report->steps[0].error->code(), Code::not_found);
  EXPECT_EQ(get("k"), "bad");
}

TEST_F(OlderVersions, a_corrupt_version_is_read_from_another_store) {
  open();
  ASSERT_TRUE(put("k", "good"));
  const WallTime good = moment();
  ASSERT_TRUE(put("k", "bad", {.mode = Mode::sync}));
  const std::string name = replica::version_key("k", versions("k").back().id);
  scribble("sgp1", name, "g", metadata_at("sgp1", name));
  EXPECT_EQ(restore_all({.key = "k", .at = good}), " k");
  EXPECT_EQ(get("k"), "good");
}

TEST_F(OlderVersions, other_bytes_of_the_same_size_are_restored) {
  open();
  ASSERT_TRUE(put("k", "good"));
  const WallTime good = moment();
  ASSERT_TRUE(put("k", "evil"));
  EXPECT_EQ(restore_all({.key = "k", .at = good}), " k");
  EXPECT_EQ(get("k"), "good");
}

TEST_F(OlderVersions, invalid_restore_options_are_rejected) {
  open();
  const WallTime before = moment();
  ASSERT_TRUE(put("k", "1"));
  const auto code_of = [&](const RestoreOptions& options) {
    return restore_page(options).error().code();
  };
  EXPECT_EQ(code_of({.key = "k", .at = before}), Code::not_found);
  EXPECT_EQ(code_of({.key = "k", .version = "none"}), Code::not_found);
  EXPECT_EQ(code_of({.key = "k"}), Code::invalid_argument);
  EXPECT_EQ(code_of({.key = "k", .at = before + 1h}), Code::invalid_argument);
  EXPECT_EQ(code_of({.key = "k", .at = before - 2h, .remove_newer = true}), Code::invalid_argument);
  EXPECT_EQ(restore_all({.key = "k", .at = moment()}), "") << "the key has not changed";
}

TEST_F(OlderVersions, the_longest_key_has_older_versions_too) {
  open();
  const std::string longest(kLongestKey, 'x');
  ASSERT_TRUE(put(longest, "1"));
  const WallTime before = moment();
  ASSERT_TRUE(put(longest, "2"));
  EXPECT_NE(restore_all({.key = longest, .at = before}), "");
  EXPECT_EQ(get(longest), "1");
}

TEST(VersionKey, parses_a_key_that_itself_resembles_a_version_key) {
  const catalog::Version version{.dot = {.replica = 0xab, .counter = 1}, .time = {0x1234}};
  const std::string id = replica::version_id(version);
  EXPECT_EQ(id, "0000000000001234-0000000000ab");
  for (const std::string& key : {std::string("a"), std::string("a/"), "a/~" + id}) {
    const auto name = replica::parse_version_key(replica::version_key(key, id));
    EXPECT_EQ(name->key, key);
    EXPECT_EQ(name->written, version.time);
  }
  EXPECT_FALSE(replica::parse_version_key(".godwit/versions/a/~12"));
  EXPECT_FALSE(replica::parse_version_key("a/~" + id));
}

}  // namespace
}  // namespace godwit::repair

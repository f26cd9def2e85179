#include <gtest/gtest.h>

#include <set>

#include "base/timestamp.h"
#include "support/service_fixture.h"

namespace godwit::daemon {
namespace {

class VersionsTest : public ServiceTest {
 protected:
  VersionsTest() { group = "keep_versions = \"1h\"\n"; }
  void put(const std::string& key, const std::string& body) {
    ASSERT_EQ(ask("PUT", kGroup + "/objects/" + key, body).status, 200U);
  }
  std::string get(const std::string& key) { return ask("GET", kGroup + "/objects/" + key).body; }
  Json versions(const std::string& key) {
    return ask("GET", kGroup + "/versions?key=" + key).json()["versions"];
  }
  Response restore(const Json& order) { return ask("POST", kGroup + "/restore", order.dump()); }
  /// Returns a time after all previous writes and before the next write.
  std::string moment() {
    const auto await_next_millisecond = [this] {
      const WallTime next = world_.wall_now() + std::chrono::milliseconds(1);
      EXPECT_TRUE(test::eventually(world_, [&] { return world_.wall_now() > next; }));
    };
    await_next_millisecond();
    std::string now = timestamp(world_.wall_now());
    await_next_millisecond();
    return now;
  }
};

TEST_F(VersionsTest, a_key_is_restored_by_version_or_by_time_and_only_when_it_is_no_dry_run) {
  open();
  put("k", "one");
  (void)moment();
  put("k", "second");
  const Json both = versions("k");
  ASSERT_EQ(both.size(), 2U) << both;
  EXPECT_FALSE(both[0].contains("replaced"));
  EXPECT_EQ(both[1]["size"], 3);
  Json order{{"key", "k"}, {"version", both[1]["id"]}};
  const Json plan = restore(order).json();
  EXPECT_EQ(plan["dry_run"], true);
  EXPECT_EQ(plan["steps"].at(0)["version"], both[1]);
  EXPECT_EQ(get("k"), "second");
  (void)moment();
  order["dry_run"] = false;
  EXPECT_EQ(restore(order).status, 200U);
  EXPECT_EQ(get("k"), "one");
  EXPECT_EQ(restore({{"key", "k"}, {"at", both[0]["written"]}, {"dry_run", false}}).status, 200U);
  EXPECT_EQ(get("k"), "second");
  EXPECT_EQ(versions("none"), Json::array());
}

TEST_F(VersionsTest, a_prefix_is_restored_page_by_page) {
  open();
  for (const char* key : {"d/changed", "d/removed", "d/same", "other"}) put(key, "old");
  const std::string then = moment();
  for (const char* key : {"d/changed", "d/new", "other"}) put(key, "new");
  ASSERT_EQ(ask("DELETE", kGroup + "/objects/d/removed").status, 200U);
  Json order{
      {"prefix", "d/"}, {"at", then}, {"remove_newer", true}, {"dry_run", false}, {"limit", 1}};
  std::multiset<std::string> steps;
  for (int calls = 0; calls < 10 && order.value("start_after", "-") != ""; ++calls) {
    const Json page = restore(order).json();
    ASSERT_EQ(page.value("at", ""), then) << page;
    EXPECT_LE(page["steps"].size(), 1U);
    for (const Json& step : page["steps"])
      steps.insert(step.value("action", "") + " " + step.value("key", ""));
    order["start_after"] = page["next"];
  }
  EXPECT_EQ(steps,
            (std::multiset<std::string>{"restore d/changed", "remove d/new", "restore d/removed"}));
  EXPECT_EQ(get("d/changed") + get("d/removed") + get("other"), "oldoldnew");
  EXPECT_EQ(ask("GET", kGroup + "/objects/d/new").status, 404U);
}

TEST_F(VersionsTest, invalid_restore_requests_are_refused) {
  open();
  put("k", "1");
  EXPECT_EQ(restore({{"at", "1s"}}).status, 400U) << "a key or a prefix is required";
  EXPECT_EQ(restore({{"key", "k"}, {"prefix", "k"}, {"at", "1s"}}).status, 400U);
  EXPECT_EQ(restore({{"key", "k"}}).status, 400U);
  EXPECT_EQ(restore({{"key", "k"}, {"at", "2199-01-01"}}).status, 400U);
  EXPECT_EQ(restore({{"key", "k"}, {"at", "10m"}}).status, 404U);
}

TEST_F(VersionsTest, a_group_without_keep_versions_reports_that_none_are_kept) {
  group.clear();
  open();
  put("k", "1");
  const Response refused = restore({{"key", "k"}, {"at", "10m"}});
  EXPECT_EQ(refused.status, 501U);
  EXPECT_TRUE(refused.body.contains("keep_versions")) << refused.body;
}

TEST_F(VersionsTest, deleted_keys_and_folders_are_listed_once_at_any_page_size) {
  open();
  for (const std::string key : {"a", "a/1", "a/2", "b/c/1", "b/c/1", "d", "d", "d/~z"}) {
    put(key, "old");
    ASSERT_EQ(ask("DELETE", kGroup + "/objects/" + key).status, 200U);
  }
  put("live/1", "one");
  put("live/1", "two");
  ASSERT_TRUE(settled());
  using DeletedNames = std::multiset<std::string>;
  const auto deleted = [this](const std::string& query) {
    DeletedNames names;
    const std::string path = kGroup + "/deleted?" + query + "&start_after=";
    for (std::string next;;) {
      const Json page = ask("GET", path + next).json();
      for (const Json& object : page.at("objects")) names.insert(object["key"].get<std::string>());
      for (const Json& folder : page.at("folders")) names.insert(folder.get<std::string>());
      next = page.at("next").get<std::string>();
      if (next.empty()) return names;
    }
  };
  for (const std::string limit : {"limit=1", "limit=2", "limit=100"}) {
    EXPECT_EQ(deleted(limit), (DeletedNames{"a", "a/", "b/", "d", "d/"}));
    EXPECT_EQ(deleted(limit + "&prefix=a/"), (DeletedNames{"a/1", "a/2"}));
    EXPECT_EQ(deleted(limit + "&recursive=true"),
              (DeletedNames{"a", "a/1", "a/2", "b/c/1", "d", "d/~z"}));
  }
}

TEST_F(VersionsTest, undelete_restores_recent_deletes_and_keeps_existing_objects) {
  open();
  for (const char* key : {"f/early", "f/late", "f/rewritten", "g"}) put(key, "old");
  put("f/late", "last");
  ASSERT_EQ(ask("DELETE", kGroup + "/objects/f/early").status, 200U);
  Json order{{"prefix", "f/"}, {"since", moment()}};
  for (const std::string key : {"f/late", "f/rewritten", "g"}) {
    ASSERT_EQ(ask("DELETE", kGroup + "/objects/" + key).status, 200U);
  }
  put("f/rewritten", "new");
  EXPECT_EQ(ask("POST", kGroup + "/undelete", order.dump()).json()["steps"].size(), 1U);
  EXPECT_EQ(ask("GET", kGroup + "/objects/f/late").status, 404U);
  order["dry_run"] = false;
  EXPECT_EQ(ask("POST", kGroup + "/undelete", order.dump()).json()["steps"].size(), 1U);
  EXPECT_EQ(get("f/late"), "last");
  EXPECT_EQ(get("f/rewritten"), "new");
  EXPECT_EQ(get("g?version=" + versions("g").at(0)["id"].get<std::string>()), "old");
  EXPECT_EQ(ask("GET", kGroup + "/objects/g?version=../x").status, 400U);
}

TEST_F(VersionsTest, locations_tell_current_from_outdated_and_missing_copies) {
  open();
  put("k", "one");
  ASSERT_TRUE(settled());
  ASSERT_EQ(ask("POST", kGroup + "/targets/b/pause").status, 204U);
  put("k", "two");
  put("new", "one");
  const auto reports = [this](const std::string& key, const std::string& expected) {
    std::string states;
    const Json found = ask("GET", kGroup + "/locations?key=" + key).json();
    for (const Json& each : found.at("locations")) states += each["state"].get<std::string>() + " ";
    return states == expected;
  };
  EXPECT_TRUE(test::eventually(world_, [&] { return reports("k", "current outdated current "); }));
  EXPECT_TRUE(test::eventually(world_, [&] { return reports("new", "current missing current "); }));
}

}  // namespace
}  // namespace godwit::daemon

#include <gtest/gtest.h>

#include "support/service_fixture.h"

namespace godwit::daemon {
namespace {

class ReviewTest : public ServiceTest {
 protected:
  unsigned resolve(const Json& item, const char* action) {
    const Json order{{"id", item["id"]}, {"action", action}};
    return ask("POST", kGroup + "/review/resolve", order.dump()).status;
  }
  bool has_metric(const std::string& line) {
    return ask("GET", "/metrics").body.contains("\n" + line + "\n");
  }
  /// Writes "theirs" directly to a target, then "ours" through godwit.
  void make_conflict(const std::string& store, const std::string& key) {
    write(store + "/" + key, "theirs");
    ASSERT_EQ(ask("PUT", kGroup + "/objects/" + key + "?mode=sync", "ours").status, 200U);
    ASSERT_TRUE(becomes(store + "/" + key, "ours"));
  }
  Json attention() { return ask("GET", kGroup).json()["attention"]; }
};

TEST_F(ReviewTest, restoring_a_conflict_loser_archives_the_replaced_version) {
  open();
  make_conflict("b", "k");
  const Json theirs = review_items(1).at(0);
  EXPECT_EQ(theirs["kind"], "conflict");
  EXPECT_EQ(theirs["key"], "k");
  EXPECT_EQ(theirs["size"], 6);
  ASSERT_TRUE(eventually_responds(kGroup, [](const Json& json) { return json["conflicts"] == 1; }));
  EXPECT_EQ(attention().at(0)["kind"], "conflicts");
  EXPECT_EQ(resolve(theirs, "retry"), 400U);
  EXPECT_EQ(resolve(theirs, "restore"), 204U);
  EXPECT_EQ(ask("GET", kGroup + "/objects/k").body, "theirs");
  EXPECT_EQ(resolve(theirs, "restore"), 404U);
  ASSERT_TRUE(settled());
  const Json ours = review_items(1).at(0);
  EXPECT_EQ(ours["size"], 4);
  EXPECT_EQ(resolve(ours, "drop"), 204U);
  review_items(0);
}

TEST_F(ReviewTest, under_manual_a_conflict_needs_attention_until_it_is_resolved) {
  group = "conflict_resolution = \"manual\"\n";
  open();
  make_conflict("b", "k");
  ASSERT_TRUE(eventually_responds(kGroup, [](const Json& json) { return json["conflicts"] == 1; }));
  EXPECT_EQ(attention().at(0)["kind"], "conflicts");
  EXPECT_TRUE(has_metric("godwit_conflicts{group=\"g\"} 1"));
  EXPECT_EQ(resolve(review_items(1).at(0), "drop"), 204U);
  EXPECT_TRUE(
      eventually_responds(kGroup, [](const Json& json) { return json["attention"].empty(); }));
  EXPECT_EQ(contents("b/k"), "ours");
}

TEST_F(ReviewTest, a_dead_letter_says_why_and_is_delivered_by_a_retry) {
  targets = R"({ store = "b", max_retry_attempts = 1 })";
  open();
  write("b/k/in-the-way", "theirs");
  write("b/.godwit/escaped", "blocks the escaped name too");
  ASSERT_EQ(ask("PUT", kGroup + "/objects/k", "ours").status, 200U);
  const Json item = review_items(1).at(0);
  EXPECT_EQ(item["id"], "dead_letter/b/k");
  EXPECT_TRUE(item["reason"].get<std::string>().contains("is not a directory")) << item;
  EXPECT_FALSE(attention().empty());
  EXPECT_NE(resolve(item, "retry"), 204U) << "the obstacle still exists";
  std::filesystem::remove_all(path("b/k"));
  EXPECT_EQ(resolve(item, "retry"), 204U);
  EXPECT_EQ(contents("b/k"), "ours");
  review_items(0);
}

TEST_F(ReviewTest, a_held_removal_is_undone_or_carried_out) {
  group = "detect_changes = \"scan\"\nscan_interval = \"200ms\"\nmax_deletes_per_hour = 1\n";
  open();
  for (const std::string key : {"d/k", "d/l", "d/m"}) {
    ASSERT_EQ(ask("PUT", kGroup + "/objects/" + key + "?mode=sync", "1").status, 200U);
  }
  ASSERT_TRUE(settled());
  // The first of the three deletes is within the limit.
  close();
  std::filesystem::remove_all(path("a/d"));
  open();
  const Json held = review_items(2, "?kind=removal");
  EXPECT_EQ(attention().at(0)["kind"], "removals_held");
  EXPECT_TRUE(has_metric("godwit_removals_held{group=\"g\"} 2"));
  EXPECT_EQ(resolve(held.at(0), "restore"), 204U);
  EXPECT_EQ(resolve(held.at(1), "drop"), 204U);
  ASSERT_TRUE(settled());
  EXPECT_EQ(contents("a/" + held.at(0).value("key", "")), "1");
  EXPECT_FALSE(std::filesystem::exists(path("b/" + held.at(1).value("key", ""))));
  EXPECT_TRUE(has_metric("godwit_removals_held{group=\"g\"} 0"));
}

TEST_F(ReviewTest, the_list_is_paginated_and_filtered_by_kind_and_store) {
  open();
  make_conflict("b", "k");
  make_conflict("b", "l");
  make_conflict("c", "m");
  const Json all = review_items(3);
  EXPECT_EQ(review_items(2, "?limit=2").at(1), all.at(1));
  EXPECT_EQ(review_items(1, "?start_after=" + all.at(1)["id"].get<std::string>()).at(0), all.at(2));
  EXPECT_EQ(review_items(3, "?store=c"), all) << "every store keeps the conflicts";
  review_items(0, "?kind=dead_letter");
  lose("c");
  EXPECT_EQ(ask("GET", kGroup + "/review").json()["items"], all);
}

}  // namespace
}  // namespace godwit::daemon

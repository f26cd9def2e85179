#include "cli/review_view.h"

#include <gtest/gtest.h>

namespace godwit::cli {
namespace {

ServiceJson review_item(const std::string& kind, const std::string& middle,
                        const std::string& key) {
  return {{"group", "g"}, {"id", kind + "/" + middle + "/" + key},
          {"kind", kind}, {"key", key},
          {"store", "b"}, {"reason", "why"},
          {"size", 4},    {"since", "then"}};
}

/// Returns the IDs selected from a list of every item kind, or the error message.
std::string chosen_ids(ReviewAction action, const std::vector<std::string>& names) {
  const ServiceJson items = ServiceJson::array(
      {review_item("conflict", "1", "twice"), review_item("conflict", "2", "twice"),
       review_item("conflict", "3", "k"), review_item("dead_letter", "b", "k"),
       review_item("dead_letter", "c", "k"), review_item("removal", "a", "gone")});
  const auto chosen = choose_items(items, action, names);
  if (!chosen) return chosen.error().message();
  std::string ids;
  for (const ServiceJson& item : *chosen) ids += item.value("id", "") + " ";
  return ids;
}

TEST(ReviewView, lists_items_and_the_actions_for_their_kinds) {
  EXPECT_EQ(review_view(ServiceJson::array()), "Nothing needs review.\n");
  EXPECT_TRUE(review_view(ServiceJson::array(), "a/").starts_with("No item matches the prefix"));
  const ServiceJson item = review_item("dead_letter", "b", "k");
  EXPECT_EQ(review_view(ServiceJson::array({item})),
            "  GROUP  KIND         STORE  SINCE  SIZE  ID               REASON\n"
            "  g      dead_letter  b      then   4 B   dead_letter/b/k  why\n\n"
            "dead_letter:  fix the cause, then run `review retry`\n");
}

TEST(ReviewView, sums_up_set_aside_writes_by_folder) {
  ServiceJson items = ServiceJson::array();
  for (const char* const key : {"b/data/1", "b/data/2", "b/index"}) {
    items.push_back(review_item("set_aside", "w", key));
    items.back().update({{"operation", "put"}, {"written", "noon"}});
  }
  EXPECT_TRUE(
      review_view(items).contains("b/               3     0        0           12 B  noon"));
  EXPECT_TRUE(review_view(items, "b/").contains("b/data/          2 "));
  EXPECT_TRUE(review_view(items, "b/").contains("set_aside/w/b/index"));
}

TEST(ReviewView, key_selects_items_that_support_the_action) {
  using enum ReviewAction;
  EXPECT_EQ(chosen_ids(retry, {"k"}), "dead_letter/b/k dead_letter/c/k ");
  EXPECT_EQ(chosen_ids(retry, {}), "dead_letter/b/k dead_letter/c/k ");
  EXPECT_EQ(chosen_ids(restore, {"k", "conflict/2/twice"}), "conflict/2/twice conflict/3/k ");
  EXPECT_EQ(chosen_ids(drop, {"twice"}), "conflict/1/twice conflict/2/twice ");
}

TEST(ReviewView, ambiguous_selection_is_rejected) {
  using enum ReviewAction;
  EXPECT_EQ(chosen_ids(drop, {}), "the selection contains both conflict and removal items");
  EXPECT_EQ(chosen_ids(restore, {"twice"}), "several versions of 'twice' lost a conflict");
  EXPECT_EQ(chosen_ids(retry, {"k", "gone"}), "there is nothing to retry at 'gone'");
  EXPECT_EQ(chosen_ids(drop, {"dead_letter/b/k"}), "'drop' does not apply to dead_letter/b/k");
}

TEST(ReviewView, dropping_the_key_of_a_dead_letter_names_the_remedy) {
  const ServiceJson items = ServiceJson::array({review_item("dead_letter", "b", "k")});
  const auto chosen = choose_items(items, ReviewAction::drop, {"k"});
  ASSERT_FALSE(chosen);
  EXPECT_TRUE(chosen.error().hint().ends_with("write or delete the key"));
}

TEST(VersionsView, marks_the_current_version_or_says_that_there_is_none) {
  const ServiceJson current{{"id", "2"}, {"size", 6}, {"written", "later"}};
  const ServiceJson older{{"id", "1"}, {"size", 3}, {"written", "first"}, {"replaced", "later"}};
  EXPECT_EQ(versions_view(ServiceJson::array({current, older})),
            "  VERSION  SIZE  WRITTEN  REPLACED\n"
            "  2        6 B   later    (current)\n"
            "  1        3 B   first    later\n");
  EXPECT_TRUE(versions_view(ServiceJson::array({older})).ends_with("no current version.\n"));
}

TEST(RestoreView, names_each_step_and_counts_them) {
  const ServiceJson restoration{
      {"key", "k"}, {"action", "restore"}, {"version", {{"size", 3}, {"written", "first"}}}};
  const ServiceJson removal{{"key", "new"}, {"action", "remove"}};
  ServiceJson failed = restoration;
  failed["error"] = "no room";
  RestoreCounts counts{.at = "noon"};
  for (const ServiceJson& step : {restoration, removal, failed}) counts.add(step);
  EXPECT_EQ(step_view(restoration, counts), "restored  k  (3 B, written first)");
  EXPECT_EQ(step_view(failed, counts), "FAILED to restore  k: no room");
  EXPECT_EQ(restore_view(counts), "restored 1 object (3 B) as of noon, removed 1, 1 FAILED");
  counts.dry_run = true;
  EXPECT_EQ(step_view(removal, counts), "would remove  new");
  EXPECT_TRUE(restore_view(counts).starts_with("would restore 1 object"));
}

}  // namespace
}  // namespace godwit::cli

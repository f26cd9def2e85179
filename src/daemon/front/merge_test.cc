#include "daemon/front/merge.h"

#include <gtest/gtest.h>

namespace godwit::daemon {
namespace {

ShardStatus shard_with(const std::string& primary, const char* target) {
  return {"n",
          {{"primary", primary},
           {"configured_primary", "a"},
           {"primary_health", "healthy"},
           {"targets", Json::array({Json::parse(target)})},
           {"attention", Json::array()}}};
}

Json merged_status(const std::vector<ShardStatus>& shards) {
  return merge_status("g", shards, sharding_problems("g", shards, {}));
}

constexpr const char* kCurrentTarget = R"({"name": "b", "caught_up": true, "lag_ms": 1, "tasks": 2,
    "health": "healthy", "note": "fine", "reads_locally": true})";

TEST(MergeTest, a_target_is_as_good_as_its_worst_shard) {
  const char* const late = R"({"name": "b", "caught_up": false, "lag_ms": 7, "tasks": 3,
    "health": "degraded", "note": "late"})";
  Json expected = Json::parse(late);
  expected["tasks"] = 7;
  const Json status = merged_status(
      {shard_with("a", kCurrentTarget), shard_with("a", late), shard_with("a", kCurrentTarget)});
  EXPECT_EQ(status["targets"], Json::array({expected}));
}

TEST(MergeTest, the_recovery_point_is_the_oldest_cut_of_any_shard) {
  const Json status = merged_status({shard_with("a", R"({"name": "b", "last_cut": "2026-02"})"),
                                     shard_with("a", R"({"name": "b"})"),
                                     shard_with("a", R"({"name": "b", "last_cut": "2026-01"})")});
  EXPECT_EQ(status["targets"][0]["last_cut"], "2026-01");
}

TEST(MergeTest, a_silent_shard_makes_the_lag_unknown) {
  const Json status =
      merged_status({shard_with("a", kCurrentTarget), {"", {{"error", {{"message", "gone"}}}}}});
  EXPECT_EQ(status["attention"][0]["message"], "not served: gone (shard 1)");
  EXPECT_EQ(status["targets"][0]["caught_up"], false);
  EXPECT_TRUE(status["targets"][0]["lag_ms"].is_null());
}

TEST(MergeTest, different_primaries_need_attention) {
  const Json status =
      merged_status({shard_with("a", kCurrentTarget), shard_with("b", R"({"name": "a"})")});
  EXPECT_EQ(status["primary"], "b");
  EXPECT_EQ(status["attention"][0]["kind"], "shards_split");
}

TEST(MergeTest, the_problems_of_the_front_join_the_diagnosis_and_the_gauge) {
  Json diagnosis = Json::parse(R"({"severity": "advice", "checks": [{"severity": "advice"}]})");
  add_to_diagnosis(diagnosis, sharding_problems("g", {}, {"fra-1"}));
  EXPECT_EQ(diagnosis["severity"], "warning");
  EXPECT_EQ(diagnosis["checks"][0]["id"], "node_away");
  EXPECT_EQ(merge_metrics({{0, "# HELP p\np 1\n"}}, "# HELP p\np 1\n"),
            "# HELP p\np{shard=\"0\"} 1\np 1\n");
}

TEST(MergeTest, a_page_ends_where_any_shard_has_more) {
  const Json first = Json::parse(R"({"objects": [{"key": "a"}], "more": true})");
  EXPECT_EQ(merge_object_pages({first, Json::parse(R"({"objects": [{"key": "c"}]})")}, 10), first);
}

TEST(MergeTest, each_metric_is_described_once) {
  const std::string heading = "# HELP m Text.\n# TYPE m gauge\n";
  EXPECT_EQ(merge_metrics({{0, heading + "m 1\n"}, {2, heading + "m{a=\"b\"} 3\n"}}),
            heading + "m{shard=\"0\"} 1\nm{shard=\"2\",a=\"b\"} 3\n");
}

}  // namespace
}  // namespace godwit::daemon

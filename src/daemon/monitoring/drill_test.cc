#include "daemon/monitoring/drill.h"

#include <gtest/gtest.h>

#include "support/service_fixture.h"

namespace godwit::daemon {
namespace {

const std::string kJob = "/api/v1/jobs/1";

class DrillTest : public ServiceTest {
 protected:
  /// Waits for the service's first drill to finish and returns the job.
  Json drill(const std::string& timeout = "1h") {
    begin(timeout);
    return wait_for_job(kJob);
  }
  void begin(const std::string& timeout) {
    const Response begun =
        ask("POST", kGroup + "/jobs", R"({"kind": "drill", "timeout": ")" + timeout + "\"}");
    EXPECT_EQ(begun.status, 202U) << begun.body;
    EXPECT_EQ(begun.headers.find("Location"), kJob);
  }
  /// Returns the entry for one store in a drill report.
  static Json store(const Json& job, const std::string& name) {
    for (const Json& each : job["report"]["stores"]) {
      if (each["store"] == name) return each;
    }
    return {};
  }
  [[nodiscard]] std::size_t objects_in(const std::string& name) const {
    const std::filesystem::path directory = path(name) + "/godwit-drill";
    if (!std::filesystem::exists(directory)) return 0;
    return static_cast<std::size_t>(
        std::distance(std::filesystem::directory_iterator(directory), {}));
  }
};

TEST_F(DrillTest, proves_every_store_and_leaves_nothing) {
  open();
  EXPECT_TRUE(ask("GET", kGroup).json()["last_drill"].is_null());
  const Json job = drill();
  EXPECT_EQ(job["state"], "completed") << job;
  EXPECT_TRUE(job["all_well"]) << job;
  EXPECT_EQ(job["percent"], 100);
  EXPECT_EQ(job["report"]["result"], "proven");
  EXPECT_TRUE(job["report"]["cleaned"]);
  ASSERT_EQ(job["report"]["stores"].size(), 3U);
  for (const char* name : {"a", "b", "c"}) {
    const Json seen = store(job, name);
    EXPECT_EQ(seen["result"], "proven") << seen;
    EXPECT_EQ(seen["region"], name);
    EXPECT_EQ(seen["role"], name == std::string("a") ? "primary" : "target");
    EXPECT_TRUE(seen["verified"]);
    EXPECT_GE(seen["written_ms"], 0);
    EXPECT_GE(seen["removed_ms"], 0);
    EXPECT_FALSE(seen.contains("why"));
    EXPECT_EQ(objects_in(name), 0U);
  }
}

TEST_F(DrillTest, the_last_report_survives_a_restart) {
  open();
  EXPECT_EQ(ask("GET", "/metrics").body.find("last_drill_success{"), std::string::npos);
  const Json report = drill()["report"];
  close();
  open();
  EXPECT_EQ(ask("GET", kGroup).json()["last_drill"], report);
  const std::string metrics = ask("GET", "/metrics").body;
  EXPECT_NE(metrics.find("godwit_last_drill_success{group=\"g\"} 1\n"), std::string::npos);
  EXPECT_NE(metrics.find("godwit_last_drill_timestamp_seconds{group=\"g\"} "), std::string::npos);
}

TEST_F(DrillTest, a_corrupt_record_is_logged_and_overwritten) {
  write("data/g/drill", "{\"result\": 1}");
  std::filesystem::permissions(path("data/g"), std::filesystem::perms(0700));
  open();
  EXPECT_NE(log_.str().find("cannot load the last drill report"), std::string::npos);
  EXPECT_TRUE(ask("GET", kGroup).json()["last_drill"].is_null());
  (void)drill();
  close();
  open();
  EXPECT_EQ(ask("GET", kGroup).json()["last_drill"]["result"], "proven");
}

TEST_F(DrillTest, a_store_that_corrupts_data_is_reported) {
  open();
  // Handlers run in registration order, so this one corrupts the copy before the drill reads it.
  const auto corrupt = [this](const Event& event) {
    if (event.type != EventType::write_replicated || event.target != "c") return;
    const std::string file = path("c/" + event.key);
    if (!std::filesystem::exists(file)) return;
    // Simulate bit rot. Keep the size and mtime, or godwit would notice the change and repair it.
    const auto written = std::filesystem::last_write_time(file);
    std::fstream(file) << "damaged";
    std::filesystem::last_write_time(file, written);
  };
  const auto subscribe = [&](node::Session& session) {
    return session.group().events().subscribe(corrupt);
  };
  ASSERT_TRUE(test::run_task(world_, host().call(subscribe)));
  const Json job = drill();
  EXPECT_FALSE(job["all_well"]);
  EXPECT_EQ(job["report"]["result"], "failed");
  EXPECT_EQ(store(job, "b")["result"], "proven");
  const Json damaged = store(job, "c");
  EXPECT_EQ(damaged["result"], "failed");
  EXPECT_FALSE(damaged["verified"]);
  EXPECT_EQ(damaged["why"], "returned different bytes than were written") << damaged;
  EXPECT_TRUE(damaged.contains("hint"));
  EXPECT_TRUE(settled());
  EXPECT_EQ(objects_in("b"), 0U);
  const std::string metrics = ask("GET", "/metrics").body;
  EXPECT_NE(metrics.find("godwit_last_drill_success{group=\"g\"} 0\n"), std::string::npos);
}

TEST_F(DrillTest, a_paused_target_is_not_proven_and_says_what_to_do) {
  open();
  ASSERT_EQ(ask("POST", kGroup + "/targets/b/pause").status, 204U);
  const Json job = drill();
  EXPECT_EQ(job["state"], "completed");
  EXPECT_FALSE(job["all_well"]);
  EXPECT_EQ(job["report"]["result"], "not_proven");
  EXPECT_EQ(store(job, "c")["result"], "proven");
  EXPECT_EQ(store(job, "b")["result"], "not_proven");
  EXPECT_EQ(store(job, "b")["hint"], "godwit targets resume b --group g");
  ASSERT_EQ(ask("POST", kGroup + "/targets/b/resume").status, 204U);
  EXPECT_TRUE(settled());
  EXPECT_EQ(objects_in("b"), 0U);
}

TEST_F(DrillTest, a_target_that_rejects_writes_fails_at_the_timeout) {
  open();
  ASSERT_TRUE(settled());
  lose("c");
  // The timeout must be long enough for the healthy target "b", since it applies to all targets.
  const Json job = drill("3s");
  EXPECT_EQ(job["report"]["result"], "failed");
  EXPECT_EQ(store(job, "b")["result"], "proven");
  const Json lost = store(job, "c");
  EXPECT_EQ(lost["result"], "failed");
  EXPECT_TRUE(std::string(lost["why"]).starts_with("does not have the object after 3.0s")) << lost;
  EXPECT_FALSE(lost.contains("written_ms"));
  EXPECT_EQ(objects_in("a") + objects_in("b"), 0U);
}

TEST_F(DrillTest, a_primary_that_rejects_writes_is_reported) {
  group = "enable_failover = false\n";
  open();
  lose("a");
  const Json job = drill("1s");
  EXPECT_EQ(job["report"]["result"], "failed");
  EXPECT_FALSE(job["report"]["cleaned"]);
  EXPECT_TRUE(std::string(store(job, "a")["why"]).starts_with("the write failed: "));
  EXPECT_EQ(store(job, "b")["result"], "not_proven");
  EXPECT_EQ(store(job, "b")["why"], "not tested because the write failed");
}

TEST_F(DrillTest, a_cancelled_drill_removes_its_object_and_proves_nothing) {
  open();
  ASSERT_TRUE(settled());
  lose("c");
  begin("1h");
  ASSERT_TRUE(eventually_responds(kJob, [this](const Json&) { return objects_in("b") == 1; }));
  EXPECT_EQ(ask("POST", kGroup + "/jobs", R"({"kind": "drill"})").status, 409U)
      << "only one drill may run at a time";
  EXPECT_EQ(ask("DELETE", kJob).json()["cancelling"], true);
  const Json job = wait_for_job(kJob);
  EXPECT_EQ(job["state"], "cancelled") << job;
  EXPECT_FALSE(job.contains("report"));
  EXPECT_TRUE(eventually_responds(
      kJob, [this](const Json&) { return objects_in("a") + objects_in("b") == 0; }));
  EXPECT_TRUE(ask("GET", kGroup).json()["last_drill"].is_null());
  EXPECT_EQ(ask("DELETE", kJob).status, 409U) << "the drill has finished";
}

TEST_F(DrillTest, only_leftovers_of_a_killed_drill_are_removed) {
  open();
  const std::string object = kGroup + "/objects/godwit-drill/";
  ASSERT_EQ(ask("PUT", object + "left", "x", {{"X-Godwit-Meta-made-by", "godwit drill"}}).status,
            200U);
  ASSERT_EQ(ask("PUT", object + "mine", "x").status, 200U);
  EXPECT_EQ(drill()["report"]["result"], "proven");
  EXPECT_TRUE(settled());
  for (const char* name : {"a", "b", "c"}) {
    EXPECT_EQ(objects_in(name), 1U);
    EXPECT_EQ(contents(std::string(name) + "/godwit-drill/mine"), "x");
  }
}

TEST_F(DrillTest, invalid_drill_requests_are_refused) {
  open();
  for (const char* order :
       {R"({"kind": "drill", "target": "b"})", R"({"kind": "drill", "prefix": "x"})",
        R"({"kind": "drill", "timeout": "soon"})"}) {
    EXPECT_EQ(ask("POST", kGroup + "/jobs", order).status, 400U) << order;
  }
}

}  // namespace
}  // namespace godwit::daemon

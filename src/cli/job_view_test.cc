#include "cli/job_view.h"

#include <gtest/gtest.h>

#include "cli/common/exit_code.h"

namespace godwit::cli {
namespace {

ServiceJson store(const char* name, const char* role, const char* result) {
  return {{"store", name},     {"region", "r-1"},  {"role", role},    {"result", result},
          {"written_ms", 120}, {"verified", true}, {"removed_ms", 80}};
}

ServiceJson drill(const char* result, std::vector<ServiceJson> stores) {
  return {{"kind", "drill"},
          {"group", "backups"},
          {"state", "completed"},
          {"report",
           {{"result", result},
            {"key", "godwit-drill/x"},
            {"took_ms", 1500},
            {"cleaned", true},
            {"stores", std::move(stores)}}}};
}

/// Returns a job of the group "g" with additional `fields`. An empty `target` means all targets.
ServiceJson job_of(const char* kind, const char* target, const ServiceJson& fields) {
  ServiceJson job{{"kind", kind},
                  {"group", "g"},
                  {"target", target},
                  {"state", "completed"},
                  {"elapsed_ms", 2000}};
  job.update(fields);
  return job;
}

TEST(JobView, a_drill_is_a_table_of_stores) {
  const ServiceJson job =
      drill("proven", {store("sgp1", "primary", "proven"), store("nyc3", "target", "proven")});
  EXPECT_EQ(drill_view(job),
            "Drill of backups: proven, in 1.5s\n"
            "  STORE  REGION  ROLE     WRITTEN  READ BACK  REMOVED  RESULT\n"
            "  sgp1   r-1     primary  120ms    all        80ms     proven\n"
            "  nyc3   r-1     target   120ms    all        80ms     proven\n");
  EXPECT_EQ(exit_code_of_drill(job), kDone);
}

TEST(JobView, failed_drill_prints_hints_and_the_leftover_object) {
  ServiceJson paused = store("nyc3", "target", "not_proven");
  for (const char* name : {"written_ms", "removed_ms"}) paused.erase(name);
  paused["verified"] = false;
  paused["why"] = "paused by an operator; 0 writes pending";
  paused["hint"] = "godwit targets resume nyc3";
  ServiceJson job = drill("not_proven", {paused});
  job["report"]["cleaned"] = false;
  const std::string text = drill_view(job);
  EXPECT_NE(text.find("nyc3   r-1     target  -        -          -        not proven\n"),
            std::string::npos)
      << text;
  EXPECT_NE(
      text.find("nyc3: paused by an operator; 0 writes pending\n  godwit targets resume nyc3\n"),
      std::string::npos)
      << text;
  EXPECT_NE(text.find("godwit-drill/x was not removed"), std::string::npos) << text;
  EXPECT_EQ(exit_code_of_drill(job), kPartial);
  EXPECT_EQ(exit_code_of_drill(drill("failed", {})), kDifferences);
}

TEST(JobView, drill_that_did_not_run_prints_the_error) {
  const ServiceJson job{
      {"group", "backups"}, {"state", "failed"}, {"error", "the store is closed"}};
  EXPECT_EQ(drill_view(job), "Drill of backups the store is closed\n");
  EXPECT_EQ(exit_code_of_drill(job), kFatal);
}

TEST(JobView, job_list_prints_progress_and_outcome) {
  ServiceJson jobs = {
      job_of("drill", "", {{"id", 4}, {"done", 3}, {"total", 6}, {"percent", 50}}),
      job_of("sync", "", {{"id", 6}, {"done", 1200}}),
      job_of("verify", "b", {{"id", 3}, {"cancelling", true}}),
      job_of("verify", "b", {{"id", 2}, {"findings_count", 7}, {"all_well", false}}),
      job_of("sync", "", {{"id", 1}, {"findings_count", 0}, {"all_well", true}})};
  for (std::size_t i = 0; i < 3; ++i) jobs[i].update({{"state", "running"}, {"elapsed_ms", 100}});
  EXPECT_EQ(jobs_view(jobs),
            "  JOB  KIND    GROUP  TARGET  STATE                TIME\n"
            "  4    drill   g              running 50%, 3 of 6  100ms\n"
            "  6    sync    g              running 1200 done    100ms\n"
            "  3    verify  g      b       cancelling           100ms\n"
            "  2    verify  g      b       completed            2.0s   7 found\n"
            "  1    sync    g              completed            2.0s   no problems\n");
  EXPECT_EQ(jobs_view(ServiceJson::array()), "No jobs since the daemon started.\n");
}

TEST(JobView, verify_reports_unproven_objects) {
  ServiceJson job = job_of("verify", "b", {{"all_well", true}, {"report", {{"unproven", 2}}}});
  EXPECT_TRUE(job_view(job).starts_with("verify of g at b: 2 unproven, ")) << job_view(job);
  EXPECT_EQ(exit_code_of_job(job), kUnproven);
  job["report"]["unproven"] = 0;
  EXPECT_EQ(exit_code_of_job(job), kDone);
  EXPECT_EQ(worse_of(kDone, kUnproven), kUnproven);
  EXPECT_EQ(worse_of(kUnproven, kDone), kUnproven);
  EXPECT_EQ(worse_of(kUnproven, kUnproven), kUnproven);
  EXPECT_EQ(worse_of(kUnproven, kDifferences), kDifferences);
  EXPECT_EQ(worse_of(kDifferences, kUnproven), kDifferences);
  EXPECT_EQ(worse_of(kDifferences, kFatal), kFatal);
}

TEST(JobView, finished_job_lists_its_findings) {
  ServiceJson job = job_of("verify", "b",
                           {{"findings_count", 3},
                            {"findings",
                             {{{"finding", "missing"}, {"key", "k1"}},
                              {{"finding", "unreadable"}, {"key", "k2"}, {"error", "why"}}}},
                            {"all_well", false}});
  EXPECT_EQ(job_view(job),
            "missing k1\nunreadable k2  why\nand 1 more\nverify of g at b: 3 found, in 2.0s\n");
  EXPECT_EQ(exit_code_of_job(job), kDifferences);
  job["kind"] = "repair";
  EXPECT_EQ(exit_code_of_job(job), kPartial);
  job["all_well"] = true;
  EXPECT_TRUE(job_view(job).ends_with("repair of g at b: 3 found, all resolved, in 2.0s\n"));
  EXPECT_EQ(exit_code_of_job(job), kDone);
}

TEST(JobView, verify_reports_writes_in_flight) {
  ServiceJson job = job_of(
      "verify", "b", {{"findings_count", 0}, {"all_well", false}, {"report", {{"in_flight", 3}}}});
  EXPECT_EQ(job_view(job), "verify of g at b: 3 in flight, in 2.0s\n");
  EXPECT_EQ(exit_code_of_job(job), kPartial);
  job["findings_count"] = 1;
  EXPECT_TRUE(job_view(job).ends_with("verify of g at b: 1 found, 3 in flight, in 2.0s\n"));
}

TEST(JobView, incomplete_job_prints_the_cause) {
  ServiceJson job = job_of("sync", "", {{"state", "failed"}, {"error", "b is paused"}});
  EXPECT_EQ(job_view(job), "sync of g: b is paused, in 2.0s\n");
  EXPECT_EQ(exit_code_of_job(job), kFatal);
  job.erase("error");
  job["all_well"] = false;
  job["report"]["targets"] = {{{"target", "b"}, {"error", "paused"}}, {{"target", "c"}}};
  EXPECT_EQ(job_view(job), "sync of g: problems remain, in 2.0s\nb: paused\n");
  job["report"] = {{"unchanged", 0}, {"failed", 2}, {"pending", 1}, {"error", "cut"}};
  EXPECT_EQ(job_view(job),
            "sync of g: problems remain, in 2.0s\n2 failed; see `godwit review --kind dead_letter "
            "--group g`\n1 pending\naborted: cut\n");
  EXPECT_EQ(exit_code_of_job(job), kPartial);
}

TEST(JobView, job_line_has_a_bar_only_with_a_percentage) {
  ServiceJson job{{"kind", "verify"}, {"group", "g"},      {"state", "running"},
                  {"done", 120},      {"total", 240},      {"total_is_estimate", true},
                  {"percent", 50},    {"elapsed_ms", 2000}};
  EXPECT_EQ(job_line(job, 100),
            "[##########..........] verify g running 50%, 120 of about 240, 2.0s");
  EXPECT_EQ(job_line(job, 10), "[#########");
  for (const char* name : {"total", "total_is_estimate", "percent"}) job.erase(name);
  EXPECT_EQ(job_line(job, 100), "verify g running 120 done, 2.0s");
}

}  // namespace
}  // namespace godwit::cli

#include "cli/job_view.h"

#include <fmt/format.h>

#include "cli/common/exit_code.h"
#include "cli/common/json_fields.h"
#include "cli/progress_line.h"

namespace godwit::cli {
namespace {

/// Formats a duration field, or "-" if absent.
std::string time_of(const ServiceJson& json, const char* name) {
  return json.contains(name) ? duration_of(json, name) : "-";
}

std::string result_of(const ServiceJson& store) {
  std::string result = text_of(store, "result");
  std::ranges::replace(result, '_', ' ');
  return result;
}

/// Returns "50%, 1200 of about 2400", "1200 done" (unknown total), or "" (no progress yet).
std::string progress_of(const ServiceJson& job) {
  if (!job.contains("done")) return "";
  if (!job.contains("percent")) return count_text(job, "done") + " done";
  return fmt::format("{}%, {} of {}{}", count_of(job, "percent"), count_of(job, "done"),
                     job.value("total_is_estimate", false) ? "about " : "", count_of(job, "total"));
}

std::string state_of(const ServiceJson& job) {
  if (job.value("cancelling", false)) return "cancelling";
  std::string state = text_of(job, "state");
  const std::string progress = progress_of(job);
  return state == "running" && !progress.empty() ? fmt::format("{} {}", state, progress) : state;
}

/// If a verify job found no differences, returns the number of objects it could not prove equal.
std::uint64_t unproven_of(const ServiceJson& job) {
  const auto report = job.find("report");
  const bool is_clean_verify = text_of(job, "kind") == "verify" && job.value("all_well", false);
  return is_clean_verify && report != job.end() ? count_of(*report, "unproven") : 0;
}

std::string outcome_of(const ServiceJson& job) {
  std::string error = text_of(job, "error");
  if (!error.empty()) return error;
  const std::uint64_t found = count_of(job, "findings_count");
  const auto report = job.find("report");
  const std::uint64_t in_flight = report == job.end() ? 0 : count_of(*report, "in_flight");
  const bool all_well = job.value("all_well", false);
  if (const std::uint64_t unproven = unproven_of(job); unproven > 0) {
    return fmt::format(
        "{} unproven, no differences found; use --level checksum for a stronger check", unproven);
  }
  std::string text;
  if (found > 0) text = fmt::format("{} found", found);
  if (in_flight > 0) text += fmt::format("{}{} in flight", text.empty() ? "" : ", ", in_flight);
  if (!text.empty()) return text + (all_well ? ", all resolved" : "");
  return job.contains("all_well") ? (all_well ? "no problems" : "problems remain") : "";
}

/// Explains why the target still differs from the primary.
std::string failures_text(const ServiceJson& job) {
  const ServiceJson& report = job["report"];
  const std::string target_name = text_of(job, "target");
  const std::string failed =
      fmt::format("failed; see `godwit review --kind dead_letter{} --group {}`",
                  target_name.empty() ? "" : " --store " + target_name, text_of(job, "group"));
  std::string text;
  for (const auto& [name, what] :
       {std::pair<const char*, std::string>{"unchanged", "left unchanged"},
        {"failed", failed},
        {"pending", "pending"}}) {
    if (const auto count = count_of(report, name); count > 0) {
      text += fmt::format("{} {}\n", count, what);
    }
  }
  for (const ServiceJson& target : list_of(report, "targets")) {
    const std::string error = text_of(target, "error");
    if (!error.empty()) text += fmt::format("{}: {}\n", text_of(target, "target"), error);
  }
  const std::string error = text_of(report, "error");
  return error.empty() ? text : text + fmt::format("aborted: {}\n", error);
}

}  // namespace

std::string job_name(const ServiceJson& job) {
  const std::string at = text_of(job, "at");
  return fmt::format("{}{}{}", count_of(job, "id"), at.empty() ? "" : "@", at);
}

std::string jobs_view(const ServiceJson& jobs) {
  if (jobs.empty()) return "No jobs since the daemon started.\n";
  std::vector<std::vector<std::string>> rows = {
      {"JOB", "KIND", "GROUP", "TARGET", "STATE", "TIME", ""}};
  for (const ServiceJson& job : jobs) {
    rows.push_back({job_name(job), text_of(job, "kind"), text_of(job, "group"),
                    text_of(job, "target"), state_of(job), duration_of(job, "elapsed_ms"),
                    outcome_of(job)});
  }
  return table(rows);
}

std::string job_line(const ServiceJson& job, std::size_t width) {
  std::string line = job.contains("percent") ? progress_bar(count_of(job, "percent")) : "";
  line += fmt::format("{} {} {}, {}", text_of(job, "kind"), text_of(job, "group"), state_of(job),
                      duration_of(job, "elapsed_ms"));
  return line.substr(0, width);
}

std::string job_view(const ServiceJson& job) {
  const ServiceJson& findings = list_of(job, "findings");
  std::string text;
  for (const ServiceJson& finding : findings) {
    const std::string cause = text_of(finding, "error");
    text += fmt::format("{} {}{}\n", text_of(finding, "finding"), text_of(finding, "key"),
                        cause.empty() ? "" : "  " + cause);
  }
  const std::uint64_t found = count_of(job, "findings_count");
  if (found > findings.size()) {
    text += fmt::format("and {} more\n", found - findings.size());
  }
  const std::string target = text_of(job, "target");
  text += fmt::format("{} of {}{}: {}, in {}\n", text_of(job, "kind"), text_of(job, "group"),
                      target.empty() ? "" : " at " + target, outcome_of(job),
                      duration_of(job, "elapsed_ms"));
  return job.contains("report") ? text + failures_text(job) : text;
}

int exit_code_of_job(const ServiceJson& job) {
  if (!job.contains("all_well")) return kFatal;
  if (unproven_of(job) > 0) return kUnproven;
  if (job.value("all_well", false)) return kDone;
  const bool found = text_of(job, "kind") == "verify" && count_of(job, "findings_count") > 0;
  return found ? kDifferences : kPartial;
}

int worse_of(int first, int second) {
  if (first == kUnproven) std::swap(first, second);
  const bool has_findings = first != kDone;
  return second == kUnproven && has_findings ? first : std::max(first, second);
}

std::string drill_view(const ServiceJson& job) {
  const std::string name = "Drill of " + text_of(job, "group");
  if (!job.contains("report")) return fmt::format("{} {}\n", name, outcome_of(job));
  const ServiceJson& report = job["report"];
  std::vector<std::vector<std::string>> rows = {
      {"STORE", "REGION", "ROLE", "WRITTEN", "READ BACK", "REMOVED", "RESULT"}};
  std::string failures;
  for (const ServiceJson& store : list_of(report, "stores")) {
    rows.push_back({text_of(store, "store"), text_of(store, "region"), text_of(store, "role"),
                    time_of(store, "written_ms"), store.value("verified", false) ? "all" : "-",
                    time_of(store, "removed_ms"), result_of(store)});
    const std::string cause = text_of(store, "why");
    if (cause.empty()) continue;
    const std::string hint = text_of(store, "hint");
    failures += fmt::format("{}: {}\n", text_of(store, "store"), cause);
    if (!hint.empty()) failures += fmt::format("  {}\n", hint);
  }
  std::string text = fmt::format("{}: {}, in {}\n{}{}", name, result_of(report),
                                 duration_of(report, "took_ms"), table(rows), failures);
  if (!report.value("cleaned", false)) {
    text += fmt::format("The object {} was not removed; the next drill will remove it.\n",
                        text_of(report, "key"));
  }
  return text;
}

int exit_code_of_drill(const ServiceJson& job) {
  if (!job.contains("report")) return kFatal;
  const std::string result = text_of(job["report"], "result");
  if (result == "proven") return kDone;
  return result == "not_proven" ? kPartial : kDifferences;
}

}  // namespace godwit::cli

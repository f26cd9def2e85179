#pragma once

#include <string>

#include "cli/service_view.h"

// Formats the daemon's JSON responses about jobs as text.
namespace godwit::cli {

/// Returns a job's number, followed by "@GROUP/STORE" if the job runs on another node.
[[nodiscard]] std::string job_name(const ServiceJson& job);

/// Formats a table with one row per job.
[[nodiscard]] std::string jobs_view(const ServiceJson& jobs);

/// Formats a progress line of at most `width` characters, with a bar if the total is known.
[[nodiscard]] std::string job_line(const ServiceJson& job, std::size_t width);

/// Lists the findings and the outcome of a sync, verify or repair.
[[nodiscard]] std::string job_view(const ServiceJson& job);
/// Returns kDone if no problems remain, kDifferences if a verify found some, kUnproven if it was
/// inconclusive, kPartial if the work is incomplete, and kFatal if the job failed.
[[nodiscard]] int exit_code_of_job(const ServiceJson& job);

/// Formats each store's result of a drill (a replication test), with remedies for failures.
[[nodiscard]] std::string drill_view(const ServiceJson& job);
/// Returns kDone if all stores passed, kDifferences if one failed, kPartial if one could not be
/// tested, and kFatal if the drill did not run.
[[nodiscard]] int exit_code_of_drill(const ServiceJson& job);

/// Returns the more severe of two job exit codes. kUnproven is the mildest code except for kDone.
[[nodiscard]] int worse_of(int first, int second);

}  // namespace godwit::cli

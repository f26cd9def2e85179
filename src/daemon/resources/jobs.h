#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "base/enum_names.h"
#include "daemon/common/json.h"
#include "daemon/monitoring/drill.h"
#include "godwit/verification.h"
#include "json/shape.h"
#include "world/signal.h"
#include "world/world.h"

namespace godwit::daemon {

struct ServedGroup;

enum class JobKind : std::uint8_t { sync, verify, repair, drill };
BOOST_DESCRIBE_ENUM(JobKind, sync, verify, repair, drill)

/// The parameters of a job.
struct JobRequest {
  JobKind kind = JobKind::verify;
  std::string group;
  std::string target;  ///< empty for `drill`, and for a `sync` of all targets
  std::string prefix;  ///< key prefix for `verify` and `repair`; empty: all keys
  VerifyLevel level = VerifyLevel::checksum;
  Extra extra = Extra::keep;
  std::optional<std::uint64_t> max_delete;   ///< see RepairOptions
  Duration timeout = std::chrono::hours(1);  ///< for a drill, `DrillOptions::timeout`
  std::uint64_t number = 0;                  ///< the same in all shards
};

BOOST_DEFINE_FIXED_ENUM_CLASS(JobPhase, std::uint8_t, running, completed, failed, cancelled)

/// The report of a job. At most one is present.
struct JobReport {
  std::optional<VerifyReport> verify = {};
  std::optional<RepairReport> repair = {};
  std::optional<SyncAllReport> sync = {};
  std::optional<DrillReport> drill = {};

  /// Returns true if there is a report, and the report shows no remaining problems.
  [[nodiscard]] bool is_all_well() const;
};

/// A job at one moment.
struct JobView {
  JobRequest request;
  JobPhase phase = JobPhase::running;
  WallTime began{};
  Duration elapsed{};
  bool is_cancelling = false;
  std::optional<WorkProgress> progress = {};
  std::uint64_t finding_count = 0;
  std::optional<std::vector<Finding>> findings = {};  ///< absent in a list of jobs
  JobReport report = {};
  std::string error = {};
  std::uint32_t shards = 1;  ///< the number of shards that know the job
};

void combine(JobReport& all, const JobReport& part);
void combine(JobView& all, const JobView& part);
void combine(std::vector<JobView>& all, const std::vector<JobView>& part);
[[nodiscard]] Shape shape_of(const JobView& job);

/// Runs long operations on a shard and keeps their reports. Use only on the main event loop.
class Jobs {
 public:
  static constexpr std::size_t kMaxRunning = 8;
  static constexpr std::size_t kMaxRetained = 100;   ///< finished jobs to retain
  static constexpr std::size_t kMaxFindings = 1000;  ///< kept per job; the rest are only counted

  explicit Jobs(World& world) : world_(world), tasks_(world.executor()) {}
  Jobs(Jobs&&) = delete;

  /// Starts a job. `group` must be open and must outlive the job.
  /// Errors: limit_exceeded beyond `kMaxRunning`; precondition_failed if the request is a drill and
  /// the group is already running one, or if the number is taken.
  [[nodiscard]] Result<void> start(ServedGroup& group, const JobRequest& request);
  /// Requests cancellation. Store operations that have already started run to completion.
  /// Errors: not_found; precondition_failed if the job has ended.
  [[nodiscard]] Result<void> cancel(std::uint64_t number);
  void cancel_all();
  /// Errors: not_found, also for a job that is no longer retained.
  [[nodiscard]] Result<JobView> find(std::uint64_t number) const;
  /// Returns all jobs, newest first, without their findings.
  [[nodiscard]] std::vector<JobView> list() const;
  [[nodiscard]] std::uint64_t last_number() const { return last_number_; }
  [[nodiscard]] std::size_t running() const;
  /// Waits for all running jobs. Await this before destruction.
  [[nodiscard]] asio::awaitable<void> join() { return tasks_.join(); }

 private:
  struct Job {
    JobRequest request;
    JobPhase phase = JobPhase::running;
    WallTime began{};
    WallTime ended{};
    JobReport report;
    std::string error;
    std::stop_source stop;
    mutable std::mutex mutex;  ///< guards the members below, which the group's thread updates
    std::uint64_t finding_count = 0;
    std::vector<Finding> findings;
    std::optional<WorkProgress> progress;  ///< most recent progress report
  };

  [[nodiscard]] Result<void> check_start(const JobRequest& request) const;
  [[nodiscard]] asio::awaitable<void> run(ServedGroup& group, std::uint64_t number);
  [[nodiscard]] static Task<void> add_finding(Job& job, Finding finding);
  void erase_old_jobs();
  [[nodiscard]] JobView view_of(const Job& job) const;

  World& world_;
  std::uint64_t last_number_ = 0;
  std::map<std::uint64_t, Job> jobs_;
  TaskGroup tasks_;
};

}  // namespace godwit::daemon

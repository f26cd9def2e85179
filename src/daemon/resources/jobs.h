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
  std::uint64_t number = 0;                  ///< 0: the next free number
};

/// Runs long operations on groups and keeps their reports. Use only on the main event loop.
class Jobs {
 public:
  static constexpr std::size_t kMaxRunning = 8;
  static constexpr std::size_t kMaxRetained = 100;   ///< finished jobs to retain
  static constexpr std::size_t kMaxFindings = 1000;  ///< kept per job; the rest are only counted

  explicit Jobs(World& world) : world_(world), tasks_(world.executor()) {}
  Jobs(Jobs&&) = delete;

  /// Starts a job and returns its number. `group` must be open and must outlive the job.
  /// Errors: limit_exceeded beyond `kMaxRunning`; precondition_failed if the request is a drill and
  /// the group is already running one.
  [[nodiscard]] Result<std::uint64_t> start(ServedGroup& group, const JobRequest& request);
  /// Requests cancellation. Store operations that have already started run to completion.
  /// Errors: not_found; precondition_failed if the job has ended.
  [[nodiscard]] Result<void> cancel(std::uint64_t number);
  void cancel_all();
  /// Returns a job as JSON. Errors: not_found, also for a job that is no longer retained.
  [[nodiscard]] Result<Json> find(std::uint64_t number) const;
  /// Returns all jobs, newest first, without their findings.
  [[nodiscard]] Json list() const;
  [[nodiscard]] std::size_t running() const;
  /// Waits for all running jobs. Await this before destruction.
  [[nodiscard]] asio::awaitable<void> join() { return tasks_.join(); }
  /// Returns the JSON fields of a job, with empty values, for the OpenAPI document.
  [[nodiscard]] static Shape shape();

 private:
  enum class State : std::uint8_t { running, completed, failed, cancelled };
  BOOST_DESCRIBE_NESTED_ENUM(State, running, completed, failed, cancelled)
  enum class Findings : std::uint8_t { omit, include };
  struct Job {
    JobRequest request;
    State state = State::running;
    WallTime began{};
    WallTime ended{};
    Json report;            ///< null until the job has produced a report
    bool complete = false;  ///< the report shows no remaining problems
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
  [[nodiscard]] static Shape shape(std::uint64_t number, const Job& job, WallTime now,
                                   Findings findings);

  World& world_;
  std::uint64_t last_number_ = 0;
  std::map<std::uint64_t, Job> jobs_;
  TaskGroup tasks_;
};

}  // namespace godwit::daemon

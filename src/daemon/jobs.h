#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "api/json.h"
#include "base/enum_names.h"
#include "daemon/json.h"
#include "godwit/replication_manager.h"
#include "world/real/real_thread.h"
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
  Duration timeout = std::chrono::hours(1);  ///< for a drill, `DrillOptions::patience`
};
/// Runs long operations on groups, each on its own thread. Thread-safe.
class Jobs {
 public:
  static constexpr std::size_t kMaxRunning = 8;
  static constexpr std::size_t kMaxRetained = 100;   ///< finished jobs to retain
  static constexpr std::size_t kMaxFindings = 1000;  ///< kept per job; the rest are only counted

  explicit Jobs(World& world) : world_(world) {}
  Jobs(Jobs&&) = delete;
  /// Waits for running jobs. Close their stores first.
  ~Jobs() { join(); }

  /// Starts a job and returns its number. `group` must be open and must outlive the job.
  /// Errors: limit_exceeded beyond `kMaxRunning`; precondition_failed if the order is a drill and
  /// the group is already running one.
  [[nodiscard]] Result<std::uint64_t> start(ServedGroup& group, const JobRequest& order);
  /// Requests cancellation. Store operations that have already started run to completion.
  /// Errors: not_found; precondition_failed if the job has ended.
  [[nodiscard]] Result<void> cancel(std::uint64_t number);
  void cancel_all();
  /// Returns a job as JSON. Errors: not_found, also for a job that is no longer retained.
  [[nodiscard]] Result<Json> find(std::uint64_t number);
  /// Returns all jobs, newest first, without their findings.
  [[nodiscard]] Json list();
  [[nodiscard]] std::size_t running();
  /// Waits for all running jobs.
  void join();
  /// Returns the shape of an empty job, for the OpenAPI document.
  [[nodiscard]] static Shape shape();

 private:
  enum class State : std::uint8_t { running, completed, failed, cancelled };
  BOOST_DESCRIBE_NESTED_ENUM(State, running, completed, failed, cancelled)
  struct Job {
    JobRequest order;
    ServedGroup* group = nullptr;
    std::shared_ptr<const ReplicationConfig> config;
    std::uint64_t seed = 0;
    State state = State::running;
    WallTime began{};
    WallTime ended{};
    std::uint64_t found = 0;
    std::vector<Finding> findings;
    Json report;            ///< null until the job has produced a report
    bool complete = false;  ///< the report shows no remaining problems
    std::string error;
    std::optional<WorkProgress> progress;  ///< most recent progress report
    std::stop_source stop;
    RealThread thread;
  };

  [[nodiscard]] Result<void> check_start(const JobRequest& order) const;
  void run(std::uint64_t number);
  void note(std::uint64_t number, const Finding& finding);
  void record_progress(std::uint64_t number, const WorkProgress& progress);
  void forget_old();
  [[nodiscard]] static Shape shape(std::uint64_t number, const Job& job, WallTime now,
                                   const std::optional<std::vector<Finding>>& findings);

  World& world_;
  std::mutex mutex_;
  std::uint64_t last_ = 0;
  std::map<std::uint64_t, Job> jobs_;
};

}  // namespace godwit::daemon

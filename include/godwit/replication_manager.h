#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "godwit/backups.h"
#include "godwit/replicated_store.h"
#include "godwit/verification.h"

namespace godwit {

/// Replication totals over all targets since the store was opened. A write counts once per target.
struct ReplicationStatus {
  bool running = false;  ///< false after the store is closed; the other fields are then empty
  std::string primary;
  std::string primary_region;                  ///< region of the current primary
  std::vector<std::string> secondary_regions;  ///< distinct target regions, sorted
  std::uint64_t queue_size = 0;                ///< unreplicated writes, summed over all targets
  std::uint64_t active_replications = 0;       ///< copies in flight
  std::uint64_t workers = 0;                   ///< sum over all targets
  std::uint64_t total_replicated = 0;
  std::uint64_t total_failed = 0;  ///< writes that failed all attempts (dead letters)
  Bytes total_bytes = 0;
  Duration average_duration{};        ///< mean time from ack to arrival at a target, or 0
  Duration replication_lag{};         ///< the largest lag of any target
  std::uint64_t healthy_count = 0;    ///< number of healthy targets
  std::optional<WallTime> last_sync;  ///< see GroupStatus::last_sync_time
};

/// Thresholds for a group's key performance indicators (KPIs).
struct KpiLimits {
  Duration lag = std::chrono::seconds(300);  ///< upper limit for the lag of each target
  double success_rate_percent = 99.9;        ///< lower limit, as a share of finished writes
  std::uint64_t queue = 10;                  ///< upper limit for all unreplicated writes
  double bytes_per_second = 10e6;            ///< lower limit for total copy throughput
};

/// A measured value and its threshold.
struct Kpi {
  double value = 0;
  double limit = 0;
  bool has_data = false;  ///< false if nothing was measured yet, or the value is unknown
  bool met = true;
};

struct KpiReport {
  Kpi lag_seconds;
  Kpi success_rate_percent;
  Kpi queue;
  /// Bytes replicated, divided by the time during which at least one copy was in flight (including
  /// failed attempts). Small objects are limited by requests rather than bandwidth, so this KPI
  /// counts as missed only if the queue is too long or objects average at least one megabyte.
  Kpi bytes_per_second;

  [[nodiscard]] bool all_met() const {
    return lag_seconds.met && success_rate_percent.met && queue.met && bytes_per_second.met;
  }
};

// Compute the reports from a ReplicatedStore's status and metrics, without I/O.
[[nodiscard]] ReplicationStatus make_replication_status(const GroupStatus& group,
                                                        const ReplicationMetrics& metrics);
[[nodiscard]] KpiReport make_kpis(const GroupStatus& group, const ReplicationMetrics& metrics,
                                  const KpiLimits& limits);
// Serialize as a single-line JSON object, with durations in milliseconds.
[[nodiscard]] std::string to_json(const ReplicationStatus& status);
[[nodiscard]] std::string to_json(const KpiReport& report);

/// A handle for the replication of one object to all targets. Copyable. May outlive the
/// ReplicationManager, but not the store. If another process takes over the group, the job begins
/// again there. Thread safety: callable from any thread except the engine thread.
class ReplicationJob {
 public:
  /// Returns the job's status. Errors: not_found after 10,000 newer jobs have displaced this job.
  [[nodiscard]] Result<JobStatus> status() const;
  /// Waits until the job has finished at all targets.
  /// Errors: the cause, if the write became a dead letter at a target; timed_out, in which case the
  /// job continues in the background; not_found as for `status`.
  [[nodiscard]] Result<JobStatus> wait(Duration timeout = std::chrono::minutes(5)) const;

 private:
  friend class ReplicationManager;
  struct Ticket;
  ReplicationJob(ReplicatedStore& store, std::shared_ptr<Ticket> ticket)
      : store_(&store), ticket_(std::move(ticket)) {}

  ReplicatedStore* store_;
  std::shared_ptr<Ticket> ticket_;
};

/// Maintenance operations on a ReplicatedStore: verify and repair targets, replicate objects that
/// other tools wrote to the primary, expire backups, and report KPIs.
///
/// The class is stateless, so any number of managers can share one store. All copies use the
/// store's normal replication path. In a group without a primary, a target is compared with the
/// first other store that this node serves.
/// Errors of all calls: those of ReplicatedStore; not_found for an unknown target;
/// precondition_failed for a target that another node serves (call that node instead).
/// Thread safety: callable from any thread except the engine thread (see ReplicatedStore).
/// REQUIRES: the store outlives the manager.
class ReplicationManager {
 public:
  explicit ReplicationManager(ReplicatedStore& store) : store_(store) {}

  /// Receives one finding on the calling thread. An error aborts the comparison.
  using FindingSink = std::function<Result<void>(const Finding&)>;

  /// Compares a target with the primary and passes each difference to `sink`. Keys that are being
  /// written or still await replication count as `in_flight` instead. Changes nothing, works on
  /// paused targets, and ignores objects under ".godwit/".
  /// Memory: a few listing pages, regardless of the number of objects.
  /// Cost: level `listing` only lists. `checksum` adds a HEAD of both copies of each object, and
  /// reads copies that have no comparable stored checksum. `content` adds a GET of both copies.
  /// Errors: the error of `sink`; the error of an unreachable primary; precondition_failed if the
  /// primary was emptied or its identity does not match. An error that aborts a running comparison,
  /// including timed_out and cancelled, is returned in the report.
  [[nodiscard]] Result<VerifyReport> verify(std::string_view target,
                                            const VerifyOptions& options = {},
                                            const FindingSink& sink = {});
  /// Verifies a target and recopies the objects that differ. A copy that contradicts its checksum
  /// is replaced; without checksums, the primary is treated as correct. The replaced copy is first
  /// saved in its store's conflict archive (godwit/review.h). Errors: as for `verify`;
  /// precondition_failed if the target is paused; unavailable if it is unreachable. An error that
  /// aborts a running repair is returned in the report.
  [[nodiscard]] Result<RepairReport> repair(std::string_view target,
                                            const RepairOptions& options = {},
                                            const FindingSink& sink = {});
  /// Compares every target (or only `target`) with the primary, copies what is missing, including
  /// external changes, and waits for completion. Concurrent calls share the copies. Calls
  /// `progress` on this thread; the total is known once every target's total is known.
  /// Errors of individual targets, including cancellation by `stop`, are returned in the report.
  /// Cost: one listing per store, plus copying the differences.
  [[nodiscard]] Result<SyncAllReport> sync_all(Duration timeout = std::chrono::hours(1),
                                               const std::stop_token& stop = {},
                                               const ProgressSink& progress = {},
                                               std::string_view target = {});

  /// Replicates an object that is already in the primary, for example one written by a backup tool.
  /// On return, the job is pending and the request is durable across restarts. Targets that already
  /// hold the object are compared, not rewritten.
  /// Errors: not_found if the primary has no such object; limit_exceeded if 10,000 jobs are
  /// unfinished; the errors of a write that cannot be recorded.
  [[nodiscard]] Result<ReplicationJob> replicate(std::string_view key,
                                                 Priority priority = Priority::normal);

  /// Returns the primary's backups that match `query`, newest first.
  /// Errors: limit_exceeded if the prefix has more than a million objects.
  /// Cost: one listing, a HEAD for each object below the prefix, and a scan if others write.
  [[nodiscard]] Result<std::vector<Backup>> list_backups(const BackupQuery& query = {});
  /// Deletes a backup from every store, and waits for the targets that are not paused. Succeeds if
  /// the key is absent. Does not check whether other backups depend on this one.
  /// Errors: those of a Mode::sync write.
  [[nodiscard]] Result<void> delete_backup(std::string_view key);
  /// Deletes the backups that `plan_retention` does not keep, and returns all decisions. Runs
  /// `sync_all` first, so that no target loses old backups while it lacks the new ones. Stops at
  /// the first error, which leaves every remaining backup with its base; the call can be repeated.
  /// Errors: invalid_argument if `policy` has no rule; precondition_failed if a target is paused or
  /// has an object that the primary lacks; those of `sync_all`, `list_backups` and `delete_backup`.
  [[nodiscard]] Result<std::vector<RetentionDecision>> apply_retention(
      const RetentionPolicy& policy, const RetentionOptions& options = {});

  /// Takes `target` out of the reads and listings, until `resume_reads` or until the process that
  /// owns the group closes it. The target still receives writes, can be promoted, and serves reads
  /// that name it in `ReadOptions::from`. Errors: unsupported in a group without a primary.
  [[nodiscard]] Result<void> suspend_reads(std::string_view target);
  /// Lets `target` serve reads again. Errors: as for `suspend_reads`.
  [[nodiscard]] Result<void> resume_reads(std::string_view target);
  /// Sets the maximum number of concurrent copies to `target` until the store is closed. Copies in
  /// flight are not interrupted. Errors: invalid_argument, see `ReplicaTarget::workers`.
  [[nodiscard]] Result<void> set_workers(std::string_view target, std::size_t workers);
  /// Sets the alert thresholds until the store is closed. Errors: invalid_argument.
  [[nodiscard]] Result<void> set_alerts(const AlertLimits& alerts);

  /// Returns the totals over all targets without contacting a store. If the store is closed,
  /// succeeds with `running` set to false.
  [[nodiscard]] Result<ReplicationStatus> status();
  /// Evaluates the current totals against `limits`. Errors: precondition_failed if the store is
  /// closed.
  [[nodiscard]] Result<KpiReport> kpis(const KpiLimits& limits = {});

 private:
  ReplicatedStore& store_;
};

}  // namespace godwit

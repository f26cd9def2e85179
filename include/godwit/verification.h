#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "godwit/error.h"
#include "godwit/types.h"
#include "godwit/units.h"

namespace godwit {

/// How an object at a target differs from the primary's copy.
enum class FindingKind : std::uint8_t {
  missing,        ///< the object exists only at the primary
  extra,          ///< the object exists only at the target
  different,      ///< size or content differs
  metadata_only,  ///< same content, different metadata (checksum level and above)
  unreadable      ///< one of the copies could not be read
};

/// Returns the name used in logs and JSON, such as "metadata_only".
[[nodiscard]] std::string_view to_string(FindingKind kind);

/// A difference between a target and the primary that pending replication will not fix.
struct Finding {
  std::string target;
  FindingKind kind = FindingKind::missing;
  std::string key;
  std::optional<Error> error;  ///< set for `unreadable`; `where()` names the store
};

/// The progress of a long operation on a target.
struct WorkProgress {
  /// Keys that need no further work: correct, repaired, or only reported.
  std::uint64_t done = 0;
  /// The total number of keys, exact once both listings have finished. Until then, an estimate from
  /// the target's last complete comparison since the store was opened, or absent if there was none.
  std::optional<std::uint64_t> total;
  bool total_is_estimate = false;

  /// Returns 0 to 100, and less than 100 while the total is an estimate. Absent without a total.
  [[nodiscard]] std::optional<unsigned> percent() const;
};

/// Called a few times per second during an operation.
using ProgressSink = std::function<void(const WorkProgress&)>;

struct VerifyOptions {
  VerifyLevel level = VerifyLevel::checksum;
  Duration timeout = std::chrono::hours(1);
  std::string prefix = {};      ///< restricts the comparison to this key prefix; empty: all keys
  std::stop_token stop = {};    ///< cancels the operation; the report then has `cancelled`
  std::string request_id = {};  ///< see `WriteOptions::request_id`
  ProgressSink progress = {};   ///< called on the calling thread
};

/// The result of comparing a target with the primary. Each key is in exactly one category.
struct VerifyReport {
  std::string target;
  std::uint64_t primary_count = 0;  ///< user objects in the primary's listing
  std::uint64_t target_count = 0;
  std::uint64_t total = 0;      ///< keys in either store, including older versions and records
  std::uint64_t same = 0;       ///< verified equal at the requested level
  std::uint64_t unproven = 0;   ///< equal in size; content not comparable at this VerifyLevel
  std::uint64_t in_flight = 0;  ///< differed, but being written or awaiting replication
  std::uint64_t missing = 0;
  std::uint64_t extra = 0;
  std::uint64_t different = 0;
  std::uint64_t metadata_only = 0;
  std::uint64_t unreadable = 0;
  Bytes bytes_read = 0;
  Duration lag{};  ///< the target's lag at the end; see TargetStatus
  Duration duration{};
  /// The error that aborted the comparison, if any. The counts are then partial.
  std::optional<Error> error;

  /// Returns the number of findings passed to the sink.
  [[nodiscard]] std::uint64_t findings() const {
    return missing + extra + different + metadata_only + unreadable;
  }
  /// Returns true if the comparison completed and found no differences.
  [[nodiscard]] bool is_consistent() const { return findings() + in_flight == 0 && !error; }
};

/// The changes by other programs that a scan found. Unchanged keys count only in `total`.
struct ScanReport {
  std::uint64_t total = 0;           ///< keys present in the store or the catalog
  std::uint64_t written = 0;         ///< external writes imported
  std::uint64_t removed = 0;         ///< external deletes imported
  std::uint64_t kept = 0;            ///< deleted externally, and kept at the targets
  std::uint64_t held = 0;            ///< deleted externally, and awaiting review
  std::uint64_t failed = 0;          ///< could not be checked; the next scan retries them
  std::vector<std::string> skipped;  ///< stores that could not be queried
  Duration duration{};
  std::optional<Error> error;  ///< the error that aborted the scan, if any
};

struct RepairOptions {
  VerifyLevel level = VerifyLevel::checksum;
  /// With Extra::remove, external deletes at the primary are applied to all stores, and unmanaged
  /// objects at the target are moved to its conflict archive (godwit/review.h).
  Extra extra = Extra::keep;
  /// Copies the objects that other programs wrote to the target, as during an outage, to the
  /// primary. The primary keeps its role, and keeps an object that has changed there too.
  /// Errors: invalid_argument with Extra::remove, or without a local primary and
  /// `Detection::others_write`.
  bool copy_back = false;
  /// If there are more extra objects than this, none are deleted. The default is half of the
  /// target's objects, because so many extras suggest that the primary has lost data.
  std::optional<std::uint64_t> max_delete = {};
  Duration timeout = std::chrono::hours(1);
  std::string prefix = {};      ///< see `VerifyOptions::prefix`
  std::stop_token stop = {};    ///< cancels; differences found are still fixed, none deleted
  std::string request_id = {};  ///< see `WriteOptions::request_id`
  ProgressSink progress = {};   ///< see `VerifyOptions::progress`
};

/// The result of a repair.
struct RepairReport {
  VerifyReport found;
  std::uint64_t repaired = 0;   ///< copied again, or deleted
  std::uint64_t unchanged = 0;  ///< target-only objects kept, and objects already correct
  std::uint64_t failed = 0;     ///< could not be repaired
  std::uint64_t pending = 0;    ///< unfinished when the repair was aborted; 0 without `error`
  std::optional<Error> error;   ///< why the repair was aborted; pending copies continue
  /// Returns true if every finding was repaired.
  [[nodiscard]] bool is_complete() const {
    return !error && !found.error && failed + unchanged + pending == 0;
  }
};

/// The result of syncing one target. replicated + skipped + failed + pending == total.
struct TargetSync {
  std::string target;
  std::uint64_t total = 0;       ///< keys present in either store
  std::uint64_t replicated = 0;  ///< copied or deleted
  std::uint64_t skipped = 0;     ///< already equal, or only at the target and left there
  std::uint64_t failed = 0;      ///< failed all attempts (dead letters)
  std::uint64_t pending = 0;     ///< unfinished when the sync was aborted; 0 without `error`
  Bytes bytes = 0;
  Duration duration{};
  std::optional<Error> error;  ///< why the sync was aborted; pending copies continue
};

/// The result of syncing all targets: totals and per-target results.
struct SyncAllReport {
  std::uint64_t total = 0;
  std::uint64_t replicated = 0;
  std::uint64_t skipped = 0;
  std::uint64_t failed = 0;
  std::uint64_t pending = 0;
  std::vector<TargetSync> targets;

  /// Returns true if every target is fully synced.
  [[nodiscard]] bool is_complete() const;
};

/// The state of a job that replicates one object to the targets.
enum class JobState : std::uint8_t {
  pending,      ///< no copy has started
  in_progress,  ///< started but not finished; a failed copy may be waiting for a retry
  completed,    ///< all targets hold the primary's version
  failed        ///< finished at all targets, and failed at one or more
};
[[nodiscard]] std::string_view to_string(JobState state);

/// The state of a job at one target.
struct TargetJob {
  std::string target;
  JobState state = JobState::pending;
  std::optional<Error> error;  ///< set for `failed`: why the write is a dead letter
};

/// The status of a job that replicates one object. See `ReplicationManager::replicate`.
struct JobStatus {
  std::string key;
  JobState state = JobState::pending;
  Bytes size = 0;                        ///< size of the primary's object when the job was created
  WallTime asked{};                      ///< when the job was created
  std::optional<WallTime> started_at;    ///< start of the first copy, if any
  std::optional<WallTime> completed_at;  ///< when the job finished at all targets, if it has
  std::uint64_t retry_count = 0;         ///< attempts beyond the first at each target
  std::vector<TargetJob> targets;
};

// Serialize as a single-line JSON object, with durations in milliseconds.
[[nodiscard]] std::string to_json(const Finding& finding);
[[nodiscard]] std::string to_json(const VerifyReport& report);
[[nodiscard]] std::string to_json(const RepairReport& report);
[[nodiscard]] std::string to_json(const SyncAllReport& report);
[[nodiscard]] std::string to_json(const JobStatus& status);

}  // namespace godwit

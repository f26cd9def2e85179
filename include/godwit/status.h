#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "godwit/error.h"
#include "godwit/histogram.h"
#include "godwit/types.h"
#include "godwit/units.h"

namespace godwit {

/// Counts of what went to one target.
struct TargetCounts {
  std::uint64_t replicated = 0;  ///< writes that arrived, each once
  std::uint64_t failed = 0;      ///< writes that became dead letters
  std::uint64_t attempts = 0;    ///< tries of deliveries
  std::uint64_t conflicts = 0;   ///< that were found there, each once
  std::uint64_t put_back = 0;    ///< objects that it had lost, or others had removed there
  Bytes bytes = 0;               ///< of bodies that arrived
  /// Of the writes that arrived, each from its acknowledgement.
  DurationHistogram replication_time;

  TargetCounts& operator+=(const TargetCounts& other) {
    replicated += other.replicated;
    failed += other.failed;
    attempts += other.attempts;
    conflicts += other.conflicts;
    put_back += other.put_back;
    bytes += other.bytes;
    replication_time += other.replication_time;
    return *this;
  }
};

/// What has compared a target with the primary.
enum class ComparedBy : std::uint8_t { sync, verify, repair, scan };
/// The name used in JSON: "verify".
[[nodiscard]] std::string_view to_string(ComparedBy by);

/// What the last comparison of a target with the primary has found, and what of that is not mended
/// yet. It is kept over restarts. A later comparison takes its place if it would have seen the same
/// differences; else what both have found is told as one, by the larger numbers.
struct LastComparison {
  WallTime when{};  ///< it ended
  ComparedBy by = ComparedBy::sync;
  std::uint64_t compared = 0;  ///< keys on either side
  /// Objects that the target lacks, or has otherwise, though nothing is on its way there.
  std::uint64_t differ = 0;
  /// Objects that others have put to the target, under keys that the group does not have.
  std::uint64_t extra = 0;
  std::string prefix;  ///< only keys that begin so were compared; "": all
  /// How closely one must look to see the differences.
  VerifyLevel level = VerifyLevel::listing;

  [[nodiscard]] bool found_nothing() const { return differ + extra == 0; }
};

/// A target, for people and metrics.
struct TargetStatus {
  std::string name;
  std::string region;
  bool is_remote = false;  ///< another node serves it: its objects are read there
  /// False: its node has not answered since this one began. Then lag and `tasks` are not known.
  bool is_known = true;
  Health health = Health::unknown;
  State state = State::active;
  std::string why_failed;  ///< of State::failed
  std::string last_error;  ///< why it is not healthy, as it was seen last; else ""
  bool is_full = false;    ///< it has no room: writes wait until it takes one, removals go on
  TargetCounts counts;
  WallTime counted_since{};  ///< when `counts` began: the group was opened, or it became a target
  std::uint64_t tasks = 0;   ///< writes that it lacks; several of one key may count as one
  std::uint64_t dead_letters = 0;  ///< see ReviewKind
  /// Keys at which a write, whose answer was lost, may still land: they take no other one until
  /// `ReplicationConfig::late_write_window` is over.
  std::uint64_t in_doubt = 0;
  bool caught_up = false;  ///< it has every write that was made through godwit, for good
  /// Absent: it was never compared.
  std::optional<LastComparison> last_comparison;
  /// The age of the oldest acknowledged write that is not there, or of a change that others have
  /// made at the primary and that was seen; 0 when there is none.
  Duration lag{};
  Duration round_trip{};      ///< of a probe, smoothed; 0: not measured yet
  std::uint64_t workers = 0;  ///< copies that may be under way at once
  std::uint64_t active = 0;   ///< those that are

  /// When the last comparison of all keys ended, if the target lacks nothing that it has found.
  [[nodiscard]] std::optional<WallTime> last_sync_time() const;
};

/// Writes are refused: a disk is full, or may not be written to.
struct Refusal {
  WallTime since{};
  std::string store;  ///< the primary; "": it is the disk of `data_dir`
  std::string why;    ///< the error of the last write that was refused
};

/// Why no other store takes over, though the primary does not answer.
struct FailoverHold {
  std::string why;
  std::optional<WallTime> until;  ///< then one may; absent: nobody knows
};

/// A group as a whole.
struct GroupStatus {
  std::string name;
  Topology topology = Topology::primary_replica;
  WallTime at{};        ///< when it was so
  std::string primary;  ///< who takes the writes now; "": all `targets` do
  std::string primary_region;
  Health primary_health = Health::unknown;
  std::string primary_error;  ///< why it is not healthy, if that is known; else ""
  std::uint32_t epoch = 0;    ///< grows by one each time that the primary moves
  /// Where there is none: stores that must have a write of the group's mode, and that must answer a
  /// read.
  std::size_t write_quorum = 0;
  std::size_t read_quorum = 0;
  /// Writes whose answer was lost, so that nobody knows yet what became of them.
  std::uint64_t in_doubt = 0;
  // What waits for a person, beside the dead letters of each store: see ReviewKind.
  std::uint64_t conflicts = 0;  ///< under ConflictPolicy::manual, up to 1000 a store; else 0
  std::uint64_t removals_held = 0;
  /// Objects that others are writing to the primary, which are taken when they rest, or after
  /// `Detection::longest_settle`.
  std::uint64_t being_written = 0;
  std::uint64_t writes_degraded = 0;          ///< see ReplicationMetrics
  std::optional<Refusal> refusal;             ///< until an object is put again
  std::optional<FailoverHold> failover_hold;  ///< while the primary is lost
  std::optional<WallTime> last_failover;      ///< absent: there was none
  bool failover_is_paused = false;  ///< by an operator: the primary does not move by itself
  std::string etcd_error;  ///< why this node cannot use etcd; "": it can, or the group has none
  std::vector<TargetStatus> targets;
  std::uint64_t handler_errors = 0;  ///< exceptions that callbacks and handlers of events threw
  std::uint64_t events_dropped = 0;  ///< that handlers were too slow for

  /// Since when every target has been synced: the oldest of their times. Absent while one has none.
  [[nodiscard]] std::optional<WallTime> last_sync_time() const;
};

/// One JSON object in one line; durations in milliseconds.
[[nodiscard]] std::string to_json(const GroupStatus& status);

/// Whether a store takes what we write, and what time it is there.
struct StoreProbe {
  std::string store;
  bool asked = true;           ///< false: it is paused, or not ours; nothing is known
  std::optional<Error> error;  ///< of the write, the look or the removal; `where()` says which
  /// Its clock less ours, as far as a second and the time of the write leave it open.
  std::optional<Duration> clock_offset;
};

/// What one target has of a group's writes.
struct TargetMetrics {
  std::string name;
  Duration lag{};  ///< see TargetStatus
  std::uint64_t replicated = 0;
  std::uint64_t failed = 0;
  std::uint64_t attempts = 0;
  DurationHistogram replication_time;  ///< see TargetCounts
  /// Of the writes that ended one way or the other, the share that arrived; 100 while none has.
  double success_rate_percent = 100;
  bool has_data = false;  ///< false: nothing has ended yet, and the rate says nothing
};

/// What a group has done since it was opened. Each write counts once for each target, however often
/// it was tried.
struct ReplicationMetrics {
  std::uint64_t writes_to_primary = 0;
  std::uint64_t writes_replicated = 0;
  std::uint64_t writes_failed = 0;  ///< that became dead letters
  /// That were acknowledged though too few targets had them: see OnInsufficientAcks::degrade.
  std::uint64_t writes_degraded = 0;
  std::uint64_t conflicts_detected = 0;
  std::uint64_t conflicts_resolved = 0;  ///< by the policy or by a person
  std::uint64_t failovers = 0;           ///< unplanned moves of the primary
  /// Reads by ReadPreference::any of which a second store was asked, since the first took long.
  std::uint64_t hedged_reads = 0;
  std::uint64_t hedges_won = 0;  ///< of those, the ones that the second store answered first
  DurationHistogram write_time;  ///< from the call to the answer, of writes that succeeded
  DurationHistogram read_time;   ///< of reads that did, to the first byte
  /// From the acknowledgement of a write to its arrival at a target; 0 while none has arrived.
  Duration average_replication_time{};
  Bytes bytes_replicated = 0;
  Duration moving_time{};  ///< in which at least one body was on its way to a target
  std::vector<TargetMetrics> targets;
};

/// One JSON object in one line: the fields above, and `current_lag_ms` and
/// `replica_success_rates` by target, `average_replication_time_ms`.
[[nodiscard]] std::string to_json(const ReplicationMetrics& metrics);

}  // namespace godwit

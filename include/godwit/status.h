#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "godwit/error.h"
#include "godwit/histogram.h"
#include "godwit/incident.h"
#include "godwit/types.h"
#include "godwit/units.h"

namespace godwit {

/// Replication counters of one target.
struct TargetCounts {
  std::uint64_t replicated = 0;  ///< writes applied, each counted once
  std::uint64_t failed = 0;      ///< writes that failed all attempts (dead letters)
  std::uint64_t attempts = 0;    ///< copy attempts
  std::uint64_t conflicts = 0;   ///< conflicts detected at the target, each counted once
  std::uint64_t put_back = 0;    ///< objects restored after a loss or an external delete
  Bytes bytes = 0;               ///< body bytes copied
  /// Time from the acknowledgement of a write to its arrival at the target.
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

/// The operation that compared a target with the primary.
enum class ComparedBy : std::uint8_t { sync, verify, repair, scan };
/// Returns the name used in JSON, such as "verify".
[[nodiscard]] std::string_view to_string(ComparedBy by);

/// The unrepaired differences from the last comparison of a target with the primary. Persists
/// across restarts. A later comparison replaces this result only if it could have detected the same
/// differences; otherwise the two results are combined by taking the larger counts.
struct LastComparison {
  WallTime when{};  ///< when the comparison ended
  ComparedBy by = ComparedBy::sync;
  std::uint64_t compared = 0;  ///< keys present in either store
  /// Objects that are missing or different at the target and are not awaiting replication.
  std::uint64_t differ = 0;
  /// Unmanaged objects: written externally to the target, under keys that the group does not have.
  std::uint64_t extra = 0;
  std::string prefix;  ///< the key prefix that was compared; empty: all keys
  /// The least thorough verification level that can detect these differences.
  VerifyLevel level = VerifyLevel::listing;

  [[nodiscard]] bool found_nothing() const { return differ + extra == 0; }
  bool operator==(const LastComparison&) const = default;
};

/// The result of reading the objects of one store, including older versions and system records.
struct ScrubStatus {
  std::string store;
  std::optional<WallTime> finished;  ///< the end of the last complete scrub; absent: none yet
  std::uint64_t objects = 0;         ///< read by that scrub
  Bytes bytes = 0;
  std::uint64_t repaired = 0;  ///< all damaged objects that have ever been replaced
  std::uint64_t damaged = 0;   ///< objects that are still damaged; counts up to 1000

  bool operator==(const ScrubStatus&) const = default;
};

/// The status of one target.
struct TargetStatus {
  std::string name;
  std::string region;
  bool is_remote = false;  ///< served by another node, which also handles its reads
  /// False if the target's node has not responded since this node started. `lag` and `tasks` are
  /// then unknown.
  bool is_known = true;
  Health health = Health::unknown;
  State state = State::active;
  Standing standing = Standing::in_sync;
  bool is_leaving = false;  ///< no longer configured, but kept until the group can do without it
  std::string why_failed;   ///< the reason for State::failed
  std::string last_error;   ///< the most recent error while not healthy; otherwise empty
  bool is_full = false;     ///< out of disk space: puts are held back, but deletes continue
  TargetCounts counts;
  /// When `counts` started: when the group was opened, or when the store became a target.
  WallTime counted_since{};
  std::uint64_t tasks = 0;         ///< unreplicated writes; writes of one key may count as one
  std::uint64_t dead_letters = 0;  ///< writes that the target keeps rejecting; see ReviewKind
  /// The dead letters that are holes: the target lists the object but lacks its data, so the object
  /// has one copy less. A hole is no lag, and does not prevent a failover.
  std::uint64_t holes = 0;
  /// Keys with an in-doubt write: the response was lost, and the store may still apply the write.
  /// The next write of such a key abandons the in-doubt write.
  std::uint64_t in_doubt = 0;
  bool caught_up = false;  ///< durably holds every write made through godwit
  /// Present until the target holds a complete copy, even while it is paused or unreachable.
  std::optional<SyncProgress> sync;
  /// Absent if the target was never compared, and while `sync` is present.
  std::optional<LastComparison> last_comparison;
  /// The age of the oldest acknowledged write, or detected external change at the primary, that has
  /// not reached the target. 0 if there is none.
  Duration lag{};
  /// The maximum number of writes, acknowledged in the group's mode, that a failover to this target
  /// would lose. Absent without a primary, during the initial sync, and if a node's state is
  /// unknown.
  std::optional<std::uint64_t> writes_at_risk;
  /// The primary's time of the last write in the state on which a failover to this target would
  /// land. Absent before the first write, and for an in-sync target that commits wait for.
  std::optional<WallTime> recovery_point = {};
  /// With a primary and several nodes, the smoothed round trip between the target's node and the
  /// primary's node. Otherwise from this node to the store's node, or to a local store. 0: unknown.
  Duration round_trip{};
  std::uint64_t workers = 0;     ///< maximum number of concurrent copies
  std::uint64_t active = 0;      ///< copies in flight
  bool reads_locally = false;    ///< the store's node serves reads without asking another node
  bool reads_suspended = false;  ///< see `ReplicationManager::suspend_reads`

  /// Returns the end time of the last comparison of all keys, provided that the target now has
  /// everything that the comparison found missing.
  [[nodiscard]] std::optional<WallTime> last_sync_time() const;
};

/// Describes why the group rejects writes: a disk is full or not writable, or a required target is
/// unavailable.
struct Refusal {
  WallTime since{};
  std::string store;  ///< the primary or the target; empty for the disk of `data_dir`
  std::string why;    ///< the error of the last rejected write
  /// `data_dir` is new, and the writes need an unreachable store or an explicit failover.
  bool awaits_failover = false;
};

/// Describes why no failover happens although the primary is unreachable.
struct FailoverHold {
  std::string why;
  std::optional<WallTime> until;  ///< when a failover becomes possible; absent: unknown
};

/// An automatic return to the configured primary that has yet to happen.
struct PendingFailback {
  Duration wait{};  ///< how long that store must be in sync without interruption
  /// Why the failback has not happened after that time. Known only to the primary's node.
  std::string obstacle = {};
};

/// Background work on a store that keeps failing, such as the expiry of older versions.
struct BackgroundFailure {
  std::string store;  ///< empty if the work concerns the whole group
  std::string work;   ///< completes the sentence "cannot ...", such as "scan the store"
  WallTime since{};
  std::string error;  ///< the most recent error
};

/// The health of one etcd endpoint, as seen from this node.
struct EtcdMember {
  std::string endpoint;
  std::string error;  ///< why the member keeps failing its health checks; empty if it passes them
};

/// The software of one node of a group, as last reported by that node.
struct NodeVersion {
  std::string store;    ///< a store that the node serves
  std::string release;  ///< such as "0.1.0"
  /// The range of node-to-node protocol versions that the node supports.
  std::uint32_t oldest_protocol = 0;
  std::uint32_t newest_protocol = 0;
};

/// The status of a group.
struct GroupStatus {
  std::string name;
  Topology topology = Topology::primary_replica;
  WallTime at{};        ///< when the status was taken
  std::string primary;  ///< the current primary; empty if all `targets` accept writes
  std::string primary_region;
  Health primary_health = Health::unknown;
  std::string primary_error;  ///< why the primary is not healthy, if known
  std::uint32_t epoch = 0;    ///< incremented by each switchover or failover
  /// In a group without a primary: the number of stores that must hold a write in the group's mode,
  /// and the number that must respond to a read.
  std::size_t write_quorum = 0;
  std::size_t read_quorum = 0;
  /// Keys that a write whose response was lost can still change, summed over this node's stores.
  std::uint64_t in_doubt = 0;
  // Counts of items that await an operator's review. Dead letters are counted per target.
  std::uint64_t conflicts = 0;  ///< archived losers of conflicts; counts up to 1000 per store
  std::uint64_t set_aside = 0;  ///< writes that a failover has voided; up to 1000 per store
  std::uint64_t removals_held = 0;
  std::uint64_t primary_holes = 0;  ///< objects that the primary lists but lacks
  // Names that the stores' last scans could not replicate. See ReviewKind::no_copy.
  std::uint64_t left_out = 0;    ///< names that are no objects, such as symbolic links
  std::uint64_t unreadable = 0;  ///< folders and files; a folder counts once
  /// Objects that another program is still writing to the primary. They are imported when they stop
  /// changing, or after `Detection::max_settle`.
  std::uint64_t being_written = 0;
  std::uint64_t writes_degraded = 0;          ///< writes accepted with too few target acks
  std::optional<Refusal> refusal;             ///< set until a put succeeds again
  std::optional<FailoverHold> failover_hold;  ///< set while the primary is down
  std::optional<WallTime> last_failover;      ///< absent if there was no failover
  bool failover_is_paused = false;            ///< an operator has disabled automatic failover
  /// The number of stores that receive a new write before it is acknowledged, if the mode requires
  /// targets. 1 means that only the primary does. Absent in `async` mode and without a primary.
  /// With several nodes, the other stores of the primary's node do not count.
  std::optional<std::size_t> copies_written;
  std::string coordinator_error;  ///< why this node cannot use etcd or the witness; usually empty
  std::vector<EtcdMember> etcd_members;  ///< empty without etcd
  /// The last eight outages, switchovers and failovers each, oldest first, and then the current
  /// outages that are not recorded yet. Empty in a group without a primary.
  std::vector<Incident> incidents;
  std::optional<PendingFailback> failback;
  /// This node, followed by the other nodes that have responded since this node started.
  std::vector<NodeVersion> nodes;
  /// Present while the primary itself lacks objects: it was promoted too early, or was emptied.
  std::optional<SyncProgress> primary_sync;
  std::vector<TargetStatus> targets;
  /// The stores, including the primary, that have been scrubbed or have had a damaged object.
  std::vector<ScrubStatus> scrubs;
  /// Persistent failures of background work on this node. Omits stores that are not healthy.
  std::vector<BackgroundFailure> background_failures;
  std::uint64_t background_errors = 0;  ///< all failures of background work, even transient ones
  std::uint64_t handler_errors = 0;     ///< exceptions thrown by callbacks and event handlers
  std::uint64_t events_dropped = 0;     ///< events dropped because handlers were too slow
  /// Present while the existing buckets refuse writes. See FailoverConfig::write_pause.
  std::optional<WallTime> writes_paused_until = {};

  /// Returns the oldest `last_sync_time` of the targets, or nullopt if any target has none.
  [[nodiscard]] std::optional<WallTime> last_sync_time() const;
};

/// Formats the progress: "syncing: 120 of 4000 objects, 1.17 MiB of 39.1 MiB, ETA 2m 10s".
[[nodiscard]] std::string to_string(const SyncProgress& progress);

/// Serializes the status as a single-line JSON object, with durations in milliseconds.
[[nodiscard]] std::string to_json(const GroupStatus& status);

/// The result of a test write to one store.
struct StoreProbe {
  std::string store;
  bool asked = true;           ///< false: skipped, because the store is paused or remote
  std::optional<Error> error;  ///< from the PUT, HEAD or DELETE; see `where()`
  /// The store's clock minus the local clock. Accurate to one second plus the write's latency.
  std::optional<Duration> clock_offset;
};

/// Replication metrics of one target.
struct TargetMetrics {
  std::string name;
  Duration lag{};  ///< see TargetStatus
  std::uint64_t replicated = 0;
  std::uint64_t failed = 0;
  std::uint64_t attempts = 0;
  DurationHistogram replication_time;  ///< see TargetCounts
  /// The percentage of finished writes that succeeded; 100 until a write has finished.
  double success_rate_percent = 100;
  bool has_data = false;  ///< false until a write has finished; the rate is then meaningless
};

/// The calls of one operation to one of this node's stores, by clients and by background work.
struct StoreCallMetrics {
  std::string store;
  std::string operation;     ///< such as "get", "put" or "list"
  DurationHistogram time;    ///< includes retries; a get ends when its body starts
  std::uint64_t errors = 0;  ///< faults of the store; a missing object, for example, is none
};

/// A group's metrics since it was opened. A write counts once per target, regardless of retries.
struct ReplicationMetrics {
  std::uint64_t writes_to_primary = 0;
  std::uint64_t writes_replicated = 0;
  std::uint64_t writes_failed = 0;  ///< writes that failed all attempts (dead letters)
  /// Writes acknowledged although too few targets held them. See OnInsufficientAcks::degrade.
  std::uint64_t writes_degraded = 0;
  std::uint64_t conflicts_detected = 0;
  std::uint64_t conflicts_resolved = 0;  ///< by the conflict policy or by an operator
  std::uint64_t failovers = 0;           ///< unplanned changes of the primary
  /// ReadPreference::any reads that were also sent to a second store because the first was slow.
  std::uint64_t hedged_reads = 0;
  std::uint64_t hedges_won = 0;  ///< hedged reads to which the second store responded first
  DurationHistogram write_time;  ///< latency of successful writes
  DurationHistogram read_time;   ///< time to first byte of successful reads
  /// Mean time from the acknowledgement of a write to its arrival at a target; 0 without samples.
  Duration average_replication_time{};
  Bytes bytes_replicated = 0;
  Duration moving_time{};  ///< time during which at least one copy was in flight
  std::vector<TargetMetrics> targets;
  std::vector<StoreCallMetrics> store_calls = {};
  /// The reads that the cache has served, and the other reads. Both stay 0 without a cache.
  std::uint64_t cache_hits = 0;
  std::uint64_t cache_misses = 0;
};

/// Serializes the metrics as a single-line JSON object: the fields above, `current_lag_ms` and
/// `replica_success_rates` per target, and `average_replication_time_ms`.
[[nodiscard]] std::string to_json(const ReplicationMetrics& metrics);

/// Returns a group's metrics in the Prometheus text format (version 0.0.4), with the names and
/// labels of the daemon's `/metrics`. A non-empty `alias` adds four series per target, named
/// `alias` followed by lag_seconds, queue_size, success and total. Thread-safe.
/// REQUIRES: `alias` is empty, or a valid start of a metric name other than "godwit_".
[[nodiscard]] std::string to_prometheus(const GroupStatus& status,
                                        const ReplicationMetrics& metrics,
                                        const std::string& alias = {});

}  // namespace godwit

#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "godwit/error.h"
#include "godwit/units.h"
#include "godwit/version.h"

namespace godwit {

/// Which stores of a group accept writes.
enum class Topology : std::uint8_t {
  primary_replica,  ///< only the primary; the other stores are its targets
  multi_primary,    ///< all stores; they replicate to each other and resolve conflicts by policy
  leaderless        ///< all stores; reads and writes use quorums
};

/// When a write is acknowledged. The wait for each target is limited by its `sync_timeout`.
enum class Mode : std::uint8_t {
  sync,       ///< when every target that is not paused holds the write
  semi_sync,  ///< when `min_sync_replicas` targets hold the write; read replicas do not count
  async       ///< when the primary holds the write; targets catch up in the background
};

/// What happens to the writes that a failover has set aside (ReviewKind::set_aside).
enum class DivergedWrites : std::uint8_t {
  /// They wait for an operator. Use this if objects refer to each other, as in a restic repository
  /// or a Delta table.
  review,
  /// Puts are written again, unless their keys have changed since. This suits independent objects.
  replay
};

/// What happens to a write while the mode lacks targets.
enum class OnInsufficientAcks : std::uint8_t {
  /// The write is refused (unavailable, not applied) if too few targets are known to be reachable.
  /// Otherwise the write is kept, and the call fails with timed_out, Outcome::applied.
  fail,
  /// The primary records the missing targets as Standing::behind, and then acknowledges the write
  /// without them. Such writes are counted in `writes_degraded`.
  degrade
};

/// The place of a store among the members of its group.
enum class Standing : std::uint8_t {
  joining,  ///< has never been in sync
  in_sync,  ///< commits count on the store, and an automatic failover may promote it
  behind    ///< may lack committed writes
};

/// Which store serves a read. A store is skipped if it lacks the key's latest write or lags too
/// much.
enum class ReadPreference : std::uint8_t {
  primary,    ///< the primary
  secondary,  ///< the targets, round-robin; the primary if no target qualifies
  nearest,    ///< the caller's region, then the lowest measured latency
  /// A hedged read: query the store with the lowest measured latency, and a second store if the
  /// first takes three times its usual time. The first response wins.
  any,
  /// Like `secondary`, but fails with unavailable instead of using the primary. In MongoDB's terms
  /// this is `secondary`, and godwit's `secondary` is `secondaryPreferred`.
  secondary_only
};

/// The observed health of a store, from health checks and regular requests.
enum class Health : std::uint8_t {
  unknown,   ///< not checked yet
  healthy,   ///< the store responds
  degraded,  ///< the last one or two requests failed, or the primary is slow
  /// The store has never responded, or has failed three times in a row. Two consecutive successes
  /// end this state.
  unhealthy
};

/// The replication state of a target.
enum class State : std::uint8_t {
  active,   ///< receives all writes and may serve reads
  paused,   ///< paused by an operator: no writes or reads; missed writes are queued
  syncing,  ///< new, emptied or restored from a backup, and not yet a complete copy
  failed,   ///< belongs to another group or process and receives no writes; see `why_failed`
  removed   ///< no longer a target; never appears in a status
};

/// How concurrent writes of one key are resolved. A later primary's write wins under every policy.
enum class ConflictPolicy : std::uint8_t {
  last_write_wins,   ///< the newer version wins
  first_write_wins,  ///< the older version wins, regardless of arrival order
  primary_wins,      ///< a primary's write wins over an external change at a target
  merge,             ///< the bodies are merged (godwit/merge.h); a put wins over a delete
  manual             ///< reads return the newer version; the other awaits review (godwit/review.h)
};

/// The replication priority of a write.
enum class Priority : std::uint8_t {
  urgent,  ///< replicated immediately, ahead of the backlog
  normal   ///< replicated in write order
};

// Return the names used in the config, logs and JSON, such as "semi_sync".
[[nodiscard]] std::string_view to_string(Topology topology);
[[nodiscard]] std::string_view to_string(Mode mode);
[[nodiscard]] std::string_view to_string(ReadPreference preference);
[[nodiscard]] std::string_view to_string(Health health);
[[nodiscard]] std::string_view to_string(State state);
[[nodiscard]] std::string_view to_string(ConflictPolicy policy);
// Parse names such as "semi_sync". Errors: invalid_argument, with the closest valid name.
[[nodiscard]] Result<Topology> parse_topology(std::string_view name);
[[nodiscard]] Result<Mode> parse_mode(std::string_view name);
[[nodiscard]] Result<ReadPreference> parse_read_preference(std::string_view name);
[[nodiscard]] Result<ConflictPolicy> parse_conflict_policy(std::string_view name);

/// How thoroughly two stores are compared.
enum class VerifyLevel : std::uint8_t {
  listing,   ///< listings only
  checksum,  ///< also metadata and stored checksums; reads only objects without a checksum
  content    ///< also every byte of both copies
};

/// What a repair does with objects that exist only at the target.
enum class Extra : std::uint8_t { keep, remove };

/// Thresholds for the `lag_exceeded` and `queue_exceeded` events. An event fires once per target,
/// and fires again only after the value has dropped to half the threshold.
struct AlertLimits {
  std::optional<Duration> lag = {};  ///< default: `max_replication_lag`
  std::uint64_t queue = 10'000;      ///< writes queued for one target
};

/// How the role returns to the configured primary after a failover.
enum class Failback : std::uint8_t {
  manual,    ///< by a switchover that an operator starts
  automatic  ///< once that store has been in sync for `FailoverConfig::cooldown`
};

/// Settings for automatic failover and failback.
struct FailoverConfig {
  bool automatic = true;  ///< false: only `ReplicatedStore::move_primary` replaces a lost primary
  /// Interval between health checks of the primary. A quarter of this interval is used while the
  /// primary is receiving writes, and after a failed check.
  Duration check_interval = std::chrono::seconds(1);
  /// A primary that takes longer than this to respond is degraded, but is not replaced.
  Duration check_timeout = std::chrono::seconds(1);
  /// The primary is declared down after at least three errors that span this time. A silent store
  /// gets at least 5 seconds; see docs/concepts/failover.md.
  Duration detection_window = std::chrono::milliseconds(1500);
  // Rate limits for automatic failover. Manual failovers count toward them but are never blocked.
  Duration cooldown = std::chrono::minutes(5);  ///< minimum time between failovers
  std::uint32_t max_per_day = 5;                ///< maximum failovers per UTC day
  /// An `async` target falls behind, and is not promoted automatically, while the oldest write that
  /// it lacks was made more than this long before the primary's last write.
  Duration max_lag = std::chrono::seconds(60);
  Failback failback = Failback::manual;
  /// A shell command that runs before every failover and switchover, automatic or not. Unless the
  /// command succeeds, the primary stays. See docs/reference/failover-commands.md.
  std::string before_command = {};
  /// A shell command that runs at the new primary's node after every failover and switchover, for
  /// example to change DNS. Is repeated until it succeeds, even after a restart.
  std::string after_command = {};
  Duration command_timeout = std::chrono::seconds(30);  ///< a slower command is killed, and fails
  /// How long the existing buckets refuse writes after a failover that may have lost some, so that
  /// a running program fails instead of referring to lost objects. DivergedWrites::replay has no
  /// such pause.
  Duration write_pause = std::chrono::minutes(2);
};

/// How to treat external changes: writes and deletes that other programs make directly at a
/// primary. An external write is always replicated to the other stores once it is detected.
struct Detection {
  /// True if other programs are expected to write to the primary. Their deletes then apply to the
  /// group, and the targets retain the deleted version. If false, or in a multi-primary group, the
  /// object is restored.
  bool others_write = false;
  /// Applies external deletes to all stores, even where the object would otherwise be restored.
  bool propagate_deletes = false;
  /// Rate limit for propagated deletes: this many in a burst, and this many more per hour. Further
  /// deletes await review (ReviewKind::removal), so that emptying one store by mistake does not
  /// empty the others.
  std::uint64_t max_deletes_per_hour = 1000;
  /// An object modified less than this long ago is imported later, because it may be incomplete.
  Duration settle{};
  /// The maximum delay that `settle` can cause. An object that keeps changing is imported this long
  /// after it was first seen.
  Duration max_settle = std::chrono::minutes(5);
};

/// The result of checking a key for an external change.
enum class ExternalChange : std::uint8_t {
  none,       ///< no change: the object is as godwit last recorded it
  own_write,  ///< the hint describes the group's own last write; the store was not queried
  written,    ///< an external write was imported
  removed,    ///< an external delete was imported
  kept,       ///< deleted externally at this store; the other stores keep their copies
  held        ///< the delete awaits review; see Detection::max_deletes_per_hour
};

/// Returns the name used in logs and JSON, such as "own_write".
[[nodiscard]] std::string_view to_string(ExternalChange change);

/// The details of a change notification, for ReplicatedStore::import_change.
struct ChangeHint {
  bool may_be_removed = true;  ///< false: do not treat a missing object as a delete
  /// The ETag from the notification: empty for a delete, absent if unknown. Lets godwit recognize
  /// notifications of its own writes without a request to the store.
  std::optional<std::string> etag = std::nullopt;
};

/// The state of a write at one target when the write call returns.
enum class Ack : std::uint8_t {
  acknowledged,  ///< the target holds this write or a newer one
  pending,       ///< the write will be replicated in the background
  excluded       ///< not waited for: a paused target, or in `sync` a primary yet to rejoin
};

struct TargetAck {
  std::string target;
  Ack ack = Ack::pending;
};

/// The result of a write: its version and the targets that hold it.
struct Receipt {
  Version version;   ///< also a session token: reads that pass it see this write or a newer one
  std::string etag;  ///< the ETag at the primary; empty for a delete
  /// True if a concurrent write was ordered after this write and overwrote it immediately.
  bool superseded = false;
  std::vector<TargetAck> targets;
  std::string label = {};  ///< of the version or delete marker; see ObjectInfo::label
};

/// The precondition of a compare-and-set write.
struct Expected {
  std::optional<Version> version = {};  ///< the primary's version; absent: the key must not exist
};

/// The two ways in which another store becomes the primary.
enum class MoveKind : std::uint8_t {
  switchover,  ///< planned: writes block until the new primary has caught up; no write is lost
  failover     ///< unplanned: writes that only the old primary holds are reported as at risk
};

/// Options for `ReplicatedStore::move_primary`.
struct MoveOptions {
  MoveKind kind = MoveKind::switchover;
  std::string to = {};   ///< the target to promote; empty: the best candidate
  bool dry_run = false;  ///< report the result without changing anything
  /// True for godwit's own failovers and failbacks, which abort if too few other stores respond.
  bool automatic = false;
  /// True for the switchover of a stopping node, which an automatic failback may reverse.
  bool is_temporary = false;
  /// How long a switchover waits for the new primary to nearly catch up. The same timeout applies
  /// again to the final catch-up, during which writes block.
  Duration patience = std::chrono::seconds(30);
  std::string request_id = {};  ///< see `WriteOptions::request_id`
};

/// A write that was or may have been acknowledged, but that a failover leaves out: no target holds
/// the write, or it is newer than the successor's recovery point.
struct WriteAtRisk {
  std::string key;
  Version version;
  bool removal = false;
};

/// The progress of a store that does not hold a complete copy yet: a new store in its initial sync,
/// or an emptied store that is being refilled. The counts include retained older versions.
struct SyncProgress {
  std::uint64_t objects = 0;  ///< objects that the store has received
  std::uint64_t total_objects = 0;
  Bytes bytes = 0;  ///< the size of `objects`; an estimate while a store is refilled
  Bytes total_bytes = 0;
  /// False while the source's existing objects are being scanned. The totals are then too low.
  bool is_total_known = true;
  std::optional<Duration> time_left = {};  ///< an estimate; absent: unknown
  bool operator==(const SyncProgress&) const = default;
};

/// The result of a switchover or failover, or of a dry run.
struct MoveReport {
  std::string from;
  std::string to;
  std::uint32_t epoch = 0;
  MoveKind kind = MoveKind::switchover;
  bool automatic = false;
  std::uint64_t lacking = 0;  ///< writes that the new primary lacked at the start
  /// Those writes. If the former primary returns, they are set aside for review; see
  /// `diverged_writes`.
  std::vector<WriteAtRisk> at_risk;
  /// False if `at_risk` may omit writes, as when they were lost with the primary's node, or when
  /// `to` is syncing.
  bool exact = true;
  /// Present if `to` has no complete copy. `lacking` then counts its missing objects too, but
  /// `at_risk` may omit them. They are unavailable until a store that holds them is reachable.
  std::optional<SyncProgress> sync = {};
  /// The TargetStatus::recovery_point of `to`. Absent for a switchover.
  std::optional<WallTime> recovery_point = {};
  /// The longest time for which writes are refused afterwards. See FailoverConfig::write_pause.
  Duration write_pause{};
};

}  // namespace godwit

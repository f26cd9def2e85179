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

/// Which stores of a group take writes.
enum class Topology : std::uint8_t {
  primary_replica,  ///< one, the primary; the others are its targets
  multi_primary,    ///< all: each follows the others, and conflicts are settled by the policy
  leaderless        ///< all; several must have a write, and several must answer a read
};

/// When a write is acknowledged. For no target longer is waited than its `sync_timeout`.
enum class Mode : std::uint8_t {
  sync,       ///< when every target has it, but those that the operator paused
  semi_sync,  ///< when `min_sync_replicas` targets have it; read replicas do not count
  async       ///< when the primary has it; the rest is promised by the journal
};

/// What becomes of a write that too few targets have acknowledged in time. It stays, and will be
/// delivered, either way.
enum class OnInsufficientAcks : std::uint8_t {
  fail,    ///< the call fails with timed_out, Outcome::applied
  degrade  ///< it succeeds, and is counted; nobody waits for a target that is not State::active
};

/// From where a read is answered. Whoever lacks the key's newest write, or lags too much, is
/// skipped.
enum class ReadPreference : std::uint8_t {
  primary,    ///< the primary; a target only for what a failover has left in doubt there
  secondary,  ///< targets in turn, by their weights; the primary when none can
  nearest,    ///< the caller's region, then by measured round trips
  /// Whoever answers: the nearest is asked, by measured round trips, and another one too when it
  /// has not answered within the time in which 95 of 100 reads are. The first answer counts.
  any,
  /// As `secondary`, but never the primary: unavailable when no target can. What others call
  /// `secondary`, and ours `secondaryPreferred`.
  secondary_only
};

/// What we observe of a store, by probes and by what is done there.
enum class Health : std::uint8_t {
  unknown,   ///< not asked yet
  healthy,   ///< it answers
  degraded,  ///< it failed the last time, or the last two
  unhealthy  ///< it failed three times in a row, and has not answered twice in a row since; of a
             ///< group without a primary also: it has never answered
};

/// What we do with a target.
enum class State : std::uint8_t {
  active,   ///< it gets all writes, and may be read
  paused,   ///< by the operator: it gets nothing and is not read; what it misses waits
  syncing,  ///< it gets what it has missed, and is not read until it lags little
  failed,   ///< nothing is sent there while it may be another place than it was: see `why_failed`
  removed   ///< it is no target any more, and in no status
};

/// What happens to two states of one key of which neither writer had seen the other.
enum class ConflictPolicy : std::uint8_t {
  last_write_wins,   ///< the newer version stays
  first_write_wins,  ///< the one of the earlier time stays, whichever arrived first
  primary_wins,      ///< the primary's state stays; of two others the newer one
  merge,             ///< both bodies become one (godwit/merge.h); a write outlives a deletion
  manual             ///< both stay, until a person has chosen
};

/// Whose state it is: the primary's, or that of another store.
enum class Standing : std::uint8_t { other, primary };

/// What is delivered first. Within one, the order of the writes.
enum class Priority : std::uint8_t {
  urgent,  ///< before all else
  normal,
  bulk  ///< after all else
};

// The names used in config, logs and JSON: "semi_sync".
[[nodiscard]] std::string_view to_string(Topology topology);
[[nodiscard]] std::string_view to_string(Mode mode);
[[nodiscard]] std::string_view to_string(ReadPreference preference);
[[nodiscard]] std::string_view to_string(Health health);
[[nodiscard]] std::string_view to_string(State state);
[[nodiscard]] std::string_view to_string(ConflictPolicy policy);
// Failure: invalid_argument, with the nearest name.
[[nodiscard]] Result<Topology> parse_topology(std::string_view name);
[[nodiscard]] Result<Mode> parse_mode(std::string_view name);
[[nodiscard]] Result<ReadPreference> parse_read_preference(std::string_view name);
[[nodiscard]] Result<ConflictPolicy> parse_conflict_policy(std::string_view name);

/// How closely two stores are compared.
enum class VerifyLevel : std::uint8_t {
  listing,   ///< what two listings can prove
  checksum,  ///< and metadata, and stored checksums; reads only what has none
  content    ///< and every byte of both sides
};

/// What happens to objects that only the target has.
enum class Extra : std::uint8_t { keep, remove };

/// How many deliveries to a target there are at once: 1 to 128.
struct WorkerBounds {
  std::size_t least = 8;
  /// Above `least`: so many, where a backlog moves faster by it. 0: always `least`.
  std::size_t most = 0;
};

/// A target that lags more, or for which more waits, is told of once (`lag_exceeded`,
/// `queue_exceeded`), and again only after it has come down to half of that.
struct AlertLimits {
  std::optional<Duration> lag;   ///< absent: `max_replication_lag`
  std::uint64_t queue = 10'000;  ///< writes that wait for the target
};

/// When the group moves its primary by itself.
struct FailoverConfig {
  bool automatic = true;  ///< false: only `ReplicatedStore::move_primary` does
  /// Between looks at the primary; half of it after one that failed, 5 seconds while nobody writes.
  Duration check_interval = std::chrono::seconds(1);
  /// Of one look: one round trip, two when the primary's marker has changed.
  Duration check_timeout = std::chrono::seconds(1);
  /// The primary is lost when nothing was heard of it for so long, in at least three checks.
  Duration detection_window = std::chrono::seconds(3);
  // Failovers that somebody asked for count too, and are not held up.
  Duration cooldown = std::chrono::minutes(5);  ///< after one, until the next
  std::uint32_t most_per_day = 5;               ///< by the UTC day
};

/// What the journal keeps of a put beside the promise to deliver it.
enum class JournalPayload : std::uint8_t {
  none,    ///< nothing: a delivery reads the primary
  inlined  ///< small bodies, until every target has them: a failover gives them to the new primary
};

struct PayloadConfig {
  JournalPayload keep = JournalPayload::none;
  Bytes max_body = kMiB;  ///< larger ones are not kept
  /// Of all that is kept. What comes when it is full is not kept; it is replicated all the same.
  Bytes limit = kGiB;
};

/// What others do at the primary without us, and how far it counts.
struct Detection {
  /// The primary is written by others too. What they put over our objects is no conflict then, but
  /// a write like any other.
  bool others_write = false;
  /// What they remove there is removed from the targets too.
  bool propagate_removals = false;
  /// Of those removals so many are believed at once, and as many again within an hour. Further ones
  /// are held back (`removals_held`, LastComparison::extra): who has emptied the primary by mistake
  /// does not empty the targets. A sync carries them out.
  std::uint64_t most_removals = 1000;
  /// `notice` refuses, until later, what was written less than so long ago: it may be half of a
  /// file.
  Duration settle{};
  /// But no longer than this after it was first seen: what is written all the time is taken as it
  /// is then.
  Duration longest_settle = std::chrono::minutes(5);
};

/// What came of looking at a key that others may have changed at the primary.
enum class Notice : std::uint8_t {
  /// It stands as we wrote it, or saw it before; or it may be older than what was lost with a
  /// primary. The targets are compared with it, where they may differ.
  known,
  ours,     ///< what was told is our own last write: nobody was asked
  written,  ///< it is news, and promised to every target
  removed,  ///< it is gone, which is promised to every target
  kept,     ///< it is not there, and stays at the targets: see Detection::propagate_removals
  held      ///< it is gone, and so are too many others: see Detection::most_removals
};

/// The name used in logs and JSON: "known".
[[nodiscard]] std::string_view to_string(Notice notice);

/// For ReplicatedStore::notice.
struct NoticeOptions {
  bool may_be_removed = true;  ///< false: that the primary does not have the key says nothing
  /// The etag of what it is told to hold, "" if that is nothing; absent: nobody has said. The
  /// primary is not asked where we have made it so (`ours`): who hears of all writes hears of ours.
  std::optional<std::string> told = std::nullopt;
};

/// What one target has of a write when it is answered.
enum class Ack : std::uint8_t {
  acknowledged,  ///< it has it, or a newer one
  pending,       ///< the journal will deliver it
  excluded       ///< the operator has paused the target; delivered when it is resumed
};

struct TargetAck {
  std::string target;
  Ack ack = Ack::pending;
};

/// What a write tells its writer: what is durable where.
struct Receipt {
  Version version;   ///< also a session token: reads that carry it see this write or a newer one
  std::string etag;  ///< at the primary; "" for a removal
  /// A write that overlapped this one came after it: this one was overwritten at once.
  bool superseded = false;
  std::vector<TargetAck> targets;
};

/// What the primary must hold for a write to take effect.
struct Expected {
  std::optional<Version> version;  ///< absent: no object
};

/// An object that has lost a conflict, and is kept in the store where it was.
struct RescuedObject {
  std::string name;  ///< "VERSION/KEY", by which it is restored or dropped; a long one is cut
  std::string key;
  Version version;
  Bytes size = 0;
  WallTime kept_since{};
};

enum class MoveKind : std::uint8_t {
  switchover,  ///< planned: writes wait until the new primary has everything; nothing is at risk
  failover     ///< the primary does not answer: what nobody else has stays behind, and is reported
};

struct MoveOptions {
  MoveKind kind = MoveKind::switchover;
  std::string to;        ///< empty: the best candidate
  bool dry_run = false;  ///< only say what would be
  /// A failover to a target where older writes may land for a while, of which nobody knows the keys
  /// any more: they can come over what it takes as primary.
  bool force = false;
  /// Nobody asked for it: a target of which it is not known what it lacks is not chosen.
  bool automatic = false;
  /// That a switchover waits for the new primary to come near; and once more, while writes wait,
  /// for the rest.
  Duration patience = std::chrono::seconds(30);
  std::string request_id = {};  ///< as of WriteOptions
};

/// A write that was acknowledged, or of which nobody knows whether it was, that the new primary
/// lacks, and that no target could give it.
struct WriteAtRisk {
  std::string key;
  Version version;
  bool removal = false;
};

/// What a move did, or would do.
struct MoveReport {
  std::string from;
  std::string to;
  std::uint32_t epoch = 0;
  MoveKind kind = MoveKind::switchover;
  bool automatic = false;
  std::uint64_t lacking = 0;  ///< keys that the new primary lacked at the start
  /// Of those it was given by others, or by the journal, before it took a write. Of a dry run: what
  /// it would be given.
  std::uint64_t healed = 0;
  /// The rest, each by its name. They are still at the old primary; when it comes back they are
  /// settled by the conflict policy. But for removals of which nobody knew whether they had taken
  /// effect: no store keeps a trace of those, and what they removed stays.
  std::vector<WriteAtRisk> at_risk;
  /// False: there was no time to ask the other targets for all that was lacking, and `at_risk`
  /// names what they may have: all targets are compared now. So they are when it names a key
  /// without a version, because comparing that had failed at the new primary. Or the new primary's
  /// backlog had been dropped, so that not everything is named, and removals that it has missed are
  /// lost; that is never so in a failover that nobody asked for.
  bool exact = true;
};

}  // namespace godwit

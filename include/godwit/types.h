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
  async       ///< when the primary has it; the others follow its feed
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
  primary,    ///< the primary
  secondary,  ///< targets in turn; the primary when none can
  nearest,    ///< the caller's region, then by measured round trips
  /// Whoever answers: the nearest is asked, by measured round trips, and another one too when it
  /// takes three times as long as its reads usually do. The first answer counts.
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
  unhealthy  ///< it failed three times in a row, and has not answered twice in a row since; or it
             ///< has never answered
};

/// What we do with a target.
enum class State : std::uint8_t {
  active,   ///< it gets all writes, and may be read
  paused,   ///< by the operator: it gets nothing and is not read; what it misses waits
  syncing,  ///< it is new, was emptied or set back, and is compared with its catalog
  failed,   ///< it belongs to another group or process, and gets nothing: see `why_failed`
  removed   ///< it is no target any more, and in no status
};

/// What happens to two states of one key of which neither writer had seen the other.
enum class ConflictPolicy : std::uint8_t {
  last_write_wins,   ///< the newer version stays
  first_write_wins,  ///< the one of the earlier time stays, whichever arrived first
  primary_wins,      ///< the version of the later primary stays; of one primary the newer one
  merge,             ///< both bodies become one (godwit/merge.h); a write outlives a deletion
  manual             ///< the newer one is read; the other waits for a person (godwit/review.h)
};

/// When a write goes to the other stores.
enum class Priority : std::uint8_t {
  urgent,  ///< at once, ahead of all that waits
  normal   ///< in the order of the writes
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

/// A target that lags more, or for which more waits, is told of once (`lag_exceeded`,
/// `queue_exceeded`), and again only after it has come down to half of that.
struct AlertLimits {
  std::optional<Duration> lag;   ///< absent: `max_replication_lag`
  std::uint64_t queue = 10'000;  ///< writes that wait for the target
};

/// When the group moves its primary by itself.
struct FailoverConfig {
  bool automatic = true;  ///< false: only `ReplicatedStore::move_primary` does
  /// Between looks at the primary; a quarter of it while it is written, or after one that failed.
  Duration check_interval = std::chrono::seconds(1);
  /// Of one look: one round trip.
  Duration check_timeout = std::chrono::seconds(1);
  /// The primary is lost when nothing was heard of it for so long, in at least three checks.
  Duration detection_window = std::chrono::milliseconds(1500);
  // Failovers that somebody asked for count too, and are not held up.
  Duration cooldown = std::chrono::minutes(5);  ///< after one, until the next
  std::uint32_t most_per_day = 5;               ///< by the UTC day
};

/// What others do at the primary without us, or at one of several primaries, and how far it counts.
/// What they write there becomes a write of the group in any case, once it is found.
struct Detection {
  /// Others are meant to write there. What they remove stays away there, and stays at the targets.
  /// Without this, and with several primaries, it is put back.
  bool others_write = false;
  /// Instead: what they remove there is removed from all stores.
  bool propagate_removals = false;
  /// Of those removals so many are believed at once, and as many again within an hour. Further ones
  /// wait for a person (ReviewKind::removal): who has emptied one store by mistake does not empty
  /// the others.
  std::uint64_t most_removals = 1000;
  /// What was written less than so long ago is imported later: it may be half of a file.
  Duration settle{};
  /// But no longer than this after it was first seen: what is written all the time is taken as it
  /// is then.
  Duration longest_settle = std::chrono::minutes(5);
};

/// What came of looking at a key that others may have changed.
enum class ExternalChange : std::uint8_t {
  none,       ///< it stands as the catalog knows it
  own_write,  ///< the hint is of the group's last write: the store was not asked
  written,    ///< it is a write of the group now
  removed,    ///< it is gone, which is a removal of the group now
  kept,       ///< it is not there, and stays in the other stores: see Detection
  held        ///< it is gone, and so are too many others: see Detection::most_removals
};

/// The name used in logs and JSON: "own_write".
[[nodiscard]] std::string_view to_string(ExternalChange change);

/// What is heard of a change, for ReplicatedStore::import_change.
struct ChangeHint {
  bool may_be_removed = true;  ///< false: that the store does not have the key says nothing
  /// The etag of what the store is said to hold, "" if that is nothing; absent: nobody has said.
  /// Who hears of all writes hears of the group's own too: those cost no request.
  std::optional<std::string> etag = std::nullopt;
};

/// What one target has of a write when it is answered.
enum class Ack : std::uint8_t {
  acknowledged,  ///< it has it, or a newer one
  pending,       ///< it gets it by the feed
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

enum class MoveKind : std::uint8_t {
  switchover,  ///< planned: writes wait until the new primary has everything; nothing is at risk
  failover     ///< the primary does not answer: what nobody else has stays behind, and is reported
};

struct MoveOptions {
  MoveKind kind = MoveKind::switchover;
  std::string to;        ///< empty: the best candidate
  bool dry_run = false;  ///< only say what would be
  /// Nobody asked for it: it is given up where too few of the others answer.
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
  std::uint64_t lacking = 0;     ///< keys that the new primary lacked at the start
  std::uint64_t backfilled = 0;  ///< of those, the ones that other targets give it
  /// The rest, each by its name. They are still at the former primary; when it comes back the
  /// conflict policy settles them.
  std::vector<WriteAtRisk> at_risk;
  /// False: there was no time to ask the other targets, and `at_risk` names what they may have; or
  /// the names are lost with the primary's node, and it names none.
  bool exact = true;
};

}  // namespace godwit

#pragma once

#include "godwit/status.h"
#include "replica/decide/decide.h"
#include "replica/replica.h"
#include "transfer/bandwidth.h"

// What the stores of a group ask of each other. A store of this process answers directly
// (member.h), and a store of another node through the network (log/nodes). The structs are also the
// messages between nodes, so new members go at the end.
namespace godwit::log {

/// The facts about a log that a succession or a new session needs.
struct LogState {
  Epoch promised;  ///< the latest epoch that the store has promised or seen
  Position complete;
  std::vector<format::Position> history;      ///< of the received entries
  std::optional<format::EpochRecord> record;  ///< in the received state
  bool is_filling = false;
  Position furthest = {};  ///< the last entry that is complete in its own bucket
  // Only Peer::describe sets these two fields.
  Position applied = {};
  std::uint64_t missing_bodies = 0;  ///< of the applied rows
  /// Those of them that the store has tried and failed to copy during the present session.
  std::uint64_t refused_bodies = 0;

  [[nodiscard]] EpochEnds received() const { return EpochEnds(history); }
};

/// One unbroken exchange between a feed and its follower. A later session ends all earlier ones.
struct SessionId {
  Epoch epoch;
  std::uint64_t number = 0;
  auto operator<=>(const SessionId&) const = default;
};

struct Join {
  SessionId session;
  bool is_adopting = false;  ///< The primary's rows will be ahead of their bodies.
};

/// An entry on its way to a target.
struct Shipment {
  struct Inline {
    format::Location location;
    std::string bytes;
  };
  format::Entry entry;
  std::vector<Inline> bodies = {};
};

/// The next entries of a session, and the primary's latest word on everything else.
struct Append {
  SessionId session;
  std::uint64_t number = 0;  ///< counts from 1, because several calls are in flight
  std::vector<Shipment> entries = {};
  std::uint64_t commit = 0;
  bool is_awaited = false;  ///< If nobody waits for the target, it writes fewer segments.
  /// By bucket: an entry for whose state the primary keeps all bodies.
  std::map<std::string, std::uint64_t> goals = {};
  std::uint64_t adopted = 0;  ///< an entry after the primary's adoption, or 0 during the adoption
  /// The staged bodies with a lower ticket are needless, except those in `live_tickets`.
  std::uint64_t next_ticket = 0;
  std::vector<std::uint64_t> live_tickets = {};
  std::vector<std::uint64_t> abandoned = {};  ///< uncommitted entries whose writes have failed
};

/// A body that a target takes before the entry exists.
struct Staging {
  Epoch epoch;
  std::uint64_t ticket = 0;
  std::string key;
  Metadata metadata;
  std::string id;
  bool is_current = true;  ///< see Destination
};

/// One page of the primary's rows, for a jump. The pages of a session come in order.
struct RowPage {
  SessionId session;
  std::vector<std::uint64_t> fingerprints;
  std::optional<format::Row> last;        ///< names the page's last row; absent after all pages
  std::vector<format::Position> history;  ///< of the primary
  std::uint64_t last_unproven = 0;        ///< see format::EpochRecord
  bool replays = false;                   ///< see Divergence
};

/// How a target's received rows differ from a RowPage.
struct PageDifferences {
  std::string held;                 ///< a bit for each fingerprint, set if the target has that row
  std::vector<format::Row> others;  ///< a tombstone for each other row of the target
  std::vector<format::Row> set_aside;  ///< keep the diverged writes among those rows
  bool has_more = false;               ///< The same page must be sent again.
};

/// How far a target has come. Cheap enough to read after every write.
struct FollowerState {
  SessionId session;  ///< empty between two sessions
  Position complete;
  std::map<std::string, Position> ahead;  ///< see Journal
  HybridTime applied_time;
  std::uint64_t uninstalled = 0;   ///< complete entries, and keys
  Bytes fetched = 0;               ///< grows while bodies arrive
  std::uint64_t missed_goals = 0;  ///< grows when a body of a goal is gone
  bool is_filling = false;
  std::uint64_t failed_bodies = 0;  ///< grows while an uncommitted body cannot be copied
  std::uint64_t own_entries = 0;    ///< the share of `uninstalled` that no client has written
};

/// The other facts about a store that the status shows.
struct StoreReport {
  Health health = Health::unknown;
  bool is_full = false;
  std::uint64_t doubts = 0;  ///< see Installer
  std::uint64_t holes = 0;
  std::uint64_t refusals = 0;                     ///< of keys, including the holes
  std::vector<std::string> refused_keys;          ///< the first hundred
  std::optional<BackgroundFailure> refused_name;  ///< one of the refusals that are no holes
  SyncProgress sync = {.is_total_known = false};  ///< during an initial sync
  std::uint64_t failed_copies = 0;                ///< attempts to fetch a body
  Bytes bytes = 0;                                ///< of the bodies that have arrived
  ScrubStatus scrub;
  bool reads_locally = false;  ///< see TargetStatus
  format::Differences last_comparison = {};
  std::uint64_t replicated = 0;  ///< see TargetCounts
  std::uint64_t failed = 0;
  WallTime counted_since{};
  Duration install_lag{};      ///< how long the oldest applied write has waited for its install
  std::uint64_t put_back = 0;  ///< see TargetCounts

  [[nodiscard]] std::uint64_t missing_bodies() const { return sync.total_objects - sync.objects; }
};

/// The calls from a primary, or from a store that is about to be one, to a target.
/// Errors of all calls: the store's and the catalog's; unavailable if the session has ended, or the
/// node is unreachable. Thread safety: engine executor only; calls may run concurrently.
class Target {
 public:
  virtual ~Target() = default;

  /// Makes the store refuse the epochs before `epoch`, durably, and apply all that it can. The
  /// result has another epoch if the store refuses `epoch` itself.
  [[nodiscard]] virtual Task<LogState> promise(const Context& context, const Epoch& epoch) = 0;
  /// Promises the epoch of `join`, and begins that session unless the store refuses.
  [[nodiscard]] virtual Task<LogState> join(const Context& context, const Join& join) = 0;
  /// Errors: also precondition_failed if the two logs are unrelated.
  [[nodiscard]] virtual Task<PageDifferences> compare(const Context& context,
                                                      const RowPage& page) = 0;
  /// Returns once the entries are received. Peer::state shows when they are complete.
  [[nodiscard]] virtual Task<void> append(const Context& context, Append message) = 0;
  /// Errors: also those of Replica::stage.
  [[nodiscard]] virtual Task<void> stage(const Context& context, const Staging& body,
                                         transfer::PrefetchedBody& bytes) = 0;
  /// Waits until the store has installed the committed entry `entry` for `key`.
  [[nodiscard]] virtual Task<void> await_install(const Context& context, const std::string& key,
                                                 const Position& entry) = 0;
};

/// Returns the record of a bucket without the access that its `diverged` record has taken away.
using RecordTightener = std::function<std::string(
    const std::string& bucket, const std::string& record, const std::string& diverged)>;

struct MemberOptions {
  ReplicaOptions replica;
  bool is_read_replica = false;
  int priority = 1;          ///< see StoreConfig
  std::size_t workers = 32;  ///< limits the concurrent fetches of a target
  Duration sync_timeout = std::chrono::seconds(30);
  Duration check_interval = std::chrono::seconds(30);  ///< of a working store
  Duration check_timeout = std::chrono::seconds(5);
  Duration scrub_interval{};                    ///< 0: never
  transfer::BandwidthTimetable bandwidth = {};  ///< limits the bodies that a target fetches
  RecordTightener tighten_bucket = {};
  /// Is equal for *siblings*, the stores of one node, which count as one copy. Empty in a group of
  /// one node, and for a store that the config omits.
  std::string node = {};
  /// Learns that this target has installed a write of `key`, or else why the write is a hole.
  std::function<void(const std::string& key, const Error* hole)> on_arrival = {};
  std::function<void()> on_health_change = {};
  /// Returns true if a client's call has failed since the last call of this function, or stalls.
  std::function<bool()> take_suspicion = [] { return false; };
};

/// One store of a group, which may be unreachable. Errors and thread safety: as for Target.
class Peer {
 public:
  virtual ~Peer() = default;

  [[nodiscard]] const std::string& name() const { return options().replica.store; }
  [[nodiscard]] virtual const MemberOptions& options() const = 0;
  [[nodiscard]] virtual bool is_remote() const = 0;

  /// Returns true if the store is at this node, and the group has other nodes.
  [[nodiscard]] bool is_at_home() const { return !is_remote() && !options().node.empty(); }
  /// Returns true until the first attempt to open or to reach the store has ended.
  [[nodiscard]] virtual bool is_opening() const = 0;
  [[nodiscard]] virtual bool is_paused() const = 0;
  /// Returns why the store takes no entries now, or null.
  [[nodiscard]] virtual const Error* fault() const = 0;
  [[nodiscard]] bool is_available() const {
    return !is_opening() && fault() == nullptr && !is_paused();
  }
  /// Returns true if the store's node has missed a few heartbeats, which is not yet a `fault`.
  [[nodiscard]] virtual bool is_silent() const { return false; }
  /// Returns true if a read is worth a try.
  [[nodiscard]] virtual bool is_readable() const = 0;
  /// Returns false if an operator has taken this target out of the read preferences.
  [[nodiscard]] virtual bool serves_reads() const = 0;
  /// Returns the duration of the last successful check.
  [[nodiscard]] virtual Duration latency() const = 0;
  /// Has the store's health checked now.
  virtual void check_soon() = 0;

  // For another node, these two calls return the last report.

  [[nodiscard]] virtual FollowerState state() const = 0;
  [[nodiscard]] virtual StoreReport report() const = 0;

  /// REQUIRES: the store is available.
  [[nodiscard]] virtual Target& target() = 0;
  [[nodiscard]] virtual Task<LogState> describe(const Context& context) = 0;
  /// Calls Replica::open_body.
  [[nodiscard]] virtual Task<GetResult> open_body(const Context& context, const format::Body& body,
                                                  const std::optional<ByteRange>& range) = 0;
  /// Appends `item`, which is a review item or a result of `set_aside`, unless that would change
  /// nothing. Errors: those of Sequencer::submit.
  [[nodiscard]] virtual Task<void> keep_for_review(const Context& context,
                                                   const format::Row& item) = 0;

  // The store's ReplicaSet keeps these fields (README.md, "Changes of the stores").

  /// The store may hold commits, so a succession has to consider the store, and may choose it.
  bool has_seat = true;
  bool is_leaving = false;  ///< The config no longer lists the store.
};

}  // namespace godwit::log

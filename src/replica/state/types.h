#pragma once

#include <functional>
#include <optional>
#include <string>
#include <unordered_map>

#include "catalog/tables.h"
#include "clock/hybrid_clock.h"
#include "coordination/last_markers.h"
#include "crdt/merge.h"
#include "godwit/operations.h"
#include "replica/format/stamp.h"
#include "replica/format/write_params.h"
#include "replica/state/external_changes.h"
#include "replica/state/push.h"
#include "store/omissions.h"
#include "store/store.h"
#include "transfer/incoming.h"
#include "world/failure_log.h"

/// Parameter and result types of Replica.
namespace godwit::replica {

class BodySpace;

struct ReplicaOptions {
  std::string group;
  std::string name;             ///< the store's name in the group
  std::string region;           ///< recorded in the versions of local writes
  std::string directory;        ///< the catalog's directory
  std::string state_directory;  ///< for the progress of resumable copies
  /// Larger objects are copied in parts of this size, so that a retry can resume.
  Bytes part_size = 16 * kMiB;
  Mode mode = Mode::async;               ///< the group's mode
  bool undoes_refused_writes = false;    ///< see primary/commit/refused_writes.h
  bool replays_diverged_writes = false;  ///< see DivergedWrites
  ConflictPolicy policy = ConflictPolicy::last_write_wins;
  AnnotatedMerger merger = {};  ///< the merger for ConflictPolicy::merge
  /// How long a write that got no response may still be applied by the store.
  Duration late_write_window = std::chrono::minutes(1);
  Duration max_clock_drift = std::chrono::minutes(1);
  Duration probe_timeout = std::chrono::seconds(5);  ///< timeout of a store health check
  Detection detection = {};
  Duration keep_versions{};  ///< retention of replaced versions; 0: none are kept
  std::optional<Duration> scrub_interval = {};  ///< see GroupSettings
  bool is_configured_primary = false;  ///< the configuration names this store as the primary
  bool is_shared = false;              ///< see GroupOptions
  bool remembers_state = false;        ///< see GroupOptions
  bool uses_dumps = false;             ///< see GroupOptions
  std::string stored_name = {};        ///< the name in the store's marker; empty: `name`
  BodySpace* body_space = nullptr;     ///< outlives the replica; null: no part is spooled

  [[nodiscard]] Owner owner_of(const std::string& key) const { return {group, key}; }
};

/// Which store of a group accepts writes.
struct Roles {
  bool has_primary = false;  ///< false: all stores accept writes
  std::string primary = {};  ///< empty if not known yet
  std::uint32_t epoch = catalog::kFirstEpoch;
  bool is_known = false;                        ///< `primary` and `epoch` come from the group state
  bool may_lack_commits = true;                 ///< see GroupState
  std::vector<std::string> cut_followers = {};  ///< see catalog::FeedPage
  /// The stores whose rebuilt catalogs cannot tell which of their rows the primary will roll back.
  std::vector<std::string> outdated = {};
  /// This node's targets are the primary's siblings, and so keep catalog::OwnWrite in their copies.
  bool targets_are_siblings = false;
};

/// State shared by the replicas of one node. All referents outlive the replicas.
struct NodeResources {
  kv::Engine& engine;
  LastMarkers& markers;
  HybridClock& clock;  ///< shared, so that new writes are later than any local store's versions
  const Roles& roles;
  FailureLog& failures;
};

/// Whether to include a write that was sent to the store but whose result is not yet recorded.
enum class Pending : std::uint8_t { left_out, included };

/// The result of a write.
struct Written {
  Stamp stamp;
  std::string etag;  ///< empty for a delete
  /// Nothing was written, because the key has a version with the same or a later time.
  bool is_superseded = false;
  /// The object, if it is small and Replication::is_pushed was set, or if `is_kept` was set.
  std::shared_ptr<const PushedObject> object = {};
  std::string assembled_etag = {};  ///< of an upload in this store, whereas `etag` is the client's
};

/// The result of a read.
struct ReadResult {
  GetResult object;
  Version version;
};

/// The result of applying a peer's change to this replica.
struct Applied {
  bool has_changed_store = false;  ///< the store's object changed
  Bytes bytes = 0;                 ///< bytes copied
  bool has_lost = false;           ///< a write made at this store lost a conflict
  std::optional<Error> hole = {};  ///< why the change has left a hole, if it has
};

/// Receives the number of keys that a scan has processed. An error aborts the scan.
using ScanWatch = std::function<Result<void>(std::uint64_t keys)>;

/// The points at which a client's write consults its WriteGuard.
enum class WriteStage : std::uint8_t {
  locked,    ///< the key has just been locked
  starting,  ///< the write has logged its intent, with its epoch, and is about to be sent
};
/// Stops a write by returning an error, before the store is touched. May be null.
using WriteGuard = std::function<Result<void>(WriteStage)>;

/// A put, and the row that the put has replaced.
struct Overwrite {
  catalog::Dot write;
  catalog::Entry previous;
};

/// A client's write, while it is being routed to a store.
struct ClientWrite {
  const std::string& key;
  Operation operation;
  const WriteParams& options;
  /// Versions that this write supersedes besides the store's current ones, e.g. earlier attempts.
  catalog::VersionVector replaced = {};
  WriteGuard guard = {};
  bool keeps_replaced = false;  ///< move the object that a put replaces to the conflict archive
  std::optional<Overwrite>* overwrite = nullptr;  ///< if not null, set once a put is in the store

  /// Returns true if the write must reach a second store in every mode
  /// (primary/commit/committer.h).
  [[nodiscard]] bool is_protection() const {
    return needs_history(operation) || catalog::is_protection(key);
  }

  /// Returns the body of a put, and null for other operations.
  [[nodiscard]] transfer::PrefetchedBody* body() const {
    const Put* const put = std::get_if<Put>(&operation);
    return put == nullptr ? nullptr : put->body;
  }
  /// Returns true if the body is not buffered, so the write can take long.
  [[nodiscard]] bool is_large() const { return body() != nullptr && !body()->is_whole; }
  /// Returns the upload that this write completes, or null.
  [[nodiscard]] const transfer::Uploaded* upload() const {
    return body() == nullptr ? nullptr : body()->rest.uploaded;
  }
  /// Returns true if the body comes from a stream, and so can be sent only once.
  [[nodiscard]] bool is_streamed() const { return is_large() && upload() == nullptr; }
};

/// How the group replicates a write.
struct Replication {
  bool is_pushed = false;   ///< the write will be pushed; see Written::object
  bool is_kept = false;     ///< the object stays in memory for the other stores
  bool is_spooled = false;  ///< the caller has the body, and needs Written::object without it
  catalog::Firmness firmness = catalog::Firmness::internal;  ///< of every step of the write
};

/// How far a replica has applied a peer's change feed.
struct FeedProgress {
  catalog::ReplicaId reader = 0;  ///< the reader's ID; progress under an older ID is ignored
  catalog::ReplicaId feed = 0;
  catalog::FeedPosition position = 0;
  /// The peer's version vector if `position` is the end of the change feed, and otherwise null.
  /// Only at the end does the reader have every write that the vector covers.
  const catalog::VersionVector* clock = nullptr;
  /// `Applier::lost_results` when reading began. The progress is ignored if the count has changed.
  std::uint64_t lost_results = 0;
};

/// A view of a replica's state. Valid until the caller's next suspension point.
struct ReplicaStatus {
  /// Writes that were sent to the store and whose result is not yet recorded, by key.
  const std::unordered_map<std::string, catalog::PendingWrite>& pending;
  std::size_t in_doubt = 0;  ///< how many of those writes got no response from the store
  /// Keys that a late write can still change: those with an in-doubt or an abandoned write.
  std::size_t unsettled = 0;
  /// Objects restored after an external delete, since the replica was opened.
  std::uint64_t put_back = 0;
  std::uint64_t restored = 0;  ///< `put_back`, plus repairs of objects that did not match
  std::uint64_t archived = 0;  ///< objects archived since the replica was opened
  const ExternalChanges& external;
  const catalog::VersionVector& lost;   ///< see ReplicaCore::lost
  const std::optional<Error>& refusal;  ///< see StoreTrust
  const std::optional<LastComparison>& last_comparison;
  const Omissions& omissions;  ///< see Scanner
};

}  // namespace godwit::replica

#pragma once

#include <functional>
#include <optional>
#include <string>
#include <unordered_map>

#include "catalog/tables.h"
#include "coordination/last_markers.h"
#include "godwit/replicated_store.h"
#include "replica/external_changes.h"
#include "replica/stamp.h"
#include "store/store.h"
#include "transfer/incoming.h"
#include "version/hybrid_clock.h"
#include "version/merge.h"

/// What the calls of a Replica take and yield.
namespace godwit::replica {

struct ReplicaOptions {
  std::string group;
  std::string name;             ///< of the store in the group
  std::string region;           ///< named in the versions that are written here
  std::string directory;        ///< of the catalog
  std::string state_directory;  ///< where copies of large objects note what has arrived
  /// A larger object is copied in parts of this size, which a later try goes on from.
  Bytes part_size = 16 * kMiB;
  ConflictPolicy policy = ConflictPolicy::last_write_wins;
  Joiner joiner = {};  ///< of ConflictPolicy::merge
  /// For so long what was sent to the store, and not answered, may still land there.
  Duration late_write_window = std::chrono::minutes(1);
  Duration probe_timeout = std::chrono::seconds(5);  ///< of a look at the store's marker
  Detection detection = {};
  Duration keep_versions{};  ///< 0: what is replaced is not kept

  [[nodiscard]] Owner owner_of(const std::string& key) const { return {group, key}; }
};

/// Which store of a group takes the writes.
struct Roles {
  bool has_primary = false;  ///< false: all do
  std::string primary = {};  ///< "": not known yet
  std::uint32_t epoch = 1;
};

/// What the replicas of one node share. All of it outlives them.
struct Shared {
  kv::Engine& engine;
  LastMarkers& markers;
  HybridClock& clock;  ///< so a write is later than all that any store of the node has taken
  const Roles& roles;
};

/// Whether a write counts that was sent to the store, and whose end is not recorded yet.
enum class Pending : std::uint8_t { left_out, included };

/// What a write is told.
struct Written {
  Stamp stamp;
  std::string etag;  ///< "" of a removal
  /// The key had a version of the write's time or later, which stays: nothing was written.
  bool is_superseded = false;
};

/// An object that is read.
struct Got {
  GetResult object;
  Version version;
};

/// What an offer has changed.
struct Applied {
  bool is_shown = false;  ///< the store shows something else since
  Bytes bytes = 0;        ///< that were copied
  bool has_lost = false;  ///< a write of this store has lost a conflict
  std::string refusal;    ///< why the store cannot hold the object, and shows none; else ""
};

/// Hears how many keys a scan has passed. A failure ends the scan.
using ScanWatch = std::function<Result<void>(std::uint64_t keys)>;

/// An object that is to be put.
struct PutRequest {
  transfer::BegunBody& body;
  Metadata metadata;
  std::optional<Expected> expected;   ///< what must be there for it to take effect
  std::optional<WallTime> time = {};  ///< when it was made; absent: now
  catalog::Clock replaced = {};       ///< also what this replica has not seen
  bool is_joined = false;             ///< with what is there: see WriteOptions::merge
  bool keeps_replaced = false;        ///< what is there goes to the conflict archive first
};

/// How far a replica has applied the feed of a peer.
struct FeedProgress {
  catalog::ReplicaId reader = 0;  ///< its id when it read that: under a new one it does not count
  catalog::ReplicaId feed = 0;
  catalog::FeedPosition position = 0;
  const catalog::Clock* clock = nullptr;  ///< the peer's, if the feed ended there
};

/// A replica at this moment: it is valid until the caller next waits.
struct ReplicaStatus {
  /// By key: writes that were sent to the store, and whose end is not recorded yet.
  const std::unordered_map<std::string, catalog::PendingWrite>& pending;
  std::size_t in_doubt = 0;  ///< of those, the ones that the store has not answered
  /// Objects that others had removed from the store, and that it has got again since the start.
  std::uint64_t put_back = 0;
  std::uint64_t restored = 0;  ///< the same with those that it showed otherwise than it should
  std::uint64_t archived = 0;  ///< objects that went into its conflict archive since the start
  const ExternalChanges& external;
};

}  // namespace godwit::replica

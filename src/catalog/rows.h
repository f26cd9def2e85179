#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "catalog/key_kind.h"
#include "catalog/rules.h"
#include "godwit/status.h"
#include "kv/database.h"

/// The catalog's database schema. Numbers in keys are big-endian, so rows sort numerically.
///
///   s              the state of the replica and its peers: ReplicaState
///   r KEY          the state of a key: Entry
///   f POSITION     the change feed: the key that changed at this position
///   t POSITION     a tombstone, collected once all peers have read past this position
///   i NUMBER       an unfinished write to the store: Intent
///   h KEY          since when an external delete has awaited review: Gap::held
///   u SEGMENT/     the user objects whose keys have this first segment: Usage
///   u PREFIX       the overhead below one of the `overhead_prefixes`: Usage
///   c              the result of the store's last comparison: LastComparison
///   l              the names that the last scan has left out: store/omissions.h
///   m              the numbers of the last marker, if several nodes share the catalog
///   n              the highest renounced put of each writer: replica/write/withdrawals.h
///   o              present while the catalog may lack commits that `data_dir` has seen
///   p              the progress and the result of the scrub: replica/upkeep/scrubber.h
///   e KEY          abandoned writes that can still change the key: replica/state/exposed_keys.h
///   v NAME         a copy of the Entry of an older version that has a label: `history_name`
///   v 0xff ALIAS   another such copy, if clients know the version by an alias: `alias_prefix`
///   w KEY POSITION the change feed of the older versions of one key: `history_feed_key`
///   x KEY          why the store lacks the key's object, and when to retry: Hole
///   q KEY          a change that waits for its cut: replica/format/cut_record.h
namespace godwit::catalog {

/// The schema version. If this release and the previous one would misread each other's rows,
/// increment the version and add a step to migrations.cc.
inline constexpr std::uint32_t kFormat = 9;

/// A position in the change feed. The upper 48 bits are the time of the change (HybridTime), so a
/// position also gives the change's age.
using FeedPosition = std::uint64_t;

/// A change feed position after all rows. A read from here returns only the feed's current end.
inline constexpr FeedPosition kEndOfFeed = ~FeedPosition{0} - 1;

/// Returns how far the change feed was read by or from `peer`, or 0 if `positions` omits `peer`.
[[nodiscard]] inline FeedPosition position_of(const std::map<ReplicaId, FeedPosition>& positions,
                                              ReplicaId peer) {
  const auto found = positions.find(peer);
  return found == positions.end() ? 0 : found->second;
}

/// A replica's stage in its initial sync. See group/catch_up.h.
enum class SyncStage : std::uint8_t {
  copying,
  seeding,  ///< the first primary of a new group, which has nothing to copy but is not scanned yet
  synced    ///< has held a complete copy once
};

/// Names a state of a primary by the writes that had finished there.
struct Timeline {
  /// A counter that covers all future writes of its replica.
  static constexpr std::uint64_t kOpenEnd = std::uint64_t{1} << 62U;

  VersionVector writes;
  std::vector<Dot> unfinished = {};  ///< covered by `writes`, but still in flight; sorted
  FeedPosition end = 0;              ///< of the primary's change feed; 0 if unknown
  std::uint32_t epoch = 0;

  [[nodiscard]] bool includes(const Dot& write) const;
  [[nodiscard]] bool includes(const Timeline& other) const;
  /// Adds the writes of `other`.
  void join(const Timeline& other);
  bool operator==(const Timeline&) const = default;
};

/// How far a target has moved from cut to cut. See replica/cut/README.md.
struct CutState {
  /// The last complete cut. Absent while every row counts, as at a primary or an in-sync target.
  std::optional<Timeline> timeline = {};
  /// No row up to this position of the replica's own change feed is ahead of `timeline`.
  FeedPosition ahead_after = 0;
  bool is_sealed = false;   ///< the held changes belong to `timeline`, and must be applied
  bool is_recorded = true;  ///< the store's record has this state
  bool is_rebuilt = false;  ///< read from the store's record, because the catalog was lost
  bool is_torn = false;     ///< the store was full, and has applied deletes ahead of their cut

  bool operator==(const CutState&) const = default;
};

struct ReplicaState {
  ReplicaId id = 0;
  std::uint64_t counter = 0;  ///< sequence number of the latest write begun at this replica
  VersionVector clock;
  VersionVector seen_in_records;  ///< all write IDs in any row; may be ahead of `clock`
  FeedPosition last = 0;          ///< position of the newest change feed entry
  std::map<ReplicaId, FeedPosition> read_from;  ///< how far this replica has read each peer's feed
  std::map<ReplicaId, FeedPosition> read_by;    ///< how far each peer has read this replica's feed
  bool is_paused = false;                       ///< accepts local writes, but does not replicate
  bool is_complete = false;  ///< the store's pre-existing objects have all been recorded
  /// True once the replica counts toward quorums, having caught up. See replica/trust/newcomer.h.
  bool may_vote = false;
  SyncStage stage = SyncStage::copying;
  std::uint64_t objects = 0;  ///< keys that have a version, except system records
  Bytes bytes = 0;            ///< total size of the objects, as far as their sizes are recorded
  std::uint32_t scanned_epoch = 0;  ///< the last epoch in which the store was scanned as primary
  Usage usage = {};                 ///< all user objects
  CutState cut = {};
  /// For each lagging peer in `read_by`, the position of its oldest unread change. Not persisted.
  std::map<ReplicaId, FeedPosition> missing = {};
  std::uint64_t held = 0;   ///< keys whose external delete awaits review; not persisted
  std::uint64_t holes = 0;  ///< rows with Gap::hole; not persisted
  bool operator==(const ReplicaState&) const = default;
};

/// Why a store has no object for a key although the catalog lists a version of the key.
enum class Gap : std::uint8_t {
  none,     ///< no gap: the store holds the object
  kept,     ///< deleted externally from this store, and kept in the other stores
  held,     ///< like `kept`, until an operator decides whether to propagate the delete
  skipped,  ///< never copied, because only an upload in an `async` group needs the object
  hole      ///< a store has refused the object, or its delete: replica/reconcile/holes.h
};

/// The attributes of a key's object, as last reported by the store.
struct StoredObject {
  Bytes size = 0;
  std::string etag;  ///< empty if unknown, or if there is no object
  Gap gap = Gap::none;
  /// The part sizes of the client's multipart upload (transfer::part_sizes_of), or empty if
  /// unknown. Copies use the same sizes, so that they get the same ETag.
  std::vector<Bytes> part_sizes = {};
  [[nodiscard]] bool is_removed() const { return gap == Gap::kept || gap == Gap::held; }
  [[nodiscard]] bool is_hole() const { return gap == Gap::hole; }
  bool operator==(const StoredObject&) const = default;
};

/// The ETag in the row of a hole. No object has this ETag, so none is taken for the hole's version.
inline const std::string kHoleEtag = "hole";
/// Describes a hole whose object has `size` bytes.
[[nodiscard]] inline StoredObject hole_of(Bytes size) { return {size, kHoleEtag, Gap::hole}; }

/// The details of a hole. They outlive the hole until its record has been deleted from the store.
struct Hole {
  std::string cause;
  /// The ETag of the outdated object that the store still has under the key, if any.
  std::optional<std::string> leftover = {};
  WallTime since = {};
  std::uint32_t tries = 1;
  WallTime next_try = {};
};

/// How a local write counts if its store is replaced as the primary. See primary/commit/rollback.h.
enum class Firmness : std::uint8_t {
  internal,  ///< not a client's write at a primary, and merged like any concurrent write
  firm,      ///< may be acknowledged while no other store holds it
  tentative  ///< is acknowledged only once another store holds it
};

/// Marks a row whose latest change is a client's write that this replica executed as the primary.
/// The primary's siblings copy the mark, because their copies commit nothing (decision 0080).
struct OwnWrite {
  Dot id;
  /// The row can be rolled back without loss to any state that includes this write: the write that
  /// a tentative write replaced, and otherwise `id` itself.
  Dot base;

  [[nodiscard]] bool is_tentative() const { return id != base; }
  bool operator==(const OwnWrite&) const = default;
};

struct Entry {
  Record record;
  FeedPosition position = 0;
  StoredObject stored;  ///< size and ETag of the object in the store
  /// When the key was last created (not overwritten), as a timestamp-based change feed position.
  FeedPosition exists_since = 0;
  std::optional<OwnWrite> own = {};
};

/// Returns the contribution of a key to the usage counts. Older S3 versions add only their size.
[[nodiscard]] Usage usage_of(std::string_view key, const Entry& entry);
/// Returns the *overhead* of a key: the size of a copy of `keep_versions` or of an upload's part.
/// Only quotas count these bytes.
[[nodiscard]] Usage overhead_of(std::string_view key, const Entry& entry);

/// A write-ahead record of a store write: the change to apply to the catalog if the write succeeds.
struct Intent {
  std::string key;
  std::uint64_t number = 0;  ///< the number in the row's key
  /// The ID of a write that originates here. Absent if the write copies a version from a peer.
  std::optional<Dot> own;
  /// The new version (if any) and the versions that it replaces; for a copy, the peer's state.
  Record change;
  Dot stored_dot;  ///< ID of the stored version after the write; counter 0 means no object
  /// The expected part sizes of an S3 client's object. The other fields are unused.
  StoredObject expected_object = {};
  /// A cache of the key's catalog row, dropped if the row changes. Not persisted.
  std::optional<Entry> entry = {};
  Firmness firmness = Firmness::internal;
  std::optional<OwnWrite> mark = {};  ///< of a copy; see CatalogTables::take
};

[[nodiscard]] std::string encode(const ReplicaState& self, std::uint32_t format = kFormat);
[[nodiscard]] std::string encode(const Entry& entry);
[[nodiscard]] std::string encode(const Intent& intent);
[[nodiscard]] std::string encode(const LastComparison& comparison);
[[nodiscard]] std::string encode(const Usage& usage);
[[nodiscard]] std::string encode(const Hole& hole);
/// Errors: corrupted.
[[nodiscard]] Result<ReplicaState> decode_self(std::string_view row);
[[nodiscard]] Result<Entry> decode_entry(std::string_view text);
[[nodiscard]] Result<Intent> decode_intent(std::string_view text);
[[nodiscard]] Result<LastComparison> decode_comparison(std::string_view row);
[[nodiscard]] Result<Hole> decode_hole(std::string_view row);
/// Returns zero counts for an absent row.
[[nodiscard]] Result<Usage> decode_usage(const std::optional<std::string>& row);

inline const std::string kSelfKey = "s";
inline const std::string kComparisonKey = "c";
inline const std::string kReplacedKey = "o";
inline const std::string kMarkerNumbersKey = "m";
inline const std::string kOmissionsKey = "l";
inline const std::string kScrubKey = "p";
inline const std::string kRenouncedKey = "n";
[[nodiscard]] std::string record_key(std::string_view key);
[[nodiscard]] std::string exposure_key(std::string_view key);
/// Returns the prefix of the names under which Catalog::walk_history finds the older versions of
/// `key` that have an *alias*, newest first. An alias is "null", or the ID of an imported version.
[[nodiscard]] std::string alias_prefix(std::string_view key, std::string_view alias);
/// Returns the keys of the index rows for the older version at `version_key`, which has `record`.
[[nodiscard]] std::vector<std::string> history_keys(std::string_view version_key,
                                                    const Record& record);
/// Returns the key of the row that lists a change of an older version of `key` at `position`.
[[nodiscard]] std::string history_feed_key(std::string_view key, FeedPosition position);
[[nodiscard]] std::string usage_key(std::string_view segment);
[[nodiscard]] std::string intent_key(std::uint64_t number);
[[nodiscard]] std::string feed_key(FeedPosition position);
[[nodiscard]] std::string removed_key(FeedPosition position);
[[nodiscard]] std::string held_key(std::string_view key);
[[nodiscard]] std::string hole_key(std::string_view key);
[[nodiscard]] std::string held_change_key(std::string_view key);
/// Returns the range of rows whose keys start with `prefix` and sort after `after`.
[[nodiscard]] kv::Range rows_below(const std::string& prefix, const std::string& after);
/// Returns the number in the key of an intent, change feed or tombstone row.
[[nodiscard]] std::uint64_t number_of(std::string_view row_key);

/// Calls `visit` for each row in `range`. `visit` has the signature Result<void>(const kv::Row&).
template <class Visit>
[[nodiscard]] Result<void> for_each_row(kv::Database& database, kv::Range range,
                                        const Visit& visit) {
  while (true) {
    GODWIT_TRY(const auto rows, database.scan(range));
    if (rows.empty()) return {};
    for (const kv::Row& row : rows) GODWIT_CHECK(visit(row));
    range.first = rows.back().key + '\0';
  }
}

/// An atomic write batch that can read its own writes. Reads block, so use the blocking pool.
class RowBatch {
 public:
  explicit RowBatch(kv::Database& database) : database_(database) {}

  [[nodiscard]] Result<std::optional<std::string>> get(const std::string& key) const;
  void put(const std::string& key, std::string value) { rows_[key] = {std::move(value), true}; }
  void erase(const std::string& key) { rows_[key] = {std::nullopt, true}; }
  /// Deletes a row that was put exactly once, leaving no tombstone (RocksDB's SingleDelete).
  void single_delete(const std::string& key);
  /// Returns all changes as a database batch. The object must not be used afterwards.
  [[nodiscard]] kv::Batch take_batch();

 private:
  struct Row {
    std::optional<std::string> value;  ///< absent: the row does not exist
    bool is_changed = false;
    bool is_single_delete = false;  ///< see `single_delete`
  };

  kv::Database& database_;
  /// Changed rows and cached reads. Sorted, because adjacent rows are written faster.
  mutable std::map<std::string, Row> rows_;
};

}  // namespace godwit::catalog

#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "catalog/rows.h"

namespace godwit::catalog {

/// One row of a replica's change feed, also called an offer: a key and the key's current state.
struct FeedEntry {
  std::string key;
  Record record;  ///< the key's versions; in a FeedPage, `context` omits IDs in the page's `clock`
  FeedPosition position = 0;
  StoredObject stored;
  std::optional<OwnWrite> own = {};
  /// Set only by Peer::read_key: the sender does not promise that it will not undo the write.
  bool is_undecided = false;
  /// Set only by Peer::read_key: the sender may be undoing the write now.
  bool is_withdrawn = false;
  /// Set only by Peer::read_key: see FeedPage.
  std::vector<std::string> cut_followers = {};
};

/// A page of a change feed, with the replica's version vector (`clock`) at the time of the read.
struct FeedPage {
  std::vector<FeedEntry> offers;
  FeedPosition end = 0;  ///< the position at which to read the next page
  bool is_last = false;  ///< last page; only now may the reader merge `clock` into its own
  VersionVector clock;
  /// The state at the end of the last page. Other replicas get it only from Peer::read_cut.
  std::optional<Timeline> timeline = {};
  /// In a `sync` or `semi_sync` group, the stores that must apply these changes as a cut.
  std::vector<std::string> cut_followers = {};
  /// Between nodes: empty, or for each offer the `traceparent` of its write, which may be empty.
  std::vector<std::string> traceparents = {};
};

/// A write sent to the store. `stored_dot` is the new version's ID, absent once the write ends.
struct PendingWrite {
  std::string key;
  std::optional<Dot> stored_dot;
  Record change = {};                 ///< merged into the key's catalog state if the write succeeds
  StoredObject expected_object = {};  ///< the part sizes of the object
  Firmness firmness = Firmness::internal;
};

/// The state and the transitions of a replica's catalog: the class `Node` of tests/model/catalog.py
/// on top of a database. Each call updates `self` and adds rows to `changes`, which the caller
/// commits (see Catalog). After a failed commit, `load` the tables again.
///
/// Errors of all calls: database errors; corrupted. Calls block and must not run concurrently.
class CatalogTables {
 public:
  /// Migrates and loads the tables. An empty database becomes a new replica with the ID `fresh_id`.
  [[nodiscard]] static Result<CatalogTables> load(kv::Database& database, ReplicaId fresh_id);

  /// Logs a local write as pending (an intent). Commit the intent before writing to the store.
  /// `time` is absent for a delete. `context` is what the writer has read, and defaults to
  /// everything that this replica has seen. `epoch` is raised to the highest epoch of the key's
  /// writes. `content` has the attributes that are known in advance. For `origin_epoch`, see
  /// `repeated_delete`.
  /// REQUIRES: the key has no intent.
  [[nodiscard]] Result<Intent> begin(
      RowBatch& changes, const std::string& key, std::optional<HybridTime> time,
      std::optional<VersionVector> context, std::uint32_t epoch = kFirstEpoch,
      StoredObject expected_object = {}, const SharedContent& content = {},
      Firmness firmness = Firmness::internal, std::optional<std::uint32_t> origin_epoch = {});
  /// Logs the intent to copy version `stored_dot` of a peer's change `offer` to the store.
  void begin_copy(RowBatch& changes, const std::string& key, Record offer, const Dot& stored_dot,
                  const std::optional<OwnWrite>& mark = {});
  /// Sets the checksums in the Content of the key's pending local put. Only `finish` stores them.
  void amend(const std::string& key, const Content& checksums);
  /// Sets Content::blocks of the version `dot`, in the key's pending copy or else in its row.
  [[nodiscard]] Result<void> set_blocks(RowBatch& changes, const std::string& key, const Dot& dot,
                                        const std::string& blocks);
  /// Ends the key's pending write (intent). `stored` describes the object that the store now holds,
  /// or is absent if the write was not applied and never will be.
  [[nodiscard]] Result<void> finish(RowBatch& changes, const std::string& key,
                                    const std::optional<StoredObject>& stored);
  /// Merges `offer`, a peer's state of the key, into the local state of the key.
  /// If the key has a pending write, reconcile the key with the store after that write ends.
  /// The row gets `mark`, the peer's Entry::own, if that write is in effect after the merge.
  /// REQUIRES: `offer.context` has all write IDs the peer has seen.
  [[nodiscard]] Result<void> take(RowBatch& changes, const std::string& key, const Record& offer,
                                  const std::optional<OwnWrite>& mark = {});
  /// Records the size and ETag of the key's object, without changing the key's versions.
  [[nodiscard]] Result<void> set_stored(RowBatch& changes, const std::string& key,
                                        const StoredObject& stored);
  /// Saves how far `peer`'s change feed was read. Pass its version vector only at the feed's end.
  /// The position goes back if the peer's catalog was restored from a backup.
  void advance(ReplicaId peer, FeedPosition position, const VersionVector* clock);
  /// Records that `peer` has read this replica's feed up to `position`.
  [[nodiscard]] Result<void> set_read_by(ReplicaId peer, FeedPosition position);
  /// Gives the replica a new ID, because an outdated catalog would reuse write IDs. Peers then read
  /// the replica's change feed from the start, and reply to each obsolete version with a delete,
  /// even if they have already garbage-collected the tombstone.
  void renew(ReplicaId id);
  using Flag = bool ReplicaState::*;
  void set(Flag flag, bool value) { self_.*flag = value; }
  void set_cut(CutState cut) { self_.cut = std::move(cut); }
  void set_stage(SyncStage stage) { self_.stage = stage; }
  void set_scanned_epoch(std::uint32_t epoch) { self_.scanned_epoch = epoch; }
  /// Forgets a peer that left the group. If the peer returns, its feed is read from the start.
  void forget(ReplicaId peer);
  /// Maximum number of tombstones per call of `collect`, because all writes wait for the batch.
  static constexpr std::size_t kMaxCollected = 100;
  struct Collected {
    FeedPosition waiting = 0;  ///< the last tombstone that waits for `settled`, or 0
    FeedPosition next = 0;     ///< `after` for the next call; 0 after the last tombstone
  };
  /// Garbage-collects the next tombstones after position `after` that all `peers` have read. A
  /// tombstone with hidden writes also needs a position up to `settled`, after which no write of an
  /// earlier epoch can arrive.
  [[nodiscard]] Result<Collected> collect(RowBatch& changes, const std::vector<ReplicaId>& peers,
                                          FeedPosition settled, FeedPosition after = 0);

  /// Returns up to `limit` change feed rows after position `after`. Sees only committed rows.
  [[nodiscard]] Result<FeedPage> page(FeedPosition after, std::size_t limit) const;

  /// Like `page`, for the older versions of `key` alone. Each `context` includes the clock.
  [[nodiscard]] Result<FeedPage> history_page(const std::string& key, FeedPosition after,
                                              std::size_t limit) const;

  [[nodiscard]] const ReplicaState& self() const { return self_; }
  [[nodiscard]] const std::map<std::string, Intent>& intents() const { return intents_; }
  /// Returns, in order, the store writes that began or ended since the last call or since `load`.
  [[nodiscard]] std::vector<PendingWrite> take_pending() { return std::exchange(pending_, {}); }
  /// Returns the keys of the system records that have changed since the last call.
  [[nodiscard]] std::set<std::string> take_changed_records() {
    return std::exchange(changed_records_, {});
  }
  /// Sets the current time. Change feed positions are timestamps, and new ones are at least `now`.
  void set_time(HybridTime now) { now_ = now; }
  /// Adds the ReplicaState row (ID, version vector, positions) to `changes`. Call for every batch.
  void save(RowBatch& changes) const { changes.put(kSelfKey, encode(self_)); }

  /// Returns the entry of `key`, including uncommitted `changes`.
  [[nodiscard]] static Result<Entry> find(const RowBatch& changes, const std::string& key);
  /// Saves `record` as the list of versions of `key`, and reports the key to peers as changed.
  [[nodiscard]] Result<void> keep(RowBatch& changes, const std::string& key, Record record);

 private:
  CatalogTables(kv::Database& database, ReplicaState self)
      : database_(&database), self_(std::move(self)) {}

  [[nodiscard]] Result<void> finish_applied(RowBatch& changes, const Intent& intent,
                                            const StoredObject& stored);
  [[nodiscard]] Result<void> put_entry(RowBatch& changes, const std::string& key, const Entry& old,
                                       const Entry& entry);
  [[nodiscard]] Result<void> replace(RowBatch& changes, const std::string& key, const Entry& old,
                                     Record record, const StoredObject& stored,
                                     std::optional<OwnWrite> own);
  const Intent& open(RowBatch& changes, const std::string& key, Intent intent);
  [[nodiscard]] Result<void> find_first_unread(ReplicaId peer);
  void update_gap(RowBatch& changes, const std::string& key, const StoredObject& before,
                  const StoredObject& now);
  void cover(const Dot& dot);

  kv::Database* database_;
  ReplicaState self_;
  std::map<std::string, Intent> intents_;  ///< unfinished store writes, by object key
  std::uint64_t last_intent_ = 0;
  std::vector<PendingWrite> pending_;
  std::set<std::string> changed_records_;
  std::set<std::uint64_t> in_flight_;  ///< sequence numbers of unfinished local writes
  /// No tombstone remains up to this position. A scan would take long to skip their deleted rows.
  FeedPosition collected_until_ = 0;
  HybridTime now_;
};

}  // namespace godwit::catalog

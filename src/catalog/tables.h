#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "catalog/rows.h"

namespace godwit::catalog {

/// A key of a feed, as its replica knows it.
struct Offer {
  std::string key;
  Record record;  ///< `context`: all that is known of the key; in a Page, beyond its clock
  FeedPosition position = 0;
  StoredObject stored;
};

/// Some rows of a feed, and what the replica knew when they were read.
struct Page {
  std::vector<Offer> offers;
  FeedPosition end = 0;  ///< whoever has taken all of them has read the feed up to here
  bool is_last = false;  ///< the feed ends here: only then `clock` may be joined
  Clock clock;
};

/// A write that was sent to the store. `shows`: the version there afterwards; absent: it has ended.
struct PendingWrite {
  std::string key;
  std::optional<Dot> shows;
  Record change = {};  ///< what else is known of the key where it has landed, as a peer's offer
  StoredObject foreseen = {};  ///< see Intent
};

/// What a replica knows, and how it changes: the class `Node` of tests/model/catalog.py over rows
/// of a database. Each call changes `self` and adds its rows to `changes`; whoever calls it writes
/// them (see Catalog). After a write that failed, `load` it anew.
///
/// Failure of all: what the database says; corrupted. All calls block, one at a time.
class CatalogTables {
 public:
  /// Of an empty database: a new replica, `fresh_id`.
  [[nodiscard]] static Result<CatalogTables> load(kv::Database& database, ReplicaId fresh_id);

  /// Begins a write of the key, which has no intent yet: this one must be durable before the store
  /// hears of it. `time`: absent for a removal. `context`: what the writer has read; absent: all
  /// that is known here. `epoch`: see Version; it is raised to that of the versions that it finds.
  [[nodiscard]] Result<Intent> begin(Changes& changes, const std::string& key,
                                     std::optional<HybridTime> time, std::optional<Clock> context,
                                     std::uint32_t epoch = 1, StoredObject foreseen = {});
  /// The same of bringing the store what a peer has offered; it will show `shows`.
  void begin_copy(Changes& changes, const std::string& key, Record offer, const Dot& shows);
  /// The intent of the key has ended: the store shows `stored` since; absent: it certainly never
  /// carries it out.
  [[nodiscard]] Result<void> finish(Changes& changes, const std::string& key,
                                    const std::optional<StoredObject>& stored);
  /// Takes in what a peer knows of a key that has no intent. `offer.context`: all that it knows of
  /// the key.
  [[nodiscard]] Result<void> take(Changes& changes, const std::string& key, const Record& offer);
  /// The store shows the same version as before, and tells it so now.
  [[nodiscard]] Result<void> note_stored(Changes& changes, const std::string& key,
                                         const StoredObject& stored);
  /// The feed of `peer` has been read up to there. `clock`: of a page that reached its end.
  void advance(ReplicaId peer, FeedPosition position, const Clock* clock);
  /// `peer` has this feed up to there.
  [[nodiscard]] Result<void> note_read_by(ReplicaId peer, FeedPosition position);
  /// What is known is out of date, so that counters would be used twice: from now on this is
  /// another replica, whose feed all peers read from the start. What it missed meanwhile, and they
  /// have forgotten since, they tell it then.
  void renew(ReplicaId id);
  using Flag = bool ReplicaState::*;
  void set(Flag flag, bool value) { self_.*flag = value; }
  /// A peer that has left the group: if it returns, its feed is read from the start.
  void forget(ReplicaId peer);
  /// Drops what is known of removed keys that all `peers` have heard of.
  [[nodiscard]] Result<void> collect(Changes& changes, const std::vector<ReplicaId>& peers);

  // What was written before: none of these sees `changes` that are still to be written.

  /// Rows of the feed after `after`, at most `most` of them.
  [[nodiscard]] Result<Page> page(FeedPosition after, std::size_t most) const;

  [[nodiscard]] const ReplicaState& self() const { return self_; }
  [[nodiscard]] const std::map<std::string, Intent>& intents() const { return intents_; }
  /// What has become of them since this was called last, or since `load`, in order.
  [[nodiscard]] std::vector<PendingWrite> take_pending() { return std::exchange(pending_, {}); }
  /// Positions that are given out from now on are not before this.
  void set_time(HybridTime now) { now_ = now; }
  /// Adds the row of `self`, which belongs into each batch.
  void save(Changes& changes) const { changes.put(kSelfKey, encode(self_)); }

  /// What is known of a key, `changes` included.
  [[nodiscard]] static Result<Entry> find(const Changes& changes, const std::string& key);
  /// Makes the record of a key what it is told to be, and the key the newest of the feed.
  [[nodiscard]] Result<void> keep(Changes& changes, const std::string& key, Record record);

 private:
  CatalogTables(kv::Database& database, ReplicaState self)
      : database_(&database), self_(std::move(self)) {}

  [[nodiscard]] Result<void> finish_applied(Changes& changes, const Intent& intent,
                                            const StoredObject& stored);
  void replace(Changes& changes, const std::string& key, const Entry& old, Record record,
               const StoredObject& stored);
  const Intent& open(Changes& changes, const std::string& key, Intent intent);
  [[nodiscard]] Result<void> find_missing(ReplicaId peer);
  void note_gap(Changes& changes, const std::string& key, const StoredObject& before,
                const StoredObject& now);
  void know(const Dot& dot);

  kv::Database* database_;
  ReplicaState self_;
  std::map<std::string, Intent> intents_;  ///< by key
  std::uint64_t last_intent_ = 0;
  std::vector<PendingWrite> pending_;
  std::set<std::uint64_t> under_way_;  ///< counters of own writes among `intents_`
  HybridTime now_;
};

}  // namespace godwit::catalog

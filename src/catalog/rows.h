#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "catalog/rules.h"
#include "godwit/status.h"
#include "kv/database.h"

/// What the catalog keeps in its database, row by row. Numbers in keys are big-endian, so that rows
/// come in their order.
///
///   s              what the replica knows of itself and its peers: ReplicaState
///   r KEY          what it knows of a key: Entry
///   f POSITION     the feed: the key that has this position
///   t POSITION     the key of that position was removed: to be collected when all peers have heard
///   i NUMBER       a write on its way to the store: Intent
///   x KEY          since when the store cannot hold its object: Gap::refused
///   h KEY          since when its removal by others waits for a person: Gap::held
///   c              what the last comparison of the store has found: LastComparison
namespace godwit::catalog {

/// Changes whenever rows of an older program would be misread.
inline constexpr std::uint32_t kFormat = 2;

/// A position in the feed. Its upper 48 bits are the time at which the key came there (HybridTime),
/// so that a position tells how old a change is.
using FeedPosition = std::uint64_t;

/// Behind all rows: a page from here on tells where the feed ends.
inline constexpr FeedPosition kEndOfFeed = ~FeedPosition{0} - 1;

/// Of `ReplicaState::read_from` or `read_by`; 0 for a peer that is not there.
[[nodiscard]] inline FeedPosition position_of(const std::map<ReplicaId, FeedPosition>& positions,
                                              ReplicaId peer) {
  const auto found = positions.find(peer);
  return found == positions.end() ? 0 : found->second;
}

struct ReplicaState {
  ReplicaId id = 0;
  std::uint64_t counter = 0;  ///< of the last write that was begun
  Clock clock;
  Clock seen_in_records;  ///< covers the dots of all records, which may know more than `clock`
  FeedPosition last = 0;  ///< the newest position
  std::map<ReplicaId, FeedPosition> read_from;  ///< how far it has read the feeds of its peers
  std::map<ReplicaId, FeedPosition> read_by;    ///< how far they have read its own
  bool is_paused = false;    ///< it takes writes, and exchanges nothing with its peers
  bool is_complete = false;  ///< it knows all that the store had when they met first
  /// It has read the feeds of all others since it is new: see replica/newcomer.h.
  bool may_vote = false;
  /// Of each peer in `read_by` that lacks something: the position of the oldest change that it has
  /// not read. Not in the row.
  std::map<ReplicaId, FeedPosition> missing = {};
  std::uint64_t refused = 0;  ///< keys of Gap::refused. Not in the row
  std::uint64_t held = 0;     ///< the same of Gap::held
  bool operator==(const ReplicaState&) const = default;
};

/// Why a store shows no object, although the record has a version.
enum class Gap : std::uint8_t {
  none,     ///< it shows it
  refused,  ///< it cannot hold it under this key
  kept,     ///< others have removed it there, and it stays in the other stores
  held      ///< the same, until a person has said whether it goes everywhere
};

/// The object of a key, as its store has told it last.
struct StoredObject {
  Bytes size = 0;
  std::string etag;  ///< "": not known, or there is none
  Gap gap = Gap::none;
  std::string refusal = {};  ///< of Gap::refused: what the store has said
  /// The part sizes that an S3 client used (transfer::cuts_of). Copies use them too, and so get the
  /// same ETag. Empty: not known.
  std::vector<Bytes> cuts = {};
  [[nodiscard]] bool is_removed() const { return gap == Gap::kept || gap == Gap::held; }
  bool operator==(const StoredObject&) const = default;
};

struct Entry {
  Record record;
  FeedPosition position = 0;
  StoredObject stored;  ///< for the version that readers get
  /// The key has had a version here, one or another, at least since it had this position.
  FeedPosition exists_since = 0;
};

/// What will be known of a key once the store has carried out what it was told.
struct Intent {
  std::string key;
  std::uint64_t number = 0;  ///< of its row
  /// Of a write of this replica. Absent: the store gets what a peer has offered.
  std::optional<Dot> own;
  /// Own: the version that is put, if it is no removal, and what it replaces. Else: the offer.
  Record change;
  Dot shows;  ///< what the store shows then; of counter 0: no object
  /// The cuts of an S3 client's object; of an upload also its ETag, since S3 stores it unstamped.
  StoredObject foreseen = {};
  /// What is known of the key, which stays as it is until then. Not in the row: absent after a
  /// restart.
  std::optional<Entry> entry = {};
};

[[nodiscard]] std::string encode(const ReplicaState& self);
[[nodiscard]] std::string encode(const Entry& entry);
[[nodiscard]] std::string encode(const Intent& intent);
[[nodiscard]] std::string encode(const LastComparison& comparison);
/// Failure: corrupted; unsupported for the rows of another program.
[[nodiscard]] Result<ReplicaState> decode_self(std::string_view row);
[[nodiscard]] Result<Entry> decode_entry(std::string_view text);
[[nodiscard]] Result<Intent> decode_intent(std::string_view text);
[[nodiscard]] Result<LastComparison> decode_comparison(std::string_view row);

inline const std::string kSelfKey = "s";
inline const std::string kComparisonKey = "c";
[[nodiscard]] std::string record_key(std::string_view key);
[[nodiscard]] std::string intent_key(std::uint64_t number);
[[nodiscard]] std::string feed_key(FeedPosition position);
[[nodiscard]] std::string removed_key(FeedPosition position);
/// Of Gap::refused and Gap::held.
[[nodiscard]] std::string gap_key(Gap gap, std::string_view key);
/// The rows that begin with `prefix`, behind `after`.
[[nodiscard]] kv::Range rows_below(const std::string& prefix, const std::string& after);
/// The number in a key of the kinds i, f and t.
[[nodiscard]] std::uint64_t number_of(std::string_view row_key);

/// Changes of one atomic batch, which reads what it has written. Blocks: on the blocking pool.
class Changes {
 public:
  explicit Changes(kv::Database& database) : database_(database) {}

  [[nodiscard]] Result<std::optional<std::string>> get(const std::string& key) const;
  void put(const std::string& key, std::string value) { rows_[key] = {std::move(value), true}; }
  void erase(const std::string& key) { rows_[key] = {std::nullopt, true}; }
  /// Of a row that is put once and never again: nothing is left of both as soon as they meet.
  void erase_once(const std::string& key);
  /// All of them. None may follow.
  [[nodiscard]] kv::Batch take_batch();

 private:
  struct Row {
    std::optional<std::string> value;  ///< absent: there is none
    bool is_changed = false;
    bool is_once = false;  ///< see kv::Batch::erase_once
  };

  kv::Database& database_;
  /// What was read is not read again. In order: rows that are neighbours are written faster.
  mutable std::map<std::string, Row> rows_;
};

}  // namespace godwit::catalog

#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include <memory>
#include <string>
#include <tuple>
#include "godwit/types.h"
#include "godwit/version.h"

/// The rules by which writable replicas converge, deletes included, without permanent tombstones.
/// All functions are pure. tests/model/catalog.py has the same rules with a model checker, and
/// docs/internals/replication.md explains them with a timeline.
///
/// Each write has a unique ID, its Dot. A replica's catalog durably stores one Record per key and
/// one VersionVector, its clock. The invariant: if the clock covers a dot, the replica holds that
/// write or a write that replaced it.
///
/// In a group with a primary, epoch orders before time: a put or delete hides every concurrent
/// write of an earlier epoch on its key.
///
/// Source: Goncalves, Almeida, Baquero, Fonte: "DottedDB: Anti-Entropy without Merkle Trees,
/// Deletes without Tombstones", SRDS 2017.
namespace godwit::catalog {

/// A random, unique replica ID. A replica that is restored from a backup gets a new ID.
using ReplicaId = std::uint64_t;

/// The ID of a write: the originating replica and its write counter, which starts at 1.
struct Dot {
  ReplicaId replica = 0;
  std::uint64_t counter = 0;
  auto operator<=>(const Dot&) const = default;
};

/// A version vector: for each replica, covers all write IDs (dots) up to one counter.
class VersionVector {
 public:
  [[nodiscard]] std::uint64_t of(ReplicaId replica) const;
  [[nodiscard]] bool covers(const Dot& dot) const { return dot.counter <= of(dot.replica); }
  [[nodiscard]] bool covers(const VersionVector& other) const;
  /// Returns the number of writes that `other` covers and this version vector does not.
  [[nodiscard]] std::uint64_t lacks_of(const VersionVector& other) const;
  /// Extends the vector to cover the write `dot` and all earlier writes of the same replica.
  void raise(const Dot& dot);
  void join(const VersionVector& other);
  /// Returns the ID of the latest covered write of each replica, sorted by replica.
  [[nodiscard]] std::span<const Dot> dots() const { return dots_; }
  [[nodiscard]] bool empty() const { return dots_.empty(); }
  bool operator==(const VersionVector&) const = default;

 private:
  std::vector<Dot> dots_;
};

/// The epoch of a group's first primary, and of every write in a group without a primary.
inline constexpr std::uint32_t kFirstEpoch = 1;

/// The attributes of a version that travel with it, so that all replicas report the same values.
struct Content {
  std::string etag = {};        ///< the ETag at the store that accepted the write; empty if unknown
  bool is_rebuilt = false;      ///< read from a store's copy, because a catalog was lost
  std::string attributes = {};  ///< encoded transfer::Attributes, such as the client's checksum

  // Only system records have the following fields, from which any replica can write the object.
  std::string value = {};
  std::string region = {};      ///< where the write was accepted
  VersionVector replaced = {};  ///< the writes that this version replaced

  std::string label = {};  ///< a replica::Label; empty outside buckets with S3 versioning
  /// The CRC-32C of the data, if a client wrote it through godwit.
  std::optional<std::uint32_t> crc = {};
  /// Encoded transfer::BlockChecksums; empty if unknown, or if `crc` is that of the only block.
  std::string blocks = {};

  /// Returns the size of the fields that can be large.
  [[nodiscard]] std::size_t bulk_size() const {
    return attributes.size() + value.size() + blocks.size();
  }
  bool operator==(const Content&) const = default;
};
using SharedContent = std::shared_ptr<const Content>;

/// Returns a copy of `content`, which must not be null, with other block checksums.
[[nodiscard]] SharedContent with_blocks(const SharedContent& content, std::string blocks);

/// A version of a key, created by one put. In Record::hidden, also a delete, whose time is 0 or
/// the result of `repeated_delete`.
struct Version {
  Dot dot;
  HybridTime time;
  std::uint32_t epoch = kFirstEpoch;  ///< the epoch in which the write was accepted
  SharedContent content = {};         ///< null if unknown; ignored by comparisons

  [[nodiscard]] std::string_view label() const {
    return content ? std::string_view(content->label) : std::string_view();
  }
  auto operator<=>(const Version& other) const {
    return std::tie(dot, time, epoch) <=> std::tie(other.dot, other.time, other.epoch);
  }
  bool operator==(const Version& other) const { return std::is_eq(*this <=> other); }
};

/// Returns the Version::time of a delete that only repeats a client's delete of `origin_epoch`, or
/// with 0 the absence of a key.
[[nodiscard]] inline HybridTime repeated_delete(std::uint32_t origin_epoch) {
  return {std::uint64_t{origin_epoch} + 1};
}
/// Returns the epoch of the client's delete that `removal` is or repeats.
[[nodiscard]] inline std::uint32_t origin_epoch_of(const Version& removal) {
  const bool repeats = removal.time.value > 0 && removal.time.value <= removal.epoch;
  return repeats ? static_cast<std::uint32_t>(removal.time.value - 1) : removal.epoch;
}

/// A replica's causal state for one key.
struct Record {
  /// The concurrent versions that no write has replaced, sorted by dot. All have the same epoch.
  std::vector<Version> versions;
  /// The IDs of this key's current and replaced writes, beyond the replica-wide version vector.
  VersionVector context;
  /// Writes that no write has replaced but that readers never get, sorted by dot: deletes made
  /// after the first epoch, and puts that lost to a concurrent write of a later epoch.
  std::vector<Version> hidden = {};
  bool operator==(const Record&) const = default;
};

/// Returns true if one of `versions` has the ID `dot`.
[[nodiscard]] bool holds(std::span<const Version> versions, const Dot& dot);

/// Returns a version of `record` that has a label, or null.
[[nodiscard]] const Version* labelled(const Record& record);

/// Returns the highest epoch of the writes in `record`, including hidden ones, or 0 if it has none.
[[nodiscard]] std::uint32_t epoch_of(const Record& record);
/// Returns true if `epoch` follows a change of primary, and `record` has only earlier writes.
[[nodiscard]] bool predates(const Record& record, std::uint32_t epoch);

/// Returns the write IDs that a replica has seen for a key: `record.context` joined with `clock`.
[[nodiscard]] VersionVector seen(const Record& record, const VersionVector& clock);

/// Returns true if `offer` adds nothing to the row `own`, and its sender has yet to receive the
/// row's version. The change feed then notifies the sender, so the key can keep its position. A new
/// position would count as uncommitted, and delay the key's next read or versioned write.
[[nodiscard]] bool is_outdated_echo(const Record& offer, const Record& own,
                                    const VersionVector& clock);

/// Returns true if `offer` has the only version of the row `own`, and knows only more writes of
/// that version's writer. In a group with a primary, these are writes of other keys, because each
/// would have replaced the version. Recording them would send the key to all peers once more.
[[nodiscard]] bool repeats_version(const Record& offer, const Record& own,
                                   const VersionVector& clock);

/// Returns a key's state after the write `dot`, which replaces all versions covered by `context`.
/// `time` is absent for a delete.
[[nodiscard]] Record after_write(const Record& old, const Dot& dot, std::optional<HybridTime> time,
                                 const VersionVector& context, std::uint32_t epoch = kFirstEpoch);

struct Merged {
  std::vector<Version> versions;
  std::vector<Version> hidden;
  /// True if the peer sent a version that was already replaced here. The peer must be notified.
  bool is_stale = false;
  bool has_new_content = false;  ///< the peer's Content of a known version replaced the local one
};
/// Merges a peer's state of a key (`offer`) into the local state `old`, and returns the surviving
/// versions. `known` and `offer.context` are the write IDs that each side has seen, from `seen()`.
[[nodiscard]] Merged merge(const Record& old, const VersionVector& known, const Record& offer);

/// Merges two replicas' states of a key. Each `context` must cover all write IDs its replica saw.
[[nodiscard]] Record join(const Record& ours, const Record& theirs);
/// Returns true if a peer's state of a key (`offer`) adds or replaces a version of `known`.
[[nodiscard]] bool is_news(const Record& offer, const Record& known);

/// Returns the version that readers get, which is the same at every replica, or null if `versions`
/// is empty. Within the highest epoch, first_write_wins picks the earliest time, with the smaller
/// dot breaking ties. The other policies pick the opposite end of that order.
/// The choice affects only reads, and the losers stay in the record. If a write that saw only the
/// winner replaces it, a loser can become the key's only version.
[[nodiscard]] const Version* chosen(ConflictPolicy policy, std::span<const Version> versions);

}  // namespace godwit::catalog

#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "godwit/types.h"
#include "godwit/version.h"

/// How replicas that all take writes agree, removals included, without tombstones that must be
/// kept. These are the rules alone, as pure functions; tests/model/catalog.py is the same with a
/// checker, and docs/how-it-works.md ("How the stores agree") explains them with a timeline.
///
/// Each write has a unique id, its Dot. A replica's catalog is a durable table of one Record for
/// each key, and one Clock, a version vector. The one invariant: if the clock covers a dot, the
/// replica holds that write, or one that has replaced it.
/// Source: Goncalves, Almeida, Baquero, Fonte: "DottedDB: Anti-Entropy without Merkle Trees,
/// Deletes without Tombstones", SRDS 2017.
namespace godwit::catalog {

/// Random, so that no two are alike, and a restored backup of a replica gets another one.
using ReplicaId = std::uint64_t;

/// The name of one write: the `counter`th of a replica, from 1.
struct Dot {
  ReplicaId replica = 0;
  std::uint64_t counter = 0;
  auto operator<=>(const Dot&) const = default;
};

/// One number for each replica: all its dots up to there are covered.
class Clock {
 public:
  [[nodiscard]] std::uint64_t of(ReplicaId replica) const;
  [[nodiscard]] bool covers(const Dot& dot) const { return dot.counter <= of(dot.replica); }
  [[nodiscard]] bool covers(const Clock& other) const;
  /// How many dots of `other` this one does not cover.
  [[nodiscard]] std::uint64_t lacks_of(const Clock& other) const;
  /// Covers `dot` and all before it from now on, beside what it covers.
  void raise(const Dot& dot);
  void join(const Clock& other);
  /// The last dot of each replica, ordered by replica.
  [[nodiscard]] std::span<const Dot> dots() const { return dots_; }
  [[nodiscard]] bool empty() const { return dots_.empty(); }
  bool operator==(const Clock&) const = default;

 private:
  std::vector<Dot> dots_;
};

/// What a write has put: a version of its key.
struct Version {
  Dot dot;
  HybridTime time;
  std::uint32_t epoch = 1;  ///< of the primary that took it, under primary_wins; else always 1
  auto operator<=>(const Version&) const = default;
};

/// What a replica knows of a key.
struct Record {
  std::vector<Version> versions;  ///< that no write has replaced, ordered by dot
  /// What was replaced, or is in `versions`, beyond what the replica's clock tells.
  Clock context;
  bool operator==(const Record&) const = default;
};

/// All dots of a key that a replica with `clock` knows, whether held or replaced.
[[nodiscard]] Clock seen(const Record& record, const Clock& clock);

/// The record once a write has taken effect, which replaces all that `context` covers.
/// `time`: absent for a removal.
[[nodiscard]] Record after_write(const Record& old, const Dot& dot, std::optional<HybridTime> time,
                                 const Clock& context, std::uint32_t epoch = 1);

struct Merged {
  std::vector<Version> versions;
  /// The other side offers what was replaced here: it must hear of that.
  bool is_stale = false;
};
/// What stays of both sides' versions. `known`: `seen` of the own side. `offer.context`: that of
/// the other one.
[[nodiscard]] Merged merge(const Record& old, const Clock& known, const Record& offer);

/// What two replicas know of a key together. Each `context` is all that is known there.
[[nodiscard]] Record join(const Record& one, const Record& other);
/// Whether `offer` changes the versions of a replica that has `known`. Contexts: as of `join`.
[[nodiscard]] bool is_news(const Record& offer, const Record& known);

/// The version that readers get, the same at every replica; null where there is none.
/// last_write_wins: the latest, of equal times the greater dot. first_write_wins: the other end of
/// that order. primary_wins: the latest of the highest epoch. `merge` and `manual` show the latest.
/// A rule for reading only: losers stay in the record. A write that has seen only the winner may
/// replace it, and then the loser is all that is left of the key.
[[nodiscard]] const Version* chosen(ConflictPolicy policy, std::span<const Version> versions);

}  // namespace godwit::catalog

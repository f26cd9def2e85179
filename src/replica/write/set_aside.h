#pragma once

#include "replica/copy/fetcher.h"
#include "replica/state/archive.h"

namespace godwit::replica {

/// Whether a client may have been told that a write has succeeded.
enum class Acknowledged : std::uint8_t { possibly, never };

/// Keeps the writes that a failover has voided in the conflict archive, one entry for each client's
/// write, however many rows and stores hold it. repair/replay.h writes the entries again.
/// Errors: those of the store, of the catalog and of Fetcher::fetch.
/// Thread safety: engine executor only; calls may run concurrently, and take no key locks.
class SetAsideWrites {
 public:
  SetAsideWrites(ReplicaCore& core, const StoreTrust& trust, Fetcher& fetcher)
      : core_(core), trust_(trust), fetcher_(fetcher) {}

  /// See Applier::set_aside.
  [[nodiscard]] Task<void> add(const Context& context, const catalog::FeedEntry& row,
                               Acknowledged acknowledged, const Fetcher::Source& first);
  /// Keeps `loser`, a version that a later epoch hides when `offer` is applied, without repeating
  /// an entry of the primary. `own` is the mark of its row. Returns false if nothing was kept,
  /// because the version is an ordinary loser of a conflict.
  [[nodiscard]] Task<bool> add_hidden(const Context& context, Peer& peer,
                                      const catalog::FeedEntry& offer,
                                      const catalog::Version& loser,
                                      std::optional<catalog::OwnWrite> own);

  /// Returns a number that grows whenever an entry may have been added or become replayable.
  [[nodiscard]] std::uint64_t changes() const { return changes_; }
  /// Returns true if the automatic replay has yet to examine some entries.
  [[nodiscard]] bool awaits_replay() const;
  /// Records the end of an automatic replay that began when `changes()` was `as_of`.
  void record_replay(std::uint64_t as_of) { replayed_ = as_of; }

 private:
  using Planned = Task<std::optional<SetAside>>;

  [[nodiscard]] Planned plan_version(const Context& context, const std::string& row_key,
                                     const catalog::Version& version) const;
  [[nodiscard]] Planned plan_tombstone(const Context& context, const catalog::FeedEntry& row) const;
  [[nodiscard]] Task<void> keep(const Context& context, const std::string& row_key,
                                const std::optional<catalog::Version>& version,
                                const SetAside& entry, const Fetcher::Source& first);

  ReplicaCore& core_;
  const StoreTrust& trust_;
  Fetcher& fetcher_;
  std::uint64_t changes_ = 0;
  std::optional<std::uint64_t> replayed_;  ///< absent: an earlier process may have left entries
};

}  // namespace godwit::replica

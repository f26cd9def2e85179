#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "replica/verifier.h"
#include "store/objects.h"
#include "transfer/copies.h"

namespace godwit::replica {

/// Brings the store of a replica the versions that other stores of the group have.
/// Concurrency: engine executor; any number of calls at once.
class Fetcher {
 public:
  /// `own`: the replica as its peers see it. It and `verifier` outlive this.
  Fetcher(World& world, const Parts& parts, Peer& own, const Verifier& verifier);

  /// What each peer knows of a key. Failure: unavailable where one of them does not answer.
  [[nodiscard]] Task<std::vector<catalog::Record>> ask_all(const Context& context,
                                                           const std::string& key) const;

  /// Where a version is said to be.
  struct Source {
    Peer* replica = nullptr;
    ListEntry row;
    std::vector<Bytes> cuts = {};  ///< see catalog::StoredObject

    /// What `peer` shows of a key, as it has offered that.
    [[nodiscard]] static Source of(Peer& peer, const catalog::Offer& offer) {
      const catalog::StoredObject& stored = offer.stored;
      return {&peer, {.key = offer.key, .size = stored.size, .etag = stored.etag}, stored.cuts};
    }
  };
  /// A version, and where it is to go.
  struct Wanted {
    std::string key;
    catalog::Version version;
    std::string target_key;
    transfer::Precondition replaced;  ///< what the target must show until then
    std::optional<Stamp> as = {};     ///< the write that the copy is; absent: the version's own
  };

  /// Copies a version to the own store, from whoever has it, as the object or in the conflict
  /// archive: `first` is asked first, if its replica is not null. Failure: not_found where every
  /// peer has answered, and none has it; unavailable where one that may have it has not answered;
  /// precondition_failed where `replaced` does not hold; the stores'.
  [[nodiscard]] Task<catalog::StoredObject> fetch(const Context& context, const Wanted& wanted,
                                                  const Source& first);
  /// Copies a version that the own store shows, with this token, inside of that store. Failure
  /// also: not_found where it shows another one.
  [[nodiscard]] Task<catalog::StoredObject> copy_own(const Context& context, const Wanted& wanted,
                                                     const std::string& etag);
  /// Copies a version of a key to the conflict archive, from whoever has it. Nobody may: then it is
  /// not there after this.
  [[nodiscard]] Task<void> archive(const Context& context, const std::string& key,
                                   const catalog::Version& loser);
  /// Copies an object of the own store to the conflict archive: see `archive_key`.
  [[nodiscard]] Task<void> keep(const Context& context, const ObjectInfo& there,
                                std::string archived);
  /// Whether a peer shows the same bytes and metadata as the own store has `there`.
  [[nodiscard]] Task<bool> is_equal(const Context& context, const ObjectInfo& there,
                                    const Source& source);
  /// The same of whoever shows this version. Failure also: unavailable where nobody does who has
  /// answered, and one has not.
  [[nodiscard]] Task<bool> is_shown_by_peer(const Context& context, const ObjectInfo& there,
                                            const catalog::Version& version);
  /// How many objects `archive` and `keep` have copied.
  [[nodiscard]] std::uint64_t archived() const { return archived_; }

 private:
  struct Sources {
    std::vector<Source> all;
    std::optional<Error> unheard;  ///< a peer that has not answered may have the version too
  };
  [[nodiscard]] Task<Sources> sources(const Context& context, const Wanted& wanted);
  [[nodiscard]] Task<catalog::StoredObject> copy(const Context& context, const Source& source,
                                                 const Wanted& wanted);
  [[nodiscard]] Task<catalog::StoredObject> copy_with(const Context& context,
                                                      transfer::Copier& copier,
                                                      const ListEntry& row, const std::string& key,
                                                      transfer::CopyGuard guard);
  [[nodiscard]] Task<catalog::StoredObject> copy_in_service(const Context& context,
                                                            transfer::Copier& copier,
                                                            const ListEntry& row,
                                                            const std::string& key,
                                                            const transfer::CopyGuard& guard);

  Store& store_;
  const ReplicaOptions& options_;
  const std::vector<Peer*>& peers_;
  Peer& own_;
  const Verifier& verifier_;
  transfer::Copies copies_;
  std::uint64_t archived_ = 0;
};

/// Removes an object. An absent one is a success. Failure: precondition_failed where `replaced`
/// does not hold.
[[nodiscard]] Task<void> remove_replaced(const Context& context, Store& store,
                                         const std::string& key,
                                         const transfer::Precondition& replaced);

}  // namespace godwit::replica

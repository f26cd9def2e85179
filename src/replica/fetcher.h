#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "replica/verifier.h"
#include "store/objects.h"
#include "transfer/copies.h"

namespace godwit::replica {

/// Copies versions from the group's other stores into a replica's store.
/// Thread safety: engine executor only; calls may run concurrently.
class Fetcher {
 public:
  /// `own` is this replica. `own` and `verifier` must outlive this object.
  Fetcher(World& world, const Parts& parts, Peer& own, const StoreTrust& verifier);

  /// Returns every peer's record of `key`. Errors: unavailable if any peer does not respond.
  [[nodiscard]] Task<std::vector<catalog::Record>> ask_all(const Context& context,
                                                           const std::string& key) const;

  /// A location that is expected to hold a version.
  struct Source {
    Peer* replica = nullptr;
    ListEntry row;
    std::vector<Bytes> cuts = {};  ///< see catalog::StoredObject

    /// Returns the location of the object that `peer` described in `offer`.
    [[nodiscard]] static Source of(Peer& peer, const catalog::FeedEntry& offer) {
      const catalog::StoredObject& stored = offer.stored;
      return {&peer, {.key = offer.key, .size = stored.size, .etag = stored.etag}, stored.cuts};
    }
  };
  /// A version to copy, and its destination.
  struct CopyRequest {
    std::string key;
    catalog::Version version;
    std::string target_key;
    transfer::Precondition replaced;  ///< the precondition on the object at `target_key`
    std::optional<Stamp> as = {};     ///< the stamp for the copy; default: the version's own stamp
  };

  /// Copies a version into this replica's store from any replica that holds it, either as the
  /// current object or in the conflict archive. Tries `first` first, unless its `replica` is null.
  /// Errors: not_found if all peers responded and none holds the version; unavailable if a peer
  /// that may hold it did not respond; precondition_failed if `wanted.replaced` fails; store
  /// errors.
  [[nodiscard]] Task<catalog::StoredObject> fetch(const Context& context, const CopyRequest& wanted,
                                                  const Source& first);
  /// Copies the current version of a key, identified by `etag`, within this replica's store.
  /// Errors: as for `fetch`; not_found if the store holds a different version.
  [[nodiscard]] Task<catalog::StoredObject> copy_own(const Context& context,
                                                     const CopyRequest& wanted,
                                                     const std::string& etag);
  /// Copies `loser` to the conflict archive from any replica that holds it. Succeeds without a copy
  /// if no replica does.
  [[nodiscard]] Task<void> archive(const Context& context, const std::string& key,
                                   const catalog::Version& loser);
  /// Copies `there`, an object of this replica's store, to the key `archived` (see `archive_key`).
  [[nodiscard]] Task<void> keep(const Context& context, const ObjectInfo& there,
                                std::string archived);
  /// Returns true if `source` has the same bytes and metadata as the local object `there`.
  [[nodiscard]] Task<bool> is_equal(const Context& context, const ObjectInfo& there,
                                    const Source& source);
  /// Like `is_equal`, for any peer that holds `version`.
  /// Errors: unavailable if no responding peer has an equal object and some peer did not respond.
  [[nodiscard]] Task<bool> is_held_by_peer(const Context& context, const ObjectInfo& there,
                                           const catalog::Version& version);
  /// Returns the number of objects that `archive` and `keep` have archived.
  [[nodiscard]] std::uint64_t archived() const { return archived_; }

 private:
  struct Sources {
    std::vector<Source> all;
    std::optional<Error> unheard;  ///< set if an unreachable peer may also hold the version
  };
  [[nodiscard]] Task<Sources> sources(const Context& context, const CopyRequest& wanted);
  [[nodiscard]] Task<catalog::StoredObject> copy(const Context& context, const Source& source,
                                                 const CopyRequest& wanted);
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
  const StoreTrust& verifier_;
  transfer::Copies copies_;
  std::uint64_t archived_ = 0;
};

/// Deletes an object if the precondition `replaced` holds. Succeeds if the object is absent.
/// Errors: precondition_failed.
[[nodiscard]] Task<void> remove_replaced(const Context& context, Store& store,
                                         const std::string& key,
                                         const transfer::Precondition& replaced);

}  // namespace godwit::replica

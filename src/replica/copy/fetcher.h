#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "replica/copy/assembler.h"
#include "replica/copy/body_finder.h"
#include "replica/copy/integrity.h"
#include "replica/copy/kept_bodies.h"
#include "replica/trust/store_trust.h"
#include "store/objects.h"
#include "transfer/copies.h"
#include "transfer/rewritten_keys.h"

namespace godwit::replica {

/// Objects up to this size are streamed even if a server-side copy is possible, because one GET and
/// one conditional PUT suffice.
inline constexpr Bytes kMaxStreamedSize = kMiB;

/// Copies versions from the group's other stores into a replica's store.
///
/// A large object is copied in ranges, which is parallel and resumable, but fails if the source is
/// replaced meanwhile. After such a failure, the key is copied from a single GET, which keeps
/// returning the version that it opened. A key that is rewritten faster than it can be copied
/// therefore still arrives.
/// Thread safety: engine executor only; calls may run concurrently.
class Fetcher {
 public:
  /// `self` is this replica. All arguments must outlive this object.
  Fetcher(const ReplicaCore& core, Peer& self, const StoreTrust& trust);

  /// Returns the limit on copies from other stores, which applies while this replica is a target.
  [[nodiscard]] transfer::BandwidthLimiter& bandwidth() { return bandwidth_; }
  [[nodiscard]] Assembler& assembler() { return assembler_; }
  [[nodiscard]] KeptBodies& kept_bodies() { return kept_; }
  [[nodiscard]] RecentBodies& recent_bodies() { return recent_; }

  /// Returns every peer's versions of `key`. Errors: unavailable if any peer does not respond.
  [[nodiscard]] Task<std::vector<catalog::Record>> peer_records(const Context& context,
                                                                const std::string& key) const;

  /// The result of a multipart upload whose parts are all in this replica's store.
  struct Assembly {
    transfer::Uploaded upload;
    ObjectInfo object;  ///< the attributes of a peer's copy
  };
  /// A location that is expected to hold a version.
  struct Source {
    Peer* replica = nullptr;
    ListEntry row;
    std::vector<Bytes> part_sizes = {};  ///< part sizes of a multipart object; empty if unknown
    const Assembly* assembly = nullptr;  ///< if set, `fetch` tries the local parts first
    bool is_only = false;  ///< the copy has been verified, so `fetch` must use no other source
    GetResult* opened = nullptr;  ///< if it has a body, the copy takes that instead of a new GET
    const ObjectInfo* info = nullptr;  ///< if set, a server-side copy needs no HEAD of the source
    Store* view = nullptr;  ///< if set, replaces the store of `replica`; see Peer::view_for

    [[nodiscard]] Store& store() const { return view != nullptr ? *view : replica->store(); }
    /// Returns the location of the object that `peer` announced in the change feed entry `offer`.
    [[nodiscard]] static Source of(Peer& peer, const catalog::FeedEntry& offer) {
      const catalog::StoredObject& stored = offer.stored;
      return {
          &peer, {.key = offer.key, .size = stored.size, .etag = stored.etag}, stored.part_sizes};
    }
  };
  /// Makes `change` the only source of its version until destruction. Both arguments must outlive
  /// this object.
  class Lent {
   public:
    Lent(Fetcher& fetcher, const HeldChange& change)
        : fetcher_(fetcher), entry_(fetcher.held_.emplace(change.offer.key, &change)) {}
    Lent(Lent&&) = delete;
    ~Lent() { fetcher_.held_.erase(entry_); }

   private:
    Fetcher& fetcher_;
    std::multimap<std::string, const HeldChange*>::iterator entry_;
  };
  /// A version to copy, and its destination.
  struct CopyRequest {
    std::string key;
    catalog::Version version;
    std::string target_key;
    transfer::Precondition replaced;  ///< the precondition on the object at `target_key`
    std::optional<Stamp> stamp = {};  ///< write ID for the copy's metadata; default: the version's
  };

  /// Copies a version into this replica's store from its safety copy, or from any replica's current
  /// object, history or conflict archive. Uses the pushed object if there is one (see PushInbox).
  /// Otherwise starts with the source `first`, unless `first.replica` is null. Errors: not_found if
  /// all peers responded and none holds the version; unavailable if a possible source did not
  /// respond, or a push has replaced the version; precondition_failed if `request.replaced` does
  /// not hold; Reason::hole instead of not_found if a replica has the version as a hole; other
  /// store errors.
  [[nodiscard]] Task<catalog::StoredObject> fetch(const Context& context,
                                                  const CopyRequest& request, const Source& first);
  /// Starts a search for the data of `version` in all stores, beginning with this replica's.
  [[nodiscard]] BodyFinder search(const std::string& key, const catalog::Version& version) const {
    return {core_, &self_, key, version};
  }
  /// Returns how to verify `object`, which holds `version` of `key` at `holder`, by default in this
  /// replica's store.
  [[nodiscard]] transfer::Verification verification(const Context& context, const std::string& key,
                                                    const catalog::Version& version,
                                                    const ObjectInfo& object, IfDamaged action,
                                                    Peer* holder = nullptr) const;
  /// Returns the peer's state of `key`, and sets `opened` to a GET of the current version if both
  /// agree. A GET that is sent later misses a key that is rewritten within each round trip.
  /// Errors: those of Peer::read_key.
  [[nodiscard]] Task<catalog::FeedEntry> open_latest(const Context& context, Peer& peer,
                                                     const std::string& key, GetResult& opened);
  /// Copies the current version of a key, identified by `etag`, within this replica's store.
  /// The data of a hole comes from any store.
  /// `known` is null, or the result of a HEAD that the caller sent while it held the key's lock.
  /// Errors: as for `fetch`; not_found if the store holds a different version.
  [[nodiscard]] Task<catalog::StoredObject> copy_own(const Context& context,
                                                     const CopyRequest& request,
                                                     const std::string& etag,
                                                     const ObjectInfo* known = nullptr);
  /// Like `fetch`, for a version that the primary has moved into or out of its history. Copies the
  /// data within this store, from the same version's other place.
  /// Errors: as for `fetch`; not_found if the store lacks the data.
  [[nodiscard]] Task<catalog::StoredObject> copy_moved(const Context& context, CopyRequest request);
  /// Copies `loser`, the losing version of a conflict, from any replica to the local conflict
  /// archive, as `entry_key`. Succeeds without a copy if no replica holds the version.
  [[nodiscard]] Task<void> archive_version(const Context& context, const std::string& key,
                                           const catalog::Version& loser, std::string entry_key);
  /// Copies `object`, an object of this replica's store, to the key `archived` (see `archive_key`).
  [[nodiscard]] Task<void> archive_object(const Context& context, const ObjectInfo& object,
                                          std::string archived);
  /// Returns true if `source` has the same bytes and metadata as the local object `object`.
  [[nodiscard]] Task<bool> is_equal(const Context& context, const ObjectInfo& object,
                                    const Source& source);
  /// Returns true if some peer holds `version` with the same bytes and metadata as `object`.
  /// Errors: unavailable if no responding peer has an equal object and some peer did not respond.
  [[nodiscard]] Task<bool> is_held_by_peer(const Context& context, const ObjectInfo& object,
                                           const catalog::Version& version);
  /// Returns the number of objects that `archive_version` and `archive_object` have archived.
  [[nodiscard]] std::uint64_t archived() const { return archived_; }

 private:
  struct Sources {
    std::vector<Source> all;
    std::optional<Error> unreachable;  ///< set if an unreachable peer may also hold the version
    bool has_hole = false;             ///< a replica has the version as a hole
  };
  [[nodiscard]] Task<catalog::StoredObject> assemble(const Context& context, const Source& source,
                                                     const CopyRequest& request);
  [[nodiscard]] Task<catalog::StoredObject> copy_from_any(const Context& context,
                                                          const CopyRequest& request,
                                                          std::vector<Source> all,
                                                          const Source& first);
  [[nodiscard]] Task<catalog::StoredObject> copy_held(const Context& context,
                                                      const CopyRequest& request,
                                                      HeldChange change);
  [[nodiscard]] Task<catalog::StoredObject> copy_located(const Context& context,
                                                         const CopyRequest& request);
  [[nodiscard]] Task<Sources> sources(const Context& context, const CopyRequest& request);
  [[nodiscard]] Task<catalog::StoredObject> copy(const Context& context, const Source& source,
                                                 const CopyRequest& request);
  [[nodiscard]] Task<catalog::StoredObject> copy_checked(const Context& context,
                                                         const Source& source, ListEntry row,
                                                         const CopyRequest& request,
                                                         const transfer::SourcePredicate& fits,
                                                         const transfer::Annotate& annotate);
  [[nodiscard]] Task<catalog::StoredObject> copy_and_spool(const Context& context, Source source,
                                                           const CopyRequest& request);
  [[nodiscard]] Task<catalog::StoredObject> copy_streamed(const Context& context,
                                                          transfer::Copier& copier,
                                                          const ListEntry& row,
                                                          const std::string& key,
                                                          transfer::CopyGuard guard);
  [[nodiscard]] Task<catalog::StoredObject> copy_in_service(
      const Context& context, transfer::Copier& copier, const Source& source, const ListEntry& row,
      const std::string& key, const transfer::CopyGuard& guard);

  const ReplicaCore& core_;
  Peer& self_;
  const StoreTrust& trust_;
  transfer::Copies copies_;
  transfer::BandwidthLimiter bandwidth_{core_.world, {}};
  RecentBodies recent_{core_.store};
  Assembler assembler_{core_, recent_};
  transfer::RewrittenKeys rewritten_;
  KeptBodies kept_;
  std::multimap<std::string, const HeldChange*> held_;
  std::uint64_t archived_ = 0;
};

/// The source for `Fetcher::fetch` if no replica is preferred.
inline const Fetcher::Source kAnySource{};
/// The source for `Fetcher::fetch` if the version is a hole, so that BodyFinder must look for it.
inline const Fetcher::Source kHoleSource{.row = {.etag = catalog::kHoleEtag}};

/// Returns the precondition that the object still has `etag`, or is still absent if `etag` is
/// nullopt. An empty `etag` is unknown, and gives no precondition.
[[nodiscard]] transfer::Precondition unchanged(const std::optional<std::string>& etag);
/// Returns true if `version` repeats an earlier write, whose data a target may have already.
[[nodiscard]] bool is_moved(const catalog::Version& version);
/// Returns true if `error` means that `store` rejects the object itself, as for its size.
[[nodiscard]] bool is_rejection(const Store& store, const Error& error);
/// Deletes an object if the precondition `replaced` holds. Succeeds if the object is absent.
/// Errors: precondition_failed.
[[nodiscard]] Task<void> remove_replaced(const Context& context, Store& store,
                                         const std::string& key,
                                         const transfer::Precondition& replaced);

}  // namespace godwit::replica

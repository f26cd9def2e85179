#pragma once

#include <set>
#include <string>

#include "catalog/catalog.h"
#include "godwit/status.h"
#include "godwit/types.h"
#include "replica/state/push.h"
#include "store/store.h"

namespace godwit::replica {

using catalog::SyncStage;

/// A replica's response to a quorum read.
struct Vote {
  catalog::Record record;  ///< the key's versions, and all writes that the replica has seen
  /// Why a new replica does not count toward quorums yet (newcomer.h); empty if the replica counts.
  std::string missing = {};
};

/// The status of a replica, as reported by the node that serves it.
struct SelfReport {
  Health health = Health::unknown;
  std::string last_error;      ///< why the replica is unhealthy or lagging
  bool caught_up = false;      ///< has applied every write reported by other replicas
  std::uint64_t tasks = 0;     ///< number of other replicas' writes not yet applied
  WallTime lacks_since{};      ///< when the oldest unapplied write was made; 1970 if none
  std::uint64_t in_doubt = 0;  ///< keys with a write whose outcome is unknown
  std::uint64_t dead_letters = 0;
  std::uint64_t replicated = 0;
  Bytes bytes = 0;  ///< total size of the replicated writes
  WallTime counted_since{};
  bool is_scanned = false;                ///< the change feed lists the store's existing objects
  std::optional<SyncProgress> sync = {};  ///< see TargetStatus
  std::optional<LastComparison> last_comparison = {};
  /// The stores that the replica's node would consult in a failover.
  std::set<std::string> stores = {};
  std::optional<ScrubStatus> scrub = {};
  std::uint64_t holes = 0;
  std::uint32_t voided_cuts = 0;
  std::uint64_t set_aside = 0;   ///< see GroupStatus
  std::uint64_t left_out = 0;    ///< likewise
  std::uint64_t unreadable = 0;  ///< likewise

  bool operator==(const SelfReport&) const = default;
};

/// Where a primary keeps the bodies that it replaces while an open cut needs them.
enum class Keeping : std::uint8_t { nothing, in_memory, in_store };

/// A target's request for the next page of its cut.
struct CutRequest {
  catalog::ReplicaId reader = 0;
  catalog::FeedPosition from = 0;  ///< the end of the reader's last complete cut
  catalog::FeedPosition after = 0;
  std::uint64_t max_rows = 0;
  Keeping keeping = Keeping::nothing;
};

/// The state that a store can contribute to a new primary.
struct LastCut {
  std::optional<catalog::Timeline> timeline = {};
  bool is_open_ended = false;  ///< the store is complete, and every row counts
};

/// The interface through which other replicas read a replica's changes and objects. The peer is
/// either in this process or on another node (src/peers).
///
/// Errors of all calls: catalog errors; unavailable or timed_out if the node does not respond.
/// Thread safety: engine executor only.
class Peer {
 public:
  virtual ~Peer() = default;

  [[nodiscard]] virtual const std::string& name() const = 0;  ///< the store's name in the group
  [[nodiscard]] virtual const std::string& region() const = 0;
  /// Returns the peer's last reported state. Its `id` is 0 before the first report.
  [[nodiscard]] virtual const catalog::ReplicaState& self() const = 0;
  /// Returns true if the peer has completed its initial sync.
  [[nodiscard]] bool has_synced() const { return self().stage == SyncStage::synced; }
  /// Returns the number of acknowledged writes that are not yet in the peer's change feed.
  [[nodiscard]] virtual std::size_t uncommitted_writes() const = 0;
  /// Returns why the peer is unreachable, or an empty string for a reachable peer.
  [[nodiscard]] virtual const std::string& last_error() const = 0;
  /// Waits until `self`, `uncommitted_writes` or `last_error` may have changed.
  [[nodiscard]] virtual asio::awaitable<void> changed() = 0;
  /// Wakes all waiters of `changed`.
  virtual void wake() = 0;

  /// Returns up to `limit` rows of the peer's change feed after position `after`.
  [[nodiscard]] virtual Task<catalog::FeedPage> read_feed(const Context& context,
                                                          catalog::FeedPosition after,
                                                          std::size_t limit) = 0;
  /// Like `read_feed`. The last page has a timeline if the peer is the primary and has landed.
  [[nodiscard]] virtual Task<catalog::FeedPage> read_cut(const Context& context,
                                                         const CutRequest& request) = 0;
  /// Applies the peer's sealed cut, and returns its last complete cut.
  /// Errors: also unavailable until the peer knows `epoch`, because it could still seal another
  /// cut.
  [[nodiscard]] virtual Task<LastCut> last_cut(const Context& context, std::uint32_t epoch) = 0;
  /// Like `read_feed`, for the older versions of `key`. Each row has the form of `read_key`.
  [[nodiscard]] virtual Task<catalog::FeedPage> read_history(const Context& context,
                                                             const std::string& key,
                                                             catalog::FeedPosition after) = 0;
  /// Returns the peer's versions of `key`, and the IDs of all writes that the peer has seen.
  [[nodiscard]] virtual Task<catalog::FeedEntry> read_key(const Context& context,
                                                          const std::string& key) = 0;
  /// Returns the peer's versions of `key` for a quorum read, after checking them against its store.
  [[nodiscard]] virtual Task<Vote> state_of(const Context& context, const std::string& key) = 0;
  /// Makes the peer promise durably to apply `put`, and earlier puts of its writer, only if that
  /// writer has not withdrawn them (write/withdrawals.h). Returns the peer's row as `read_key`
  /// does, once no copy of the key is in flight or in doubt.
  [[nodiscard]] virtual Task<catalog::FeedEntry> renounce(const Context& context,
                                                          const catalog::FeedEntry& put) = 0;
  /// Reports that `reader` durably applied the changes up to `position`, so tombstones can expire.
  [[nodiscard]] virtual Task<void> acknowledge_feed(const Context& context,
                                                    catalog::ReplicaId reader,
                                                    catalog::FeedPosition position) = 0;
  /// Returns the peer's store, for reading objects.
  [[nodiscard]] virtual Store& store() = 0;
  /// Returns a view of `store` for copying the object of `write`, which the peer's node serves
  /// without a download while it has the body. Returns null for a replica of this node.
  [[nodiscard]] virtual std::unique_ptr<Store> view_for(catalog::Dot /*write*/) { return nullptr; }
  /// Reports a failed call, which triggers an early health check.
  virtual void report_failure() = 0;
  /// Asks the peer to compare `key` with its catalog soon, because a copy from the peer failed.
  virtual void recheck(const std::string& key) = 0;
  /// Asks the peer to scrub its object `key` soon, because a read has received damaged bytes.
  virtual void suspect(const std::string& key) = 0;
};

/// A replica on another node. The remote node itself pulls changes from this node's replicas.
class RemoteReplica : public Peer {
 public:
  /// Returns the URL of the replica's node, which is the same for all replicas of that node.
  [[nodiscard]] virtual const std::string& node_url() const = 0;
  /// Returns the last report received. `last_error` indicates whether the node is still reachable.
  [[nodiscard]] virtual const SelfReport& report() const = 0;
  /// Returns the smoothed round trip to the node, or 0 before the first measurement.
  [[nodiscard]] virtual Duration round_trip() const = 0;
  /// Makes the remote replica apply `push` now, and returns what that replica then durably holds.
  [[nodiscard]] virtual Task<Holding> take(const Context& context, const Push& push) = 0;
  /// Returns ProgressMeter::moved of the remote replica's store.
  [[nodiscard]] virtual Task<Bytes> copied_bytes(const Context& context) = 0;
  /// Returns the highest write counter of `replica` that the remote replica knows, or 0.
  [[nodiscard]] virtual Task<std::uint64_t> last_of(const Context& context,
                                                    catalog::ReplicaId replica) = 0;
  /// Returns why the remote node last rejected replication, if ever. precondition_failed means that
  /// the remote node knows another process under this node's name. Other codes mean that the
  /// settings differ or that this node is unknown there.
  [[nodiscard]] virtual const std::optional<Error>& refusal() const = 0;
  /// Returns true if a second process claimed to be the remote node and was rejected.
  [[nodiscard]] virtual bool has_duplicate() const = 0;
  /// Returns true if the remote node has rejected a second process that claims to be this node.
  [[nodiscard]] virtual bool has_met_duplicate() const = 0;
};

}  // namespace godwit::replica

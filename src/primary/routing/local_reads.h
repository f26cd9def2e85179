#pragma once

#include <deque>
#include <functional>
#include <optional>
#include <string>

#include "primary/role/members.h"

namespace godwit::primary {

/// Decides which reads a target's node may serve without asking the primary. Two things must hold:
/// the store is recent enough for the read (`leased_store`, `recent_store`), and the version that
/// the read has found is committed (`confirm_key`, `confirm_range`).
///
/// The node keeps asking the primary where its change feed ends. With `max_staleness = "5s"`:
///
///   t=0.0  The node asks. Every write that was acknowledged before now is in the primary's feed.
///   t=0.1  The primary responds that its feed ends at position 70, and is committed up to 68.
///   t=0.3  The store has applied the feed up to 70, and may serve until t=4.5 (5 s less drift).
///
/// The response can also grant a *read lease*: the primary commits nothing without this store until
/// t=2. From t=0.3 to t=1.8, the store then has every committed write, so its reads are
/// linearizable.
///
/// Only this node's monotonic clock is used, so neither a partition nor a freeze nor a failover
/// extends a bound. Source: Baker et al.: "Megastore", CIDR 2011, 4.4; decision 0066.
/// Thread safety: engine executor only.
class LocalReads {
 public:
  using AskPrimary = std::function<Task<FeedProgress>(const Context&, const std::string& holder)>;

  /// A `max_staleness` of 0 allows no stale reads. All references must outlive this object.
  LocalReads(const LocalNode& node, const PrimaryLease& lease, const Members& members,
             Duration max_staleness)
      : node_(node), lease_(lease), members_(members), max_staleness_(max_staleness) {}

  /// Follows the primary's progress until `context` ends.
  [[nodiscard]] asio::awaitable<void> run(Context context, AskPrimary ask);

  /// Returns this node's store if the store holds a read lease, and otherwise null.
  [[nodiscard]] Member* leased_store() const;
  /// Returns this node's store if the store is a target within `max_staleness`, and otherwise null.
  [[nodiscard]] Member* recent_store() const;
  /// Returns the store's versions of `key`, or nullopt if a version may be uncommitted. The
  /// read must then return one of these versions. Errors: catalog errors.
  [[nodiscard]] Task<NewestRecord> confirm_key(const Context& context, const Member& store,
                                               const std::string& key) const;
  /// Returns true if all of the store's changes in `range` are known to be committed. Call after
  /// the listing. Errors: catalog errors.
  [[nodiscard]] Task<bool> confirm_range(const Context& context, const Member& store,
                                         const ListOptions& range) const;

 private:
  /// One response of the primary.
  struct Checkpoint {
    MonoTime asked{};
    /// How far the primary had then applied the store's own feed, and so judged its rows.
    catalog::FeedPosition own = 0;
    std::uint64_t restarts = 0;  ///< of the primary's node
    FeedProgress primary;
  };

  void advance(const Member& store, const replica::Peer& primary);
  [[nodiscard]] Member* working_store() const;
  [[nodiscard]] catalog::FeedPosition committed_position() const;

  const LocalNode& node_;
  const PrimaryLease& lease_;
  const Members& members_;
  const Duration max_staleness_;
  catalog::ReplicaId replica_ = 0;         ///< the store's ID, to which the other fields belong
  std::deque<Checkpoint> unapplied_;       ///< oldest first
  std::optional<Checkpoint> applied_;      ///< the newest checkpoint reached
  std::optional<Checkpoint> uncommitted_;  ///< the oldest applied checkpoint without a commit
  catalog::FeedPosition committed_ = 0;    ///< in the store's own feed
};

}  // namespace godwit::primary

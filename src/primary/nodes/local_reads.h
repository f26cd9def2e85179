#pragma once

#include <deque>

#include "primary/leader.h"

// Decides which reads a target's node may serve without asking the primary.
//
// The primary's reply to each heartbeat says how far its reads go. With `max_staleness = "5s"`:
//
//   t=0.0  The node sends a heartbeat. Every write that was acknowledged by now is in the reply.
//   t=0.1  The primary replies that its reads show the entries up to 70.
//   t=0.2  The store has applied the entry 70, and may serve until t=4.5 (5 s less drift).
//
// The reply can also grant a *read lease*: until t=2, the primary commits nothing that the store
// has not received. A key that no unapplied entry changes is then up to date, so its reads are
// linearizable. Only this node's monotonic clock is used, so neither a partition nor a freeze
// extends a bound. Source: Baker et al.: "Megastore", CIDR 2011, 4.4.
namespace godwit::log {

/// The primary's part of a heartbeat's reply.
struct ReadGrant {
  Position visible;  ///< see Leader::last_visible
  bool has_lease = false;
};

/// Thread safety: engine executor only.
class LocalReads {
 public:
  /// `store` must outlive this object. A `max_staleness` of 0 allows no stale reads.
  LocalReads(World& world, const Member& store, Duration max_staleness)
      : world_(world), store_(&store), max_staleness_(max_staleness) {}

  /// Forgets all replies, because the heartbeats now speak for `store`.
  void set_store(const Member& store);
  /// Takes the reply to the heartbeat that was sent at `asked`.
  void add(MonoTime asked, const ReadGrant& grant);

  [[nodiscard]] bool is_leased() const;
  /// Returns true if the store is within `max_staleness`.
  [[nodiscard]] bool is_recent() const;

 private:
  struct Reply {
    MonoTime asked{};
    ReadGrant grant;
  };

  /// Returns the newest reply that the store's catalog has caught up with, or null.
  [[nodiscard]] const Reply* reached() const;

  World& world_;
  const Member* store_;
  MonoTime since_{};  ///< Earlier heartbeats were about another store.
  const Duration max_staleness_;
  std::deque<Reply> replies_;  ///< oldest first
};

}  // namespace godwit::log

#pragma once

#include <set>
#include <string>

#include "replica/reconcile/intent_log.h"

namespace godwit::replica {

/// Keeps a put that the primary undoes out of every other store. A store that held the put could
/// show it to a client, in a local read or after a failover, before the undo arrives.
///
///   t=0  The primary marks the key as *withdrawn*, and asks every target to *renounce* the put.
///   t=1  The target durably notes the write ID, waits for its copy in flight, and returns its row.
///   t=2  No row has the put, so the primary undoes it, and then removes the mark.
///   t=3  A late push arrives. The target asks the primary, which no longer has the put.
///
/// A target notes only the highest ID of each writer, and asks about all earlier puts too. The note
/// therefore needs no cleanup. Errors of all calls: those of the catalog.
/// Thread safety: engine executor only.
class Withdrawals {
 public:
  /// All arguments must outlive this object.
  Withdrawals(ReplicaCore& core, IntentLog& intents) : core_(core), intents_(intents) {}
  /// Loads what earlier processes have renounced. Call before any other call.
  [[nodiscard]] Task<void> load();

  /// Returns the keys whose latest put this primary may still undo. See FeedEntry::is_undecided.
  [[nodiscard]] std::set<std::string>& undecided() { return undecided_; }
  /// Returns the keys whose latest put this primary is undoing. See FeedEntry::is_withdrawn.
  [[nodiscard]] std::set<std::string>& withdrawn() { return withdrawn_; }
  /// Implements Peer::read_key.
  [[nodiscard]] Task<catalog::FeedEntry> read_key(const Context& context, const std::string& key);

  /// Implements Peer::renounce.
  [[nodiscard]] Task<catalog::FeedEntry> renounce(const Context& context,
                                                  const catalog::FeedEntry& put);
  /// Checks that `offer` may be applied while the key's lock is `held`.
  /// Errors: also those of `peer`; not_found if `peer` has withdrawn or replaced a renounced put.
  [[nodiscard]] Task<void> check_offer(const Context& context, const Held& held, Peer& peer,
                                       const catalog::FeedEntry& offer) const;

 private:
  [[nodiscard]] bool has_renounced(const catalog::FeedEntry& offer) const;

  ReplicaCore& core_;
  IntentLog& intents_;
  std::set<std::string> undecided_;
  std::set<std::string> withdrawn_;
  catalog::VersionVector renounced_;
};

}  // namespace godwit::replica

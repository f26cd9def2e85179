#pragma once

#include <optional>
#include <string>
#include <utility>

#include "replica/reconcile/intent_log.h"

namespace godwit::replica {

/// Hole::leftover for an object that no other store keeps, such as the loser of a conflict. No
/// object has this ETag, so a write of the key fails its precondition until Reconciler has archived
/// the object.
inline const std::string kUnarchivedLeftover = "unarchived";

/// Returns true if `result` has failed for a reason that justifies a hole: Holes::insist has
/// confirmed a refusal, or no reachable store has the data.
template <class T>
[[nodiscard]] bool calls_for_hole(const Result<T>& result) {
  return !result && (result.error().reason() == Reason::key_rejected ||
                     result.error().reason() == Reason::hole);
}

/// Records the holes of a replica in a group with a primary (decision 0075). A hole is a row whose
/// object a store has refused to take, to give or to delete. The row is otherwise ordinary: the
/// version vector covers it, listings show it, and any later write of the key closes it.
///
///   t=0  The target B refuses k=2. B records a hole, keeps its object k=1, and stays in sync.
///   t=1  The primary A is lost, and B takes over. A read of k fails with 503.
///   t=2  A returns. Reads of k get the data from A (body_finder.h).
///   t=3  B accepts the object in one of its retries (HoleFiller).
///
/// A hole is written in three steps: its details in the catalog, a HoleRecord in the store, and the
/// row. The catalog therefore knows every record that HoleFiller must eventually delete.
/// Errors of all calls: those of the store and the catalog. Thread safety: engine executor only.
class Holes {
 public:
  /// All arguments must outlive this object.
  Holes(ReplicaCore& core, IntentLog& intents, Fetcher& fetcher)
      : core_(core), intents_(intents), fetcher_(fetcher) {}

  /// Repeats `attempt`, whose first result is `result`, while a store refuses it but serves another
  /// key in between. Returns the last result, with Reason::key_rejected if the refusal persists.
  /// `source` is the replica whose refusal to give the object counts too, or null.
  template <class T, class Attempt>
  [[nodiscard]] Task<T> insist(const Context& context, const Held& held, Result<T> result,
                               const Attempt& attempt, Peer* source = nullptr) {
    for (int refusals = 1; !result && may_become_hole(held.key(), result.error()); ++refusals) {
      if (!co_await serves_other_keys(context, held, result.error(), source)) break;
      if (refusals >= refusals_needed(result.error()))
        co_return fail(std::move(result).error().with(Reason::key_rejected));
      result = co_await attempt();
    }
    co_return result;
  }

  /// Merges `change` into the key's row, which becomes a hole of `size` bytes. If `hole.leftover`
  /// is absent, the row supplies it.
  [[nodiscard]] Task<void> take(const Context& context, const Held& held,
                                const catalog::Record& change, Bytes size, catalog::Hole hole);
  /// Executes a local write without its object, which has `size` bytes.
  [[nodiscard]] Task<void> write(const Context& context, const Held& held, const LocalWrite& write,
                                 Bytes size, std::string cause,
                                 std::optional<std::string> leftover = {});
  /// Executes a local write that copies a version of `size` bytes with `send`. If that calls for a
  /// hole and `write.may_leave_hole`, keeps an object that has the data already, or leaves a hole.
  /// `source` is as for `insist`.
  [[nodiscard]] Task<void> copy(const Context& context, const Held& held, const LocalWrite& write,
                                const IntentLog::Send& send, Bytes size, Peer* source = nullptr);
  /// If the key names an older version that is still current here, copies the data to `stash_key`.
  /// Call this before such a key becomes a hole, because the current object is about to be
  /// replaced.
  [[nodiscard]] Task<void> stash(const Context& context, const Held& held);

  /// Returns the details of the hole `key`.
  [[nodiscard]] Task<catalog::Hole> find(const Context& context, const std::string& key) const;
  /// Replaces the details of a hole, and writes its record again.
  [[nodiscard]] Task<void> update(const Context& context, const Held& held, catalog::Hole hole);
  /// Deletes what remains of a closed hole. Does nothing if the key is a hole again.
  [[nodiscard]] Task<void> forget(const Context& context, const Held& held);
  /// Adds the store's records to an outdated catalog. Cost: a listing, and a GET per record.
  [[nodiscard]] Task<void> import_records(const Context& context);

  /// Returns when to retry a hole that has just failed its attempt number `tries`.
  [[nodiscard]] WallTime next_try(std::uint32_t tries) const;
  /// Returns a counter of the attempts to create a hole.
  [[nodiscard]] std::uint64_t opened() const { return opened_; }

 private:
  [[nodiscard]] bool may_become_hole(const std::string& key, const Error& error) const;
  [[nodiscard]] static int refusals_needed(const Error& error);
  [[nodiscard]] asio::awaitable<bool> serves_other_keys(const Context& context, const Held& held,
                                                        const Error& refusal, Peer* source);
  [[nodiscard]] Task<catalog::StoredObject> open(const Context& context, const Held& held,
                                                 const catalog::Record& change, Bytes size,
                                                 catalog::Hole hole);
  [[nodiscard]] Task<void> save(const Context& context, const HoleRecord& record);
  [[nodiscard]] Task<void> import_record(const Context& context, const std::string& name);

  ReplicaCore& core_;
  IntentLog& intents_;
  Fetcher& fetcher_;
  std::uint64_t opened_ = 0;
};

}  // namespace godwit::replica

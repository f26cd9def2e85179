#pragma once

#include <map>
#include <string>
#include <vector>

#include "replica/state/replica_core.h"

namespace godwit::replica {

/// The client keys whose latest version a target's store has rejected, as for the object's size.
/// The list is durable, so the target can become the primary without taking such a key for absent
/// or serving its older version. A recorded key therefore does not delay a failover.
/// Errors of all calls: those of the catalog. Thread safety: engine executor only.
class RejectedKeys {
 public:
  /// Maximum number of keys. A store that rejects more objects is not fit to be the primary.
  static constexpr std::size_t kMaxKeys = 100;

  explicit RejectedKeys(ReplicaCore& core) : core_(core) {}

  [[nodiscard]] Task<void> load();
  /// Records that the store has rejected the object in `offer`. Does nothing unless the replica is
  /// a target, the object is a client's, and the list has room.
  [[nodiscard]] Task<void> add(const catalog::FeedEntry& offer);
  /// Forgets the keys whose rejected version has arrived or has been replaced.
  [[nodiscard]] Task<void> prune();

  [[nodiscard]] bool contains(const std::string& key) const { return keys_.contains(key); }
  /// Checks that this replica, as the primary, knows the state of `key`.
  /// Errors: also unavailable if the replica lacks a version that it rejected in an earlier epoch.
  [[nodiscard]] Task<void> check_known(const std::string& key) const;
  /// Returns the recorded keys that start with `prefix`.
  [[nodiscard]] std::vector<std::string> below(const std::string& prefix) const;
  /// Returns true if a client's request may try to copy the object in `offer` again, and then
  /// counts that attempt. A larger object gets fewer attempts, because each may be a download.
  [[nodiscard]] bool take_attempt(const catalog::FeedEntry& offer);

 private:
  struct Rejection {
    catalog::Dot write;
    std::uint32_t epoch = 0;
    bool operator==(const Rejection&) const = default;
  };
  using Keys = std::map<std::string, Rejection>;

  [[nodiscard]] Task<bool> lacks(const std::string& key, Rejection rejection) const;
  [[nodiscard]] Task<void> save(Keys keys);

  ReplicaCore& core_;
  KeyLocks changing_{core_.world};  ///< one lock, for the whole list
  Keys keys_;                       ///< as saved in the catalog
  std::map<std::string, MonoTime> next_attempts_;
};

/// Returns the response to a push whose key the store has rejected with `cause`, and has recorded.
[[nodiscard]] Error key_is_rejected(const Error& cause);

}  // namespace godwit::replica
